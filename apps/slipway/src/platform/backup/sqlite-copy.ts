/** Copies SQLite databases that other processes write, so that those get no "database is locked". */

import { constants, existsSync, statSync } from "node:fs";
import { copyFile, rm } from "node:fs/promises";
import { backup, DatabaseSync } from "node:sqlite";
import { setTimeout as sleep } from "node:timers/promises";

import { properties } from "../../model/properties.ts";
import { whilePaused } from "./paused.ts";

/** What holds the changes of a database until they are in it. */
const JOURNALS = ["-wal", "-journal"];
/** Times of files are coarse: a write this soon after another may leave the time as it is, ms. */
const AT_REST_MS = 1_000;
const TRIES_MAX = 20;
const RETRY_MS = 10;
/** Pages that are copied between two looks whether to go on. */
const STEP_PAGES = 2_048;
const SQLITE_BUSY = 5;
const PRIMARY_CODE = 0xff;

export interface Writers {
  /** The processes that may write it. */
  readonly pids: () => readonly number[];
  /** Throws if the copy has to be given up. */
  readonly goOn: () => void;
}

/**
 * Copies the database as of one commit. Returns the endings of the files that belong to the copy: "", and those of journals.
 *
 * A reader of a database in WAL mode is in nobody's way. Otherwise its lock keeps writers out, and many give up at once. So they
 * are paused while it is held.
 */
export async function copyDatabase(
  file: Buffer,
  isWal: boolean,
  copy: string,
  { pids, goOn }: Writers,
): Promise<readonly string[]> {
  if (await copyAtRest(file, copy)) return [""];
  await rm(copy, { force: true });
  const paused = isWal ? [] : pids();
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    goOn();
    try {
      await whilePaused(paused, () => copyLocked(file.toString(), copy, goOn));
      return [""];
    } catch (error) {
      const { errcode } = properties(error);
      if (typeof errcode !== "number") throw error;
      if ((errcode & PRIMARY_CODE) !== SQLITE_BUSY) break;
    }
    await sleep(RETRY_MS);
  }
  // SQLite does not get at it: its program keeps it locked, or has crashed. It recovers from these files as it does from a crash.
  return whilePaused(pids(), async () => {
    const endings = ["", ...JOURNALS.filter((ending) => existsSync(beside(file, ending)))];
    for (const ending of endings)
      await copyFile(beside(file, ending), copy + ending, constants.COPYFILE_FICLONE);
    return endings;
  });
}

/** True if nobody has written it meanwhile. It takes no lock, and makes no file beside it. */
async function copyAtRest(file: Buffer, copy: string): Promise<boolean> {
  const hasJournal = (): boolean => JOURNALS.some((ending) => existsSync(beside(file, ending)));
  const { mtimeMs } = statSync(file);
  if (mtimeMs > Date.now() - AT_REST_MS || hasJournal()) return false;
  await copyFile(file, copy, constants.COPYFILE_FICLONE);
  return !hasJournal() && statSync(file).mtimeMs === mtimeMs;
}

async function copyLocked(path: string, copy: string, goOn: () => void): Promise<void> {
  using database = beginReading(path);
  const isWal = database.prepare("PRAGMA journal_mode").get()?.["journal_mode"] === "wal";
  if (isWal) await backup(database, copy, { rate: STEP_PAGES, progress: goOn });
  else await copyFile(path, copy, constants.COPYFILE_FICLONE);
}

/** A connection that sees the database as it is now, until it is closed. */
export function beginReading(path: string): DatabaseSync {
  const database = new DatabaseSync(path, { readOnly: true, timeout: 0 });
  try {
    database.exec("BEGIN; PRAGMA schema_version");
    return database;
  } catch (error) {
    database.close();
    throw error;
  }
}

function beside(file: Buffer, ending: string): Buffer {
  return Buffer.concat([file, Buffer.from(ending)]);
}
