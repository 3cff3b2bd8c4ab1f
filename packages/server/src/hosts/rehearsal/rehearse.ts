/**
 * Loads a server's data and reports what a start would do. A rehearsal builds only the state machine, which has no I/O. It has
 * no engine, listener or cluster member, so it cannot run a handler, acknowledge a request or become the leader.
 */

import type { Tables } from "@holdfast/engine";
import { HoldfastError, redactUrl } from "@holdfast/protocol";
import { hasEngineData } from "@holdfast/storage";
import { DirectoryLockedError, readLayoutFile } from "@holdfast/storage/data-directory";
import { inspectDirectoryWithTables } from "@holdfast/storage/doctor";

import { checkOutboxConfig, parseKafkaClusters } from "../../ingress/index.ts";
import { readAlertReceivers } from "../../monitoring/index.ts";
import { InvocationIdSecret } from "../../runtime/index.ts";
import type { Config, LoadedConfig } from "../standalone/config.ts";
import { invalidLogCopy } from "../standalone/log-copy.ts";
import { hasPartitions, configuredLayout, withStoredPartitionCount } from "../standalone/partition-layout.ts";
import { mergeResumableWork, findRehearsalPendingWork, type RehearsalBacklog } from "./pending-work.ts";
import { replaySharedLog, type SharedLogRehearsalResult } from "./replay-shared-log.ts";

export type Rehearsal = RehearsalBacklog &
  SharedLogRehearsalResult & {
    /** The configured systems that a start would write to, without their credentials. */
    readonly destinations: ReadonlyArray<{ readonly setting: string; readonly address: string }>;
  };

const ADDRESS_SETTINGS = [
  "log.url",
  "cluster.checkpoints",
  "outbox.url",
  "backup.to",
  "tracing.endpoint",
] as const;

/** Changes no data. Rejects with the errors of `startServer`, and with `config-invalid` if there is no data. */
export async function rehearse(config: LoadedConfig): Promise<Rehearsal> {
  const { values } = config;
  if (values["outbox.url"] !== "")
    await checkOutboxConfig({ url: values["outbox.url"], table: values["outbox.table"] });
  const destinations = destinationsOf(values);
  const clusters = parseKafkaClusters(values["kafka.clusters"]);
  const secret = new InvocationIdSecret(values["ids.secret"], values["ids.formerSecret"]);
  const work: RehearsalBacklog[] = [];
  const failures: HoldfastError[] = [];
  const onTables = (tables: Tables): void => {
    try {
      secret.requireFor(tables);
      work.push(findRehearsalPendingWork(tables, clusters, Date.now()));
    } catch (error) {
      // The inspection of a directory would report a wrong setting as damage.
      if (!(error instanceof HoldfastError)) throw error;
      failures.push(error);
    }
  };
  const replay = values["log.url"] === "" ? replayDirectory : replaySharedLog;
  const replayed = await withStoredPartitionCount(config, (effective) => replay(effective, onTables));
  if (failures[0] !== undefined) throw failures[0];
  const warnings = [...config.warnings, ...replayed.warnings];
  return { ...replayed, warnings, ...mergeResumableWork(work), destinations };
}

async function replayDirectory(
  config: LoadedConfig,
  onTables: (tables: Tables) => void,
): Promise<SharedLogRehearsalResult> {
  const { data } = config.values;
  if (readLayoutFile(data) === undefined && !hasEngineData(data))
    throw invalidLogCopy(`There is no data in ${data}`, "Restore a backup into the directory first.");
  // With existing data, this only compares the layout with the settings.
  if (hasPartitions(config)) configuredLayout(config);
  const {
    inUseBy,
    problems,
    partitions,
    isPassive = false,
  } = await inspectDirectoryWithTables(data, onTables);
  if (inUseBy !== undefined) throw new DirectoryLockedError(data, undefined);
  return { partitions: partitions?.length ?? 1, isPassive, problems, warnings: [] };
}

function destinationsOf(values: Config): Rehearsal["destinations"] {
  const receivers = readAlertReceivers(values["incidents.webhook"], values["incidents.receivers"]);
  return [
    ...ADDRESS_SETTINGS.filter((setting) => values[setting] !== "").map((setting) => ({
      setting,
      address: redactUrl(values[setting]),
    })),
    // Any part of a receiver's URL can be a secret.
    ...receivers.map(({ name, format }) => ({
      setting: "incidents.receivers",
      address: `${name} (${format})`,
    })),
  ];
}
