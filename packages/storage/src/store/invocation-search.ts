/**
 * Searches invocations by reading only a few index ranges. Each query names its index, because SQLite would choose one by
 * statistics, which this store does not keep. If an index starts with the group, there is one range per group, and this
 * module merges the ranges.
 *
 * A search has two steps: find the row numbers in the index, then read the rows that remain after merging. Indexes have no
 * checksums, so each row is compared with its index entry and with the query.
 */

import type { StatementSync } from "node:sqlite";

import { mayHaveFailed } from "@holdfast/engine";
import type { StoredOutline } from "@holdfast/engine/invocation-outline";

import type {
  TextSortColumn,
  CallSearchHit,
  InvocationOrder,
  InvocationCursor,
  InvocationSearchRow,
  SlowCallQuery,
} from "./checkpoint-store.ts";
import {
  compareSortCursors,
  compareSortValues,
  leadingTextSortColumn,
  isDescending,
  invocationGroupMayMatch,
  matchesInvocationQuery,
  sortCursor,
  withCurrentWaitReason,
} from "./invocation-filter-sort.ts";
import {
  decompressBlob,
  readStoreSearchColumns,
  SELECT_INVOCATIONS,
  SELECT_OUTLINES,
} from "./invocation-rows.ts";
import { invocationChecksum } from "./row-checksum.ts";
import { storeCorruptError } from "./store-damage.ts";
import type { InvocationGroupRow } from "./store-summary.ts";
import type { SqlRow } from "./stored-key.ts";
import { unpackOutline } from "./stored-outline.ts";
import { IS_VALUE_COMPRESSED_SQL } from "./value-compression.ts";

const SELECT_BY_ID = `${SELECT_INVOCATIONS} WHERE i.id = ?`;
const SELECT_OUTLINE_BY_ID = `${SELECT_OUTLINES} WHERE i.id = ?`;
const SELECT_OUTLINE_BY_NUMBER = `${SELECT_OUTLINES} WHERE i.number = ?`;

/** The minimum prefix length for using the id index. Shorter prefixes, such as "inv_", match too many ids. */
const PREFIX_LENGTH_MIN = 8;

/** The SQL function, defined by `FailureSearch`, that returns a row's failure group from its number and checksum. */
export const FAILURE_GROUP_SQL_FUNCTION = "failure_group";

/**
 * The maximum number of matching rows that a text search collects before it scans the index. If more rows match, the search
 * filters during the index scan instead.
 */
const CONTAINING_MAX = 10_000;

/** An order that an index provides. */
type IndexOrder = Extract<InvocationOrder, "newest" | "oldest" | "longest" | "shortest" | "expiry">;
type IndexQuery = SlowCallQuery & { readonly order: IndexOrder };

const SORT_COLUMN: Readonly<Record<IndexOrder, "created_at" | "duration" | "expires_at">> = {
  newest: "created_at",
  oldest: "created_at",
  longest: "duration",
  shortest: "duration",
  expiry: "expires_at",
};

type Parameter = string | number | Uint8Array;
type Condition = { readonly sql: string; readonly parameters: readonly Parameter[] };
export type IndexRange = {
  readonly index: string;
  readonly conditions: readonly Condition[];
  /**
   * An alternative index, with the conditions that limit its range. It is faster if few entries match, even though the rows
   * must then be sorted.
   */
  readonly other?: IndexRange | undefined;
};
type Candidate = InvocationCursor & { readonly number: number };

export type StoreSearchDeps = {
  readonly prepare: (sql: string) => StatementSync;
  readonly groups: () => readonly InvocationGroupRow[];
  readonly path: string;
};

export class StoreInvocationReader {
  readonly #options: StoreSearchDeps;

  constructor(options: StoreSearchDeps) {
    this.#options = options;
  }

  get(id: string): Uint8Array | undefined {
    const row = this.#options.prepare(SELECT_BY_ID).get(id);
    return row === undefined ? undefined : this.#checkedValue(id, readStoreSearchColumns(row), row);
  }

  getOutline(id: string): StoredOutline | undefined {
    const row = this.#options.prepare(SELECT_OUTLINE_BY_ID).get(id);
    return row === undefined ? undefined : this.#checkedOutline(id, readStoreSearchColumns(row), row);
  }

  find(query: SlowCallQuery): CallSearchHit[] {
    if (query.limit <= 0) return [];
    const { order } = query;
    const text = leadingTextSortColumn(order);
    const { containing, failureGroup } = query;
    const contents = containing === undefined ? [] : [...this.#containing(query, containing)];
    if (failureGroup !== undefined)
      contents.push(condition(`${FAILURE_GROUP_SQL_FUNCTION}(number, checksum) = ?`, failureGroup));
    if (text !== undefined) return this.#inGroups(query, text, contents);
    return this.#inOrder({ ...query, order: order as IndexOrder }, contents);
  }

  /** Sorts by a group column. Reads one list per value of that column, newest first, until the limit is reached. */
  #inGroups(query: SlowCallQuery, name: TextSortColumn, contents: readonly Condition[]): CallSearchHit[] {
    const { order, after, limit, ...conditions } = query;
    const direction = isDescending(order) ? -1 : 1;
    const groups = this.#options.groups().filter((group) => invocationGroupMayMatch(query, group));
    const texts = new Set(groups.map((group) => withCurrentWaitReason(group, query.reachable)[name]));
    const found: CallSearchHit[] = [];
    for (const text of [...texts].sort((a, b) => direction * compareSortValues(a, b))) {
      const position = after === undefined ? 1 : direction * compareSortValues(text, after.sortValue);
      if (position < 0) continue;
      if (found.length >= limit) break;
      const ofText = { [name]: name === "status" || name === "reason" ? [text] : text };
      const rest =
        after === undefined || position > 0 ? {} : { after: { ...after, sortValue: after.createdAt } };
      const left = limit - found.length;
      const ofGroups = { ...conditions, ...ofText, ...rest, order: "newest", limit: left } as const;
      found.push(...this.#inOrder(ofGroups, contents));
    }
    return found;
  }

  #inOrder(query: IndexQuery, contents: readonly Condition[]): CallSearchHit[] {
    const all = this.#options.groups();
    const ranges = indexScanRanges(query, query.failureGroup === undefined ? all : all.filter(mayHaveFailed))
      .map((range) => this.#narrower(range, query.limit))
      .map((range) => ({ ...range, conditions: [...range.conditions, ...contents] }));
    return this.#first(query, ranges).map((each) => this.#hit(query, each));
  }

  /**
   * Returns conditions that select the rows whose values contain these strings. The table is first scanned in storage order,
   * which takes less than half as long as index order. If many rows match, filtering is left to the index scan, which then
   * reaches its limit quickly. The first scan skips rows in groups that the query excludes, because searching the values
   * takes most of the time.
   */
  #containing(query: SlowCallQuery, texts: readonly string[]): readonly Condition[] {
    const contents = texts.map(containsTextSql);
    const all = this.#options.groups();
    const conditions = [
      ...ofGroups(
        all.filter((group) => invocationGroupMayMatch(query, group)),
        all,
      ),
      ...contents,
    ];
    const sql = `
      SELECT number FROM invocations NOT INDEXED WHERE ${conditions.map((each) => each.sql).join(" AND ")} LIMIT ?`;
    const parameters = conditions.flatMap((each) => each.parameters);
    const found = this.#options.prepare(sql).all(...parameters, CONTAINING_MAX);
    if (found.length === CONTAINING_MAX) return contents;
    const numbers = JSON.stringify(found.map((row) => Number(row["number"])));
    return [condition("number IN (SELECT value FROM json_each(?))", numbers)];
  }

  /**
   * Switches to the alternative index if that index has at most `limit` matching entries. Sorting so few entries is faster
   * than finding them in the main index.
   */
  #narrower(range: IndexRange, limit: number): IndexRange {
    const { other } = range;
    if (other === undefined) return range;
    const sql = `
      SELECT 1 FROM invocations INDEXED BY ${other.index} WHERE ${other.conditions.map((each) => each.sql).join(" AND ")}
      LIMIT 1 OFFSET ?`;
    const parameters = other.conditions.flatMap((each) => each.parameters);
    const found = this.#options.prepare(sql).get(...parameters, limit);
    return found === undefined ? { ...range, index: other.index } : range;
  }

  /**
   * Returns the first rows across all ranges. Ranges are read in the order of their first rows. Once the result is full, any
   * range that starts after the last row of the result is skipped.
   */
  #first(query: IndexQuery, ranges: readonly IndexRange[]): readonly Candidate[] {
    const { order, limit } = query;
    const [only] = ranges;
    if (only !== undefined && ranges.length === 1) return this.#read(query, only, limit);
    const starts = ranges.flatMap((range) => this.#read(query, range, 1).map((first) => ({ range, first })));
    starts.sort((a, b) => compareSortCursors(order, a.first, b.first));
    let found: Candidate[] = [];
    for (const { range, first } of starts) {
      const last = found[limit - 1];
      if (last !== undefined && compareSortCursors(order, first, last) > 0) break;
      found.push(...this.#read(query, last === undefined ? range : upTo(query, range, last), limit));
      found = found.sort((a, b) => compareSortCursors(order, a, b)).slice(0, limit);
    }
    return found;
  }

  #read(query: IndexQuery, { index, conditions }: IndexRange, limit: number): Candidate[] {
    const column = SORT_COLUMN[query.order];
    const direction = isDescending(query.order) ? "DESC" : "ASC";
    const time = column === "created_at" ? "" : `created_at ${direction},`;
    const sql = `
      SELECT number, ${column} AS sort_value, created_at, id FROM invocations INDEXED BY ${index}
      WHERE ${conditions.length === 0 ? "TRUE" : conditions.map((each) => each.sql).join(" AND ")}
      ORDER BY ${column} ${direction}, ${time} id LIMIT ?`;
    return this.#options
      .prepare(sql)
      .all(...conditions.flatMap(({ parameters }) => parameters), limit)
      .map((row) => ({
        number: Number(row["number"]),
        sortValue: Number(row["sort_value"]),
        createdAt: Number(row["created_at"]),
        id: String(row["id"]),
      }));
  }

  #hit(query: IndexQuery, found: Candidate): CallSearchHit {
    const row = this.#options.prepare(SELECT_OUTLINE_BY_NUMBER).get(found.number);
    if (row === undefined) throw this.#damage(found.id, "it is in an index, but not in the table");
    const hit = { id: found.id, columns: readStoreSearchColumns(row) };
    this.#checkedOutline(hit.id, hit.columns, row);
    const position = sortCursor(query.order, hit.id, hit.columns);
    if (
      position !== undefined &&
      compareSortCursors(query.order, position, found) === 0 &&
      matchesInvocationQuery(query, hit)
    )
      return { ...hit, columns: withCurrentWaitReason(hit.columns, query.reachable) };
    throw this.#damage(found.id, "it does not match its index entry");
  }

  #checkedOutline(id: string, columns: InvocationSearchRow, row: SqlRow): StoredOutline {
    if (row["outline"] === null) return { value: this.#checkedValue(id, columns, row), isWhole: true };
    const value = unpackOutline(id, columns, row["outline"]);
    if (value !== undefined) return { value, isWhole: false };
    throw this.#damage(id, "it does not match its checksum");
  }

  #checkedValue(id: string, columns: InvocationSearchRow, row: SqlRow): Uint8Array {
    const value = decompressBlob(row["value"]);
    if (row["checksum"] === invocationChecksum(id, columns, value)) return value;
    throw this.#damage(id, "it does not match its checksum");
  }

  #damage(key: string, what: string): Error {
    return storeCorruptError(this.#options.path, { table: "invocations", key }, what);
  }
}

/** Returns the index ranges that together contain all matches. */
export function indexScanRanges(
  query: IndexQuery,
  all: readonly InvocationGroupRow[],
): readonly IndexRange[] {
  const { key, idPrefix, order } = query;
  const groups = all.filter((group) => invocationGroupMayMatch(query, group));
  if (groups.length === 0) return [];
  const conditions = [...conditionsOn(query), ...continuation(query)];
  if (order === "expiry" || (idPrefix !== undefined && idPrefix.length >= PREFIX_LENGTH_MIN)) {
    const index = order === "expiry" ? "invocations_by_expiry" : "invocations_by_id";
    return [{ index, conditions: [...ofGroups(groups, all), ...conditions] }];
  }
  const index =
    key !== undefined && key !== ""
      ? "invocations_by_key"
      : SORT_COLUMN[order] === "duration"
        ? "invocations_by_duration"
        : "invocations_by_time";
  return groups.map(({ id }) => {
    const ofGroup = condition("group_id = ?", id);
    return { index, conditions: [ofGroup, ...conditions], other: otherRange(query, index, ofGroup) };
  });
}

/** Returns the alternative range for a list that is sorted by time and filtered by duration, or vice versa. */
function otherRange(query: IndexQuery, index: string, ofGroup: Condition): IndexRange | undefined {
  const { createdBefore, createdAfter, shorterThan, longerThan, order, limit } = query;
  const [other, limits] =
    index === "invocations_by_time"
      ? (["invocations_by_duration", { shorterThan, longerThan }] as const)
      : index === "invocations_by_duration"
        ? (["invocations_by_time", { createdBefore, createdAfter }] as const)
        : [];
  if (other === undefined || Object.values(limits).every((each) => each === undefined)) return undefined;
  const conditions = conditionsOn({ ...limits, order, limit } as IndexQuery);
  return { index: other, conditions: [ofGroup, ...conditions] };
}

function ofGroups(
  groups: readonly InvocationGroupRow[],
  all: readonly InvocationGroupRow[],
): readonly Condition[] {
  if (groups.length === all.length) return [];
  const ids = JSON.stringify(groups.map(({ id }) => id));
  return [condition("group_id IN (SELECT value FROM json_each(?))", ids)];
}

/** Returns the conditions on the columns of `invocations`, including those that partial indexes require. */
function conditionsOn(query: IndexQuery): readonly Condition[] {
  const found: Condition[] = [];
  if (query.key !== undefined) found.push(condition("key = ?", query.key));
  if (query.key !== undefined && query.key !== "") found.push(condition("key <> ''"));
  if (query.order === "expiry") found.push(condition("expires_at IS NOT NULL"));
  const isAboutDuration = query.shorterThan !== undefined || query.longerThan !== undefined;
  if (isAboutDuration || SORT_COLUMN[query.order] === "duration")
    found.push(condition("duration IS NOT NULL"));
  if (query.createdBefore !== undefined) found.push(condition("created_at < ?", query.createdBefore));
  if (query.createdAfter !== undefined) found.push(condition("created_at > ?", query.createdAfter));
  if (query.shorterThan !== undefined) found.push(condition("duration < ?", query.shorterThan));
  if (query.longerThan !== undefined) found.push(condition("duration > ?", query.longerThan));
  if (query.completedAfter !== undefined)
    found.push(condition("created_at + duration > ?", query.completedAfter));
  if (query.expiredAt !== undefined) found.push(condition("expires_at <= ?", query.expiredAt));
  if (query.idPrefix !== undefined && query.idPrefix !== "") {
    found.push(condition("id >= ? AND id < ?", query.idPrefix, prefixUpperBound(query.idPrefix)));
  }
  return found;
}

function continuation({ order, after }: IndexQuery): readonly Condition[] {
  if (after === undefined) return [];
  const { sortValue, createdAt, id } = after;
  const behind = isDescending(order) ? "<" : ">";
  const column = SORT_COLUMN[order];
  // A row value comparison lets both columns of the index limit the range.
  const [columns, values] = column === "created_at" ? [column, "?"] : [`(${column}, created_at)`, "(?, ?)"];
  const position = column === "created_at" ? [sortValue] : [sortValue, createdAt];
  const sql = `${columns} ${behind}= ${values} AND (${columns} ${behind} ${values} OR id > ?)`;
  return [condition(sql, ...position, ...position, id)];
}

/** Restricts a range to the rows that do not sort after the given sort value. */
function upTo({ order }: IndexQuery, range: IndexRange, { sortValue }: InvocationCursor): IndexRange {
  const limit = condition(`${SORT_COLUMN[order]} ${isDescending(order) ? ">=" : "<="} ?`, sortValue);
  return { ...range, conditions: [...range.conditions, limit] };
}

/**
 * Returns a SQL condition that selects the values that might contain `text`. It compares UTF-8 bytes, and always selects
 * compressed values.
 */
export function containsTextSql(text: string): Condition {
  return condition(`(instr(value, ?) > 0 OR ${IS_VALUE_COMPRESSED_SQL})`, new TextEncoder().encode(text));
}

function condition(sql: string, ...parameters: Parameter[]): Condition {
  return { sql, parameters };
}

/** Returns an upper bound for the strings that start with the prefix. */
export function prefixUpperBound(prefix: string): string {
  return `${prefix}\u{10FFFF}`;
}
