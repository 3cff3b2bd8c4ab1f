/**
 * Lists invocations in any order that the store supports, by merging the rows of the latest checkpoint with all changes
 * since. A row in memory overrides the stored row, including when it marks a deletion.
 */

import {
  invocationTags,
  type AwaitedIds,
  deriveWaitReason,
  failureGroupId,
  type Invocation,
  toIndexedColumns,
  type InvocationSearchRow,
  mayHaveFailed,
  lastAttemptFailure,
  findCurrentFailure,
  type Tables,
} from "@holdfast/engine";
import {
  hasTags,
  HoldfastError,
  INVOCATION_FILTERS,
  WAIT_REASONS,
  INVOCATION_STATUSES,
  parseDuration,
  parseTagFilter,
  TAGS_MAX,
  type FilterType,
  type CallFilterName,
  type InvocationFilter,
  type Page,
  type Tags,
  truncateText,
  TAG_NAME_PATTERN,
  TAG_NAME_HELP,
  redactFailureMessage,
  redactMessage,
} from "@holdfast/protocol";
import {
  compareSortCursors,
  type InvocationConditions,
  type InvocationCursor,
  type InvocationOrder,
  invocationMeetsConditions,
  type SlowCallQuery,
  sortCursor,
  tagSearchStrings,
  withCurrentWaitReason,
} from "@holdfast/storage";

import {
  asCount,
  type FieldParser,
  asTimestamp,
  invalidRequest,
  arrayOf,
  oneOf,
  PAGE_BYTES_MAX,
  readFields,
  recordOf,
  text,
} from "../../../base/index.ts";
import type { EngineAccess, WaitContext } from "../../../runtime/index.ts";
import { mergePartitionPages, type PartitionPage } from "../pagination/merge-pages.ts";
import { loadWaitContext } from "./invocation-view.ts";
import { isStartedByEvent } from "./starting-events.ts";

/** A filter with times and durations in milliseconds. */
export type ParsedFilter = Omit<InvocationFilter, ReadAsNumber> & {
  readonly [Name in ReadAsNumber]?: number;
} & {
  /** Makes `failureContains` search the redacted message. A viewer could otherwise guess a payload piece by piece. */
  readonly searchesRedacted?: true;
};
type ReadAsNumber = "createdAfter" | "createdBefore" | "longerThan" | "shorterThan";

/** A filter, plus the context needed to compute reasons if the filter uses them. */
export type SearchFilter = ParsedFilter & Partial<WaitReasonContext>;

export const FILTER_IDS_MAX = 1_000;
/**
 * The maximum number of stored rows to read for one page. Many rows may have changed since the checkpoint and no longer
 * match.
 */
const ROWS_SEEN_MAX = 5_000;
/** The number of stored rows that `matchingCalls` reads at a time. */
const MATCHES_PAGE = 1_000;
/** The number of rows to read between pauses. */
const STEP_ROWS = 20;

/** Parsers for filter values in JSON. */
const READERS: Readonly<Record<FilterType, FieldParser<unknown>>> = {
  text,
  texts: arrayOf(text),
  tags: (value, path) => {
    const tags = [...recordOf(text)(value, path)];
    // An empty set of tags would match everything. The limit is doubled, because an invocation has both handler tags and
    // operator tags.
    if (tags.length === 0 || tags.length > 2 * TAGS_MAX)
      throw invalidRequest(`"${path}" must have between 1 and ${2 * TAGS_MAX} tags`, { field: path });
    return Object.fromEntries(tags.map(([name, requested]) => [requireTagName(name, path), requested]));
  },
  statuses: arrayOf(oneOf(...INVOCATION_STATUSES)),
  reasons: arrayOf(oneOf(...WAIT_REASONS)),
  result: oneOf("success", "failure"),
  time: asTimestamp,
  duration: (value, path) => {
    const ms = parseDuration(text(value, path));
    if (ms === undefined) throw invalidRequest(`"${path}" must be a duration such as 5s`, { field: path });
    return ms;
  },
};

export const CALL_FILTER_NAMES = Object.keys(INVOCATION_FILTERS) as readonly CallFilterName[];
const FILTER_FIELDS = Object.fromEntries(
  Object.entries(INVOCATION_FILTERS).map(([name, { kind }]) => [name, READERS[kind]]),
);

/** Reads a filter from query parameters, where lists are separated by commas. */
export function filterFromQueryParams(
  query: Readonly<Partial<Record<CallFilterName, string>>>,
  maySeePayloads: boolean,
): ParsedFilter {
  const { ids, status, reason, tags, ...rest } = query;
  const lists = Object.entries({ ids, status, reason }).flatMap(([name, input]) =>
    input === undefined ? [] : [[name, input.split(",")]],
  );
  const filter = parseCallFilter({ ...rest, ...Object.fromEntries(lists), ...tagsFromQueryParam(tags) }, "");
  return maySeePayloads || filter.failureContains === undefined
    ? filter
    : { ...filter, searchesRedacted: true };
}

export function tagsFromQueryParam(input: string | undefined): { readonly tags?: Tags } {
  if (input === undefined) return {};
  const tags = parseTagFilter(input);
  if (tags !== undefined) return { tags };
  throw invalidRequest(
    '"tags" must have the form customer=ada,region=eu. Use each name once, and escape a comma in a value with a backslash',
    { field: "tags" },
  );
}

export function parseCallFilter(value: unknown, path: string): ParsedFilter {
  const filter = readFields(value, FILTER_FIELDS, path) as ParsedFilter;
  if ((filter.ids?.length ?? 0) > FILTER_IDS_MAX) {
    throw new HoldfastError("limit-exceeded", {
      what: `"${path === "" ? "ids" : `${path}.ids`}"`,
      name: "ids per filter",
      limit: FILTER_IDS_MAX,
    });
  }
  return filter;
}

/** Specifies what to list, and the page size. */
export type CallPageRequest = {
  readonly filter: ParsedFilter;
  /** Default: newest first. */
  readonly order?: InvocationOrder;
  readonly limit: number;
  readonly cursor?: string | undefined;
};

type Search = Required<Omit<CallPageRequest, "cursor" | "filter">> & {
  readonly filter: SearchFilter;
  readonly after: InvocationCursor | undefined;
};

/** Adds the reason context to the filter if the filter or the caller needs it. */
export async function filterWithWaitInfo(
  engine: EngineAccess,
  filter: SearchFilter,
  isNeeded = filter.reason !== undefined,
): Promise<SearchFilter> {
  return isNeeded && filter.reachable === undefined
    ? { ...filter, ...(await loadReasonContext(engine)) }
    : filter;
}

/**
 * Call this before a search with a user's filter. If the filter distinguishes running from suspended invocations, its matches must
 * not depend on whether a waiting attempt is held.
 */
export async function suspendHeldForFilter(
  engine: EngineAccess,
  { status = [], ids }: ParsedFilter,
): Promise<void> {
  if (status.includes("running") !== status.includes("suspended")) await engine.suspendHeldAttempts(ids);
}

/** Merges the results of `findLocalInvocationPage` in all partitions. */
export function mergeInvocationPage<Item>(
  runs: ReadonlyArray<PartitionPage<InvocationCursor, Item>>,
  { limit, order = "newest" }: CallPageRequest,
): Page<Item> {
  return mergePartitionPages(
    runs,
    limit,
    (a, b) => compareSortCursors(order, a, b),
    ({ sortValue, createdAt, id }) =>
      Buffer.from(JSON.stringify([order, sortValue, createdAt, id])).toString("base64url"),
  );
}

/**
 * Returns this partition's rows for a page: at most `limit` rows after `cursor`. A page may be short or empty and still have a
 * next page. Use `matchingCalls` to get all matches.
 *
 * Records are applied during the search. An invocation's position in a time-based order never changes, so no invocation is
 * listed twice. An invocation that matches throughout is never missed, because memory is read first, and a row that leaves
 * memory in the meantime is in the store by then. When ordering by status, reason or deployment, an invocation can move to
 * another page between two requests.
 */
export async function findLocalInvocationPage<Item>(
  engine: EngineAccess,
  request: CallPageRequest,
  // The items must not reference the row, which may be megabytes in size.
  toItems: (context: WaitContext, row: Readonly<Invocation>) => readonly Item[],
): Promise<PartitionPage<InvocationCursor, Item>> {
  const { limit, cursor, order = "newest" } = request;
  await suspendHeldForFilter(engine, request.filter);
  const isByReason = request.filter.reason !== undefined || order.startsWith("reason ");
  const filter = await filterWithWaitInfo(engine, request.filter, isByReason);
  const after = cursor === undefined ? undefined : decodeCursor(cursor, order);
  const search = { filter, order, limit, after };
  const found =
    filter.ids === undefined
      ? [await rowsInMemory(engine, search), await storedRows(engine, search)]
      : [await rowsWithIds(engine, search, filter.ids)];
  const rows = new Map(found.flatMap((each) => each.rows.map((row) => [row.place.id, row])));
  const merged = [...rows.values()].toSorted((a, b) => compareSortCursors(order, a.place, b.place));
  // If either list was truncated, the merged list is complete only up to that point.
  const [end] = found.flatMap((each) => each.end ?? []).toSorted((a, b) => compareSortCursors(order, a, b));
  const complete =
    end === undefined ? merged : merged.filter(({ place }) => compareSortCursors(order, place, end) <= 0);
  const pageRows = complete.slice(0, limit);
  const context = await loadWaitContext(
    engine,
    pageRows.map(({ place: { id }, status }) => ({ id, status })),
  );
  const listed: Array<{ readonly place: InvocationCursor; readonly items: readonly Item[] }> = [];
  let next = complete.length > limit ? pageRows.at(-1)?.place : end;
  let bytes = 0;
  for (const [index, { place }] of pageRows.entries()) {
    const row = await rowIfMatching(engine, filter, place.id);
    const items = row === undefined ? [] : toItems(context, row);
    listed.push({ place, items });
    for (const item of items) bytes += JSON.stringify(item).length;
    if (bytes < PAGE_BYTES_MAX || index === pageRows.length - 1) continue;
    next = place;
    break;
  }
  return { rows: listed, end: next };
}

/** A matching invocation, as of the time it was found. */
export type InvocationMatch = { readonly id: string; readonly columns: InvocationSearchRow };

/**
 * Yields every match once, in batches and in no particular order. It is used for bulk actions and counts. It reads the rows
 * in memory only once, whereas `findLocalInvocationPage` reads them for each page. Invocations created during the scan are omitted.
 */
export async function* matchingCalls(
  engine: EngineAccess,
  filter: SearchFilter,
): AsyncGenerator<readonly InvocationMatch[], void, void> {
  const { invocations } = engine.tables;
  // A follower's clock can be behind the records that it has applied.
  const now = Math.max(engine.now(), engine.tables.meta.now);
  const createdBefore = Math.min(now + 1, filter.createdBefore ?? Number.POSITIVE_INFINITY);
  const requested = await filterWithWaitInfo(engine, { ...filter, createdBefore });
  if (filter.ids !== undefined) {
    yield await matchesAmong(engine, requested, filter.ids);
    return;
  }
  const seen = new Set<string>();
  const found: InvocationMatch[] = [];
  await scanMemory(engine, requested, {
    see: (id) => seen.add(id),
    add: (id, columns) => found.push({ id, columns }),
  });
  yield found;
  let after: InvocationCursor | undefined;
  for (let isLast = false; !isLast;) {
    const hits = await engine.store.searchInvocations(storeQuery(requested, "newest", after, MATCHES_PAGE));
    isLast = hits.length < MATCHES_PAGE;
    const last = hits.at(-1);
    if (last !== undefined) after = sortCursor("newest", last.id, last.columns);
    const matching: InvocationMatch[] = [];
    for (const [index, { id, columns }] of hits.entries()) {
      if (index % STEP_ROWS === 0 || filterNeedsRow(requested)) await engine.pause();
      if (seen.has(id)) continue;
      // If the invocation has changed since the checkpoint, the newer row is in memory.
      const row = filterNeedsRow(requested) ? invocations.get(id) : invocations.peek(id);
      if (
        row === undefined
          ? !filterNeedsRow(requested) && matchesColumns(requested, id, columns)
          : matches(engine.tables, requested, row)
      )
        matching.push({ id, columns: row === undefined ? columns : liveIndexedColumns(requested, row) });
    }
    yield matching;
  }
}

type SortedRow = { readonly place: InvocationCursor; readonly status: string };

type Rows = {
  readonly rows: readonly SortedRow[];
  /** The last position that was checked, if there may be more rows after it. */
  readonly end: InvocationCursor | undefined;
};

type ScanVisitor = {
  /** Called for each row in memory, including deleted rows. */
  readonly see?: (id: string) => void;
  /** Called for each matching row. */
  readonly add: (id: string, columns: InvocationSearchRow) => void;
};

async function scanMemory(
  engine: EngineAccess,
  filter: SearchFilter,
  { see, add }: ScanVisitor,
): Promise<void> {
  const { invocations } = engine.tables;
  const isByRow = filterNeedsRow(filter);
  await engine.pause();
  const steps = invocations.inSteps((id, columns) => {
    see?.(id);
    // Rows at rest are encoded, and there are many of them. Decode a row only if necessary.
    if (columns !== undefined && !isByRow) {
      if (matchesColumns(filter, id, columns)) add(id, columns);
      return;
    }
    if (columns !== undefined && !matchesColumns(filter, id, columns)) return;
    const row = invocations.peek(id);
    if (row !== undefined && matches(engine.tables, filter, row)) add(id, liveIndexedColumns(filter, row));
  });
  for (const _step of steps) await engine.pause();
}

async function rowsInMemory(engine: EngineAccess, { filter, order, limit, after }: Search): Promise<Rows> {
  const byPosition = (a: InvocationCursor, b: InvocationCursor): number => compareSortCursors(order, a, b);
  let found: SortedRow[] = [];
  let isCut = false;
  const keep = limit + 1;
  const cut = (): void => {
    found = found.toSorted((a, b) => byPosition(a.place, b.place));
    if (found.length <= keep) return;
    found = found.slice(0, keep);
    isCut = true;
  };
  await scanMemory(engine, filter, {
    add: (id, columns) => {
      const position = sortCursor(order, id, columns);
      if (position === undefined || (after !== undefined && byPosition(position, after) <= 0)) return;
      found.push({ place: position, status: columns.status });
      if (found.length >= 4 * keep + 1_000) cut();
    },
  });
  cut();
  return { rows: found, end: isCut ? found.at(-1)?.place : undefined };
}

async function storedRows(engine: EngineAccess, { filter, order, limit, after }: Search): Promise<Rows> {
  const rows: SortedRow[] = [];
  let end = after;
  const pageRows = limit + 1;
  for (let seen = 0; seen < ROWS_SEEN_MAX; seen += pageRows) {
    const hits = await engine.store.searchInvocations(storeQuery(filter, order, end, pageRows));
    for (const { id, columns } of hits) {
      const position = sortCursor(order, id, columns);
      if (position === undefined) continue;
      end = position;
      const row = await rowIfMatching(engine, filter, id);
      // A row that has changed since the checkpoint may sort elsewhere. The scan of memory has already found it.
      if (
        row !== undefined &&
        position.sortValue === sortCursor(order, id, liveIndexedColumns(filter, row))?.sortValue
      )
        rows.push({ place: position, status: row.status });
    }
    if (hits.length < pageRows) return { rows, end: undefined };
    if (rows.length > limit) break;
  }
  return { rows, end };
}

async function rowsWithIds(
  engine: EngineAccess,
  { filter, order, after }: Search,
  ids: readonly string[],
): Promise<Rows> {
  const rows: SortedRow[] = [];
  for (const { id, columns } of await matchesAmong(engine, filter, ids)) {
    const position = sortCursor(order, id, columns);
    if (position !== undefined && (after === undefined || compareSortCursors(order, position, after) > 0))
      rows.push({ place: position, status: columns.status });
  }
  return { rows, end: undefined };
}

async function matchesAmong(
  engine: EngineAccess,
  filter: SearchFilter,
  ids: readonly string[],
): Promise<readonly InvocationMatch[]> {
  const found: InvocationMatch[] = [];
  for (const id of new Set(ids)) {
    const row = await rowIfMatching(engine, filter, id);
    if (row !== undefined) found.push({ id, columns: liveIndexedColumns(filter, row) });
  }
  return found;
}

/**
 * Returns the current row, unless it no longer matches or exists. Pauses for each row, because a row can be megabytes in
 * size.
 */
export async function rowIfMatching(
  engine: EngineAccess,
  filter: SearchFilter,
  id: string,
): Promise<Readonly<Invocation> | undefined> {
  await engine.pause();
  const row = engine.tables.invocations.get(id);
  return row !== undefined && matches(engine.tables, filter, row) ? row : undefined;
}

function storeQuery(
  filter: SearchFilter,
  order: InvocationOrder,
  after: InvocationCursor | undefined,
  limit: number,
): SlowCallQuery {
  const {
    ids: _ids,
    awaited: _awaited,
    event: _event,
    tags,
    scope,
    idempotencyKey,
    failureContains,
    caller,
    ...query
  } = filter;
  const texts = [scope, idempotencyKey, failureContains, caller, ...tagSearchStrings(tags)].filter(
    (text) => text !== undefined,
  );
  return {
    ...query,
    ...(after === undefined ? {} : { after }),
    ...(texts.length === 0 ? {} : { containing: texts }),
    // Exclude successful invocations, because they retain no failure.
    ...(failureContains === undefined ? {} : { exceptResult: "success" }),
    order,
    limit,
  };
}

type Condition<Name extends CallFilterName> = (
  requested: NonNullable<ParsedFilter[Name]>,
  row: Readonly<Invocation>,
  tables: Tables,
  filter: ParsedFilter,
) => boolean;

/**
 * Conditions that need the whole row. The store can prefilter for them, because a matching row must contain the filter's
 * strings. The store fully evaluates all other conditions, except `ids`.
 */
const ON_ROW: {
  readonly [Name in Exclude<CallFilterName, keyof InvocationConditions | "ids">]: Condition<Name>;
} = {
  scope: (scope, { target }) => scope === target.scope,
  tags: (tags, row) => hasTags(invocationTags(row), tags),
  idempotencyKey: (key, { idempotencyKey }) => key === idempotencyKey,
  failureContains: (requested, row, _tables, { searchesRedacted = false }) =>
    toIndexedColumns(row).result !== "success" && failureText(row, searchesRedacted).includes(requested),
  failureGroup: (id, row, tables) => {
    const seen = findCurrentFailure(row, () => tables.journalFromEnd(row));
    return seen !== undefined && failureGroupId(row, seen) === id;
  },
  caller: (id, { source }) => source.kind === "invocation" && source.id === id,
  // The store cannot prefilter for this one, because the events of a batch are in the journal.
  event: isStartedByEvent,
};

function matches(tables: Tables, filter: SearchFilter, row: Readonly<Invocation>): boolean {
  if (!matchesColumns(filter, row.id, liveIndexedColumns(filter, row))) return false;
  return Object.entries(ON_ROW).every(([name, holds]) => {
    const requested = filter[name as CallFilterName];
    return (
      requested === undefined || (holds as Condition<CallFilterName>)(requested as never, row, tables, filter)
    );
  });
}

function matchesColumns(filter: SearchFilter, id: string, columns: InvocationSearchRow): boolean {
  const isFailing = filter.failureGroup === undefined || mayHaveFailed(columns);
  return isFailing && (filter.ids?.includes(id) ?? true) && invocationMeetsConditions(filter, id, columns);
}

/** Returns true if the filter has conditions that need the whole row. */
export function filterNeedsRow(filter: ParsedFilter): boolean {
  return Object.keys(ON_ROW).some((name) => filter[name as CallFilterName] !== undefined);
}

function failureText(row: Readonly<Invocation>, isRedacted: boolean): string {
  const { result } = row;
  if (result?.kind === "failure")
    return isRedacted ? redactFailureMessage(result.failure) : result.failure.message;
  const { message = "", code } = lastAttemptFailure(row) ?? {};
  return isRedacted ? redactMessage(message, code) : message;
}

function decodeCursor(cursor: string, order: InvocationOrder): InvocationCursor {
  let parts: unknown;
  try {
    parts = JSON.parse(Buffer.from(cursor, "base64url").toString());
  } catch {
    throw invalidRequest('"cursor" was not issued by this server', { field: "cursor" });
  }
  const [input, sortValue, createdAt, id] = Array.isArray(parts) ? (parts as unknown[]) : [];
  if (input !== order)
    throw invalidRequest('"cursor" does not match the requested sort order', { field: "cursor" });
  return {
    sortValue: typeof sortValue === "string" ? sortValue : asCount(sortValue, "cursor"),
    createdAt: asCount(createdAt, "cursor"),
    id: text(id, "cursor"),
  };
}

/** Validates a tag name in a request. Throws if it is invalid. */
export function requireTagName(name: string, field: string): string {
  if (TAG_NAME_PATTERN.test(name)) return name;
  throw invalidRequest(`"${truncateText(name, 100)}" is not a valid tag name: ${TAG_NAME_HELP}`, { field });
}

// The data, besides the row, that is needed to compute why an invocation is waiting: the reachable deployments, and the
// waits that running handlers report.

export type WaitReasonContext = {
  readonly reachable: readonly string[];
  readonly awaited: ReadonlyMap<string, AwaitedIds>;
};

async function loadReasonContext(engine: EngineAccess): Promise<WaitReasonContext> {
  const awaited = await engine.queryWaits();
  const unreachable = new Set(engine.health().deploymentsUnreachable);
  const reachable: string[] = [];
  for (const [id, row] of engine.tables.deployments.loaded())
    if (row !== undefined && !unreachable.has(id)) reachable.push(id);
  return { reachable, awaited };
}

/** Returns the columns of an invocation. Without a context, the reason is the stored one. */
export function liveIndexedColumns(
  {
    reachable,
    awaited,
  }: { readonly [Part in keyof WaitReasonContext]?: WaitReasonContext[Part] | undefined },
  row: Readonly<Invocation>,
): InvocationSearchRow {
  const columns = toIndexedColumns(row);
  const awaiting = awaited?.get(row.id);
  return withCurrentWaitReason(
    awaiting === undefined ? columns : { ...columns, reason: deriveWaitReason(row, awaiting) },
    reachable,
  );
}
