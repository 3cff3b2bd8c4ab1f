/** Validates a replica's options at startup, including those that it needs only when it becomes the leader. */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { durationOptionToString, type HandlerEndpoint, MINUTE, readLimitOption } from "@holdfast/protocol";

import { configError } from "../../../base/index.ts";
import { checkOutboxConfig } from "../../../ingress/index.ts";
import { EMBEDDED_ENDPOINT } from "../../../runtime/index.ts";
import { loadConfig, type LoadedConfig } from "../../standalone/config.ts";
import type { ClusterOptions } from "../cluster-api.ts";
import type { EmbeddedHostSetup } from "../embedded-host.ts";
import { readKafkaOptions } from "../embedded-kafka.ts";
import { readOutboxOptions } from "../embedded-outbox.ts";
import { type Definitions, definitionsOf } from "./definition-history.ts";

/** The longest delay that a timer supports. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;
/** Longer than a server's default, because the application's synchronous code delays the heartbeats. */
const DEFAULT_TAKE_OVER_AFTER = "10s";

export type ReplicaSettings = ClusterOptions & {
  readonly config: LoadedConfig;
  readonly requestTimeoutMs: number;
  /** Undefined if `services` is a function, which only a leader may call. */
  readonly definitions: Definitions | undefined;
  readonly loadEndpoints: () => ReadonlyMap<string, HandlerEndpoint>;
};

export async function readReplicaSettings(
  cluster: ClusterOptions,
  { options: { dir, services, outbox, kafka }, createEndpoints }: EmbeddedHostSetup,
): Promise<ReplicaSettings> {
  if (typeof cluster?.log !== "string" || cluster.log === "")
    throw new TypeError('cluster.log must be the URL of the shared log, e.g. "postgres://localhost/shop".');
  const types = [
    ["address", "string"],
    ["password", "function"],
    ["onLeader", "function"],
    ["onLeadershipLost", "function"],
    ["keepTermDuringOutage", "boolean"],
    ["ephemeralDir", "boolean"],
    ["whyUnfit", "function"],
  ] as const;
  for (const [name, type] of types)
    if (![type, "undefined"].includes(typeof cluster[name]))
      throw new TypeError(`cluster.${name} must be a ${type}.`);
  const settings = Object.entries({
    data: dir,
    "log.url": cluster.log,
    "cluster.name": cluster.name,
    "cluster.host": cluster.host,
    "cluster.port": cluster.port,
    "cluster.takeOverAfter": durationOptionToString(cluster.takeOverAfter ?? DEFAULT_TAKE_OVER_AFTER),
    "cluster.finishUpgradeAfter": durationOptionToString(cluster.finishUpgradeAfter),
    "cluster.checkpointEntries": cluster.checkpointEntries,
    "cluster.checkpoints": cluster.checkpoints,
  });
  // `openBucket` reads the same variable. No other server variable applies to an embedded engine.
  const { HOLDFAST_BACKUP_USE_PROXY } = process.env;
  const config = loadConfig({
    environment: cluster.checkpoints && HOLDFAST_BACKUP_USE_PROXY ? { HOLDFAST_BACKUP_USE_PROXY } : {},
    arguments: Object.fromEntries(settings.filter(([, value]) => value !== undefined)),
  });
  const timeoutMs = readLimitOption(cluster.requestTimeout, "cluster.requestTimeout", "ms", 1) ?? MINUTE;
  if (existsSync(join(dir, "log")))
    throw configError(
      `${dir} contains the data of an engine without a cluster`,
      "Use an empty directory. To keep the data, first move it into the shared log with `holdfast log copy DIRECTORY URL` or copyToShared.",
    );
  if (outbox !== undefined) await checkOutboxConfig(readOutboxOptions(outbox));
  await readKafkaOptions(kafka);
  const loadEndpoints: ReplicaSettings["loadEndpoints"] = () =>
    createEndpoints(typeof services === "function" ? services() : services);
  const definitions =
    typeof services === "function" ? undefined : definitionsOf(loadEndpoints().get(EMBEDDED_ENDPOINT));
  return {
    ...cluster,
    definitions,
    config,
    requestTimeoutMs: Math.min(timeoutMs, TIMEOUT_MS_MAX),
    loadEndpoints,
  };
}
