/**
 * The interface to the checkpoint store, which holds the rows of the engine's tables as of one log position. Only
 * checkpoints write to it. Each checkpoint writes its rows and its position in one transaction. The store is read
 * synchronously when a row is not in memory.
 *
 * `checkpoint-store.contract.ts` tests every implementation against this contract:
 * - `commit` is atomic. After a crash, either all of its writes and its position are present, or none of them.
 * - Commits are sequential (the caller never starts one before the previous one has resolved), and are durable when they
 *   resolve.
 * - Reads see exactly the last resolved commit. They are synchronous and may run while a commit is in flight.
 * - The key of a journal chunk is its invocation's id, a slash, and a number. The invocation's row must already exist or be
 *   written by the same commit.
 * - Keys are ordered by UTF-16 code units, like JavaScript's `<`, for the ASCII-safe keys that the engine creates.
 */

import type { InvocationSearchRow, StoreReader, Tags, TagValueDistribution } from "@holdfast/engine";
import type { StoredOutline } from "@holdfast/engine/invocation-outline";

export const KEY_VALUE_TABLES = ["objects", "inbox", "promises", "timers", "deployments", "meta"] as const;
export type KeyValueTable = (typeof KEY_VALUE_TABLES)[number];
export type StoreTable = "invocations" | "journal" | KeyValueTable;

/** All tables except `journal`. Journal chunks are read individually, because the invocation's row lists them. */
export type ScannableTable = Exclude<StoreTable, "journal">;

export type { InvocationSearchRow };

export type RowWrite = {
  readonly table: StoreTable;
  readonly key: string;
  /** `undefined` deletes the row. */
  readonly value: Uint8Array | undefined;
  /** Set only for `invocations` rows that are written, not for deletions. */
  readonly columns?: InvocationSearchRow;
};

/** All given conditions must hold. */
export type InvocationConditions = {
  readonly status?: readonly string[];
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  readonly deployment?: string;
  readonly result?: string;
  readonly exceptResult?: string;
  readonly reason?: readonly string[];
  /**
   * The deployments that are reachable. An invocation that needs any other deployment is treated as having the reason
   * "no-process". This applies to the `reason` filter, to sort orders and to the columns of search results. If this field is
   * absent, the stored reason is used.
   */
  readonly reachable?: readonly string[];
  /** Only ids that start with this prefix. */
  readonly idPrefix?: string;
  /** Only rows created before or after these times (exclusive), in epoch milliseconds. */
  readonly createdBefore?: number;
  readonly createdAfter?: number;
  /**
   * Only completed invocations whose time from creation to completion is below or above these values (exclusive), in
   * milliseconds.
   */
  readonly shorterThan?: number;
  readonly longerThan?: number;
  /** Only invocations that completed after this time, in epoch milliseconds. No index serves this condition. */
  readonly completedAfter?: number;
  /** Only rows whose `nextRemovalAt` is at most this. */
  readonly expiredAt?: number;
};

/** The conditions that can be counted using an index. */
export type IndexedCallFilter = Omit<InvocationConditions, "idPrefix" | "completedAfter" | "expiredAt">;

/**
 * The text columns by which a list can be sorted. Such a list is built one column value at a time, from the groups that have
 * that value.
 */
export const TEXT_SORT_COLUMNS = ["status", "reason", "service", "handler", "deployment"] as const;
export type TextSortColumn = (typeof TEXT_SORT_COLUMNS)[number];

/**
 * The sort order of a query:
 * - `newest`, `oldest`: by `createdAt`, descending or ascending.
 * - `longest`, `shortest`: by the time from creation to completion. Only completed invocations are included.
 * - `expiry`: by `nextRemovalAt`, ascending. Only rows that have one are included.
 * - `service asc` and similar: by that column, and then like `newest`.
 *
 * In the other orders, ties are broken by `createdAt` in the same direction. The last tiebreaker is always ascending id.
 */
export type InvocationOrder =
  | "newest"
  | "oldest"
  | "longest"
  | "shortest"
  | "expiry"
  | `${TextSortColumn} ${"asc" | "desc"}`;

/** A row's position in an order. See `sortCursor`. */
export type InvocationCursor = {
  readonly sortValue: number | string;
  readonly createdAt: number;
  readonly id: string;
};

export type InvocationQuery = InvocationConditions & {
  readonly order: InvocationOrder;
  /** Only rows after this position. */
  readonly after?: InvocationCursor;
  readonly limit: number;
};

/** A query with conditions that may be slow to evaluate. */
export type SlowCallQuery = InvocationQuery & {
  /**
   * Excludes rows whose value does not contain all of these strings. The store does not search compressed values, so the
   * result may include false positives, and the caller must check each row.
   */
  readonly containing?: readonly string[];
  /** Only failures in this group. See `FailureGroup`. */
  readonly failureGroup?: string;
};

/** Counts the invocations that meet the conditions and have `tags`, grouped by the value of the tag `name`. */
export type TagCountQuery = IndexedCallFilter & {
  readonly name: string;
  readonly tags?: Tags;
  /** The maximum number of values in the result. Default: 1,000. */
  readonly valuesMax?: number;
};

/** Selects the keys of objects and workflows that start with `prefix`. */
export type KeyPrefixQuery = { readonly prefix: string; readonly service?: string; readonly limit: number };

/** The tags and idempotency keys that start with a string. See `TagAndKeyMatcher`. */
export type TagAndKeyMatches = {
  readonly tags: ReadonlyArray<{ readonly name: string; readonly value: string }>;
  readonly invocations: ReadonlyArray<{ readonly id: string; readonly idempotencyKey: string }>;
};

/** A count of invocations. `oldest` is the `createdAt` of the oldest one. */
type Counted = { readonly count: number; readonly oldest: number };

export type TagCounts = {
  readonly total: number;
  readonly distinct: number;
  /** The most frequent values, most frequent first. */
  readonly values: ReadonlyArray<Counted & { readonly value: string }>;
  readonly without: Counted | undefined;
};

export type FailureGroupQuery = {
  readonly service?: string;
  readonly handler?: string;
  readonly tags?: Tags;
  /** The time range in which failures are counted, in epoch milliseconds. */
  readonly after: number;
  readonly until: number;
  /** The number of equal intervals into which the time range is split. Each is counted separately. */
  readonly parts: number;
  /**
   * The maximum number of invocations to examine. Retrying and paused invocations come first, then the most recently
   * completed.
   */
  readonly limit: number;
  /** If true, the result has every group and every tag value, for `mergeFailureGroups`. */
  readonly isWhole?: boolean;
};

/** Failures that share a cause: the same message at the same location in the same handler. */
export type FailureGroup = {
  readonly id: string;
  readonly service: string;
  readonly handler: string;
  /** The command that failed, such as "step charge", or "" if the failure was not in a command. */
  readonly where: string;
  /** True if the invocations were cancelled or killed. */
  readonly byRequest?: true;
  /** The message of the newest failure. */
  readonly message: string;
  readonly count: number;
  /** The number of invocations that are retrying or paused. The others have completed. */
  readonly open: number;
  /** The number of invocations that have completed and were restarted. */
  readonly repeated: number;
  readonly parts: readonly number[];
  /** The tag values of the counted invocations, by tag name. */
  readonly tags?: Readonly<Record<string, TagValueDistribution>>;
  /** The times of the first and newest failure, including failures outside the query's time range. */
  readonly first: number;
  readonly newest: number;
  /**
   * The deployments on which the failures occurred, including those outside the time range. The id is "" if there was no
   * deployment.
   */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly count: number;
    readonly first: number;
  }>;
};

export type FailureGroupScan = {
  /** The groups, largest first. */
  readonly groups: readonly FailureGroup[];
  readonly looked: number;
  readonly total: number;
  /** The start of the period for which all failures were examined, in epoch milliseconds. */
  readonly completeFrom: number;
};

/** A search result. It omits the row's value, because a thousand values might not fit in memory. */
export type CallSearchHit = {
  readonly id: string;
  readonly columns: InvocationSearchRow;
};

/** The columns whose values many invocations share. */
export type InvocationGroupKey = Pick<
  InvocationSearchRow,
  "service" | "handler" | "status" | "deployment" | "result" | "reason"
>;

export type InvocationCount = InvocationGroupKey & { readonly count: number };
export type CallMatchCount = InvocationCount & {
  /** The `createdAt` of the oldest match. */
  readonly oldest: number;
};

/** A snapshot of the store's file as of one commit. Later commits continue while it is read. */
export type StoreFileCopy = {
  readonly appliedPosition: number;
  readonly bytes: number;
  readonly contents: AsyncGenerator<Uint8Array, void, undefined>;
  /** Returns the hex hash of the contents after they have been read. */
  readonly sha256: () => string;
  /** Ends the copy. Always call this, because no other copy can start until then. */
  readonly close: () => void;
};

/** The checkpoint store. Reads of damaged rows fail with a `StoreCorruptError`. */
export interface CheckpointStore {
  /**
   * Returns the log position that the rows reflect, or 0 for an empty store. The rows include every batch up to and
   * including that position.
   */
  appliedPosition(): number;
  get(table: StoreTable, key: string): Uint8Array | undefined;
  /** Like `get` for an invocation, but may omit the value of its result, and then does not read it. */
  getOutline(id: string): StoredOutline | undefined;
  /** Returns up to `limit` rows with `from <= key < to`, in ascending order of UTF-16 code units. */
  scan(
    table: ScannableTable,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]>;
  /**
   * Returns the stored size of up to `limit` rows with `after < key < to`, without reading their values. The order of
   * non-ASCII keys depends on the store, so continue after the last key of the result.
   */
  sizes(
    table: "objects" | "meta",
    after: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, bytes: number]>;
  findInvocations(query: InvocationQuery): CallSearchHit[];
  /** Returns the number of invocations in each existing group, in no particular order. */
  countInvocations(): InvocationCount[];
  /**
   * Like `findInvocations`, but does not block the caller's thread. The result reflects the last resolved commit or a later
   * one.
   */
  searchInvocations(query: SlowCallQuery): Promise<readonly CallSearchHit[]>;
  /** Counts the matching invocations in each group, as of the last resolved commit or a later one. */
  countMatching(conditions: IndexedCallFilter): Promise<readonly CallMatchCount[]>;
  /**
   * Counts invocations by tag value, as of the last resolved commit or a later one. Reads the rows that may have the tag,
   * without blocking the caller's thread.
   */
  countByTag(query: TagCountQuery): Promise<TagCounts>;
  /**
   * Returns one invocation id for each of the first matching keys of each service, in key order. The work is bounded, so
   * the result can omit keys of `query.service` that sort after many matching keys of other services.
   */
  findKeys(query: KeyPrefixQuery): Promise<readonly string[]>;
  /** Finds tags and idempotency keys that start with `text`. They have no index, so older invocations may be omitted. */
  findLabels(text: string): Promise<TagAndKeyMatches>;
  /** Returns failures grouped by cause, as of the last resolved commit or a later one. */
  findFailures(query: FailureGroupQuery): Promise<FailureGroupScan>;
  /** The path of the SQLite file, for queries that open it directly. Absent if there is no file. */
  readonly filePath?: string;
  /** Starts a copy as of the last commit. Rejects while another copy is in progress. Absent if there is no file. */
  copy?(): Promise<StoreFileCopy>;
  /** Checks the whole store at full speed in another thread, while commits continue. Absent if the store cannot be damaged. */
  verify?(signal: AbortSignal): Promise<void>;
  /** Starts returning all unused space in the file to the file system. Absent if there is no file. */
  reclaimSpace?(): void;
  /** Returns the sum of `size` over all completed invocations, in bytes. */
  completedBytes(): number;
  /**
   * Applies the writes in order. The caller must not modify them or their bytes until the promise settles. A rejection, for
   * example on a full disk, means that nothing was committed. The store is then unchanged, and another commit may succeed,
   * except after a `StoreCorruptError`. A store in an older format than `format` is raised to it in the same transaction.
   */
  commit(writes: Iterable<RowWrite>, appliedPosition: number, format?: number): Promise<void>;
  /**
   * Calls `listener` once, before the first read or commit fails because of damage, or immediately if one already has. The
   * engine uses this to stop even if the damage was found by a mere query. Absent if the store cannot be damaged.
   */
  onDamaged?(listener: (reason: StoreCorruptError) => void): void;
  close(): Promise<void>;
}

export function storeCommitBlocker(
  store: CheckpointStore,
  position: number,
  isClosed: boolean,
  isCommitting: boolean,
): Error | undefined {
  if (isClosed) return new Error("Cannot commit to the store: it is closed");
  if (isCommitting) return new Error("Cannot commit to the store: another commit is in progress");
  const applied = store.appliedPosition();
  if (position >= applied) return undefined;
  return new Error(`Cannot commit position ${position} to the store: it is already at position ${applied}`);
}

/** The file is not a Holdfast store, or has a format that this version does not support. */
export class StoreFormatError extends Error {
  override readonly name = "StoreFormatError";
}

/** The store has an older format and could not be migrated to the current one. It is unchanged. */
export class StoreUpgradeError extends Error {
  override readonly name = "StoreUpgradeError";
}

export type StoreDamageReport = {
  readonly file: string;
  readonly table: string;
  /** The key of the damaged row. Absent if the damage is not confined to one row. */
  readonly key?: string;
};

/** The store is damaged. Damaged rows are never skipped and never repaired silently. */
export class StoreCorruptError extends Error {
  override readonly name = "StoreCorruptError";
  readonly report: StoreDamageReport;
  constructor(message: string, report: StoreDamageReport, options?: ErrorOptions) {
    super(message, options);
    this.report = report;
  }
}

export function storeRowReader(store: CheckpointStore): StoreReader {
  return {
    get: (table, key) => store.get(table as StoreTable, key),
    getOutline: (id) => store.getOutline(id),
    scan: (table, from, to, limit) => store.scan(table as ScannableTable, from, to, limit),
  };
}
