/**
 * The state that a cluster server keeps on its own disk. It is only a copy: all of it is also in the shared log or in a
 * shared checkpoint. If it is outdated, damaged or missing, it is replaced.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { STORE_VERSION_MIN } from "@holdfast/engine/versions";
import { describeError, type HoldfastError } from "@holdfast/protocol";
import { type CheckpointStore, StoreCorruptError } from "@holdfast/storage";
import { removeStoreFiles, restoreStore } from "@holdfast/storage/backup";
import { readLayoutFile } from "@holdfast/storage/data-directory";
import { SqliteStore } from "@holdfast/storage/internals";
import type { SharedLog } from "@holdfast/storage/shared";

import { configError } from "../base/index.ts";
import { LOG_MARK_META_KEY } from "../runtime/index.ts";
import {
  CheckpointsUnavailableError,
  isCheckpointDamage,
  listCheckpoints,
  type CheckpointStorage,
  type StoredCheckpoint,
} from "./checkpoint-storage.ts";

/** The location of a server's replica. This process holds its lock. */
export type StoreReplicaLocation<Store extends CheckpointStore> = {
  /** The name to use in messages. */
  readonly name: string;
  open(): Promise<Store>;
  /** Replaces the replica with a shared checkpoint. */
  replace(checkpoint: AsyncIterable<Uint8Array>): Promise<void>;
  remove(): void;
};

export type StoreReplicaOptions<Store extends CheckpointStore> = {
  readonly place: StoreReplicaLocation<Store>;
  readonly log: SharedLog;
  readonly storage: CheckpointStorage;
  readonly onNotice: (message: string) => void;
  /** Replaces the advice for a server if no checkpoint covers the start of the log. */
  readonly noCheckpointHint?: string;
};

export function requireNoOwnLog(directory: string): void {
  if (existsSync(join(directory, "log")) || readLayoutFile(directory) !== undefined)
    throw hasOwnLog(directory);
}

/** Returns the replica location in `directory`. Throws if the directory belongs to a standalone server. */
export function storeReplicaLocation(
  directory: string,
  onNotice: (message: string) => void,
): StoreReplicaLocation<SqliteStore> {
  requireNoOwnLog(directory);
  return {
    name: directory,
    // Skip the integrity check, because the other servers are waiting. The store is checked in the background.
    // The store gets a newer format only with the records that need it, so that an older version can take over the directory.
    open: () =>
      SqliteStore.open({ dir: directory, checkedBytesMax: 0, formatMin: STORE_VERSION_MIN, onNotice }),
    replace: (checkpoint) => restoreStore(checkpoint, directory),
    remove: () => removeStoreFiles(directory),
  };
}

/**
 * Opens a store that is recent enough to continue with the shared log. Throws `config-invalid` if neither the local copy nor a
 * shared checkpoint qualifies, and `CheckpointsUnavailableError` if a retry may help.
 */
export async function openStoreReplica<Store extends CheckpointStore>(
  options: StoreReplicaOptions<Store>,
): Promise<Store> {
  const { place, log, storage, onNotice } = options;
  if (log.tail() === 0) await requireNewLog(log, storage);
  const local = await openIfUsable(options).catch((error: unknown) => {
    if (!(error instanceof StoreCorruptError)) throw error;
    onNotice(`The local checkpoint in ${place.name} is corrupt and will be replaced: ${error.message}`);
    place.remove();
    return log.head() === 1 ? openIfUsable(options) : undefined;
  });
  return local ?? (await loadNewest(options));
}

/** Rejects an empty log that has checkpoints, because a server would otherwise start a new installation without the data. */
async function requireNewLog(log: SharedLog, storage: CheckpointStorage): Promise<void> {
  const checkpoints = await listCheckpoints(storage).catch((error: unknown) => {
    throw new CheckpointsUnavailableError(error);
  });
  const owned = checkpoints.find(({ isOwned, position }) => isOwned && position > 0);
  if (owned === undefined) return;
  await log.catchUp();
  if (log.tail() > 0) return;
  const message = `The shared log is empty, but the checkpoint ${owned.name} shows that it had entries`;
  const hint =
    "Restore the log's backend, or restore a Holdfast backup into a new log. To start without the old data, use a different schema, prefix or name in the address.";
  throw configError(message, hint);
}

async function loadNewest<Store extends CheckpointStore>(
  options: StoreReplicaOptions<Store>,
): Promise<Store> {
  const { log, storage } = options;
  const attempted = new Set<string>();
  let unavailable: CheckpointsUnavailableError | undefined;
  for (;;) {
    // List again after each failure, because the leader may have replaced the checkpoints in the meantime.
    const listed = await listCheckpoints(storage).catch((error: unknown) => {
      unavailable = new CheckpointsUnavailableError(error);
      return listCheckpoints({ backend: storage.backend });
    });
    const checkpoint = listed.find(
      ({ name, position }) => position + 1 >= log.head() && !attempted.has(name),
    );
    if (checkpoint === undefined) break;
    attempted.add(checkpoint.name);
    try {
      const store = await load(checkpoint, options);
      if (store !== undefined) return store;
      options.onNotice(
        `The shared checkpoint ${checkpoint.name} is ignored, because the log does not continue from it. This is expected if the log was restored or copied`,
      );
    } catch (error) {
      if (error instanceof CheckpointsUnavailableError) unavailable = error;
      else if (isCheckpointDamage(error) || error instanceof StoreCorruptError)
        options.onNotice(`The shared checkpoint ${checkpoint.name} is damaged: ${describeError(error)}`);
      else throw error;
    }
  }
  if (unavailable !== undefined) throw unavailable;
  const message = `The shared log starts at position ${log.head()}, and no checkpoint covers the earlier positions`;
  throw configError(message, options.noCheckpointHint ?? HINT_LOST);
}

const HINT_LOST =
  "Check cluster.checkpoints. If you restored the log's backend, also restore the checkpoints that the bucket had at that time. " +
  "Otherwise, start a server that still has its data directory, or restore a Holdfast backup into a new log.";

/** Replaces the replica with a shared checkpoint. Returns undefined if the log does not confirm the checkpoint. */
async function load<Store extends CheckpointStore>(
  { files, name, position, mark }: StoredCheckpoint,
  { place, log }: StoreReplicaOptions<Store>,
): Promise<Store | undefined> {
  if (position > log.tail()) await log.catchUp();
  if (position > log.tail() || (mark !== undefined && !(await log.confirms(position, mark))))
    return undefined;
  await place.replace(files.read(name)).catch((error: unknown) => {
    throw isCheckpointDamage(error) ? error : new CheckpointsUnavailableError(error);
  });
  // An unconfirmed store must not remain. At the next start, it would count as evidence that the log has lost entries.
  await using unconfirmed = new AsyncDisposableStack();
  unconfirmed.defer(() => place.remove());
  const store = unconfirmed.adopt(await place.open(), (opened) => opened.close());
  const applied = store.appliedPosition();
  const stored = store.get("meta", LOG_MARK_META_KEY);
  if (stored === undefined || !(await log.confirms(applied, stored))) return undefined;
  if (!(await log.continues(applied, stored))) return undefined;
  unconfirmed.move();
  return store;
}

async function openIfUsable<Store extends CheckpointStore>({
  place,
  log,
}: StoreReplicaOptions<Store>): Promise<Store | undefined> {
  const store = await place.open();
  try {
    const position = store.appliedPosition();
    const mark = store.get("meta", LOG_MARK_META_KEY);
    const isNew = position === 0 && log.head() === 1;
    if (isNew || (mark !== undefined && (await log.continues(position, mark)))) return store;
  } catch (error) {
    await store.close();
    throw error;
  }
  await store.close();
  return undefined;
}

function hasOwnLog(directory: string): HoldfastError {
  return configError(
    `${directory} already contains data with a local log`,
    `Choose another directory with --data, or move the data: holdfast log copy ${directory} URL`,
  );
}
