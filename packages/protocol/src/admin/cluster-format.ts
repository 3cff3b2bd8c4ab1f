import type { ClusterInfo } from "./server.ts";

/** Says which data format a cluster writes, and what holds back a newer one. Returns undefined if no server reports its format. */
export function clusterFormatText({
  format,
  upgrade,
  servers,
  partitions = [],
}: ClusterInfo): string | undefined {
  if (format === undefined)
    return servers.some(({ formatMax }) => formatMax !== undefined)
      ? `The cluster keeps its data format, because the leader ${servers[0]?.name} runs an older version.`
      : undefined;
  if (upgrade === undefined) return `The cluster writes data format ${format}.`;
  if ([format, ...partitions.map((each) => each.format)].includes(upgrade.format))
    return `Only some partitions write data format ${upgrade.format} so far, because ${upgrade.reason}.`;
  const start = upgrade.startsAt === undefined ? "" : ` It starts at about ${upgrade.startsAt}.`;
  return `The cluster still writes data format ${format}. Format ${upgrade.format} is held back, because ${upgrade.reason}.${start}`;
}
