/**
 * Records which database holds a data directory's rows. Starting with an empty database would stop every application and
 * delete its files, so Slipway never guesses the location.
 *
 * While the rows are in MySQL, a marker file takes the place of the SQLite file. A single rename switches between the two.
 * No Slipway version can mistake the marker for an empty database.
 */

import { randomUUID } from "node:crypto";
import { closeSync, constants, existsSync, fdatasyncSync, openSync } from "node:fs";
import { readFileSync, renameSync, rmSync, statSync, writeSync } from "node:fs";
import { hostname } from "node:os";
import { join } from "node:path";

import { dbRejectedError } from "../../database/database-error.ts";
import type { DatabaseOwner } from "../../database/mysql/ownership.ts";
import { replaceFileSync, syncDirectorySync } from "../../secrets/private-files.ts";

export const SLIPWAY_DB = "slipway.db";
/** The file with the owner ID. The database stores the same ID. */
const ID = "database-id";
/** The file that stores the database's transaction count. The stored count can be one less than the database's. */
const CHANGES = "database-changes";
const NOTE = "The rows of this data directory are in ";
/** The maximum size of the marker file. A SQLite file has at least one page, which is larger. */
const NOTE_BYTES_MAX = 2_048;
const COUNT_DIGITS = 16;

export type DatabaseLocation =
  | { readonly kind: "nowhere" | "sqlite" }
  /** `address` is where the rows were last accessed, without the password. */
  | { readonly kind: "mysql"; readonly address: string };

export function locateDatabase(directory: string): DatabaseLocation {
  const path = join(directory, SLIPWAY_DB);
  const size = statSync(path, { throwIfNoEntry: false })?.size;
  // Do not open a SQLite file here. Closing it would release this process's locks on it.
  if (size !== undefined && size > NOTE_BYTES_MAX) return { kind: "sqlite" };
  const [line = ""] = size ? readFileSync(path, "utf8").split("\n") : [];
  if (line.startsWith(NOTE)) return { kind: "mysql", address: line.slice(NOTE.length) };
  // Check whether the marker file was deleted, possibly together with the transaction count file. Treating such a directory
  // as new would clear its MySQL database. `secrets.key` is created after the marker, so its presence shows that the marker
  // once existed.
  const has = (name: string): boolean => existsSync(join(directory, name));
  if (has(CHANGES) || (has(ID) && has("secrets.key"))) return { kind: "mysql", address: "MySQL" };
  return { kind: size === undefined ? "nowhere" : "sqlite" };
}

/** Returns the directory's identity as the owner of the database that holds its rows. */
export function readDbOwner(directory: string): DatabaseOwner {
  const path = join(directory, ID);
  if (!existsSync(path)) {
    throw dbRejectedError(
      `${path} is missing. This file identifies the database that belongs to this data directory.`,
      "If the configured database is correct, write the result of this query to the file: SELECT id FROM slipway_owner",
    );
  }
  return { id: readFileSync(path, "utf8").trim(), place: `${hostname()}:${directory}`, mayClaim: false };
}

/** Like `ensureDbOwnerIdentity`, but changes no files. */
export function peekDbOwnerIdentity(directory: string): DatabaseOwner {
  const { id, place } = existsSync(join(directory, ID))
    ? readDbOwner(directory)
    : { id: randomUUID(), place: "" };
  return { id, place, mayClaim: true };
}

/**
 * Returns the directory's identity for claiming an empty database. The ID is persisted, so that the claim can resume after a
 * crash.
 */
export function ensureDbOwnerIdentity(directory: string): DatabaseOwner {
  if (!existsSync(join(directory, ID))) replaceFileSync(join(directory, ID), `${randomUUID()}\n`);
  rmSync(join(directory, CHANGES), { force: true });
  return { ...readDbOwner(directory), mayClaim: true };
}

/** Makes the rows in MySQL authoritative. Any SQLite file must have been closed. */
export function markDatabaseAsMysql(directory: string, address: string): void {
  const text = `${NOTE}${address}\nDo not delete this file. To move the rows back into it, run: slipway move-rows sqlite\n`;
  replaceFileSync(join(directory, SLIPWAY_DB), text);
}

/** Makes the rows in `file` authoritative. The file must have been synced to disk. */
export function switchSlipwayDbToSqlite(directory: string, file: string): void {
  renameSync(file, join(directory, SLIPWAY_DB));
  syncDirectorySync(directory);
  for (const name of [CHANGES, ID]) rmSync(join(directory, name), { force: true });
}

/**
 * Throws unless the database and the data directory are from the same point in time. The engine's journals and the files on
 * disk depend on the database's transactions.
 */
export function requireDbMatchesDataDir(directory: string, changes: number): void {
  const path = join(directory, CHANGES);
  const known = existsSync(path) ? Number.parseInt(readFileSync(path, "utf8"), 10) : Number.NaN;
  if (Number.isNaN(known) || changes === known || changes === known + 1) return;
  throw dbRejectedError(
    changes < known
      ? `The database is older than the data directory: it has ${changes} of ${known} changes. It may be a restored dump or a lagging replica.`
      : `The data directory is older than the database: it has recorded ${known} of ${changes} changes. It may be a copy.`,
    `Use the up-to-date ${changes < known ? "server" : "directory"}, or restore a Slipway backup, which contains both.`,
    `To continue anyway, delete ${path}. Applications that are not in the database are then stopped, and their files are deleted.`,
  );
}

export function saveDbChangeCount(directory: string, changes: number): void {
  const file = openSync(join(directory, CHANGES), constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    // Always overwrite the same bytes within one sector, so that a crash leaves either the old or the new count.
    writeSync(file, `${String(changes).padStart(COUNT_DIGITS, "0")}\n`, 0);
    fdatasyncSync(file);
  } finally {
    closeSync(file);
  }
}
