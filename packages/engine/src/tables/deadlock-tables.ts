/** The rows of deadlock detection: the queue of unfinished searches, and the number of awaited delayed calls of each object. */
import { jsonCodec } from "../codec/versioned-row-codec.ts";
import type { DeferredCountRow, DeadlockSearchRow } from "../deferred-task-rows.ts";
import { metaTable, type StoreReader, type Table } from "./table.ts";

export const DEADLOCK_SEARCH_PREFIX = "deadlock/searches/";
export const DEADLOCK_COUNTER_PREFIX = "deadlock/counters/";
/** The queue has the sequence numbers head <= n < tail. */
const HEAD = "head";
const TAIL = "tail";

export class DeadlockTables {
  readonly searches: Table<DeadlockSearchRow>;
  /** A counter that is zero has no row. */
  readonly counters: Table<DeferredCountRow>;

  constructor(source: StoreReader) {
    this.searches = metaTable(source, jsonCodec("A deadlock search"));
    this.counters = metaTable(source, jsonCodec("A deadlock counter"));
  }

  get hasSearches(): boolean {
    return this.#count(TAIL) > 0;
  }

  enqueue(row: DeadlockSearchRow): void {
    this.searches.insert(`${DEADLOCK_SEARCH_PREFIX}${this.#count(TAIL)}`, row);
    this.#add(TAIL, 1);
  }

  editFirst(): DeadlockSearchRow {
    return this.searches.edit(`${DEADLOCK_SEARCH_PREFIX}${this.#count(HEAD)}`);
  }

  removeFirst(): void {
    const head = this.#count(HEAD);
    this.searches.delete(`${DEADLOCK_SEARCH_PREFIX}${head}`);
    if (head + 1 < this.#count(TAIL)) this.#add(HEAD, 1);
    else for (const name of [HEAD, TAIL]) this.counters.delete(DEADLOCK_COUNTER_PREFIX + name);
  }

  /** Returns true if some scheduled exclusive invocation of the object has, or has had, a waiter. */
  hasAwaitedDelays(object: string): boolean {
    return this.#count(JSON.stringify(object)) > 0;
  }

  countAwaitedDelay(object: string, change: 1 | -1): void {
    this.#add(JSON.stringify(object), change);
  }

  #count(name: string): number {
    return this.counters.get(DEADLOCK_COUNTER_PREFIX + name)?.count ?? 0;
  }

  #add(name: string, change: number): void {
    const key = DEADLOCK_COUNTER_PREFIX + name;
    const count = this.#count(name);
    if (count === 0) this.counters.insert(key, { count: change });
    else if (count + change === 0) this.counters.delete(key);
    else this.counters.edit(key).count += change;
  }
}
