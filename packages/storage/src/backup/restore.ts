/**
 * Restores a data directory from a backup.
 *
 * Everything is first written to the `restoring` subdirectory and verified there. The files are then moved into place, with
 * the checkpoint or the layout last. A server rejects the other files without it, so a crash at any point leaves either the
 * complete data or nothing that a server would accept.
 */

import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fdatasyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  rmdirSync,
  rmSync,
  statfsSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { crc32 } from "node:zlib";

import type { Tables } from "@holdfast/engine";
import { STORE_VERSION_MIN } from "@holdfast/engine/versions";

import { chownToDirectoryOwner, lockDirectory } from "../directory-lock.ts";
import { CHECKPOINT_FILE } from "../engine-data.ts";
import { EmbeddedLog } from "../log/embedded-log.ts";
import { NONCE_BYTES } from "../log/frame.ts";
import { NodeDisk } from "../log/node-disk.ts";
import { encodeSegmentHeader, SEGMENT_HEADER_BYTES, segmentFileName } from "../log/segment.ts";
import {
  partitionsDirName,
  PARTITIONS_FILE,
  partitionDirectories,
  writeLayoutFile,
} from "../partition-layout.ts";
import { storeRowReader } from "../store/checkpoint-store.ts";
import { SqliteStore } from "../store/sqlite-store.ts";
import { isOsCreatedFile, FILE_MODE, DIRECTORY_MODE } from "../system-files.ts";
import {
  BACKUP_PARTITION_GENERATION,
  BackupDamagedError,
  unpackBackup,
  type BackupManifest,
} from "./archive.ts";
import { type Restore, RestoreRecordBuilder } from "./restore-record.ts";

const WORK = "restoring";
/**
 * The parts of a data directory, in the order in which they are moved into place. SQLite removes its write-ahead log when
 * the store is closed, except on a full disk. In that case, the newest pages exist only in the write-ahead log.
 */
const PARTS = [
  "log",
  "identity.pem",
  `${CHECKPOINT_FILE}-wal`,
  CHECKPOINT_FILE,
  partitionsDirName(BACKUP_PARTITION_GENERATION),
  PARTITIONS_FILE,
];
const LOCK_FILES = ["lock.db", "lock.json"];
/** Entries that do not count as data, because an interrupted restore created them. */
const NO_DATA = new Set([WORK, ...LOCK_FILES]);
/** Written data is synced in chunks of this size, so that a server on the same disk never waits for a large sync. */
export const FSYNC_CHUNK_BYTES = 8 * 1024 * 1024;

/**
 * After a restore, the log skips as many positions as the server could have used since the backup, plus a margin for clock
 * error. Fencing tokens are derived from positions, so every token issued after the restore is greater than all earlier
 * ones.
 */
const SKIPPED_PER_SECOND = 10_000;
const SKIPPED_MIN = 1_000_000_000;
const APPENDED = 256;

export type RestoreOptions = {
  /** Does not skip positions. This is only for inspecting a backup. A server must never use the resulting directory. */
  readonly keepPositions?: boolean;
  /** Activates the data immediately. Otherwise, data with a restore window starts passive. */
  readonly activate?: boolean | undefined;
  /** Called with the manifest before anything is written. */
  readonly onManifest?: (manifest: BackupManifest) => void;
  /** Called with the tables of each partition, in order. They are valid only during the call. */
  readonly onTables?: (tables: Tables) => void;
  /** Called when a store in an older format is migrated to the current one, and if the data cannot be read. */
  readonly onNotice?: (message: string) => void;
};

/** The target directory is not empty, and a restore never overwrites files. */
export class DirectoryNotEmptyError extends Error {
  override readonly name = "DirectoryNotEmptyError";
}

export async function restoreBackup(
  stream: AsyncIterable<Uint8Array>,
  directory: string,
  options: RestoreOptions = {},
): Promise<BackupManifest> {
  const before = existsSync(directory) ? readdirSync(directory) : undefined;
  const found = before?.find((name) => !NO_DATA.has(name) && !isOsCreatedFile(name));
  if (found !== undefined)
    throw new DirectoryNotEmptyError(`Cannot restore into ${directory}: it is not empty (${found})`);
  const disk = new NodeDisk();
  disk.makeDirectory(directory);
  const lock = await lockDirectory(directory);
  const work = join(directory, WORK);
  let isDone = false;
  try {
    rmSync(work, { recursive: true, force: true });
    mkdirSync(work, { mode: DIRECTORY_MODE });
    const manifest = await unpackInto(work, stream, options);
    const skipped = options.keepPositions === true ? 0 : skippedSince(Date.parse(manifest.time));
    const restore = { ...options, manifest, now: Date.now(), activate: options.activate === true };
    for (const path of restoreLayout(work, manifest)) {
      await skipPositions(path, skipped, options.keepPositions === true ? undefined : restore, options);
      fsyncPartitionDirectory(path);
    }
    for (const name of readdirSync(work, { recursive: true, encoding: "utf8" }))
      chownToDirectoryOwner(join(work, name), directory);
    for (const part of PARTS.filter((name) => existsSync(join(work, name))))
      disk.rename(join(work, part), join(directory, part));
    disk.syncDirectory(directory);
    isDone = true;
    return manifest;
  } finally {
    rmSync(work, { recursive: true, force: true });
    // Remove the lock files before releasing the lock. Once it is released, another process might lock them. Windows
    // cannot remove a file that SQLite has open, which also protects the lock of such a process.
    if (process.platform === "win32") await lock.release();
    if (!isDone)
      for (const name of LOCK_FILES) if (before?.includes(name) !== true) rmSync(join(directory, name));
    await lock.release();
    if (!isDone && before === undefined) rmdirSync(directory);
  }
}

/** Writes the layout, if the backup has one. Returns the directory of each partition. */
function restoreLayout(work: string, { layout }: BackupManifest): string[] {
  if (layout === undefined) return [work];
  const stored = { ...layout, generation: BACKUP_PARTITION_GENERATION };
  const paths = partitionDirectories(work, stored);
  const missing = paths.findIndex((path) => !existsSync(path));
  if (missing >= 0) throw new BackupDamagedError(`The backup is damaged: partition ${missing} is missing`);
  writeLayoutFile(work, stored);
  return paths;
}

/** Makes the entries of a new partition's directory durable, and the entry of the directory itself. */
export function fsyncPartitionDirectory(path: string): void {
  for (const each of [join(path, "log"), path, dirname(path)]) new NodeDisk().syncDirectory(each);
}

/**
 * Replaces the checkpoint store in `directory` with the one from a backup. This process must hold the directory's lock. A
 * crash during the replacement can leave the directory without a store, so use this only for directories whose data also
 * exists elsewhere.
 */
export async function restoreStore(
  stream: AsyncIterable<Uint8Array>,
  directory: string,
  hooks?: {
    /** Called with the size of the new store, before the free space is checked. */
    readonly makeRoom: (bytes: number) => void;
    /** Called when the new store is complete, and the old one is still in place. */
    readonly beforeReplace: () => void;
  },
): Promise<void> {
  const work = join(directory, WORK);
  rmSync(work, { recursive: true, force: true });
  mkdirSync(work, { mode: DIRECTORY_MODE });
  try {
    await unpackInto(work, stream, {}, hooks?.makeRoom);
    hooks?.beforeReplace();
    removeStoreFiles(directory);
    new NodeDisk().rename(join(work, CHECKPOINT_FILE), join(directory, CHECKPOINT_FILE));
    new NodeDisk().syncDirectory(directory);
  } finally {
    rmSync(work, { recursive: true, force: true });
  }
}

export function removeStoreFiles(directory: string): void {
  for (const ending of ["-wal", "-shm", ""])
    rmSync(join(directory, CHECKPOINT_FILE + ending), { force: true });
}

function unpackInto(
  work: string,
  stream: AsyncIterable<Uint8Array>,
  { onManifest }: RestoreOptions = {},
  makeRoom?: (bytes: number) => void,
): Promise<BackupManifest> {
  return unpackBackup(stream, {
    onManifest: (manifest) => {
      makeRoom?.(manifest.bytes);
      requireDiskSpace(dirname(work), manifest.bytes);
      onManifest?.(manifest);
    },
    onFile: ({ name }) => {
      mkdirSync(dirname(join(work, name)), { recursive: true, mode: DIRECTORY_MODE });
      return fileWriter(join(work, name));
    },
  });
}

/**
 * Throws if the directory's disk has fewer than `bytes` free. The check is skipped if the file system does not report its
 * size, which shows as zero blocks.
 */
export function requireDiskSpace(directory: string, bytes: number): void {
  const { blocks, bavail, bsize } = statfsSync(directory);
  const free = bavail * bsize;
  if (blocks > 0 && free < bytes)
    throw new Error(
      `Not enough space in ${directory}: ${bytes} bytes are required, but only ${free} are free`,
    );
}

/** Returns a function that writes to a new file. Calling it with undefined syncs and closes the file. */
function fileWriter(path: string): (chunk: Uint8Array | undefined) => void {
  const file = openSync(path, "wx", FILE_MODE);
  let unsynced = 0;
  return (chunk) => {
    for (let at = 0; chunk !== undefined && at < chunk.length;) at += writeSync(file, chunk, at);
    unsynced += chunk?.length ?? 0;
    if (chunk !== undefined && unsynced < FSYNC_CHUNK_BYTES) return;
    fdatasyncSync(file);
    unsynced = 0;
    if (chunk === undefined) closeSync(file);
  };
}

function skippedSince(time: number): number {
  return SKIPPED_MIN + Math.ceil(Math.max(0, Date.now() - time) / 1_000) * SKIPPED_PER_SECOND;
}

/**
 * Shifts the positions of the store and of the log forward by `skipped`, and records the restore. Also migrates a store in an older
 * format to the current one.
 */
async function skipPositions(
  work: string,
  skipped: number,
  restore: Restore | undefined,
  { onNotice }: RestoreOptions,
): Promise<void> {
  // Only a start upgrades the data, so that the previous release can still open the directory.
  await using store = await SqliteStore.open({
    dir: work,
    formatMin: STORE_VERSION_MIN,
    ...(onNotice === undefined ? {} : { onNotice }),
  });
  const from = store.appliedPosition();
  const old = join(work, "log");
  const moved = join(work, "log-moved");
  createEmptyLog(moved, from + skipped + 1);
  await using log = await EmbeddedLog.open({ dir: moved, minimumTail: from + skipped });
  let [last, appending] = [from + skipped, [] as Array<Promise<string>>];
  const append = (payload: Uint8Array): number =>
    appending.push(log.append({ position: last + 1, payload }, last++));
  const finish = async (): Promise<void> => {
    if ((await Promise.all(appending)).some((outcome) => outcome !== "ok"))
      throw new Error(`Cannot restore into ${dirname(work)}: the disk is full`);
    appending = [];
  };
  const record = restore && new RestoreRecordBuilder(storeRowReader(store), restore);
  if (existsSync(old)) {
    await using behind = await EmbeddedLog.open({ dir: old, minimumTail: from });
    for await (const { payload } of behind.read(from + 1)) {
      record?.replay(payload);
      if (append(payload) === APPENDED) await finish();
    }
  }
  const batch = record?.build();
  if (batch !== undefined) append(batch);
  await finish();
  await log.close();
  await store.commit([], from + skipped);
  rmSync(old, { recursive: true, force: true });
  new NodeDisk().rename(moved, old);
}

/** Creates an empty log that starts at `firstPosition`. */
export function createEmptyLog(directory: string, firstPosition: number): void {
  mkdirSync(directory, { mode: DIRECTORY_MODE });
  const header = {
    sequence: 1,
    previous: 0,
    firstPosition,
    epoch: 1,
    durable: firstPosition - 1,
    capacity: SEGMENT_HEADER_BYTES,
    nonce: randomBytes(NONCE_BYTES),
    isReused: false,
  };
  const options = { mode: FILE_MODE, flush: true };
  writeFileSync(join(directory, segmentFileName(header)), encodeSegmentHeader(header, crc32), options);
}
