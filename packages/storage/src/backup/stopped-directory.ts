/**
 * Backs up a data directory that no server has open. The files are copied as they are, so a store in an older format is not
 * migrated.
 */

import { createReadStream, existsSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";

import { lockDirectory } from "../directory-lock.ts";
import { inspectDataDirectory } from "../doctor.ts";
import { inspectLog } from "../log/inspect.ts";
import { parseSegmentFileName } from "../log/segment.ts";
import { packBackup, type BackupFile, type PackedBackup } from "./archive.ts";

const PIECE_BYTES = 256 * 1024;

/** The data directory is damaged, so a backup of it could not be restored or would lack acknowledged work. */
export class DirectoryDamagedError extends Error {
  override readonly name = "DirectoryDamagedError";
}

/**
 * Backs up a data directory that no server is using. Holds the directory's lock until the backup is disposed of, so that no
 * server can start in the meantime. Throws `DirectoryLockedError` if a server is using the directory, and
 * `DirectoryDamagedError` if the log or checkpoint is damaged.
 */
export async function backUpStopped(directory: string, version: string): Promise<PackedBackup> {
  const log = join(directory, "log");
  if (!existsSync(log)) throw new Error(`There is no Holdfast data in ${directory}: log/ is missing`);
  // Fail early if a server is running. Without this check, the inspection would first read the whole directory.
  await (await lockDirectory(directory)).release();
  const { store, log: inspected, problems } = await inspectDataDirectory(directory);
  if (store.damage.length > 0 || inspected === undefined || inspected.corruption !== undefined)
    throw new DirectoryDamagedError(`Cannot back up ${directory}. ${problems[0]}`);
  const lock = await lockDirectory(directory);
  try {
    const { lastPosition } = inspectLog({ dir: log });
    const segments = readdirSync(log).filter((name) => parseSegmentFileName(name) !== undefined);
    const names = [
      "identity.pem",
      "checkpoint.db",
      "checkpoint.db-wal",
      ...segments.map((name) => `log/${name}`),
    ];
    const files = names.flatMap((name) => fileOf(directory, name));
    const about = { version, time: new Date().toISOString(), position: lastPosition };
    return packBackup(about, files, () => lock.release());
  } catch (error) {
    await lock.release();
    throw error;
  }
}

function fileOf(directory: string, name: string): BackupFile[] {
  const path = join(directory, name);
  const bytes = statSync(path, { throwIfNoEntry: false })?.size ?? 0;
  if (bytes === 0) return [];
  return [{ name, bytes, contents: piecesOf(path) }];
}

/** Streams a file. The file is not opened until its first chunk is requested. */
async function* piecesOf(path: string): AsyncGenerator<Uint8Array, void, undefined> {
  yield* createReadStream(path, { highWaterMark: PIECE_BYTES }) as AsyncIterable<Buffer>;
}
