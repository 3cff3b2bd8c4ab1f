import { closeSync, openSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync } from "node:sqlite";

import { asDamage, storeDamage } from "./store-damage.ts";
import { syncFile } from "./store-file.ts";
import { OLD_FORMATS, PRESENT_FORMAT, RENUMBERED_FORMATS, type StoreFormat } from "./store-format.ts";
import { APPLICATION_ID, SCHEMA, STORE_VERSION } from "./store-tables.ts";
import { upgradedNotice, upgradeStore } from "./store-upgrade.ts";
import { damageIn, schemaDamage } from "./store-verification.ts";
import { StoreFormatError } from "./store.ts";

/** Rows hold what callers sent: only the server's own user may read them. */
const FILE_MODE = 0o600;

/** A store up to this size is checked as a whole when it is opened: a tenth of a second or two. */
const CHECKED_BYTES_MAX = 8 * 1024 * 1024;

/** SQLITE_NOTADB */
const NOT_A_DATABASE = 26;

/**
 * How long to wait for a lock, ms. A checkpoint of the write-ahead log can briefly lock out a connection that is being opened.
 */
export const BUSY_TIMEOUT_MS = 5000;

export type PrepareOptions = {
  /** Largest store that is checked as a whole. */
  readonly checkedBytesMax?: number | undefined;
  readonly fileBytesMax?: number | undefined;
  /** Is told when a store of an older format is brought to the present one. */
  readonly onNotice?: ((message: string) => void) | undefined;
};

/** Creates the file if needed, brings it to the present format, and checks its contents. In a large store, only its schema. */
export async function prepareStoreFile(path: string, options: PrepareOptions): Promise<void> {
  closeSync(openSync(path, "a", FILE_MODE));
  let database = openForWriting(path);
  try {
    if (isBlank(database)) database.exec(`BEGIN IMMEDIATE; ${SCHEMA} COMMIT;`);
    const format = requireFormat(database, path);
    const old = OLD_FORMATS.find((each) => each === format);
    if (old !== undefined) {
      await upgradeStore(database, old, { path, ...options });
      database = openForWriting(path);
    }
    // What takes a moment is checked as a whole. In a larger store every row is checked when it is read.
    const isChecked = statSync(path).size <= (options.checkedBytesMax ?? CHECKED_BYTES_MAX);
    const [found] = isChecked ? damageIn(database, PRESENT_FORMAT) : [schemaDamage(database, PRESENT_FORMAT)];
    if (found !== undefined) throw storeDamage(path, found, found.what);
    if (RENUMBERED_FORMATS.includes(format)) {
      // One synced commit. The log is opened after it, so an older program never finds new records under the old number.
      database.exec(`PRAGMA user_version = ${STORE_VERSION}`);
      options.onNotice?.(upgradedNotice(path));
    }
    syncFile(dirname(path));
  } catch (error) {
    throw asDamage(error, path, { table: "(pages)" });
  } finally {
    if (database.isOpen) database.close();
  }
}

/**
 * A connection whose commits are durable when they return: in WAL mode with `synchronous` FULL every COMMIT ends with a
 * sync of the write-ahead log, and a checkpoint of it syncs the database before the log is used again. So the partition's
 * log may be trimmed as soon as a commit has returned.
 */
export function openForWriting(path: string): DatabaseSync {
  const database = open(path, false);
  try {
    // It only has an effect on a new file, and would write to any other, also to one of a newer version.
    if (pragma(database, "page_count") === 0) database.exec("PRAGMA auto_vacuum = INCREMENTAL");
    database.exec(`
      PRAGMA journal_mode = WAL;
      PRAGMA synchronous = FULL;
      PRAGMA wal_autocheckpoint = 0;
      PRAGMA journal_size_limit = 67108864;
      PRAGMA cache_size = -8000;
    `);
    return database;
  } catch (error) {
    database.close();
    throw asOpenError(error, path);
  }
}

export function openForReading(path: string): DatabaseSync {
  return open(path, true);
}

function open(path: string, readOnly: boolean): DatabaseSync {
  try {
    return new DatabaseSync(path, { readOnly, timeout: BUSY_TIMEOUT_MS });
  } catch (error) {
    throw asOpenError(error, path);
  }
}

function isBlank(database: DatabaseSync): boolean {
  const tables = database.prepare("SELECT count(*) AS count FROM sqlite_schema").get();
  return tables?.["count"] === 0 && pragma(database, "application_id") === 0;
}

/** Throws `StoreFormatError` if the file is not a store, or of an unknown format. */
export function requireFormat(database: DatabaseSync, path: string): StoreFormat {
  if (pragma(database, "application_id") !== APPLICATION_ID) throw notAStore(path, undefined);
  const version = Number(pragma(database, "user_version"));
  const format = [PRESENT_FORMAT, ...RENUMBERED_FORMATS, ...OLD_FORMATS].find(
    (each) => each.version === version,
  );
  if (format !== undefined) return format;
  throw new StoreFormatError(
    `Cannot open the store ${path}: it is of format ${version}, which this version of Holdfast does not know. ` +
      "Use the version that wrote it, or a newer one",
  );
}

function pragma(database: DatabaseSync, name: string): unknown {
  return database.prepare(`PRAGMA ${name}`).get()?.[name];
}

function asOpenError(error: unknown, path: string): unknown {
  const code = error instanceof Error && "errcode" in error ? error.errcode : undefined;
  return code === NOT_A_DATABASE ? notAStore(path, error) : asDamage(error, path, { table: "(pages)" });
}

function notAStore(path: string, cause: unknown): StoreFormatError {
  return new StoreFormatError(`Cannot open the store ${path}: the file is not a Holdfast store`, { cause });
}
