/**
 * Creates backups of a running engine. A backup consists of the checkpoint store as of one commit, and the engine's key. It
 * does not need the log: a checkpoint is taken first, so the store contains everything acknowledged up to that point.
 */

import { existsSync, readFileSync } from "node:fs";

import { restoreProtectionOf, type Tables } from "@holdfast/engine";
import { HOLDFAST_VERSION, errorMessage, HoldfastError } from "@holdfast/protocol";
import { CHECKPOINT_FILE, type CheckpointStore } from "@holdfast/storage";
import { type BackupFile, packBackup, type PackedBackup } from "@holdfast/storage/backup";

export type BackupOptions = {
  /** The path of the engine's key, if the key is part of the data directory. */
  readonly keyPath?: string | undefined;
  /** The maximum rate of reading from the store, in bytes per second. The limit leaves disk and CPU capacity for the engine. */
  readonly rateMax: number;
  /** See `BackupManifest`. */
  readonly installation?: string | undefined;
};

export type BackupSourceEngine = {
  readonly tables: Tables;
  readonly store: CheckpointStore;
  checkpoint(): Promise<void>;
};

/**
 * Returns a backup that is generated as it is read, and the log position that it reflects. Only one backup can be open at a
 * time, so dispose of it when done.
 */
export async function createEngineBackup(
  engine: BackupSourceEngine,
  { keyPath, rateMax, installation }: BackupOptions,
): Promise<PackedBackup & { readonly position: number }> {
  const key = identityKeyBackupFiles(keyPath);
  // Take the timestamp before the checkpoint, so that the backup contains everything acknowledged up to that time.
  const time = new Date().toISOString();
  const protection = restoreProtectionOf(engine.tables);
  const copy = await copyCheckpointStore(engine);
  const { appliedPosition: position, bytes } = copy;
  const files = [
    ...key,
    { name: CHECKPOINT_FILE, bytes, contents: throttleChunks(copy.contents, rateMax), sha256: copy.sha256 },
  ];
  const manifest = { version: HOLDFAST_VERSION, time, position, installation, ...protection };
  return { ...packBackup(manifest, files, copy.close), position };
}

export function identityKeyBackupFiles(keyPath: string | undefined): BackupFile[] {
  if (keyPath === undefined || !existsSync(keyPath)) return [];
  const key = readFileSync(keyPath);
  return [{ name: "identity.pem", bytes: key.length, contents: [key] }];
}

export type CheckpointCopy = Awaited<ReturnType<NonNullable<CheckpointStore["copy"]>>>;

/** Takes a checkpoint, and opens a copy of the store. */
export async function copyCheckpointStore(engine: BackupSourceEngine): Promise<CheckpointCopy> {
  const { store } = engine;
  if (store.copy === undefined) {
    throw new HoldfastError("backup-unavailable", { reason: "this engine keeps its data in memory only" });
  }
  await engine.checkpoint();
  return store.copy().catch((cause: unknown) => {
    throw new HoldfastError("backup-unavailable", { reason: errorMessage(cause) }, { cause });
  });
}

export async function* throttleChunks(
  chunks: AsyncIterable<Uint8Array>,
  rateMax: number,
): AsyncGenerator<Uint8Array, void, undefined> {
  let free = performance.now();
  for await (const chunk of chunks) {
    yield chunk;
    // Throttle to `rateMax`. Time spent waiting for a slow reader does not allow a large burst later.
    free = Math.max(free, performance.now() - 100) + (chunk.length / rateMax) * 1_000;
    const waitMs = free - performance.now();
    if (waitMs > 1) await new Promise((resolve) => setTimeout(resolve, waitMs));
  }
}

/**
 * Wraps a backup so that reading `contents` a second time throws. Without this check, two readers would each get some of the
 * chunks, and silently store corrupt backups.
 */
export function singleUseBackup(backup: PackedBackup): PackedBackup {
  let isRead = false;
  const read = (): AsyncIterator<Uint8Array> => {
    if (isRead) throw new TypeError("The contents of a backup can be read only once. Request a new backup.");
    isRead = true;
    return backup.contents[Symbol.asyncIterator]();
  };
  return {
    bytes: backup.bytes,
    contents: { [Symbol.asyncIterator]: read },
    [Symbol.asyncDispose]: () => backup[Symbol.asyncDispose](),
  };
}
