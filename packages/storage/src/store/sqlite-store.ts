import { closeSync, mkdirSync, openSync } from "node:fs";
import { join } from "node:path";
import type { DatabaseSync, StatementSync } from "node:sqlite";
import { setImmediate as nextTick } from "node:timers/promises";

import type { StoredOutline } from "@holdfast/engine/invocation-outline";
import { checkpointKeys, PackedCheckpointWrites } from "@holdfast/engine/packed-writes";

import { CHECKPOINT_FILE } from "../engine-data.ts";
import { errorMessage } from "../error-message.ts";
import { DIRECTORY_MODE } from "../system-files.ts";
import {
  storeCommitBlocker,
  type CheckpointStore,
  type IndexedCallFilter,
  type FailureGroupQuery,
  type FailureGroupScan,
  type TagAndKeyMatches,
  type InvocationCount,
  type CallSearchHit,
  type InvocationQuery,
  type KeyPrefixQuery,
  type CallMatchCount,
  type RowWrite,
  type ScannableTable,
  type SlowCallQuery,
  StoreCorruptError,
  type StoreFileCopy,
  type StoreTable,
  type TagCounts,
  type TagCountQuery,
} from "./checkpoint-store.ts";
import { StoreInvocationReader } from "./invocation-search.ts";
import { MissingRowVerifier } from "./missing-row-verifier.ts";
import { ScrubSchedule } from "./scrub-schedule.ts";
import { SearchThread } from "./search-thread.ts";
import { openStoreForReading } from "./store-connection.ts";
import { toCorruptError, storeCorruptError, type StoreDamageLocation } from "./store-damage.ts";
import { statementCache } from "./store-file.ts";
import { markStoreDamaged, prepareStoreFile, type PrepareStoreOptions } from "./store-preparation.ts";
import { StoreRowReader } from "./store-rows.ts";
import { SELECT_STORE_SUMMARY, parseStoreSummary, type StoreSummary } from "./store-summary.ts";
import { StoreThread } from "./store-thread.ts";
import { readStoreRowKey, keyAsBlobSql } from "./stored-key.ts";
import { BLOOM_FILTERED_TABLES, TableBloomFilters } from "./table-bloom-filters.ts";

/** How long a copy waits for queries that are reading an older snapshot, and how often it retries, in milliseconds. */
const COPY_TIMEOUT_MS = 60_000;
const COPY_RETRY_MS = 50;
/** A commit yields to the event loop after sending this many bytes of small rows to the store's thread, usually in two blocks. */
const SLICE_BYTES = 384 * 1024;

export type SqliteStoreOptions = PrepareStoreOptions & {
  readonly dir: string;
  /** The delay before the first background check, in ms. Default: 30 seconds. */
  readonly firstScrubMs?: number;
};

/**
 * A checkpoint store in a SQLite file. Row reads run in this thread on a read-only connection. Commits and searches have
 * their own threads, which start on demand.
 */
export class SqliteStore implements CheckpointStore {
  readonly #path: string;
  readonly #fileBytesMax: number | undefined;
  readonly #reader: DatabaseSync;
  readonly #statement: (sql: string) => StatementSync;
  readonly #rows: StoreRowReader;
  readonly #search: StoreInvocationReader;
  readonly #searches: SearchThread;
  readonly #longSearches: SearchThread;
  readonly #scrubs: ScrubSchedule;
  readonly #keys: MissingRowVerifier;
  readonly #filters: TableBloomFilters;
  /** The state as of the last commit. It is reloaded on the first use after each commit. */
  #state: StoreSummary | undefined;
  #appliedPosition: number;
  #damage: StoreCorruptError | undefined;
  #onDamaged: ((reason: StoreCorruptError) => void) | undefined;
  #thread: StoreThread | undefined;
  #committing: Promise<void> | undefined;
  /** Resolves once the last commit's write-ahead log has been moved into the database, if a move was due. */
  #settled: Promise<void> | undefined;
  #closed = false;
  /** The file descriptor used for copies and scrubs. It is closed last, because closing it releases SQLite's locks on the file. */
  #file: number | undefined;
  #isCopying = false;

  /** Opens the store. Creates the directory and the file if needed. Fails with `StoreFormatError` or `StoreCorruptError`. */
  static async open(options: SqliteStoreOptions): Promise<SqliteStore> {
    mkdirSync(options.dir, { recursive: true, mode: DIRECTORY_MODE });
    const path = join(options.dir, CHECKPOINT_FILE);
    await prepareStoreFile(path, options);
    const reader = openStoreForReading(path);
    try {
      return new SqliteStore(path, reader, options);
    } catch (error) {
      reader.close();
      throw error;
    }
  }

  private constructor(path: string, reader: DatabaseSync, options: SqliteStoreOptions) {
    this.#path = path;
    this.#fileBytesMax = options.fileBytesMax;
    this.#reader = reader;
    this.#statement = statementCache(reader);
    this.#searches = new SearchThread({ path });
    this.#longSearches = new SearchThread({ path });
    this.#search = new StoreInvocationReader({
      path,
      prepare: this.#statement,
      groups: () => this.#currentState().groups,
    });
    this.#appliedPosition = this.#reading({ table: "store" }, () => this.#currentState().appliedPosition);
    this.#rows = this.#reading({ table: "store" }, () => new StoreRowReader(reader, path));
    this.#keys = new MissingRowVerifier(this.#statement, path);
    // With a damaged key in the filter, a lookup would report the row as missing without reading the file.
    this.#filters = new TableBloomFilters({
      readKeys: (table, after, limit) =>
        this.#reading({ table }, () => this.#keys.keysAfter(table, after, limit)),
    });
    this.#scrubs = new ScrubSchedule({
      path,
      file: () => this.#descriptor(),
      firstMs: options.firstScrubMs,
      onError: (error) => {
        if (error instanceof StoreCorruptError) this.#recordDamage(error);
        else options.onNotice?.(`The background check of ${path} could not run: ${errorMessage(error)}`);
      },
    });
  }

  #descriptor(): number {
    return (this.#file ??= openSync(this.#path, "r"));
  }

  get filePath(): string {
    return this.#path;
  }

  appliedPosition(): number {
    return this.#appliedPosition;
  }

  get(table: StoreTable, key: string): Uint8Array | undefined {
    if (this.#filters.lacks(table, key)) return undefined;
    return this.#reading({ table, key }, () => {
      const value = table === "invocations" ? this.#search.get(key) : this.#rows.get(table, key);
      if (value === undefined && table !== "journal") this.#keys.verifyGap(table, key);
      return value;
    });
  }

  getOutline(id: string): StoredOutline | undefined {
    if (this.#filters.lacks("invocations", id)) return undefined;
    return this.#reading({ table: "invocations", key: id }, () => {
      const outline = this.#search.getOutline(id);
      if (outline === undefined) this.#keys.verifyGap("invocations", id);
      return outline;
    });
  }

  scan(
    table: ScannableTable,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]> {
    return this.#reading({ table }, () => {
      const rows =
        table === "invocations"
          ? this.#scanInvocations(from, to, limit)
          : this.#rows.scan(table, from, to, limit);
      // A damaged key can make a scan start late or end early.
      if (rows[0]?.[0] !== from) this.#keys.verifyGap(table, from);
      const last = rows.at(-1);
      if (last !== undefined && rows.length < limit) this.#keys.verifyGap(table, `${last[0]}\0`);
      return rows;
    });
  }

  sizes(
    table: "objects" | "meta",
    after: string,
    to: string,
    limit: number,
  ): Array<readonly [string, number]> {
    const sql = `SELECT ${keyAsBlobSql()}, length(value) AS bytes FROM ${table} WHERE key > ? AND key < ? ORDER BY key LIMIT ?`;
    const rows = this.#reading({ table }, () => this.#statement(sql).all(after, to, limit));
    return rows.map((row) => [readStoreRowKey(row), Number(row["bytes"])]);
  }

  reclaimSpace(): void {
    this.#thread?.reclaimSpace();
  }

  #scanInvocations(from: string, to: string, limit: number): Array<readonly [string, Uint8Array]> {
    const sql = "SELECT id FROM invocations WHERE id >= ? AND id < ? ORDER BY id LIMIT ?";
    const rows = this.#statement(sql).all(from, to, Math.max(0, limit));
    return rows.map((row) => {
      const id = String(row["id"]);
      const value = this.#search.get(id);
      if (value === undefined)
        throw storeCorruptError(
          this.#path,
          { table: "invocations", key: id },
          "a scan returns it, but a lookup does not",
        );
      return [id, value] as const;
    });
  }

  findInvocations(query: InvocationQuery): CallSearchHit[] {
    return this.#reading({ table: "invocations" }, () => this.#search.find(query));
  }

  countInvocations(): InvocationCount[] {
    return this.#reading({ table: "store" }, () =>
      this.#currentState().groups.map(({ id: _id, ...group }) => group),
    );
  }

  async searchInvocations(query: SlowCallQuery): Promise<readonly CallSearchHit[]> {
    // A search through all values takes seconds, so it uses a separate thread to avoid delaying other searches.
    const isLong = query.containing !== undefined || query.failureGroup !== undefined;
    const thread = isLong ? this.#longSearches : this.#searches;
    return this.#searched(thread.run("find", query));
  }

  async countMatching(conditions: IndexedCallFilter): Promise<readonly CallMatchCount[]> {
    return this.#searched(this.#searches.run("count", conditions));
  }

  async countByTag(query: TagCountQuery): Promise<TagCounts> {
    return this.#searched(this.#longSearches.run("tag", query));
  }

  async findKeys(query: KeyPrefixQuery): Promise<readonly string[]> {
    return this.#searched(this.#searches.run("keys", query));
  }

  async findLabels(text: string): Promise<TagAndKeyMatches> {
    return this.#searched(this.#searches.run("labels", text));
  }

  async findFailures(query: FailureGroupQuery): Promise<FailureGroupScan> {
    return this.#searched(this.#longSearches.run("failures", query));
  }

  verify(signal: AbortSignal): Promise<void> {
    return this.#searched(this.#scrubs.verify(signal));
  }

  async #searched<T>(search: Promise<T>): Promise<T> {
    try {
      return await search;
    } catch (error) {
      throw this.#recordDamage(error);
    }
  }

  completedBytes(): number {
    return this.#reading({ table: "store" }, () => this.#currentState().completedBytes);
  }

  onDamaged(listener: (reason: StoreCorruptError) => void): void {
    this.#onDamaged = listener;
    if (this.#damage !== undefined) listener(this.#damage);
  }

  commit(writes: Iterable<RowWrite>, appliedPosition: number, format = 0): Promise<void> {
    const rejection = storeCommitBlocker(this, appliedPosition, this.#closed, this.#committing !== undefined);
    if (rejection !== undefined) return Promise.reject(rejection);
    const committing = this.#commit(writes, appliedPosition, format).finally(() => {
      this.#committing = undefined;
    });
    this.#committing = committing;
    return committing;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#filters.close();
    // Ignore the error here, because the caller of `commit` receives it.
    await this.#committing?.catch(() => undefined);
    await Promise.all([this.#searches.close(), this.#longSearches.close(), this.#scrubs.close()]);
    // Close the writing connection last, so that SQLite empties and removes the write-ahead log.
    this.#reader.close();
    await this.#thread?.close();
    if (this.#file !== undefined) closeSync(this.#file);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  async copy(): Promise<StoreFileCopy> {
    if (this.#isCopying) throw this.#noCopy("another copy is in progress");
    this.#isCopying = true;
    try {
      return await this.#beginCopy(this.#descriptor());
    } catch (error) {
      this.#isCopying = false;
      throw this.#recordDamage(error);
    }
  }

  async #beginCopy(file: number): Promise<StoreFileCopy> {
    const last = performance.now() + COPY_TIMEOUT_MS;
    for (;;) {
      while (this.#committing !== undefined) await this.#committing.catch(() => undefined);
      if (this.#closed) throw this.#noCopy("it is closed");
      const thread = this.#openThread();
      // No commit is in progress, and the next one waits until the copy has started.
      const beginning = thread.beginCopy(file);
      this.#settled = Promise.allSettled([this.#settled, beginning]).then(() => undefined);
      thread.hold();
      const started = await beginning.finally(() => thread.release());
      if (started !== undefined) return this.#copyOf(thread, started);
      if (performance.now() > last) throw this.#noCopy("a query has been reading it for too long");
      await new Promise((resolve) => setTimeout(resolve, COPY_RETRY_MS));
    }
  }

  #copyOf(thread: StoreThread, started: Pick<StoreFileCopy, "appliedPosition" | "bytes">): StoreFileCopy {
    let isOpen = true;
    thread.hold();
    const close = (): void => {
      if (!isOpen) return;
      isOpen = false;
      this.#isCopying = false;
      thread.endCopy();
      thread.release();
    };
    const next = async (): Promise<Uint8Array | string> => {
      if (this.#closed || !isOpen) throw this.#noCopy("it was closed during the copy");
      return thread.copyNext();
    };
    let hash = "";
    async function* contents(): AsyncGenerator<Uint8Array, void, undefined> {
      for (let block = await next(); ; block = await next()) {
        if (typeof block !== "string") yield block;
        else {
          hash = block;
          return;
        }
      }
    }
    return { ...started, contents: contents(), sha256: () => hash, close };
  }

  #noCopy(reason: string): Error {
    return new Error(`Cannot copy the store ${this.#path}: ${reason}`);
  }

  #openThread(): StoreThread {
    if (this.#thread === undefined || this.#thread.hasEnded) {
      this.#thread = new StoreThread({ path: this.#path, fileBytesMax: this.#fileBytesMax });
    }
    return this.#thread;
  }

  async #commit(writes: Iterable<RowWrite>, appliedPosition: number, format: number): Promise<void> {
    const thread = this.#openThread();
    thread.hold();

    // 1. Wait for the WAL checkpoint of the last commit. A read snapshot that is opened before then would prevent the
    //    write-ahead log from being reset.
    await this.#settled;

    // 2. Pin reads to the last commit's snapshot until this transaction ends.
    this.#reader.exec("BEGIN");
    this.#statement("SELECT applied_position FROM store").get();
    try {
      // 3. Send the rows in slices, so that this thread can serve callers in between.
      let rowBytes = 0;
      for (const block of PackedCheckpointWrites.of(writes).blocks()) {
        for (const table of BLOOM_FILTERED_TABLES)
          for (const key of checkpointKeys(block, table)) this.#filters.add(table, key);
        await thread.write(block);
        rowBytes += block.bytes.length;
        if (rowBytes < SLICE_BYTES) continue;
        rowBytes = 0;
        await nextTick();
      }

      // 4. Commit them in one transaction. It is durable when the thread responds.
      await thread.commit(appliedPosition, format);
      this.#appliedPosition = appliedPosition;
    } catch (error) {
      thread.abandon();
      throw this.#recordDamage(error);
    } finally {
      // 5. Let reads see the new rows, and move the write-ahead log into the database in the background.
      this.#reader.exec("COMMIT");
      this.#state = undefined;
      this.#keys.clearCache();
      this.#filters.betweenCommits();
      this.#settled = this.#scrubs.betweenSlices(() => thread.settle());
      thread.release();
    }
  }

  #currentState(): StoreSummary {
    this.#state ??= parseStoreSummary(this.#statement(SELECT_STORE_SUMMARY).all());
    if (this.#state === undefined)
      throw storeCorruptError(this.#path, { table: "store" }, "it does not match its checksum");
    return this.#state;
  }

  /** Wraps every read, so that damage found by SQLite produces the same error as a wrong checksum. */
  #reading<T>(location: StoreDamageLocation, read: () => T): T {
    try {
      return read();
    } catch (error) {
      throw this.#recordDamage(toCorruptError(error, this.#path, location));
    }
  }

  #recordDamage(error: unknown): unknown {
    if (error instanceof StoreCorruptError && this.#damage === undefined) {
      this.#damage = error;
      markStoreDamaged(this.#path);
      this.#onDamaged?.(error);
    }
    return error;
  }
}
