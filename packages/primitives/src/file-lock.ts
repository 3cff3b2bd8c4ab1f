/**
 * An exclusive lock between processes.
 *
 * Node has no file locks, but SQLite does: an exclusive transaction that is never committed holds an operating system lock
 * on a file. The kernel releases it when the process dies, so `kill -9` leaves nothing to clean up, and a reused pid cannot
 * be mistaken for the holder. The lock also works between containers that share a volume. On network file systems, it is as
 * reliable as their locks. Earlier releases lock in the same way, so the method must not change.
 *
 * Nothing else in this process may open the lock file, because closing it would release the lock.
 */

import { DatabaseSync } from "node:sqlite";

const SQLITE_BUSY = 5;

/**
 * Locks the file, and creates it if needed. Returns a function that releases the lock and is safe to repeat, or undefined
 * if the file is already locked.
 */
export function tryLockFile(path: string): (() => void) | undefined {
  const database = new DatabaseSync(path, { timeout: 0 });
  try {
    database.exec("BEGIN EXCLUSIVE");
  } catch (error) {
    database.close();
    if (isSqliteBusy(error)) return undefined;
    throw error;
  }
  let isReleased = false;
  const release = (): void => {
    if (isReleased) return;
    isReleased = true;
    process.off("exit", release);
    database.close();
  };
  // The listener also keeps the connection reachable. A garbage-collected connection would be closed, which would release
  // the lock.
  process.once("exit", release);
  return release;
}

export function isSqliteBusy(error: unknown): boolean {
  return sqlitePrimaryCode(error) === SQLITE_BUSY;
}

export function sqlitePrimaryCode(error: unknown): number | undefined {
  const { errcode } = Object(error) as { readonly errcode?: unknown };
  return typeof errcode === "number" ? errcode & 0xff : undefined;
}
