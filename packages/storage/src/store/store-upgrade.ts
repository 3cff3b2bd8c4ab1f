/**
 * Migrates a store from an older format to the current one. All rows are copied into a new file in the same directory, which
 * then replaces the old file.
 *
 * A crash at any point leaves either the old store or the new one. Until the rename, the old store is complete and is only
 * read, so the next start simply begins the migration again. The new file is synced before the rename. The old store's
 * write-ahead log must not exist at the time of the rename, because SQLite would apply it to the new file. The write-ahead
 * log is therefore emptied and removed first, and a lock keeps other processes from creating another.
 *
 * Every row is verified while it is copied, and the rows must add up to the old store's counts.
 */

import { closeSync, openSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import { DatabaseSync, type StatementSync } from "node:sqlite";

import { toIndexedColumns as columnsIn, decodeInvocation } from "@holdfast/engine";
import { STORE_VERSION } from "@holdfast/engine/versions";

import { errorMessage } from "../error-message.ts";
import { NodeDisk } from "../log/node-disk.ts";
import { FILE_MODE } from "../system-files.ts";
import { KEY_VALUE_TABLES, StoreCorruptError, StoreUpgradeError } from "./checkpoint-store.ts";
import { decompressBlob, readStoreSearchColumns } from "./invocation-rows.ts";
import { invocationChecksum } from "./row-checksum.ts";
import { toCorruptError, storeCorruptError } from "./store-damage.ts";
import { limitSqliteFileSize, fsyncPath } from "./store-file.ts";
import type { LegacyInvocationCount, OldStoreFormat } from "./store-format.ts";
import { INVOCATION_INDEXES, STORE_TABLES_SQL } from "./store-schema.ts";
import { summaryChecksum, type InvocationGroupRow } from "./store-summary.ts";
import {
  CHECKSUM_MISMATCH_MESSAGE,
  findJournalChunkDamage,
  journalChunkLabel,
  isInvocationIntact,
  isRowIntact,
  findPageDamage,
  findSchemaDamage,
  SELECT_SORTED_JOURNAL_CHUNKS,
  type StoreDamage,
} from "./store-verification.ts";
import { readStoreRowKey, keyAsBlobSql, type SqlRow } from "./stored-key.ts";

const PROGRESS_MS = 5_000;
/** The number of rows copied per event loop tick. This takes a few milliseconds, so a signal can still stop the process. */
const ROWS_PER_TICK = 1_000;

/** SQLITE_IOERR (which includes SQLITE_IOERR_WRITE) and SQLITE_FULL. */
const SQLITE_IO_ERROR = 10;
const SQLITE_FULL = 13;

export type StoreUpgradeOptions = {
  readonly path: string;
  /** The maximum size of the new file. */
  readonly fileBytesMax?: number | undefined;
  readonly onNotice?: ((message: string) => void) | undefined;
};

/** Migrates the store. `old` must be the only connection to it, and is closed by this function. */
export async function upgradeStore(
  old: DatabaseSync,
  format: OldStoreFormat,
  options: StoreUpgradeOptions,
): Promise<void> {
  const { path, fileBytesMax, onNotice = () => undefined } = options;
  const next = `${path}.upgrade`;
  const bytes = statSync(path).size;
  const failure = `Cannot upgrade the store ${path} from format ${format.version} to format ${STORE_VERSION}`;
  try {
    removeFile(next);
    requireExclusive(old, failure);
    closeSync(openSync(next, "wx", FILE_MODE));
    const made = new DatabaseSync(next);
    try {
      setSortDirectory(made, dirname(path));
      onNotice(
        `Upgrading ${path} from format ${format.version} to format ${STORE_VERSION}, which requires ${mebibytes(bytes)} of free space`,
      );
      if (fileBytesMax !== undefined) limitSqliteFileSize(made, fileBytesMax);
      await new Copy(old, made, { path, format, onNotice }).run();
    } finally {
      setSortDirectory(made, "");
      made.close();
    }
    fsyncPath(next);
    // Windows cannot replace an open file.
    if (process.platform === "win32") old.close();
    new NodeDisk().rename(next, path);
    fsyncPath(dirname(path));
  } catch (cause) {
    removeFile(next);
    const error = toCorruptError(cause, path, { table: "(pages)" });
    if (error instanceof StoreCorruptError || error instanceof StoreUpgradeError) throw error;
    throw new StoreUpgradeError(
      `${failure}: ${isFull(error) ? `the disk is full. The upgrade requires ${mebibytes(bytes)} of free space` : errorMessage(error)}`,
      { cause: error },
    );
  } finally {
    if (old.isOpen) old.close();
  }
  onNotice(storeUpgradedNotice(path));
}

export function storeUpgradedNotice(path: string, format: number = STORE_VERSION): string {
  return `Upgraded ${path} to format ${format}. Older versions of Holdfast cannot open it`;
}

/**
 * Sets the directory for the temporary files in which SQLite sorts a large index. The default, /var/tmp or /tmp, might be
 * read-only or too small, so the upgrade uses the data directory. The setting applies to all connections in the process. An
 * empty string restores the default.
 */
function setSortDirectory(database: DatabaseSync, directory: string): void {
  database.exec(`PRAGMA temp_store_directory = '${directory.replaceAll("'", "''")}'`);
}

/** Removes the write-ahead log and locks the file until the connection is closed. */
function requireExclusive(old: DatabaseSync, failure: string): void {
  try {
    old.exec("PRAGMA wal_checkpoint(TRUNCATE)");
    const mode = old.prepare("PRAGMA journal_mode = DELETE").get()?.["journal_mode"];
    if (mode === "delete") {
      old.exec("BEGIN EXCLUSIVE");
      return;
    }
  } catch (error) {
    if (isFull(error)) throw error;
  }
  throw new StoreUpgradeError(`${failure}: another process is reading it`);
}

type CopyOptions = {
  readonly path: string;
  readonly format: OldStoreFormat;
  readonly onNotice: (message: string) => void;
};

class Copy {
  readonly #old: DatabaseSync;
  readonly #made: DatabaseSync;
  readonly #options: CopyOptions;
  readonly #groups = new Map<string, InvocationGroupRow>();
  #completedBytes = 0;
  #rows = 0;
  #reportedAt = performance.now();

  constructor(old: DatabaseSync, made: DatabaseSync, options: CopyOptions) {
    this.#old = old;
    this.#made = made;
    this.#options = options;
  }

  async run(): Promise<void> {
    const { format } = this.#options;
    const [damage] = [
      findSchemaDamage(this.#old, format),
      ...findPageDamage(this.#old, "quick_check"),
    ].filter((found) => found !== undefined);
    if (damage !== undefined) throw this.#damage(damage);
    const summary = format.summaryOf(this.#old.prepare(format.selectState).all());
    if (summary === undefined) throw this.#damage({ table: "store", what: CHECKSUM_MISMATCH_MESSAGE });

    // An unfinished file is discarded anyway, so it needs no journal. It is synced once at the end.
    this.#made.exec(`
      PRAGMA auto_vacuum = INCREMENTAL; PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; PRAGMA cache_size = -32000;
      BEGIN; ${STORE_TABLES_SQL}`);
    await this.#copyInvocations();
    this.#requireCounts(summary);
    await this.#copyJournals();
    for (const table of KEY_VALUE_TABLES) await this.#copyTable(table);
    this.#made.exec(INVOCATION_INDEXES);
    this.#writeState(summary.appliedPosition);
    this.#made.exec("COMMIT");
  }

  async #copyInvocations(): Promise<void> {
    const insert = this.#made.prepare("INSERT INTO invocations VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)");
    await this.#each(`${this.#options.format.selectInvocations} ORDER BY i.number`, "invocations", (row) => {
      const id = String(row["id"]);
      if (!isInvocationIntact(row))
        throw this.#damage({ table: "invocations", key: id, what: CHECKSUM_MISMATCH_MESSAGE });
      const content = decompressBlob(row["value"]);
      const { result, reason } = columnsIn(decodeInvocation(content));
      const columns = { ...readStoreSearchColumns(row), result, reason };
      const group = this.#count(columns);
      if (columns.completedAt !== undefined) this.#completedBytes += columns.size;
      const { key } = columns;
      const { number, created_at, modified_at, duration, expires_at, size, value } = row as Record<
        string,
        number
      >;
      const checksum = invocationChecksum(id, columns, content);
      insert.run(
        ...[number, id, group, key, created_at, modified_at, duration, expires_at, size, value, checksum].map(
          (field) => field ?? null,
        ),
      );
    });
  }

  /** Counts a row and returns the id of its group. */
  #count(columns: Omit<InvocationGroupRow, "id" | "count">): number {
    const { service, handler, status, deployment, result, reason } = columns;
    const name = JSON.stringify([service, handler, status, deployment, result, reason]);
    const known = this.#groups.get(name);
    const { id, count } = known ?? { id: this.#groups.size + 1, count: 0 };
    this.#groups.set(name, { id, service, handler, status, deployment, result, reason, count: count + 1 });
    return id;
  }

  /** Checks that the copied rows match the old store's counts, because a damaged page can hide rows. */
  #requireCounts({ counts, completedBytes }: NonNullable<ReturnType<OldStoreFormat["summaryOf"]>>): void {
    const left = new Map<string, number>();
    const add = (of: LegacyInvocationCount, sign: 1 | -1): void => {
      const name = `${of.service}/${of.handler}, ${of.status}`;
      left.set(name, (left.get(name) ?? 0) + sign * of.count);
    };
    for (const group of this.#groups.values()) add(group, 1);
    for (const each of counts) add(each, -1);
    const [wrong] = [...left].filter(([, count]) => count !== 0);
    if (wrong === undefined && completedBytes === this.#completedBytes) return;
    const what =
      wrong === undefined ? "the total size differs" : `the count for ${wrong[0]} differs by ${wrong[1]}`;
    throw this.#damage({ table: "invocations", what: `its rows do not match the stored counts: ${what}` });
  }

  async #copyJournals(): Promise<void> {
    const insert = this.#made.prepare("INSERT INTO journal VALUES (?, ?, ?)");
    await this.#each(SELECT_SORTED_JOURNAL_CHUNKS, "journal chunks", (row) => {
      const what = findJournalChunkDamage(row);
      if (what !== undefined) throw this.#damage({ table: "journal", key: journalChunkLabel(row), what });
      insertRow(insert, row, "storage_key", "value", "checksum");
    });
  }

  async #copyTable(table: (typeof KEY_VALUE_TABLES)[number]): Promise<void> {
    const insert = this.#made.prepare(`INSERT INTO ${table} VALUES (?, ?, ?)`);
    await this.#each(`SELECT ${keyAsBlobSql()}, value, checksum FROM ${table} ORDER BY key`, table, (row) => {
      if (!isRowIntact(table, row))
        throw this.#damage({ table, key: readStoreRowKey(row), what: CHECKSUM_MISMATCH_MESSAGE });
      insertRow(insert, { ...row, key: readStoreRowKey(row) }, "key", "value", "checksum");
    });
  }

  #writeState(appliedPosition: number): void {
    const insert = this.#made.prepare("INSERT INTO invocation_groups VALUES (?, ?, ?, ?, ?, ?, ?, ?)");
    const groups = [...this.#groups.values()];
    for (const { id, service, handler, status, deployment, result, reason, count } of groups)
      insert.run(id, service, handler, status, deployment, result, reason, count);
    const completedBytes = this.#completedBytes;
    this.#made
      .prepare("UPDATE store SET applied_position = ?, completed_bytes = ?, checksum = ?")
      .run(appliedPosition, completedBytes, summaryChecksum({ appliedPosition, completedBytes, groups }));
  }

  async #each(sql: string, what: string, copy: (row: SqlRow) => void): Promise<void> {
    this.#rows = 0;
    for (const row of this.#old.prepare(sql).iterate()) {
      copy(row);
      this.#rows += 1;
      if (this.#rows % ROWS_PER_TICK !== 0) continue;
      await new Promise((resolve) => setImmediate(resolve));
      if (performance.now() - this.#reportedAt < PROGRESS_MS) continue;
      this.#reportedAt = performance.now();
      this.#options.onNotice(`${this.#options.path}: copied ${this.#rows.toLocaleString("en")} ${what}`);
    }
  }

  #damage({ table, key, what }: StoreDamage): Error {
    return storeCorruptError(this.#options.path, { table, ...(key === undefined ? {} : { key }) }, what);
  }
}

function insertRow(insert: StatementSync, row: SqlRow, ...names: readonly string[]): void {
  insert.run(...names.map((name) => row[name] as string | number | Uint8Array));
}

function isFull(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ("code" in error && (error.code === "ENOSPC" || error.code === "EDQUOT")) return true;
  const code = "errcode" in error && typeof error.errcode === "number" ? error.errcode & 0xff : 0;
  return code === SQLITE_FULL || code === SQLITE_IO_ERROR;
}

function mebibytes(bytes: number): string {
  return `about ${Math.ceil(bytes / 2 ** 20).toLocaleString("en")} MiB`;
}

function removeFile(path: string): void {
  for (const name of [path, `${path}-journal`]) rmSync(name, { force: true });
}
