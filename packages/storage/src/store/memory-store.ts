import { journalChunkKey, decodeInvocation, mayHaveFailed } from "@holdfast/engine";
import { deriveOutline, type StoredOutline } from "@holdfast/engine/invocation-outline";

import { queueMicrotask } from "../log/unmocked-microtask.ts";
import {
  storeCommitBlocker,
  type CheckpointStore,
  type IndexedCallFilter,
  type FailureGroupQuery,
  type FailureGroupScan,
  type TagAndKeyMatches,
  type InvocationSearchRow,
  type InvocationCount,
  type CallSearchHit,
  type InvocationQuery,
  type KeyPrefixQuery,
  type CallMatchCount,
  type RowWrite,
  type ScannableTable,
  type SlowCallQuery,
  type StoreTable,
  type TagCounts,
  type TagCountQuery,
} from "./checkpoint-store.ts";
import { FailureGrouper, readStoredFailure, type StoredFailure } from "./failure-groups.ts";
import {
  compareByListOrder,
  compareSortValues,
  matchesInvocationQuery,
  invocationMeetsConditions,
  withCurrentWaitReason,
} from "./invocation-filter-sort.ts";
import { TagAndKeyMatcher } from "./tag-and-key-matcher.ts";
import { TagValueCounter } from "./tag-counts.ts";

type Row = { readonly value: Uint8Array; readonly columns: InvocationSearchRow | undefined };

/** The "disk" of a memory store. Reopening a store on it recovers the last commit, as after a crash. */
export class MemoryStoreData {
  appliedPosition = 0;
  readonly tables = new Map<StoreTable, Map<string, Row>>();
}

export type MemoryStoreOptions = {
  readonly memory?: MemoryStoreData;
  /** Schedules the completion of a commit. Defaults to a microtask. A test can pass its own scheduler. */
  readonly defer?: (run: () => void) => void;
};

/** An in-memory store for tests and the test engine. It implements the whole contract without a file. */
export class MemoryStore implements CheckpointStore {
  readonly #memory: MemoryStoreData;
  readonly #defer: (run: () => void) => void;
  /** A cache of each table's sorted keys, which is invalidated when the table changes. */
  readonly #sortedKeys = new Map<StoreTable, readonly string[]>();
  #committing: Promise<void> | undefined;
  #closed = false;

  static open(options: MemoryStoreOptions = {}): Promise<MemoryStore> {
    return Promise.resolve(new MemoryStore(options));
  }

  private constructor(options: MemoryStoreOptions) {
    this.#memory = options.memory ?? new MemoryStoreData();
    this.#defer = options.defer ?? queueMicrotask;
  }

  appliedPosition(): number {
    return this.#memory.appliedPosition;
  }

  get(table: StoreTable, key: string): Uint8Array | undefined {
    return this.#memory.tables.get(table)?.get(key)?.value.slice();
  }

  getOutline(id: string): StoredOutline | undefined {
    return deriveOutline(this.get("invocations", id));
  }

  scan(
    table: ScannableTable,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]> {
    const keys = this.#keys(table);
    const rows: Array<readonly [string, Uint8Array]> = [];
    for (let index = lowerBound(keys, from); index < keys.length && rows.length < limit; index++) {
      const key = keys[index];
      if (key === undefined || key >= to) break;
      const value = this.get(table, key);
      if (value !== undefined) rows.push([key, value]);
    }
    return rows;
  }

  sizes(
    table: "objects" | "meta",
    after: string,
    to: string,
    limit: number,
  ): Array<readonly [string, number]> {
    return this.scan(table, `${after}\u0000`, to, limit).map(([key, { length }]) => [key, length]);
  }

  findInvocations(query: InvocationQuery): CallSearchHit[] {
    const all = this.#invocations().map(({ id, columns }) => ({
      id,
      columns: withCurrentWaitReason(columns, query.reachable),
    }));
    const hits = all.filter((hit) => matchesInvocationQuery(query, hit));
    hits.sort((a, b) => compareByListOrder(query.order, a, b));
    return hits.slice(0, Math.max(0, query.limit));
  }

  searchInvocations(query: SlowCallQuery): Promise<readonly CallSearchHit[]> {
    const { containing = [], failureGroup, limit, ...rest } = query;
    const texts = containing.map((text) => Buffer.from(text));
    const hits = this.findInvocations({ ...rest, limit: Number.POSITIVE_INFINITY });
    const found = hits.filter(
      (hit) =>
        texts.every((text) => Buffer.from(this.get("invocations", hit.id) ?? []).includes(text)) &&
        (failureGroup === undefined || this.#failureOf(hit)?.cause.id === failureGroup),
    );
    return Promise.resolve(found.slice(0, Math.max(0, limit)));
  }

  countInvocations(): InvocationCount[] {
    return this.#counted({}).map(({ oldest: _oldest, ...group }) => group);
  }

  countMatching(conditions: IndexedCallFilter): Promise<CallMatchCount[]> {
    return Promise.resolve(this.#counted(conditions));
  }

  countByTag(query: TagCountQuery): Promise<TagCounts> {
    const tally = new TagValueCounter();
    for (const [id, { columns, value }] of this.#memory.tables.get("invocations") ?? [])
      if (columns !== undefined && invocationMeetsConditions(query, id, columns)) tally.addRow(query, value);
    return Promise.resolve(tally.counts(query.valuesMax));
  }

  findKeys({ prefix, service, limit }: KeyPrefixQuery): Promise<readonly string[]> {
    const hits = this.#invocations()
      .filter(({ columns }) => columns.key !== "" && columns.key.startsWith(prefix))
      .filter(({ columns }) => columns.service === (service ?? columns.service))
      .sort((a, b) => compareSortValues(a.columns.key, b.columns.key));
    const ids = new Map(hits.map(({ id, columns }) => [`${columns.service}/${columns.key}`, id]));
    return Promise.resolve([...ids.values()].slice(0, limit));
  }

  findLabels(text: string): Promise<TagAndKeyMatches> {
    const labels = new TagAndKeyMatcher(text);
    for (const { value } of this.#memory.tables.get("invocations")?.values() ?? [])
      labels.add(decodeInvocation(value));
    return Promise.resolve(labels.found());
  }

  findFailures(query: FailureGroupQuery): Promise<FailureGroupScan> {
    const { service, handler } = query;
    const tally = new FailureGrouper(query);
    const failed = this.#invocations().filter(
      ({ columns }) =>
        mayHaveFailed(columns) &&
        (service ?? columns.service) === columns.service &&
        (handler ?? columns.handler) === columns.handler,
    );
    for (const hit of failed) {
      const failure = this.#failureOf(hit);
      if (failure !== undefined) tally.add(failure, hit.columns.deployment);
    }
    const looked = failed.length;
    return Promise.resolve({ groups: tally.groups(), looked, total: looked, completeFrom: 0 });
  }

  #failureOf(hit: CallSearchHit): StoredFailure | undefined {
    const value = this.get("invocations", hit.id);
    if (value === undefined) return undefined;
    return readStoredFailure(value, (id, first) => this.get("journal", journalChunkKey(id, first)));
  }

  #counted(conditions: IndexedCallFilter): CallMatchCount[] {
    const counts = new Map<string, CallMatchCount>();
    for (const { id, columns } of this.#invocations()) {
      if (!invocationMeetsConditions(conditions, id, columns)) continue;
      const { service, handler, status, deployment, result, reason, createdAt } = columns;
      const name = JSON.stringify([service, handler, status, deployment, result, reason]);
      const known = counts.get(name);
      const count = (known?.count ?? 0) + 1;
      const oldest = Math.min(known?.oldest ?? createdAt, createdAt);
      counts.set(name, { service, handler, status, deployment, result, reason, count, oldest });
    }
    return [...counts.values()];
  }

  completedBytes(): number {
    let bytes = 0;
    for (const { columns } of this.#invocations()) {
      if (columns.completedAt !== undefined) bytes += columns.size;
    }
    return bytes;
  }

  commit(writes: Iterable<RowWrite>, appliedPosition: number): Promise<void> {
    const rejection = this.#rejection(writes, appliedPosition);
    if (rejection !== undefined) return Promise.reject(rejection);
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#committing = promise;
    this.#defer(() => {
      for (const write of writes) this.#write(write);
      this.#memory.appliedPosition = appliedPosition;
      this.#committing = undefined;
      resolve();
    });
    return promise;
  }

  async close(): Promise<void> {
    this.#closed = true;
    await this.#committing;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #rejection(writes: Iterable<RowWrite>, appliedPosition: number): Error | undefined {
    const rejection = storeCommitBlocker(this, appliedPosition, this.#closed, this.#committing !== undefined);
    if (rejection !== undefined) return rejection;
    const incomplete = [...writes].find(
      ({ table, value, columns }) => table === "invocations" && value !== undefined && columns === undefined,
    );
    if (incomplete === undefined) return undefined;
    return new Error(`Cannot store invocation ${incomplete.key}: its columns are missing`);
  }

  #write({ table, key, value, columns }: RowWrite): void {
    const rows = this.#memory.tables.get(table) ?? new Map<string, Row>();
    this.#memory.tables.set(table, rows);
    if (value === undefined ? rows.has(key) : !rows.has(key)) this.#sortedKeys.delete(table);
    if (value === undefined) rows.delete(key);
    else rows.set(key, { value: value.slice(), columns });
  }

  #keys(table: StoreTable): readonly string[] {
    const known = this.#sortedKeys.get(table);
    if (known !== undefined) return known;
    const keys = [...(this.#memory.tables.get(table)?.keys() ?? [])].sort();
    this.#sortedKeys.set(table, keys);
    return keys;
  }

  #invocations(): CallSearchHit[] {
    const hits: CallSearchHit[] = [];
    for (const [id, { columns }] of this.#memory.tables.get("invocations") ?? []) {
      if (columns !== undefined) hits.push({ id, columns });
    }
    return hits;
  }
}

function lowerBound(keys: readonly string[], from: string): number {
  let low = 0;
  let high = keys.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] ?? "") < from) low = middle + 1;
    else high = middle;
  }
  return low;
}
