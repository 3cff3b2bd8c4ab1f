/** The commands for the servers that share a log. */

import {
  clusterFormatText,
  type ClusterInfo,
  type ClusterPartitionInfo,
  type ClusterServerInfo,
  escapeLine,
  HoldfastError,
  partitionsDelayingRemoval,
} from "@holdfast/protocol";

import { mutationFlags, type CliCommand, connectFlags, defineCommand, yesFlag } from "../command.ts";
import { ExitCode } from "../exit-code.ts";
import { relativeTime } from "../output/format-time.ts";
import type { CliOutput } from "../output/output.ts";

export const list: CliCommand = defineCommand({
  description:
    "You can query any server in the cluster. BEHIND is the number of shared log entries that a server had not read at its last " +
    "report. Servers report every second. A server that has not reported for five seconds is not listed as a follower. " +
    "With partitions, COPIES shows the running and the assigned copies.",
  options: connectFlags,
  examples: [
    { line: "holdfast cluster list", help: "show the leader and its followers" },
    {
      line: "holdfast cluster list --json | jq -r '.servers[0].name'",
      help: "for scripts: print the name of the leader",
    },
  ],
  async run({ out, admin }) {
    const info = await admin.cluster();
    out.result(info, () => {
      if (info.partitions === undefined) showCluster(info, out);
      else showPartitions(info.partitions, info, out);
      const format = clusterFormatText(info);
      if (format !== undefined) out.note(escapeLine(format));
    });
  },
});

function formatVersion({
  version = "",
  build,
}: Partial<Pick<ClusterServerInfo, "version" | "build">>): string {
  return build === undefined ? version : `${version}+${build}`;
}

function expiredTermText({ name }: ClusterServerInfo): string {
  return escapeLine(
    `The term of ${name} has expired, because it cannot write to the shared log. Another server may be the leader.`,
  );
}

function showPartitions(
  partitions: readonly ClusterPartitionInfo[],
  info: ClusterInfo,
  out: CliOutput,
): void {
  const { members = [] } = info;
  out.list(partitions, [
    ["PARTITION", ({ id }) => id, "right"],
    [
      "LEADER",
      ({ servers: [first] }) =>
        first?.role === "leading" ? first.name : { text: "unavailable", style: "red" },
    ],
    ["EPOCH", ({ epoch }) => epoch ?? "", "right"],
    ["ENTRIES", ({ position }) => position ?? "", "right"],
    [
      "COPIES",
      ({ servers, holders = servers }) => (servers.length === 0 ? "" : `${servers.length}/${holders.length}`),
      "right",
    ],
    [
      "FOLLOWERS (BEHIND)",
      ({ servers }) =>
        servers
          .slice(1)
          .map(({ name, behind }) => `${name} (${behind})`)
          .join(", "),
    ],
  ]);
  const byName = new Map(partitions.flatMap(({ servers }) => servers).map((server) => [server.name, server]));
  const removalStatus = (name: string): string =>
    partitionsDelayingRemoval(info, name).length === 0 ? "removable" : "leaving";
  const statuses = new Map(
    members.map(({ name, status, isLeaving }) => [name, isLeaving === true ? removalStatus(name) : status]),
  );
  const rows = [...new Set([...byName.keys(), ...statuses.keys()])].map((name) => ({
    name,
    server: byName.get(name) ?? members.find((member) => member.name === name),
    held: partitions.filter(({ servers }) => servers.some((each) => each.name === name)),
  }));
  out.print();
  out.list(rows, [
    ["SERVER", ({ name }) => name],
    ["VERSION", ({ server }) => (server === undefined ? "" : formatVersion(server))],
    [
      "STATUS",
      ({ name }) =>
        statuses.get(name) === "down" ? { text: "down", style: "red" } : (statuses.get(name) ?? "up"),
    ],
    ["PARTITIONS", ({ held }) => held.map(({ id }) => id).join(", ") || "none"],
  ]);
  for (const partition of partitions) showPartitionNotes(partition, out);
}

function showPartitionNotes({ id, servers, holders = [] }: ClusterPartitionInfo, out: CliOutput): void {
  for (const { name, unfit } of servers)
    if (unfit !== undefined) out.note(escapeLine(`${name} is unfit to lead partition ${id}: ${unfit}.`));
  if (servers[0]?.isTermExpired === true) out.note(`Partition ${id}: ${expiredTermText(servers[0])}`);
  const missing = holders.filter((holder) => !servers.some(({ name }) => name === holder));
  if (missing.length > 0)
    out.note(escapeLine(`Partition ${id} is waiting for its copy on ${missing.join(", ")}.`));
  if (servers.length === 1)
    out.note(`Partition ${id} has no followers. No server can take over immediately if its leader fails.`);
}

function showCluster({ servers, epoch, position, checkpointPosition }: ClusterInfo, out: CliOutput): void {
  out.list(servers, [
    ["NAME", ({ name }) => name],
    [
      "ROLE",
      ({ role, isTermExpired }) =>
        isTermExpired === true
          ? { text: "expired", style: "red" }
          : role === "leading"
            ? { text: role, style: "green" }
            : role,
    ],
    ["SINCE", ({ since }) => relativeTime(since, out.now)],
    ["BEHIND", ({ behind }) => behind, "right"],
    ["VERSION", formatVersion],
    ["ADDRESS", ({ address }) => address],
  ]);
  out.print();
  out.fields([
    ["Epoch", `${epoch} (increases each time a server becomes the leader)`],
    ["Log", `${position} entries`],
    ["Checkpoint", checkpointPosition === 0 ? "no shared checkpoint yet" : `at entry ${checkpointPosition}`],
  ]);
  for (const { name, unfit } of servers)
    if (unfit !== undefined) out.note(escapeLine(`${name} is unfit to be the leader: ${unfit}.`));
  if (servers[0]?.isTermExpired === true) out.note(expiredTermText(servers[0]));
  else if (servers.length === 1)
    out.note("The cluster has no followers. No server can take over if the leader fails.");
}

export const handOver: CliCommand = defineCommand({
  description:
    "Use this before maintenance on the leader's machine. No requests fail, and invocations resume after their last recorded step. " +
    "You cannot choose which follower takes over. With several partitions, the leader of partition 0 hands over all of its partitions.",
  options: mutationFlags,
  examples: [{ line: "holdfast cluster hand-over", help: "transfer leadership and print the new leader" }],
  async run({ out, admin }) {
    const [before] = (await admin.cluster()).servers;
    out.progress(`Transferring leadership from ${escapeLine(before?.name ?? "")}…`);
    const info = await admin.handOver();
    out.endProgress();
    const [leading] = info.servers;
    const hasMoved = [info, ...(info.partitions ?? [])].every(
      ({ servers }) => servers[0]?.name !== before?.name,
    );
    const name = escapeLine((hasMoved ? leading : before)?.name ?? "");
    out.result(info, () =>
      out.print(
        hasMoved ? `${name} is now the leader` : `${name} is still the leader: no other server took over`,
      ),
    );
    return hasMoved ? ExitCode.ok : ExitCode.failed;
  },
});

export const finishUpgrade: CliCommand = defineCommand({
  description:
    "An upgraded cluster keeps its data format until no older server has reported for `cluster.finishUpgradeAfter`. " +
    "This command ends that wait. It fails while an older server reports to the leader, and does nothing if the newest format is in use.",
  options: { ...yesFlag, ...mutationFlags },
  examples: [{ line: "holdfast cluster finish-upgrade --yes", help: "start the new data format now" }],
  async run({ options, out, admin }) {
    const { format, upgrade, servers } = await admin.cluster();
    if (format === undefined)
      throw new HoldfastError("upgrade-blocked", {
        reason: `the leader ${servers[0]?.name} runs an older version`,
      });
    const question = `Older versions cannot open data format ${upgrade?.format}. Start it now?`;
    const asks = upgrade?.olderServers.length === 0 && !options.yes;
    if (asks && !(await out.confirm(question))) return ExitCode.failed;
    const info = await admin.finishUpgrade();
    out.result(info, () => out.print(escapeLine(clusterFormatText(info) ?? "")));
    return ExitCode.ok;
  },
});
