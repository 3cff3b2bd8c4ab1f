import type { SlipwayDb } from "../database/database.ts";
import type { Leadership } from "../model/interfaces/leadership.ts";
import type { KubernetesRegion, KubernetesRegionOptions } from "../runtimes/kubernetes/kubernetes-region.ts";
import type { Config } from "./config.ts";

export interface ClusterParts extends Pick<
  KubernetesRegionOptions,
  "identity" | "images" | "logPath" | "logArchive" | "onWarning"
> {
  readonly database: SlipwayDb;
  readonly leadership: Leadership | undefined;
}

export async function openClusters(
  { kubernetes, dataDirectory, environment, healthTimeoutMs }: Config,
  { database, leadership, ...parts }: ClusterParts,
): Promise<readonly KubernetesRegion[]> {
  if (kubernetes.length === 0) return [];
  const module = await import("../runtimes/kubernetes/kubernetes-region.ts");
  const { RegionStateStore } = await import("../runtimes/kubernetes/region-state.ts");
  const regions: KubernetesRegion[] = [];
  const shared = {
    ...parts,
    leadership: leadership && failingOnOutage(leadership, database),
    environment,
    healthTimeoutMs,
    peers: () => regions,
  };
  const location = { database, dataDirectory: leadership === undefined ? dataDirectory : undefined };
  for (const { name, ...settings } of kubernetes) {
    const state = await RegionStateStore.open({ ...location, region: name });
    regions.push(new module.KubernetesRegion(name, { ...shared, ...settings, state }));
  }
  return regions;
}

/** A region suspends a rollout's timeouts while its writes fail, but not while they hang. */
function failingOnOutage(leadership: Leadership, { presence }: SlipwayDb): Leadership {
  return {
    epoch: leadership.epoch,
    async confirm() {
      await presence.require(); // Keeps retries from queueing up.
      await presence.failOnOutage(leadership.confirm());
    },
  };
}
