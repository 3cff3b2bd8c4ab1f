/** Copies SQLite databases that other processes are writing, without causing "database is locked" errors for them. */

import { constants, existsSync, statSync } from "node:fs";
import { copyFile, rm } from "node:fs/promises";
import { backup, DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";

import { isSqliteBusy } from "@holdfast/primitives/file-lock";

import { asRecord } from "../../model/as-record.ts";
import { BackupError } from "../backup-error.ts";
import { whilePaused } from "./pause-processes.ts";

/** The suffixes of a database's journal files. */
const JOURNALS = ["-wal", "-journal"];
/**
 * How long a file must be unmodified to count as idle. File timestamps are coarse, so two writes within this interval may
 * leave the same timestamp.
 */
const AT_REST_MS = 1_000;
const ATTEMPTS_MAX = 20;
const RETRY_MS = 10;
/** The number of pages copied between abort checks. */
const STEP_PAGES = 2_048;

export interface SqliteWriterProcesses {
  readonly pids: () => readonly number[];
  /** Throws if the copy must be aborted. */
  readonly checkAbort: () => void;
}

/**
 * Copies the database as of a single commit. Returns the suffixes of the copied files: "" for the database, plus one for
 * each journal.
 *
 * In WAL mode, a reader does not block writers. In other modes, the read lock blocks writers, and many programs fail
 * immediately instead of waiting. The writing processes are therefore paused while the lock is held.
 */
export async function copySqliteDatabase(
  file: Buffer,
  isWal: boolean,
  copy: string,
  { pids, checkAbort }: SqliteWriterProcesses,
): Promise<readonly string[]> {
  if (await copyIdle(file, copy)) return [""];
  await rm(copy, { force: true });
  const paused = isWal ? [] : pids();
  for (let attempts = 0; attempts < ATTEMPTS_MAX; attempts++) {
    checkAbort();
    try {
      await whilePaused(paused, () => copyLocked(file.toString(), copy, checkAbort));
      return [""];
    } catch (error) {
      if (typeof asRecord(error)["errcode"] !== "number") throw error;
      if (!isSqliteBusy(error)) break;
    }
    await sleep(RETRY_MS);
  }
  // SQLite cannot read the database, because its program holds the lock or has crashed. Copy the raw files, from which
  // SQLite recovers as after a crash.
  return whilePaused(pids(), async () => {
    const before = changeStamp(file);
    const endings = ["", ...JOURNALS.filter((ending) => existsSync(withSuffix(file, ending)))];
    for (const ending of endings)
      await copyFile(withSuffix(file, ending), copy + ending, constants.COPYFILE_FICLONE);
    // Writers on Windows, or in a container on macOS, cannot be paused. The copy is consistent only if they wrote nothing.
    if (process.platform !== "linux" && changeStamp(file) !== before)
      throw new BackupError(
        "backup_failed",
        `The database ${file.toString()} changed while it was being copied.\nRetry, use WAL mode, or stop the application first.`,
      );
    return endings;
  });
}

/**
 * Copies an idle database without locking it or creating files next to it. Returns true if the copy is valid, that is, if
 * the database was idle before and during the copy.
 */
async function copyIdle(file: Buffer, copy: string): Promise<boolean> {
  const hasJournal = (): boolean => JOURNALS.some((ending) => existsSync(withSuffix(file, ending)));
  const { mtimeMs } = statSync(file);
  if (mtimeMs > Date.now() - AT_REST_MS || hasJournal()) return false;
  await copyFile(file, copy, constants.COPYFILE_FICLONE);
  return !hasJournal() && statSync(file).mtimeMs === mtimeMs;
}

async function copyLocked(path: string, copy: string, checkAbort: () => void): Promise<void> {
  using database = openSqliteReadSnapshot(path);
  const isWal = database.prepare("PRAGMA journal_mode").get()?.["journal_mode"] === "wal";
  if (isWal) await backup(database, copy, { rate: STEP_PAGES, progress: checkAbort });
  else await copyFile(path, copy, constants.COPYFILE_FICLONE);
}

/** Opens a connection that sees a snapshot of the database until it is closed. */
export function openSqliteReadSnapshot(path: string): DatabaseSync {
  const database = new DatabaseSync(path, { readOnly: true, timeout: 0 });
  try {
    database.exec("BEGIN; PRAGMA schema_version");
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

/** Returns a string that changes when the database or one of its journals does. */
function changeStamp(file: Buffer): string {
  return ["", ...JOURNALS]
    .map((ending) => statSync(withSuffix(file, ending), { throwIfNoEntry: false }))
    .map((stats) => `${stats?.size} ${stats?.mtimeMs}`)
    .join();
}

function withSuffix(file: Buffer, ending: string): Buffer {
  return Buffer.concat([file, Buffer.from(ending)]);
}
