import { join } from "node:path";

import type { SlipwayDb } from "../database/database.ts";
import type { Leadership } from "../model/interfaces/leadership.ts";
import type { KubernetesRegion, KubernetesRegionOptions } from "../runtimes/kubernetes/kubernetes-region.ts";
import type { Config } from "./config.ts";

export interface ClusterParts extends Pick<
  KubernetesRegionOptions,
  "identity" | "images" | "logPath" | "onWarning"
> {
  readonly database: SlipwayDb;
  readonly leadership: Leadership | undefined;
}

export async function openClusters(
  { kubernetes, dataDirectory, environment, healthTimeoutMs }: Config,
  parts: ClusterParts,
): Promise<readonly KubernetesRegion[]> {
  if (kubernetes.length === 0) return [];
  const module = await import("../runtimes/kubernetes/kubernetes-region.ts");
  const shared = { ...parts, environment, healthTimeoutMs, peers: () => regions };
  const regions: readonly KubernetesRegion[] = kubernetes.map(({ name, ...settings }) => {
    const memory = join(dataDirectory, "kubernetes", `${name}.json`);
    return new module.KubernetesRegion(name, { ...shared, ...settings, memory });
  });
  return regions;
}
