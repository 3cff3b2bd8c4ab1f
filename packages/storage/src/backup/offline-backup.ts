/**
 * Backs up a data directory that no server has open. The files are copied as they are, so a store in an older format is not
 * migrated.
 */

import { createReadStream, existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import { type PartitionLayout, type RestoreProtection, restoreProtectionOf } from "@holdfast/engine";

import { lockDirectory } from "../directory-lock.ts";
import { inspectDirectoryWithTables, type DataDirectoryReport } from "../doctor.ts";
import { CHECKPOINT_FILE } from "../engine-data.ts";
import { inspectLog } from "../log/inspect.ts";
import { parseSegmentFileName } from "../log/segment.ts";
import {
  partitionDirectories,
  readLayoutFile,
  requirePartitionLayoutFile,
  type LayoutFileData,
} from "../partition-layout.ts";
import { packBackup, backupEntryName, type BackupFile, type PackedBackup } from "./archive.ts";
import { dataDirectoryFingerprint } from "./directory-fingerprint.ts";

const CHUNK_BYTES = 256 * 1024;

/** The data directory is damaged, so a backup of it could not be restored or would lack acknowledged work. */
export class DirectoryDamagedError extends Error {
  override readonly name = "DirectoryDamagedError";
}

/**
 * Backs up a data directory that no server is using. Holds the directory's lock until the backup is disposed of, so that no
 * server can start in the meantime. Throws `DirectoryLockedError` if a server is using the directory, and
 * `DirectoryDamagedError` if the log or checkpoint is damaged.
 */
export async function backUpOffline(directory: string, version: string): Promise<PackedBackup> {
  requirePartitionLayoutFile(directory);
  if (readLayoutFile(directory) === undefined && !existsSync(join(directory, "log")))
    throw new Error(`There is no Holdfast data in ${directory}: log/ is missing`);
  // Fail early if a server is running. Without this check, the inspection would first read the whole directory.
  await (await lockDirectory(directory)).release();
  let protection: RestoreProtection | undefined;
  let lastRecordAt = 0;
  const report = await inspectDirectoryWithTables(directory, (tables) => {
    protection ??= restoreProtectionOf(tables);
    lastRecordAt = Math.max(lastRecordAt, tables.meta.now);
  });
  if ((report.partitions ?? [report]).some(isDamaged))
    throw new DirectoryDamagedError(`Cannot back up ${directory}. ${report.problems[0]}`);
  await using locks = new AsyncDisposableStack();
  const lock = async (path: string): Promise<void> =>
    void locks.adopt(await lockDirectory(path), (each) => each.release());
  await lock(directory);
  const stored = readLayoutFile(directory);
  const files = toBackupFile(directory, "identity.pem");
  let position = 0;
  const paths = stored ? partitionDirectories(directory, stored) : [directory];
  for (const [partition, path] of paths.entries()) {
    // The process of a partition can outlive its supervisor for a moment.
    if (stored !== undefined) await lock(path);
    const log = join(path, "log");
    position = Math.max(position, inspectLog({ dir: log }).lastPosition);
    const segments = readdirSync(log).filter((name) => parseSegmentFileName(name) !== undefined);
    const names = [CHECKPOINT_FILE, `${CHECKPOINT_FILE}-wal`, ...segments.map((name) => `log/${name}`)];
    for (const file of names.flatMap((name) => toBackupFile(path, name)))
      files.push(stored === undefined ? file : { ...file, name: backupEntryName(partition, file.name) });
  }
  // A running server creates its backups in partition 0.
  const installation = dataDirectoryFingerprint(paths[0] ?? directory);
  const about = {
    version,
    time: new Date().toISOString(),
    position,
    installation,
    ...protection,
    ...(lastRecordAt > 0 && { lastRecordAt }),
  };
  const held = locks.move();
  return packBackup(stored ? { ...about, layout: withoutGeneration(stored) } : about, files, () =>
    held.disposeAsync(),
  );
}

function withoutGeneration({ generation: _generation, ...layout }: LayoutFileData): PartitionLayout {
  return layout;
}

function isDamaged({ store, log }: DataDirectoryReport): boolean {
  return store.damage.length > 0 || log === undefined || log.corruption !== undefined;
}

function toBackupFile(directory: string, name: string): BackupFile[] {
  const path = join(directory, name);
  const bytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (bytes === 0) return [];
  return [{ name, bytes, contents: readChunks(path) }];
}

/** Streams a file. The file is not opened until its first chunk is requested. */
async function* readChunks(path: string): AsyncGenerator<Uint8Array, void, undefined> {
  yield* createReadStream(path, { highWaterMark: CHUNK_BYTES }) as AsyncIterable<Buffer>;
}
