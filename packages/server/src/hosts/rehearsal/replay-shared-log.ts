/** Rebuilds the tables of a shared log in a temporary directory, as a server with an empty data directory would. */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import {
  checkLinkInvariants,
  verifyTables,
  decodeRecords,
  readPartitionLinks,
  StateMachine,
  Tables,
  type PartitionLinkSnapshot,
} from "@holdfast/engine";
import { describeError } from "@holdfast/protocol";
import {
  type SharedLogStore,
  LogMovedError,
  readLogPartitionMarker,
  type SharedFiles,
} from "@holdfast/storage/shared";

import { openS3Checkpoints } from "../../admin/index.ts";
import {
  checkpointLogId,
  type CheckpointStorage,
  CheckpointsUnavailableError,
  openStoreReplica,
  openEngineLog,
  storeReplicaLocation,
} from "../../cluster/index.ts";
import { isCopiedLog, isPassiveData } from "../../runtime/index.ts";
import type { Config, LoadedConfig } from "../standalone/config.ts";
import { invalidLogCopy } from "../standalone/log-copy.ts";
import { partitionConfig } from "../standalone/partition-config.ts";
import { s3Options } from "../standalone/s3-options.ts";
import { LogUnreachableError, openSharedLog, wrapBackendErrors } from "../standalone/shared-log-backend.ts";
import { partitionCountError, recallLogId, requirePartitionLayout } from "../standalone/shared-log-setup.ts";

export type SharedLogRehearsalResult = {
  readonly partitions: number;
  /** True if a start would only serve reads until the data is activated. */
  readonly isPassive: boolean;
  /** Damage and inconsistencies in the data. */
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
};

/** Calls `onTables` for each partition, in order. The tables are valid only during the call. */
export async function replaySharedLog(
  config: LoadedConfig,
  onTables: (tables: Tables) => void,
): Promise<SharedLogRehearsalResult> {
  const { "log.url": url, "partitions.count": count } = config.values;
  await using opened = new AsyncDisposableStack();
  const open = async (partition?: number): Promise<SharedLogStore> => {
    const entries = await openSharedLog(url, partition, { mustExist: true });
    return opened.adopt(readOnlyEntries(wrapBackendErrors(entries)), (each) => each.close());
  };
  const main = await open();
  const marker = await readLogPartitionMarker(main);
  if (marker !== undefined) await requirePartitionLayout(main, marker, config);
  else if (count > 1) throw partitionCountError(1, count);
  let isPassive = false;
  const problems: string[] = [];
  const warnings: string[] = [];
  const links = new Map<number, PartitionLinkSnapshot>();
  const tails = new Map<SharedLogStore, number>();
  for (let partition = 0; partition < count; partition++) {
    await using replica = new AsyncDisposableStack();
    const entries = marker === undefined ? main : await open(partition);
    const { values } =
      marker === undefined ? config : partitionConfig(config, { ...marker.layout, partition }, {});
    const { tables, tail } = await replay(entries, values, (text) => warnings.push(text), replica);
    onTables(tables);
    const logId = (await recallLogId(entries)) ?? "";
    isPassive ||= isPassiveData(tables) || isCopiedLog(tables, { logId, location: entries.location });
    problems.push(...verifyTables(tables).problems.map(({ subject, problem }) => `${subject} ${problem}`));
    links.set(partition, readPartitionLinks(tables));
    tails.set(entries, tail);
  }
  const grown = await Promise.all(
    Array.from(tails, async ([entries, tail]) => (await entries.range()).last > tail),
  );
  // The partitions of a live log were read at different times, so their messages cannot be compared.
  if (grown.includes(true))
    warnings.push("A running server is writing to this log. A start would join its cluster");
  else if (marker !== undefined) problems.push(...checkLinkInvariants(marker.layout, links));
  return { partitions: count, isPassive, problems, warnings };
}

async function replay(
  entries: SharedLogStore,
  values: Config,
  onNotice: (message: string) => void,
  opened: AsyncDisposableStack,
): Promise<{ readonly tables: Tables; readonly tail: number }> {
  const log = await openEngineLog({ store: entries, writer: "rehearsal" });
  if (log.end.kind === "moved") throw new LogMovedError(`The log has moved to ${log.end.writer}`);
  if (log.tail() === 0) throw invalidLogCopy("The shared log at this address is empty");
  const directory = mkdtempSync(join(tmpdir(), "holdfast-rehearsal-"));
  opened.defer(() => rmSync(directory, { recursive: true, force: true }));
  const location = storeReplicaLocation(directory, onNotice);
  const storage = { backend: entries.files, bucket: bucketOf(values) };
  const store = await openStoreReplica({ place: location, log, storage, onNotice }).catch(
    (error: unknown) => {
      if (!(error instanceof CheckpointsUnavailableError)) throw error;
      throw new LogUnreachableError(`The shared checkpoints cannot be read: ${describeError(error.cause)}`, {
        cause: error,
      });
    },
  );
  opened.defer(() => store.close());
  const tables = new Tables(store);
  const partition = new StateMachine(tables);
  for await (const { payload } of log.read(store.appliedPosition() + 1))
    for (const record of decodeRecords(payload)) partition.apply(record);
  return { tables, tail: log.tail() };
}

function bucketOf(values: Config): CheckpointStorage["bucket"] {
  const { "cluster.checkpoints": address } = values;
  if (address === "") return undefined;
  const files = readOnlyFiles(openS3Checkpoints(address, s3Options(values)));
  return { files, owner: checkpointLogId(values["log.url"]) };
}

// Views of shared storage that cannot change it, whatever the code that uses them attempts.

function readOnlyEntries(entries: SharedLogStore): SharedLogStore {
  return {
    location: entries.location,
    localAddress: entries.localAddress,
    range: () => entries.range(),
    hasGaps: () => entries.hasGaps(),
    read: (from) => entries.read(from),
    recall: (name) => entries.recall(name),
    close: () => entries.close(),
    files: readOnlyFiles(entries.files),
    beginAt: rejectWrite,
    put: rejectWrite,
    trim: rejectWrite,
    agree: rejectWrite,
  };
}

function readOnlyFiles(files: SharedFiles): SharedFiles {
  return {
    list: () => files.list(),
    read: (name) => files.read(name),
    write: rejectWrite,
    remove: rejectWrite,
  };
}

function rejectWrite(): Promise<never> {
  return Promise.reject(new Error("A rehearsal cannot write to shared storage"));
}
