/**
 * Keeps a Bloom filter of all keys in the `invocations` and `objects` tables. Most lookups in these tables are for rows that
 * do not exist, such as an invocation with a given idempotency key. Without the filter, each such lookup would traverse a
 * B-tree whose pages the last commit has just changed. A key that is not in the filter is not in the store.
 *
 * The filter is loaded in slices after the store is opened. Until it is complete, every lookup goes to the file. Keys that
 * are committed in the meantime are added, and keys of deleted rows are not removed, so the filter is always a superset of
 * the existing keys. The filter is rebuilt once it holds far more keys than the table had rows when the filter was loaded.
 */

import { BloomFilter } from "./bloom-filter.ts";
import type { StoreTable } from "./checkpoint-store.ts";

export type BloomFilteredTable = Extract<StoreTable, "invocations" | "objects">;

export const BLOOM_FILTERED_TABLES: readonly BloomFilteredTable[] = ["invocations", "objects"];

/** The maximum number of keys per slice. `readKeys` also limits its time. */
const SLICE_KEYS = 1_000;
/**
 * The pause between slices, in milliseconds. With a million keys, the filter is complete in a few minutes at most, without
 * noticeably delaying callers.
 */
const PAUSE_MS = 10;
/**
 * The minimum number of keys that a filter holds before it is rebuilt. A filter of that size takes 3 to 8 MB. For larger
 * tables, the threshold is twice the number of rows.
 */
const KEYS_BEFORE_REFILL = 2_000_000;

/** Reads up to `limit` keys of a table that sort after `after`, in order. An empty result marks the end. */
export type ReadTableKeys = (table: BloomFilteredTable, after: string, limit: number) => readonly string[];

export type BloomFilterOptions = {
  readonly readKeys: ReadTableKeys;
  /** Called when keys cannot be read. Every lookup in that table then goes to the file. */
  readonly onFailed?: (error: unknown) => void;
  readonly keysBeforeRefill?: number;
};

export class TableBloomFilters {
  readonly #options: BloomFilterOptions;
  readonly #tables = new Map<StoreTable, TableKeys>();

  constructor(options: BloomFilterOptions) {
    this.#options = options;
    for (const table of BLOOM_FILTERED_TABLES) this.#tables.set(table, new TableKeys(table, this.#options));
  }

  lacks(table: StoreTable, key: string): boolean {
    return this.#tables.get(table)?.lacks(key) === true;
  }

  /** Adds a key. Call this for each written row before readers can see it. */
  add(table: BloomFilteredTable, key: string): void {
    this.#tables.get(table)?.add(key);
  }

  /**
   * Rebuilds the filters that are due. Call this only when no commit is in progress and reads see the last commit. During a
   * commit, the keys of its first rows are already in the old filter but cannot yet be read from the file, so a new filter
   * would miss them.
   */
  betweenCommits(): void {
    for (const keys of this.#tables.values()) keys.refillIfDue();
  }

  close(): void {
    for (const keys of this.#tables.values()) keys.close();
  }
}

/** Keys are filtered in the form in which the file returns them: a lone surrogate is stored as U+FFFD. */
class TableKeys {
  readonly #table: BloomFilteredTable;
  readonly #options: BloomFilterOptions;
  #filter = new BloomFilter();
  #isComplete = false;
  #refillAt = Number.POSITIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(table: BloomFilteredTable, options: BloomFilterOptions) {
    this.#table = table;
    this.#options = options;
    this.#load("");
  }

  lacks(key: string): boolean {
    return this.#isComplete && !this.#filter.mayContain(key.toWellFormed());
  }

  add(key: string): void {
    this.#filter.add(key.toWellFormed());
  }

  /**
   * Starts a new filter if one is due. Keys of later commits are added to it, and keys of earlier commits are read from the
   * file.
   */
  refillIfDue(): void {
    if (this.#filter.count < this.#refillAt) return;
    this.#filter = new BloomFilter();
    this.#isComplete = false;
    this.#refillAt = Number.POSITIVE_INFINITY;
    this.#loadSoon("");
  }

  #load(after: string): void {
    let keys: readonly string[];
    try {
      keys = this.#options.readKeys(this.#table, after, SLICE_KEYS);
    } catch (error) {
      // The filter is only an optimization. If a row is unreadable, reading that row reports the error.
      this.#options.onFailed?.(error);
      return;
    }
    for (const key of keys) this.#filter.add(key);
    const last = keys.at(-1);
    if (last !== undefined) {
      this.#loadSoon(last);
      return;
    }
    this.#isComplete = true;
    const { keysBeforeRefill = KEYS_BEFORE_REFILL } = this.#options;
    this.#refillAt = Math.max(keysBeforeRefill, 2 * this.#filter.count);
  }

  #loadSoon(after: string): void {
    this.#timer = setTimeout(() => this.#load(after), PAUSE_MS).unref();
  }

  close(): void {
    clearTimeout(this.#timer);
  }
}
