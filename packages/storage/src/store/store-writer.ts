import type { DatabaseSync, StatementSync } from "node:sqlite";

import type { CheckpointBlock } from "@holdfast/engine/packed-writes";

import {
  KEY_VALUE_TABLES,
  type InvocationGroupKey,
  type RowWrite,
  type KeyValueTable,
} from "./checkpoint-store.ts";
import { parseJournalChunkKey, journalChunkKeySql, OUTLINE_INDEX } from "./journal-chunk-key.ts";
import { unpackRowWrites } from "./packed-writes.ts";
import { journalChunkChecksum, invocationChecksum, rowChecksum } from "./row-checksum.ts";
import {
  SQLITE_BUSY_TIMEOUT_MS,
  WRITER_CACHE_KIB,
  openStoreForWriting,
  readPragma,
} from "./store-connection.ts";
import { OnlineStoreCopier } from "./store-copy.ts";
import { storeCorruptError, type StoreDamageLocation } from "./store-damage.ts";
import { limitSqliteFileSize, statementCache } from "./store-file.ts";
import {
  SELECT_STORE_SUMMARY,
  summaryChecksum,
  parseStoreSummary,
  type InvocationGroupRow,
} from "./store-summary.ts";
import type { SqlRow } from "./stored-key.ts";
import { packOutline } from "./stored-outline.ts";
import { compressValue } from "./value-compression.ts";

/** The size in pages (16 MiB) at which the write-ahead log is moved into the database. */
const CHECKPOINT_PAGES = 4096;

/**
 * Shrinking starts when the free pages reach both `FREE_SHARE_MAX` and `FREE_PAGES_MIN`, and stops at `FREE_SHARE_MIN`. New
 * rows reuse the free pages of removed rows, so a store in which rows expire as fast as they are added never needs to
 * shrink.
 */
const FREE_SHARE_MAX = 0.25;
const FREE_SHARE_MIN = 0.05;
const FREE_PAGES_MIN = 4096;
/** The number of pages (4 MiB) released in one transaction. A commit may have to wait for that transaction. */
const SHRINK_PAGES = 1024;
/** The pages of one step on a nearly full disk, where each moved page needs space in the write-ahead log. */
const LOW_DISK_PAGES = 256;
const SQLITE_FULL = 13;

/**
 * An invocation with a key changes a random page in each of three trees. Once the page cache is full, SQLite writes such a page
 * again for almost every row. A transaction with this many of them therefore has a larger cache until it ends.
 */
const KEYED_ROWS_MIN = 500;
const KEYED_CACHE_KIB = 32_000;

const INSERT_INVOCATION = `
  INSERT INTO invocations VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?) ON CONFLICT (id) DO NOTHING`;
const UPDATE_INVOCATION = `
  UPDATE invocations
  SET group_id = ?, key = ?, created_at = ?, modified_at = ?, duration = ?, expires_at = ?, size = ?, value = ?, checksum = ?
  WHERE number = ?`;
const SELECT_COUNTED =
  "SELECT number, group_id, duration, size, key <> '' AS has_key FROM invocations WHERE id = ?";
const INSERT_CHUNK = `INSERT OR REPLACE INTO journal VALUES (${journalChunkKeySql("?", "?")}, ?, ?)`;
const INSERT_CHUNK_BY_ID = `
  INSERT OR REPLACE INTO journal SELECT ${journalChunkKeySql("number", "?")}, ?, ? FROM invocations WHERE id = ?`;
const DELETE_CHUNK = `
  DELETE FROM journal WHERE place = (SELECT ${journalChunkKeySql("number", "?")} FROM invocations WHERE id = ?)`;
/** Deletes all chunks of an invocation, because SQLite may reuse the row's number. */
const DELETE_JOURNAL = `DELETE FROM journal WHERE place >= ${journalChunkKeySql("?1", "0")} AND place < ${journalChunkKeySql("?1 + 1", "0")}`;
const WRITE_STATE = "UPDATE store SET applied_position = ?, completed_bytes = ?, checksum = ?";
const WRITE_GROUP = "INSERT OR REPLACE INTO invocation_groups VALUES (?, ?, ?, ?, ?, ?, ?, ?)";
/** Built once, because the statement cache would have to hash a new string for each row. */
const KEY_VALUE_SQL = Object.fromEntries(
  KEY_VALUE_TABLES.map((table) => [
    table,
    { put: `INSERT OR REPLACE INTO ${table} VALUES (?, ?, ?)`, remove: `DELETE FROM ${table} WHERE key = ?` },
  ]),
) as Record<KeyValueTable, { readonly put: string; readonly remove: string }>;

/** A row's contribution to the stored counts. */
type Counted = { readonly group: Group; readonly isCompleted: boolean; readonly size: number };

type StoredRow = Counted & { readonly number: number; readonly hasKey: boolean };

type Chunk = { readonly first: number; readonly value: Uint8Array; readonly checksum: number };

type Group = Omit<InvocationGroupRow, "count"> & { count: number; isChanged: boolean };

class Groups {
  readonly #byId = new Map<number, Group>();
  readonly #byName = new Map<string, Group>();
  #lastId = 0;
  /** The latest lookup. Consecutive rows usually belong to one group. */
  #latest: { readonly columns: InvocationGroupKey; readonly group: Group } | undefined;

  constructor(stored: readonly InvocationGroupRow[]) {
    for (const group of stored) this.#add({ ...group, isChanged: false });
  }

  get(id: number): Group | undefined {
    return this.#byId.get(id);
  }

  of(columns: InvocationGroupKey): Group {
    if (this.#latest === undefined || !isSameGroup(this.#latest.columns, columns)) {
      const group = this.#byName.get(groupKey(columns)) ?? this.#add(newGroup(this.#lastId + 1, columns));
      this.#latest = { columns, group };
    }
    return this.#latest.group;
  }

  /** Returns the groups in their stored order. */
  all(): readonly Group[] {
    return [...this.#byId.values()];
  }

  #add(group: Group): Group {
    this.#byId.set(group.id, group);
    this.#byName.set(groupKey(group), group);
    this.#lastId = group.id;
    return group;
  }
}

/** Returns a group's lookup key. A lone surrogate is stored as U+FFFD, and must map to the same group when it is read back. */
function groupKey({ service, handler, status, deployment, result, reason }: InvocationGroupKey): string {
  return `${service}\0${handler}\0${status}\0${deployment}\0${result}\0${reason}`.toWellFormed();
}

function isSameGroup(a: InvocationGroupKey, b: InvocationGroupKey): boolean {
  return (
    a.service === b.service &&
    a.handler === b.handler &&
    a.status === b.status &&
    a.deployment === b.deployment &&
    a.result === b.result &&
    a.reason === b.reason
  );
}

function newGroup(id: number, columns: InvocationGroupKey): Group {
  const [service = "", handler = "", status = "", deployment = "", ...rest] = groupKey(columns).split("\0");
  const [result = "", reason = ""] = rest;
  return { id, service, handler, status, deployment, result, reason, count: 0, isChanged: true };
}

/** The only connection that writes to the store. Each commit is one transaction. It runs in the store's thread. */
export class StoreWriter {
  readonly #path: string;
  readonly #database: DatabaseSync;
  readonly #statement: (sql: string) => StatementSync;
  /** The groups of the current transaction. Undefined between transactions. */
  #groups: Groups | undefined;
  #completedBytes = 0;
  /** The number of invocations with a key that the current transaction has written or deleted. */
  #keyedRows = 0;
  #isDiskLow = false;
  #isShrinking = false;
  #copy: OnlineStoreCopier | undefined;
  /**
   * The chunks whose invocation row has not yet been written in this transaction, by invocation id. That row is usually the
   * very next write.
   */
  readonly #chunks = new Map<string, Chunk[]>();

  /** `fileBytesMax` is the maximum size of the database. A commit that would exceed it fails. */
  constructor(path: string, fileBytesMax: number | undefined) {
    this.#path = path;
    this.#database = openStoreForWriting(path);
    this.#statement = statementCache(this.#database);
    if (fileBytesMax !== undefined) limitSqliteFileSize(this.#database, fileBytesMax);
  }

  /** Adds rows to the transaction. If this throws, the caller must roll back the whole transaction. */
  write(block: CheckpointBlock): void {
    const groups = this.#begin();
    for (const write of unpackRowWrites(block)) {
      if (write.table === "invocations") this.#writeInvocation(write, groups);
      else if (write.table === "journal") this.#writeChunk(write);
      else this.#writeRow(write.table, write);
    }
  }

  /** Commits the transaction, so that the rows, counts, position and format become durable together. */
  commit(appliedPosition: number, format = 0): void {
    const groups = this.#begin();
    for (const id of this.#chunks.keys()) this.#addChunksById(id);
    for (const { id, count, isChanged, ...group } of groups.all()) {
      const { service, handler, status, deployment, result, reason } = group;
      if (count === 0) this.#run("DELETE FROM invocation_groups WHERE id = ?", id);
      else if (isChanged)
        this.#run(WRITE_GROUP, id, service, handler, status, deployment, result, reason, count);
    }
    const completedBytes = this.#completedBytes;
    const stored = groups.all().filter(({ count }) => count > 0);
    const checksum = summaryChecksum({ appliedPosition, completedBytes, groups: stored });
    this.#run(WRITE_STATE, appliedPosition, completedBytes, checksum);
    if (format > Number(readPragma(this.#database, "user_version")))
      this.#database.exec(`PRAGMA user_version = ${format}`);
    this.#database.exec("COMMIT");
    this.#end();
  }

  rollback(): void {
    // If the disk was full, SQLite has already ended the transaction.
    if (this.#database.isTransaction) this.#database.exec("ROLLBACK");
    this.#end();
  }

  /**
   * Moves the write-ahead log into the database and empties it, once it has reached `CHECKPOINT_PAGES`. Call this when no
   * reader holds an older snapshot. Otherwise SQLite moves pages only up to that snapshot, and the log grows without bound.
   *
   * The log must be emptied because SQLite replays it after a crash and stops at the first damaged frame. The frames before
   * the damage would then override newer pages in the database, while other pages would still reflect later commits. The
   * store would contain a mix of rows from several commits, each with a valid checksum.
   */
  settle(): void {
    this.#withoutWaiting(() => this.#emptyLog());
  }

  /**
   * Runs `run` without waiting for locks. If a query holds an older snapshot, the work is retried after the next commit, by
   * which time the query has finished.
   */
  #withoutWaiting<T>(run: () => T): T {
    this.#database.exec("PRAGMA busy_timeout = 0");
    try {
      return run();
    } finally {
      this.#database.exec(`PRAGMA busy_timeout = ${SQLITE_BUSY_TIMEOUT_MS}`);
    }
  }

  #emptyLog(): void {
    // NOOP mode only reports the number of pages.
    const state = this.#database.prepare("PRAGMA wal_checkpoint(NOOP)").get();
    if (Number(state?.["log"]) < CHECKPOINT_PAGES) return;
    this.#copy?.preserve();
    this.#moveLog();
  }

  /**
   * Starts a copy of the file as of the last commit. `file` is its descriptor. Returns undefined while a query holds an
   * older snapshot, because the write-ahead log cannot then be moved into the file. Call this between commits.
   */
  beginCopy(file: number): { readonly appliedPosition: number; readonly bytes: number } | undefined {
    this.endCopy();
    const { log, checkpointed } = this.#withoutWaiting(() => this.#moveLog());
    if (log !== checkpointed) return undefined;
    const state = parseStoreSummary(this.#statement(SELECT_STORE_SUMMARY).all());
    if (state === undefined) throw this.#damage({ table: "store" });
    const pages = this.#pages("page_count");
    const pageBytes = Number(this.#statement("PRAGMA page_size").get()?.["page_size"]);
    this.#copy = new OnlineStoreCopier({ path: this.#path, file, pages, pageBytes });
    return { appliedPosition: state.appliedPosition, bytes: pages * pageBytes };
  }

  /** Returns the next block of the copy, or the hash of the whole copy at the end. */
  copyNext(): Uint8Array<ArrayBuffer> | string {
    if (this.#copy === undefined) throw new Error("no copy is in progress");
    return this.#copy.next() ?? this.#copy.sha256();
  }

  endCopy(): void {
    this.#copy?.close();
    this.#copy = undefined;
  }

  /** Makes the next steps of `shrink` return all free pages, and keep the write-ahead log short. For a nearly full disk. */
  requestShrink(): void {
    this.#isDiskLow = true;
  }

  /**
   * Returns some free pages to the file system if many are free. Returns true if there is more to do. Does nothing while a
   * commit or a copy is in progress. Each step is a transaction that moves pages but changes no rows.
   */
  shrink(): boolean {
    if (this.#groups !== undefined || this.#copy !== undefined) return false;
    const free = this.#pages("freelist_count");
    if (this.#isDiskLow) {
      if (free > 0) this.#database.exec(`PRAGMA incremental_vacuum(${LOW_DISK_PAGES})`);
      this.#isDiskLow = this.#withoutWaiting(() => this.#moveLogIfPossible()) && free > 0;
      return this.#isDiskLow;
    }
    const share = free / this.#pages("page_count");
    if (!this.#isShrinking && (share < FREE_SHARE_MAX || free < FREE_PAGES_MIN)) return false;
    if (share > FREE_SHARE_MIN) {
      this.#isShrinking = true;
      this.#database.exec(`PRAGMA incremental_vacuum(${SHRINK_PAGES})`);
      // Checkpoint the write-ahead log now. The next commit might not come for a long time, and until then the log would
      // accumulate a copy of all remaining rows.
      this.settle();
    }
    // The file shrinks only when the write-ahead log is moved into it. That move has to wait while a query holds an older
    // snapshot.
    else this.#isShrinking = this.#withoutWaiting(() => this.#moveLog()).busy === 1;
    return this.#isShrinking;
  }

  /** Moves the write-ahead log into the database and empties it. `busy` is 1 if a query with an older snapshot prevents that. */
  #moveLog(): SqlRow {
    return this.#database.prepare("PRAGMA wal_checkpoint(TRUNCATE)").get() ?? {};
  }

  /**
   * Returns false if a query prevents the move. A lack of space is ignored, because the move needs less once more free pages
   * have been removed.
   */
  #moveLogIfPossible(): boolean {
    try {
      return this.#moveLog().busy !== 1;
    } catch (error) {
      if (error instanceof Error && "errcode" in error && error.errcode === SQLITE_FULL) return true;
      throw error;
    }
  }

  #pages(name: "freelist_count" | "page_count"): number {
    return Number(this.#statement(`PRAGMA ${name}`).get()?.[name]);
  }

  close(): void {
    this.endCopy();
    this.#database.close();
  }

  #begin(): Groups {
    if (this.#groups !== undefined) return this.#groups;
    this.#database.exec("BEGIN IMMEDIATE");
    // Verify the stored state first, so that damaged values never get a new checksum.
    const state = parseStoreSummary(this.#statement(SELECT_STORE_SUMMARY).all());
    if (state === undefined) throw this.#damage({ table: "store" });
    this.#completedBytes = state.completedBytes;
    return (this.#groups = new Groups(state.groups));
  }

  #end(): void {
    this.#groups = undefined;
    this.#chunks.clear();
    if (this.#keyedRows >= KEYED_ROWS_MIN) this.#database.exec(`PRAGMA cache_size = -${WRITER_CACHE_KIB}`);
    this.#keyedRows = 0;
  }

  #countKeyedRow(): void {
    this.#keyedRows += 1;
    if (this.#keyedRows === KEYED_ROWS_MIN) this.#database.exec(`PRAGMA cache_size = -${KEYED_CACHE_KIB}`);
  }

  #damage(location: StoreDamageLocation): Error {
    return storeCorruptError(this.#path, location, "it does not match its checksum");
  }

  #writeRow(table: KeyValueTable, { key, value }: RowWrite): void {
    const { put, remove } = KEY_VALUE_SQL[table];
    if (value === undefined) this.#run(remove, key);
    else this.#run(put, key, compressValue(value), rowChecksum(table, key, value));
  }

  #writeChunk({ key, value }: RowWrite): void {
    const { id, first } = parseJournalChunkKey(key);
    const waiting = this.#chunks.get(id);
    if (value !== undefined) {
      const chunk = { first, value: compressValue(value), checksum: journalChunkChecksum(id, first, value) };
      if (waiting === undefined) this.#chunks.set(id, [chunk]);
      else waiting.push(chunk);
      return;
    }
    // Write the earlier chunks before deleting, to preserve the order of writes.
    if (waiting !== undefined) this.#addChunksById(id);
    this.#run(DELETE_CHUNK, first, id);
  }

  #addChunks(id: string, number: number): void {
    const chunks = this.#chunks.get(id);
    if (chunks === undefined) return;
    this.#chunks.delete(id);
    for (const { first, value, checksum } of chunks) this.#run(INSERT_CHUNK, number, first, value, checksum);
  }

  /** Adds the pending chunks of an invocation whose row has not been written in this transaction. */
  #addChunksById(id: string): void {
    const chunks = this.#chunks.get(id) ?? [];
    this.#chunks.delete(id);
    for (const { first, value, checksum } of chunks) {
      if (this.#run(INSERT_CHUNK_BY_ID, first, value, checksum, id) === 0)
        throw new Error(`Cannot store a journal chunk for ${id}: the invocation does not exist`);
    }
  }

  #writeInvocation({ key: id, value, columns }: RowWrite, groups: Groups): void {
    if (value === undefined) {
      const old = this.#counted(id, groups);
      if (old === undefined) return;
      if (old.hasKey) this.#countKeyedRow();
      this.#count(old, -1);
      this.#chunks.delete(id);
      this.#run(DELETE_JOURNAL, old.number);
      this.#run("DELETE FROM invocations WHERE number = ?", old.number);
      return;
    }
    if (columns === undefined) throw new Error(`Cannot store invocation ${id}: its columns are missing`);
    const { key, createdAt, modifiedAt, completedAt, nextRemovalAt, size } = columns;
    if (key !== "") this.#countKeyedRow();
    const group = groups.of(columns);
    const fields = [
      group.id,
      key,
      createdAt,
      modifiedAt,
      completedAt === undefined ? null : completedAt - createdAt,
      nextRemovalAt ?? null,
      size,
      compressValue(value),
      invocationChecksum(id, columns, value),
    ];
    // Try to insert first. Most rows are new, because an invocation that started and completed since the last checkpoint is
    // written only once.
    const inserted = this.#statement(INSERT_INVOCATION).run(id, ...fields);
    let number = Number(inserted.lastInsertRowid);
    if (Number(inserted.changes) === 0) {
      const old = this.#counted(id, groups);
      if (old === undefined) throw new Error(`Cannot find the existing row of invocation ${id}`);
      this.#count(old, -1);
      this.#run(UPDATE_INVOCATION, ...fields, old.number);
      number = old.number;
      if (old.isCompleted) this.#run(DELETE_CHUNK, OUTLINE_INDEX, id);
    }
    this.#count({ group, isCompleted: completedAt !== undefined, size }, 1);
    this.#addChunks(id, number);
    const outline = packOutline(id, columns, value);
    if (outline !== undefined)
      this.#run(
        INSERT_CHUNK,
        number,
        OUTLINE_INDEX,
        outline,
        journalChunkChecksum(id, OUTLINE_INDEX, outline),
      );
  }

  #counted(id: string, groups: Groups): StoredRow | undefined {
    const row = this.#statement(SELECT_COUNTED).get(id);
    if (row === undefined) return undefined;
    const group = groups.get(Number(row["group_id"]));
    if (group === undefined) throw this.#damage({ table: "invocations", key: id });
    return {
      number: Number(row["number"]),
      hasKey: row["has_key"] === 1,
      group,
      isCompleted: row["duration"] !== null,
      size: Number(row["size"]),
    };
  }

  #count({ group, isCompleted, size }: Counted, sign: 1 | -1): void {
    group.count += sign;
    group.isChanged = true;
    if (isCompleted) this.#completedBytes += sign * size;
  }

  #run(sql: string, ...parameters: Array<string | number | null | Uint8Array>): number {
    return Number(this.#statement(sql).run(...parameters).changes);
  }
}
