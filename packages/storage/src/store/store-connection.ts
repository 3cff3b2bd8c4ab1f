import { DatabaseSync } from "node:sqlite";

import { StoreFormatError } from "./checkpoint-store.ts";
import { toCorruptError } from "./store-damage.ts";
import {
  OLD_STORE_FORMATS,
  STORE_FORMAT_SPEC,
  SAME_SCHEMA_FORMATS,
  type StoreFormat,
} from "./store-format.ts";
import { SQLITE_APPLICATION_ID } from "./store-schema.ts";

const NOT_A_DATABASE = 26;

/**
 * The lock timeout, in milliseconds. A checkpoint of the write-ahead log can briefly lock out a connection that is being
 * opened.
 */
export const SQLITE_BUSY_TIMEOUT_MS = 5000;

/** The usual size of the writer's page cache. */
export const WRITER_CACHE_KIB = 8000;

/**
 * Opens a connection whose commits are durable when they return. In WAL mode with `synchronous` FULL, every COMMIT ends with
 * a sync of the write-ahead log, and a WAL checkpoint syncs the database before the write-ahead log is reused. The
 * partition's log may therefore be trimmed as soon as a commit has returned. On macOS, a sync flushes the drive's cache only
 * with `fullfsync`, which also applies to WAL checkpoints.
 */
export function openStoreForWriting(path: string): DatabaseSync {
  const database = open(path, false);
  try {
    // Set this pragma only on a new file. On an existing file, the pragma has no effect but still writes to the file, which
    // might belong to a newer version of Holdfast.
    if (readPragma(database, "page_count") === 0) database.exec("PRAGMA auto_vacuum = INCREMENTAL");
    database.exec(`
      PRAGMA fullfsync = ON;
      PRAGMA journal_mode = WAL;
      PRAGMA synchronous = FULL;
      PRAGMA wal_autocheckpoint = 0;
      PRAGMA journal_size_limit = 67108864;
      PRAGMA cache_size = -${WRITER_CACHE_KIB};
    `);
    return database;
  } catch (error) {
    database.close();
    throw asOpenError(error, path);
  }
}

export function openStoreForReading(path: string): DatabaseSync {
  return open(path, true);
}

function open(path: string, readOnly: boolean): DatabaseSync {
  try {
    return new DatabaseSync(path, { readOnly, timeout: SQLITE_BUSY_TIMEOUT_MS });
  } catch (error) {
    throw asOpenError(error, path);
  }
}

/** Returns the store's format. Throws `StoreFormatError` if the file is not a store or has an unknown format. */
export function requireStoreFormat(database: DatabaseSync, path: string): StoreFormat {
  if (readPragma(database, "application_id") !== SQLITE_APPLICATION_ID) throw notAStore(path, undefined);
  const version = Number(readPragma(database, "user_version"));
  const format = [STORE_FORMAT_SPEC, ...SAME_SCHEMA_FORMATS, ...OLD_STORE_FORMATS].find(
    (each) => each.version === version,
  );
  if (format !== undefined) return format;
  throw new StoreFormatError(
    `Cannot open the store ${path}: it uses format ${version}, which this version of Holdfast does not support. ` +
      "Use the version that wrote it, or a newer one",
  );
}

export function readPragma(database: DatabaseSync, name: string): unknown {
  return database.prepare(`PRAGMA ${name}`).get()?.[name];
}

function asOpenError(error: unknown, path: string): unknown {
  const code = error instanceof Error && "errcode" in error ? error.errcode : undefined;
  return code === NOT_A_DATABASE ? notAStore(path, error) : toCorruptError(error, path, { table: "(pages)" });
}

function notAStore(path: string, cause: unknown): StoreFormatError {
  return new StoreFormatError(`Cannot open the store ${path}: the file is not a Holdfast store`, { cause });
}
