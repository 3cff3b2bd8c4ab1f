/**
 * Adds partitions to a stopped data directory. The new partitions are built in a new generation, next to the old data.
 * Replacing the layout file switches to them, so a crash leaves either the old partitions or the new ones in use.
 */

import { existsSync, readdirSync, rmSync, statSync } from "node:fs";
import { join } from "node:path";

import { decodeRecords, evenLayout, type LogRecord } from "@holdfast/engine";
import { GrowthError, validateRepartition } from "@holdfast/engine/growth";

import { createEmptyLog, requireDiskSpace, fsyncPartitionDirectory } from "./backup/restore.ts";
import { openDataDirectory, type DataDirectory } from "./data-directory.ts";
import { chownToDirectoryOwner, lockDirectory } from "./directory-lock.ts";
import { CHECKPOINT_FILE } from "./engine-data.ts";
import { LOG_POSITION_FILE } from "./log-position.ts";
import { NodeDisk } from "./log/node-disk.ts";
import { isDirectoryMoved } from "./moved-directory.ts";
import {
  partitionsDirName,
  listLayoutGenerations,
  partitionDirectories,
  partitionDirectory,
  readLayoutFile,
  requirePartitionLayoutFile,
  requirePartitionData,
  writeLayoutFile,
  writePlaceholderStore,
  type LayoutFileData,
} from "./partition-layout.ts";
import { storeRowReader, type RowWrite } from "./store/checkpoint-store.ts";
import {
  repartitionStores,
  type RepartitionTargetStore,
  type RepartitionSource,
} from "./store/repartition-stores.ts";
import { SqliteStore } from "./store/sqlite-store.ts";

export { repartitionStores, type RepartitionTargetStore };

export { GrowthError };

/** The rate at which one core copies and verifies a store of small rows. */
const BYTES_PER_SECOND = 2 * 1024 * 1024;

export type RepartitionOptions = {
  /** Called before any partition is created. */
  readonly onEstimate?: (estimate: { readonly bytes: number; readonly ms: number }) => void;
  readonly onNotice?: (message: string) => void;
  /** Called after each step that changes the directory. */
  readonly onStep?: (step: "opened" | "created" | "committed" | "built" | "switched" | "replaced") => void;
};

/** Returns the previous number of partitions. If that is `count`, only the remains of an interrupted growth are removed. */
export async function growPartitionCount(
  directory: string,
  count: number,
  options: RepartitionOptions = {},
): Promise<number> {
  // The partitions of a cluster's server have no layout file.
  if (!isDirectoryMoved(directory)) requirePartitionLayoutFile(directory);
  const old = readLayoutFile(directory);
  const paths = old === undefined ? [directory] : partitionDirectories(directory, old);
  if ([directory, ...paths].some(isDirectoryMoved))
    throw new GrowthError(
      `The data in ${directory} belongs to a shared log`,
      "Move the log to a new directory with holdfast log copy, and grow that directory.",
    );
  if (old === undefined && !existsSync(join(directory, "log")))
    throw new GrowthError(
      `There is no Holdfast data in ${directory}`,
      "Specify the server's data directory with --data.",
    );
  if (old?.count !== count) validateRepartition(old?.count ?? 1, count);
  for (const path of paths) requirePartitionData(path);
  await using locked = new AsyncDisposableStack();
  if (old !== undefined) locked.adopt(await lockDirectory(directory), (lock) => lock.release());
  if (readLayoutFile(directory)?.generation !== old?.generation)
    throw new GrowthError(`Another process has just changed ${directory}`, "Repeat the command.");
  const generation = old?.generation ?? 0;
  if (old?.count !== count) {
    await using opened = new AsyncDisposableStack();
    const sources: DataDirectory[] = [];
    for (const path of paths) sources.push(await openOld(path, opened, options));
    const bytes = await bytesToCopy(paths, sources);
    options.onEstimate?.({ bytes, ms: 1_000 * Math.ceil(count / 4 + bytes / BYTES_PER_SECOND) });
    options.onStep?.("opened");
    removeGenerations(directory, generation);
    requireDiskSpace(directory, bytes);
    const layout = await build(directory, { old, sources, count }, options).catch((error: unknown) => {
      removeGenerations(directory, generation);
      throw error;
    });
    options.onStep?.("built");
    writeLayoutFile(directory, layout);
    options.onStep?.("switched");
  }
  // With one partition, closing the old data has released the lock.
  if (old === undefined) locked.adopt(await lockDirectory(directory), (lock) => lock.release());
  if (existsSync(join(directory, "log"))) {
    writePlaceholderStore(directory);
    options.onStep?.("replaced");
    for (const name of [LOG_POSITION_FILE, "running", "log"])
      rmSync(join(directory, name), { recursive: true, force: true });
  }
  removeGenerations(directory, readLayoutFile(directory)?.generation ?? generation);
  return old?.count ?? 1;
}

/** Returns the size of the stores, and of the log entries that they do not include yet. */
async function bytesToCopy(paths: readonly string[], sources: readonly DataDirectory[]): Promise<number> {
  let bytes = 0;
  for (const path of paths)
    for (const name of [CHECKPOINT_FILE, `${CHECKPOINT_FILE}-wal`])
      bytes += statSync(join(path, name), { throwIfNoEntry: false })?.size ?? 0;
  for (const { store, log } of sources)
    for await (const { payload } of log.read(store.appliedPosition() + 1)) bytes += payload.length;
  return bytes;
}

/** Opening a store raises it to the current format, so released versions reject it from then on. */
async function openOld(
  path: string,
  opened: AsyncDisposableStack,
  { onNotice }: RepartitionOptions,
): Promise<DataDirectory> {
  const data = await openDataDirectory(path, onNotice === undefined ? {} : { onWarning: onNotice });
  opened.defer(() => data.close());
  if (!data.wasCrash) data.recordShutdown({ status: "closed" });
  return data;
}

function removeGenerations(directory: string, retained: number): void {
  for (const name of listLayoutGenerations(directory))
    if (name !== partitionsDirName(retained)) rmSync(join(directory, name), { recursive: true });
}

type Growth = {
  readonly old: LayoutFileData | undefined;
  readonly sources: readonly DataDirectory[];
  readonly count: number;
};

async function build(
  directory: string,
  { old, sources, count }: Growth,
  { onStep }: RepartitionOptions,
): Promise<LayoutFileData> {
  const generation = (old?.generation ?? 0) + 1;
  // Fencing tokens are derived from log positions, so every new log starts above all old ones.
  const position = Math.max(...sources.map(({ log }) => log.tail())) + 1;
  const paths = Array.from({ length: count }, (_, partition) =>
    partitionDirectory(directory, generation, partition),
  );
  await using stores = new AsyncDisposableStack();
  const targets: RepartitionTargetStore[] = [];
  for (const dir of paths) {
    new NodeDisk().makeDirectory(dir);
    createEmptyLog(join(dir, "log"), position + 1);
    const store = stores.use(await SqliteStore.open({ dir }));
    targets.push({
      rows: storeRowReader(store),
      commit: (writes) =>
        store.commit(writes as Iterable<RowWrite>, position).then(() => onStep?.("committed")),
    });
  }
  onStep?.("created");
  const layout = await repartitionStores(old ?? evenLayout(1), sources.map(oldPartition), targets);
  await stores.disposeAsync();
  const root = join(directory, partitionsDirName(generation));
  for (const name of ["", ...readdirSync(root, { recursive: true, encoding: "utf8" })])
    chownToDirectoryOwner(join(root, name), directory);
  for (const path of paths) fsyncPartitionDirectory(path);
  return { ...layout, generation };
}

function oldPartition({ store, log }: DataDirectory): RepartitionSource {
  async function* records(): AsyncGenerator<LogRecord, void, undefined> {
    for await (const { payload } of log.read(store.appliedPosition() + 1)) yield* decodeRecords(payload);
  }
  return { rows: storeRowReader(store), records: records() };
}
