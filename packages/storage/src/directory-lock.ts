/**
 * Allows only one process per data directory. Two engines on one directory would write two histories into one log. The most
 * common cause is a container that starts before the old one has stopped.
 */

import { chownSync, closeSync, openSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";

import { sqlitePrimaryCode, tryLockFile } from "@holdfast/primitives/file-lock";

import { DirectoryObstructedError } from "./data-path-check.ts";
import { FILE_MODE } from "./system-files.ts";

const LOCK_FILE = "lock.db";
const OWNER_FILE = "lock.json";
const SQLITE_NOT_A_DATABASE = 26;

export class DirectoryLockedError extends Error {
  override readonly name = "DirectoryLockedError";
  readonly directory: string;
  readonly holder: string;
  /** The id of the process that holds the lock, if known. */
  readonly pid: number | undefined;

  constructor(directory: string, owner: Owner | undefined) {
    const holder =
      owner === undefined ? "another process" : `process ${owner.pid} on ${owner.host}, since ${owner.since}`;
    const isOwn = owner?.pid === process.pid && owner.host === hostname();
    super(
      isOwn
        ? `This process has already opened the data directory ${directory}. Reuse the existing engine, or close it first. ` +
            "If a development tool reloads your code, store the engine on `globalThis`"
        : `The data directory ${directory} is in use by ${holder}. Stop that process, or choose another directory`,
    );
    this.directory = directory;
    this.holder = holder;
    this.pid = owner?.pid;
  }
}

type Owner = { readonly pid: number; readonly host: string; readonly since: string };

export interface DirectoryLock {
  release(): Promise<void>;
}

/** Locks an existing directory. Fails immediately with `DirectoryLockedError` if the directory is already locked. */
export async function lockDirectory(directory: string): Promise<DirectoryLock> {
  const path = join(directory, LOCK_FILE);
  makeFile(path);
  chownToDirectoryOwner(path, directory);
  const release = lockOrExplain(path);
  if (release === undefined) throw new DirectoryLockedError(directory, readOwner(directory));
  const owner: Owner = { pid: process.pid, host: hostname(), since: new Date().toISOString() };
  // The owner file is used only for error messages. The lock itself is the open transaction.
  writeFileSync(join(directory, OWNER_FILE), JSON.stringify(owner), { mode: FILE_MODE });
  chownToDirectoryOwner(join(directory, OWNER_FILE), directory);
  return { release: async () => release() };
}

function lockOrExplain(path: string): ReturnType<typeof tryLockFile> {
  try {
    return tryLockFile(path);
  } catch (error) {
    if (sqlitePrimaryCode(error) !== SQLITE_NOT_A_DATABASE) throw error;
    throw new DirectoryObstructedError(
      `The lock file ${path} was overwritten by another program. It contains no data: stop all servers and remove it`,
    );
  }
}

/**
 * Creates the lock file with owner-only permissions. If SQLite created the file, other users could read it. An existing file
 * is not opened, because closing it would release the lock.
 */
function makeFile(path: string): void {
  try {
    closeSync(openSync(path, "wx", FILE_MODE));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EEXIST") throw error;
  }
}

/**
 * When running as root, changes a file's owner to the directory's owner. A server that runs as another user must still be
 * able to start after root has created files in its directory, for example with `holdfast doctor`.
 */
export function chownToDirectoryOwner(path: string, directory: string): void {
  if (process.getuid?.() !== 0) return;
  const { uid, gid } = statSync(directory);
  if (uid !== 0) chownSync(path, uid, gid);
}

function readOwner(directory: string): Owner | undefined {
  try {
    const owner = JSON.parse(readFileSync(join(directory, OWNER_FILE), "utf8")) as Partial<Owner> | null;
    const { pid, host, since } = owner ?? {};
    if (typeof pid !== "number" || typeof host !== "string" || typeof since !== "string") return undefined;
    return { pid, host, since };
  } catch {
    // The holder may be in the middle of writing the file.
    return undefined;
  }
}
