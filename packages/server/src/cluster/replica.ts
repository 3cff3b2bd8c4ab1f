/**
 * The state that a cluster server keeps on its own disk. It is only a copy: all of it is also in the shared log or in a
 * shared checkpoint. If it is outdated, damaged or missing, it is replaced.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";

import { HoldfastError } from "@holdfast/protocol";
import { type CheckpointStore, StoreCorruptError } from "@holdfast/storage";
import { BackupDamagedError, removeStore, replaceStore } from "@holdfast/storage/backup";
import { readLayout } from "@holdfast/storage/data-directory";
import { SqliteStore } from "@holdfast/storage/internals";
import type { SharedFiles, SharedLog } from "@holdfast/storage/shared";

import { LOG_MARK_KEY } from "../partition/checkpointer.ts";
import { checkpointNames } from "./shared-checkpoints.ts";

/** The location of a server's replica. This process holds its lock. */
export type ReplicaPlace<Store extends CheckpointStore> = {
  /** The name to use in messages. */
  readonly name: string;
  open(): Promise<Store>;
  /** Replaces the replica with a shared checkpoint. */
  replace(checkpoint: AsyncIterable<Uint8Array>): Promise<void>;
  remove(): void;
};

export type ReplicaOptions<Store extends CheckpointStore> = {
  readonly place: ReplicaPlace<Store>;
  readonly log: SharedLog;
  readonly files: SharedFiles;
  readonly onNotice: (message: string) => void;
};

export function requireNoOwnLog(directory: string): void {
  if (existsSync(join(directory, "log")) || readLayout(directory) !== undefined) throw hasOwnLog(directory);
}

/** Returns the replica location in `directory`. Throws if the directory belongs to a standalone server. */
export function replicaDirectory(
  directory: string,
  onNotice: (message: string) => void,
): ReplicaPlace<SqliteStore> {
  requireNoOwnLog(directory);
  return {
    name: directory,
    // Skip the integrity check, because the other servers are waiting. Every row is verified when it is read, and the shared
    // storage has an intact copy of any damaged data.
    open: () => SqliteStore.open({ dir: directory, checkedBytesMax: 0, onNotice }),
    replace: (checkpoint) => replaceStore(checkpoint, directory),
    remove: () => removeStore(directory),
  };
}

/**
 * Opens a store that is recent enough to continue with the shared log. Throws if neither the local copy nor a shared
 * checkpoint qualifies.
 */
export async function openReplica<Store extends CheckpointStore>(
  options: ReplicaOptions<Store>,
): Promise<Store> {
  const { place, log, files, onNotice } = options;
  const present = await openIfUsable(options).catch((error: unknown) => {
    if (!(error instanceof StoreCorruptError)) throw error;
    onNotice(`The local checkpoint in ${place.name} is corrupt and will be replaced: ${error.message}`);
    place.remove();
    return undefined;
  });
  if (present !== undefined) return present;
  let unread: Error | undefined;
  for (const name of (await checkpointNames(files)).toReversed()) {
    try {
      await place.replace(files.read(name));
    } catch (error) {
      // Fall back to the older checkpoint, which the log still covers.
      onNotice(`The shared checkpoint ${name} cannot be used: ${String(error)}`);
      if (error instanceof Error && !(error instanceof BackupDamagedError)) unread = error;
      continue;
    }
    const store = await openIfUsable(options);
    if (store !== undefined) return store;
  }
  // The read error may be transient, so let the caller retry.
  if (unread !== undefined) throw unread;
  const message = `The shared log starts at position ${log.head()}, and no checkpoint covers the earlier positions`;
  throw new HoldfastError("config-invalid", {}, { message, hint: HINT_LOST });
}

const HINT_LOST =
  "Restore the checkpoints to the location in cluster.checkpoints, or use holdfast log copy to copy the data from a server that has them.";

async function openIfUsable<Store extends CheckpointStore>({
  place,
  log,
}: ReplicaOptions<Store>): Promise<Store | undefined> {
  const store = await place.open();
  try {
    const position = store.appliedPosition();
    const mark = store.get("meta", LOG_MARK_KEY);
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
  return new HoldfastError(
    "config-invalid",
    {},
    {
      message: `${directory} already contains data with a local log`,
      hint: `Choose another directory with --data, or move the data: holdfast log copy ${directory} URL`,
    },
  );
}
