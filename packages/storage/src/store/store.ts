/**
 * The port to the checkpoint store: rows of the engine's tables as of one log position. Written only by checkpoints, in
 * one transaction together with the position they reflect; read synchronously on a miss of the tables in memory.
 *
 * Contract, proven for every implementation by `store.contract.ts`:
 * - `commit` is atomic: after a crash either all of its writes and its position are there, or none of them.
 * - Commits are sequential (the caller never starts one before the last resolved) and durable when they resolve.
 * - Reads see exactly the last resolved commit. They are synchronous and may run while a commit is in flight.
 * - The key of a chunk of a journal is the id of its invocation, a slash, and a number. The invocation's row is there,
 *   or is written by the same commit.
 * - Keys order by their UTF-16 code units as JavaScript's `<` does for the ASCII-safe keys that the engine makes.
 */

import type { InvocationColumns } from "@holdfast/engine";
import type { Tags, TagValues } from "@holdfast/engine";

export type StoreTable =
  | "invocations"
  | "journal"
  | "objects"
  | "inbox"
  | "promises"
  | "timers"
  | "deployments"
  | "meta";

/** All tables but `journal`, whose chunks are read one by one: the invocation's row lists them. */
export type ScannedTable = Exclude<StoreTable, "journal">;

export type { InvocationColumns };

export type RowWrite = {
  readonly table: StoreTable;
  readonly key: string;
  /** `undefined` deletes the row. */
  readonly value: Uint8Array | undefined;
  /** Only for `invocations` rows that are written, not deleted. */
  readonly columns?: InvocationColumns;
};

/** All given conditions must hold. */
export type InvocationConditions = {
  readonly status?: readonly string[];
  readonly service?: string;
  readonly handler?: string;
  readonly key?: string;
  readonly deployment?: string;
  readonly result?: string;
  /** Leaves out those with this result. */
  readonly exceptResult?: string;
  readonly reason?: readonly string[];
  /**
   * Deployments that can be reached. The reason of invocations that need another one is "no-process", for `reason`, for orders and in
   * the columns of hits. Without this, it is what is stored.
   */
  readonly reachable?: readonly string[];
  /** Ids that begin so. */
  readonly idPrefix?: string;
  /** Only rows created before / after these instants (exclusive), epoch ms. */
  readonly createdBefore?: number;
  readonly createdAfter?: number;
  /** Only completed invocations that took less / more than this from their creation on (exclusive), ms. */
  readonly shorterThan?: number;
  readonly longerThan?: number;
  /** Only rows whose `nextRemovalAt` is at most this. */
  readonly expiredAt?: number;
};

/** What an index can count by. */
export type CountedConditions = Omit<InvocationConditions, "idPrefix" | "expiredAt">;

/** Texts by which a list can be ordered: it is put together from the groups with each of them. */
export const GROUP_ORDERS = ["status", "reason", "service", "handler", "deployment"] as const;
export type GroupOrder = (typeof GROUP_ORDERS)[number];

/**
 * `newest`: createdAt descending; `oldest`: createdAt ascending; `longest` and `shortest`: by the time from creation to
 * completion, only completed ones; `expiry`: nextRemovalAt ascending, only rows that have one. Ties by createdAt in the same
 * direction, then by id, which always ascends. `service asc` and its like: by that text, and those with the same text like `newest`.
 */
export type InvocationOrder =
  | "newest"
  | "oldest"
  | "longest"
  | "shortest"
  | "expiry"
  | `${GroupOrder} ${"asc" | "desc"}`;

/** Where a row stands in an order, see `placeOf`. */
export type InvocationPlace = {
  readonly sortValue: number | string;
  readonly createdAt: number;
  readonly id: string;
};

export type InvocationQuery = InvocationConditions & {
  readonly order: InvocationOrder;
  /** Only rows behind this place. */
  readonly after?: InvocationPlace;
  readonly limit: number;
};

/** What may take long. */
export type SearchQuery = InvocationQuery & {
  /**
   * Leaves out rows whose value does not have all of these texts. Some without them may still be found, because the store does not look
   * into compressed values: the caller has to check the row.
   */
  readonly containing?: readonly string[];
  /** Only failures of this group: see `FailureGroup`. */
  readonly failureGroup?: string;
};

/** Counts the invocations that meet the conditions and have `tags` by the values of the tag `name`. */
export type TagQuery = CountedConditions & { readonly name: string; readonly tags?: Tags };

/** `oldest`: `createdAt` of the oldest. */
type Counted = { readonly count: number; readonly oldest: number };

export type TagCounts = {
  readonly total: number;
  readonly distinct: number;
  /** The most frequent, in that order. */
  readonly values: ReadonlyArray<Counted & { readonly value: string }>;
  readonly without: Counted | undefined;
};

/** Which failures to group. */
export type FailureQuery = {
  readonly service?: string;
  readonly handler?: string;
  readonly tags?: Tags;
  /** Failures in this time are counted, epoch ms. */
  readonly after: number;
  readonly until: number;
  /** Number of equal parts of this time that are counted on their own. */
  readonly parts: number;
  /** Most invocations to look at: those that are retried or paused, then the newest that have ended. */
  readonly limit: number;
};

/** Failures with one cause: the same message at the same place of the same handler. */
export type FailureGroup = {
  readonly id: string;
  readonly service: string;
  readonly handler: string;
  /** The command that failed, as "step charge"; "" if it was none. */
  readonly where: string;
  /** They were cancelled or killed. */
  readonly byRequest?: true;
  /** Of the newest. */
  readonly message: string;
  readonly count: number;
  /** Those that are retried or paused. The others have ended. */
  readonly open: number;
  /** Those that have ended and were run again. */
  readonly repeated: number;
  readonly parts: readonly number[];
  /** Of those that are counted, by name. */
  readonly tags?: Readonly<Record<string, TagValues>>;
  /** Times of the first and the newest failure, also outside of the time of the query. */
  readonly first: number;
  readonly newest: number;
  /** Where they occurred, also outside of that time. "" for those without a deployment. */
  readonly deployments: ReadonlyArray<{
    readonly id: string;
    readonly count: number;
    readonly first: number;
  }>;
};

export type FoundFailures = {
  /** The largest first. */
  readonly groups: readonly FailureGroup[];
  readonly looked: number;
  /** Invocations that may have failed. */
  readonly total: number;
  /** Failures from this time on were all looked at, epoch ms. */
  readonly completeFrom: number;
};

/** Without the row itself: a thousand of them may not fit into memory. */
export type InvocationHit = {
  readonly id: string;
  readonly columns: InvocationColumns;
};

/** The columns in which many invocations agree. */
export type InvocationGroup = Pick<
  InvocationColumns,
  "service" | "handler" | "status" | "deployment" | "result" | "reason"
>;

export type InvocationCount = InvocationGroup & { readonly count: number };
export type MatchingCount = InvocationCount & {
  /** `createdAt` of the oldest that matches. */
  readonly oldest: number;
};

/** The store's file as it was after one commit. Later commits go on while it is read. */
export type StoreFileCopy = {
  readonly appliedPosition: number;
  readonly bytes: number;
  readonly contents: AsyncGenerator<Uint8Array, void, undefined>;
  /** Hash of the contents in hex, once they are read. */
  readonly sha256: () => string;
  /** Call it in any case: no other copy can begin before. */
  readonly close: () => void;
};

/** Reads of damaged rows fail with a `StoreCorruptError`. */
export interface CheckpointStore {
  /** Log position that the rows reflect: every batch up to and including it is contained. 0 for an empty store. */
  appliedPosition(): number;
  get(table: StoreTable, key: string): Uint8Array | undefined;
  /** Rows with `from <= key < to`, ascending, at most `limit`. */
  scan(
    table: ScannedTable,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]>;
  findInvocations(query: InvocationQuery): InvocationHit[];
  /** How many invocations each existing group has, in no particular order. */
  countInvocations(): InvocationCount[];
  /** Like `findInvocations`, without keeping the caller's thread: as of the last resolved commit, or a later one. */
  searchInvocations(query: SearchQuery): Promise<readonly InvocationHit[]>;
  /** How many invocations of each group meet the conditions, as of the last resolved commit or a later one. */
  countMatching(conditions: CountedConditions): Promise<readonly MatchingCount[]>;
  /** Reads the rows that may have the tag, without keeping the caller's thread: as of the last resolved commit or a later one. */
  countByTag(query: TagQuery): Promise<TagCounts>;
  /** What went wrong, in groups, as of the last resolved commit or a later one. */
  findFailures(query: FailureQuery): Promise<FoundFailures>;
  /** Path of the SQLite file, for queries that open it themselves. Absent if there is no file. */
  readonly filePath?: string;
  /** Begins a copy as of the last commit. Rejects while another one is made. Absent if there is no file. */
  copy?(): Promise<StoreFileCopy>;
  /** Sum of `size` over completed invocations, in bytes. */
  completedBytes(): number;
  /**
   * Applies the writes in order. The caller must not change them and their bytes until the promise settles. A rejection means
   * that nothing was committed, for instance on a full disk. The store is then unchanged, and another commit may succeed, except
   * after a `StoreCorruptError`.
   */
  commit(writes: Iterable<RowWrite>, appliedPosition: number): Promise<void>;
  /**
   * Calls `listener` once, before the first read or commit fails because of damage, or at once if one already has. The failing
   * caller may only have wanted an answer, but the engine must stop. Absent if the store cannot be damaged.
   */
  onDamaged?(listener: (reason: StoreCorruptError) => void): void;
  close(): Promise<void>;
}

/** The file is not a Holdfast store, or has a format that this program does not know. */
export class StoreFormatError extends Error {
  override readonly name = "StoreFormatError";
}

/** The store is of an older format, and could not be brought to the present one. It is unchanged. */
export class StoreUpgradeError extends Error {
  override readonly name = "StoreUpgradeError";
}

/** Place of damage in a store. */
export type StoreDamageReport = {
  readonly file: string;
  readonly table: string;
  /** Absent if the damage is not in one row. */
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
