/**
 * What a data directory knows of where its rows are. Without them a start would end every application and delete its files, so it never
 * guesses.
 *
 * While they are in MySQL, a note stands in the place of the file of SQLite. One rename turns either into the other, and no version of
 * Slipway takes the note for an empty database.
 */

import { randomUUID } from "node:crypto";
import { closeSync, constants, existsSync, fdatasyncSync, fsyncSync, openSync } from "node:fs";
import { readFileSync, renameSync, rmSync, statSync, writeFileSync, writeSync } from "node:fs";
import { hostname } from "node:os";
import { dirname, join } from "node:path";

import { refused } from "../../database/database-error.ts";
import type { Owner } from "../../database/mysql/ownership.ts";

export const ROWS = "slipway.db";
/** The database has the same id. */
const ID = "database-id";
/** How many changes the database has, or one less. */
const CHANGES = "database-changes";
const NOTE = "The rows of this data directory are in ";
/** A file of SQLite has at least one page, which is larger. */
const NOTE_BYTES_MAX = 2_048;
const COUNT_DIGITS = 16;

export type Whereabouts =
  | { readonly kind: "nowhere" | "sqlite" }
  /** `address` is the one at which they were last reached, without a password. */
  | { readonly kind: "mysql"; readonly address: string };

export function findRows(directory: string): Whereabouts {
  const path = join(directory, ROWS);
  const size = statSync(path, { throwIfNoEntry: false })?.size;
  // A database is not opened here: to close it would release the locks that this process has on it.
  if (size !== undefined && size > NOTE_BYTES_MAX) return { kind: "sqlite" };
  const [line = ""] = size ? readFileSync(path, "utf8").split("\n") : [];
  if (line.startsWith(NOTE)) return { kind: "mysql", address: line.slice(NOTE.length) };
  // Somebody has deleted the note, and perhaps the count. A directory that looks new would empty its database. The key is made after the note.
  const has = (name: string): boolean => existsSync(join(directory, name));
  if (has(CHANGES) || (has(ID) && has("secrets.key"))) return { kind: "mysql", address: "MySQL" };
  return { kind: size === undefined ? "nowhere" : "sqlite" };
}

/** The directory as the owner of the database that has its rows. */
export function ownerOf(directory: string): Owner {
  const path = join(directory, ID);
  if (!existsSync(path)) {
    throw refused(
      `${path} is missing, which says which database belongs to this data directory.`,
      "If it is the right one, write into that file what this gives there: SELECT id FROM slipway_owner",
    );
  }
  return { id: readFileSync(path, "utf8").trim(), place: `${hostname()}:${directory}`, mayClaim: false };
}

/** As `claimantOf`, for whoever changes nothing. */
export function newcomerOf(directory: string): Owner {
  const { id, place } = existsSync(join(directory, ID))
    ? ownerOf(directory)
    : { id: randomUUID(), place: "" };
  return { id, place, mayClaim: true };
}

/** The directory as the one that takes an empty database. The id stays, so that it can go on after a crash. */
export function claimantOf(directory: string): Owner {
  if (!existsSync(join(directory, ID))) writeWhole(join(directory, ID), `${randomUUID()}\n`);
  rmSync(join(directory, CHANGES), { force: true });
  return { ...ownerOf(directory), mayClaim: true };
}

/** From here on, the rows are those in MySQL. A file of SQLite has been closed. */
export function noteMysql(directory: string, address: string): void {
  const text = `${NOTE}${address}\nKeep this file. To bring them back into it: slipway move-rows sqlite\n`;
  writeWhole(join(directory, ROWS), text);
}

/** From here on, the rows are those in `file`, which is on the disk. */
export function noteSqlite(directory: string, file: string): void {
  renameSync(file, join(directory, ROWS));
  syncDirectory(directory);
  for (const name of [CHANGES, ID]) rmSync(join(directory, name), { force: true });
}

/** The engine has recorded what came of changes, and files were made and deleted for them. So both sides have to be of the same moment. */
export function requireSameMoment(directory: string, changes: number): void {
  const path = join(directory, CHANGES);
  const known = existsSync(path) ? Number.parseInt(readFileSync(path, "utf8"), 10) : Number.NaN;
  if (Number.isNaN(known) || changes === known || changes === known + 1) return;
  throw refused(
    changes < known
      ? `The database is older than the data directory: it has ${changes} of ${known} changes. It may be a dump, or a replica that was behind.`
      : `The data directory is older than the database: it knows ${known} of ${changes} changes. It may be a copy.`,
    `Use the ${changes < known ? "server" : "directory"} that is up to date, or restore a backup of Slipway, which has both.`,
    `To go on with these two all the same, delete ${path}. Applications that the rows do not know then end, and lose their files.`,
  );
}

export function noteChanges(directory: string, changes: number): void {
  const file = openSync(join(directory, CHANGES), constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    // Always the same bytes of one sector, so a crash leaves the old count or the new one.
    writeSync(file, `${String(changes).padStart(COUNT_DIGITS, "0")}\n`, 0);
    fdatasyncSync(file);
  } finally {
    closeSync(file);
  }
}

function writeWhole(path: string, text: string): void {
  writeFileSync(`${path}.new`, text, { mode: 0o600, flush: true });
  renameSync(`${path}.new`, path);
  syncDirectory(dirname(path));
}

function syncDirectory(directory: string): void {
  if (process.platform === "win32") return;
  const folder = openSync(directory, "r");
  try {
    fsyncSync(folder);
  } finally {
    closeSync(folder);
  }
}
