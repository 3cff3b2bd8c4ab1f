/** Derives the settings of one partition's process from those of the server. */

import type { OwnPartition } from "@holdfast/engine";

import { partitionCheckpointUrl } from "../../cluster/index.ts";
import { identityKeyPath } from "../../runtime/index.ts";
import type { Config, LoadedConfig } from "./config.ts";

/** The settings that bound a whole server. Each process gets an equal part. */
const DIVIDED = [
  "retention.diskBudgetBytes",
  "session.attemptsMax",
  "session.heldJournalBytes",
  "ingress.connectionsMax",
  "ingress.principalRateMax",
  "ingress.authFailuresMax",
] as const;

/** `own` has the values that the supervisor determines, such as the partition's directory. */
export function partitionConfig(
  config: LoadedConfig,
  { count, partition }: OwnPartition,
  own: Partial<Config>,
): LoadedConfig {
  const { values } = config;
  return {
    ...config,
    // The supervisor has already logged them.
    warnings: [],
    serverValues: values,
    values: {
      ...values,
      ...Object.fromEntries(DIVIDED.map((key) => [key, Math.ceil(values[key] / count)])),
      "identity.keyFile": values["identity.keyFile"] || identityKeyPath(values.data),
      "cluster.port": values["cluster.port"] && values["cluster.port"] + partition,
      "cluster.checkpoints":
        values["cluster.checkpoints"] && partitionCheckpointUrl(values["cluster.checkpoints"], partition),
      ...own,
    },
  };
}

/** Returns the settings that operators see, which are those of the whole server. */
export function serverWideConfig(config: LoadedConfig): LoadedConfig {
  return { ...config, values: config.serverValues ?? config.values };
}
