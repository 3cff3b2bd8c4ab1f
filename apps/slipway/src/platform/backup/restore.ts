/**
 * Fills an empty data directory from a backup.
 *
 * Crash argument: `UNFINISHED` is on the disk before anything else, and is renamed when everything else is. No Slipway starts on a
 * directory that has it, and the next restore deletes what the last one has written there.
 */

import { chmodSync, createReadStream, existsSync, lstatSync, readdirSync, rmSync, statfsSync } from "node:fs";
import { chmod, rename, writeFile } from "node:fs/promises";
import { join, resolve } from "node:path";

import { BackupVersionError, restoreBackup, StoreFormatError } from "@holdfast/server";

import { migrations } from "../../database/migrations.ts";
import { syncDirectory } from "../../storage/folder-blobs.ts";
import { PIECE_BYTES } from "../../storage/tar-writer.ts";
import { CONFIG_FILE } from "../config-file.ts";
import { lockData } from "../data-lock.ts";
import { ROWS } from "../rows/whereabouts.ts";
import { BackupError } from "./backup-error.ts";
import { damaged, readBackup, tooNew, type Manifest } from "./backup-file.ts";
import { ENGINE } from "./make-backup.ts";
import { RESTORED, UNFINISHED } from "./marks.ts";
import { Unpacker } from "./unpacker.ts";

/** What a restore writes. */
const PARTS = [ROWS, "engine", "secrets.key", "certificates", "uploads", "store", "git", "files"];
/** Made by the lock, by the file system, or by whoever prepares the start. */
const NO_DATA = ["lock.db", "lock.db-journal", "run.json", ".gitignore", "lost+found", CONFIG_FILE];
const PRIVATE_FOLDER = 0o700;

/** Reads all of the backup, and throws `BackupError` unless this Slipway can restore it. */
export async function checkBackup(file: string): Promise<Manifest> {
  await using stream = createReadStream(file, { highWaterMark: PIECE_BYTES });
  const manifest = await readBackup(stream, file);
  if (!manifest.schema.every((name) => name in migrations)) throw tooNew(file);
  return manifest;
}

/** Throws `BackupError` or `DataLockedError`. If it fails, the directory has no data. */
export async function restoreInto(directory: string, file: string): Promise<Manifest> {
  requireEmpty(directory);
  const manifest = await checkBackup(file);
  const lock = lockData(directory, { pid: process.pid, startedAt: new Date().toISOString() });
  try {
    requireEmpty(directory); // A Slipway may have run there during the check.
    await chmod(directory, PRIVATE_FOLDER);
    const mark = join(directory, UNFINISHED);
    await writeFile(mark, "");
    await syncDirectory(directory);
    try {
      removeParts(directory);
      requireSpace(directory, manifest.bytes);
      await unpack(file, directory, manifest);
    } catch (error) {
      removeParts(directory);
      rmSync(mark);
      throw error instanceof BackupVersionError || error instanceof StoreFormatError ? tooNew(file) : error;
    }
    await syncDirectory(directory);
    await rename(mark, join(directory, RESTORED));
    await syncDirectory(directory);
    return manifest;
  } finally {
    lock.release();
  }
}

async function unpack(file: string, directory: string, manifest: Manifest): Promise<void> {
  await using stream = createReadStream(file, { highWaterMark: PIECE_BYTES });
  await using unpacker = new Unpacker(resolve(directory), manifest.dataDirectory);
  await readBackup(stream, file, async (entry) => {
    const [part = ""] = entry.path.toString().split("/");
    if (part === ENGINE)
      await restoreBackup(entry.content as AsyncIterable<Uint8Array>, join(directory, "engine"));
    else if (PARTS.includes(part)) await unpacker.write(entry);
    else throw damaged(file);
  });
  await unpacker.finish();
}

function requireEmpty(directory: string): void {
  const names = existsSync(directory) ? readdirSync(directory) : [];
  const allowed = names.includes(UNFINISHED) ? [...NO_DATA, UNFINISHED, ...PARTS] : NO_DATA;
  const found = names.filter((name) => !allowed.includes(name));
  if (found.length === 0) return;
  const what = found.includes(ROWS) ? "has the data of a Slipway" : `is not empty: it has ${found[0]}`;
  throw new BackupError(
    "restore_refused",
    `${directory} ${what}, and a restore replaces nothing.\nName a new directory with --data, or move this one away when no Slipway runs on it.`,
  );
}

/** Not every file system tells: then it has no blocks. */
function requireSpace(directory: string, bytes: number): void {
  const { blocks, bavail, bsize } = statfsSync(directory);
  if (blocks === 0 || bavail * bsize >= bytes) return;
  const [needed, free] = [bytes, bavail * bsize].map((each) => Math.ceil(each / PIECE_BYTES));
  throw new BackupError(
    "restore_failed",
    `The backup needs ${needed} MB, and ${directory} has ${free} MB free.`,
  );
}

function removeParts(directory: string): void {
  const unlock = (path: Buffer): void => {
    if (lstatSync(path, { throwIfNoEntry: false })?.isDirectory() !== true) return;
    chmodSync(path, PRIVATE_FOLDER);
    for (const name of readdirSync(path, "buffer")) unlock(Buffer.concat([path, Buffer.from("/"), name]));
  };
  for (const part of PARTS) {
    // Folders of applications may allow no writing.
    unlock(Buffer.from(join(directory, part)));
    rmSync(join(directory, part), { recursive: true, force: true });
  }
}
