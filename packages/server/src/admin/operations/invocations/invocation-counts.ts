/** Counts the invocations that match a filter, grouped by a column or by a tag. */

import { setTimeout as wait } from "node:timers/promises";

import { invocationTags, type InvocationSearchRow } from "@holdfast/engine";
import {
  GROUP_BY_TAG_PREFIX,
  COUNT_GROUP_BY_FIELDS,
  HoldfastError,
  getTag,
  type InvocationGroupCount,
  type InvocationCounts,
  type InvocationStatus,
} from "@holdfast/protocol";
import {
  invocationMeetsConditions,
  mergeTagCounts,
  withCurrentWaitReason,
  TagValueCounter,
  type IndexedCallFilter,
  type TagCounts,
} from "@holdfast/storage";

import { toIso } from "../../../base/index.ts";
import { callAllPartitions, type EngineAccess, type Rpc } from "../../../runtime/index.ts";
import {
  liveIndexedColumns,
  matchingCalls,
  filterNeedsRow,
  type ParsedFilter,
  type SearchFilter,
  filterWithWaitInfo,
  suspendHeldForFilter,
} from "./invocation-search.ts";

type CountedBy = (typeof COUNT_GROUP_BY_FIELDS)[number];
type Counted = Pick<InvocationSearchRow, CountedBy>;
/** `oldest` is the creation time of the oldest invocation in the group. */
type Add = (columns: Counted, count: number, oldest: number) => void;

type Group = { count: number; oldest: number; readonly services: Map<string, number> };

/** The maximum number of services listed for each reason. */
const SERVICES_MAX = 10;
/** The maximum number of tag values that one partition sends to be merged. */
const MERGED_VALUES_MAX = 50_000;

/** The interval between checks that the store is still writable, in milliseconds. */
const POLL_MS = 500;

export async function countAllByField(
  engine: EngineAccess,
  filter: ParsedFilter,
  by: CountedBy,
): Promise<InvocationCounts> {
  const groups = new Map<string, Group>();
  for (const [name, { oldest, services }] of (
    await callAllPartitions(engine, COUNT_GROUPS_RPC, { filter, by })
  ).flat())
    for (const [service, count] of services) addTo(groups, name, service, count, oldest);
  const items = [...groups]
    .filter(([, { count }]) => count > 0)
    .toSorted(([a, m], [b, n]) => n.count - m.count || (a < b ? -1 : 1));
  return {
    by,
    total: items.reduce((sum, [, { count }]) => sum + count, 0),
    items: items.map(([name, { count, oldest, services }]) => ({
      ...groupOf(by, name),
      count,
      oldest: toIso(oldest),
      ...(by === "reason" ? { services: topServices(services) } : {}),
    })),
  };
}

export const COUNT_GROUPS_RPC: Rpc<
  { readonly filter: ParsedFilter; readonly by: CountedBy },
  Array<[string, Group]>
> = {
  name: "admin.groups",
  async run(engine, { filter, by }) {
    const groups = new Map<string, Group>();
    await suspendHeldForFilter(engine, filter);
    const searchFilter = await filterWithWaitInfo(
      engine,
      filter,
      by === "reason" || filter.reason !== undefined,
    );
    await countInvocations(engine, searchFilter, (columns, count, oldest) => {
      const name = by === "handler" ? `${columns.service}/${columns.handler}` : columns[by];
      addTo(groups, name, columns.service, count, oldest);
    });
    return [...groups];
  },
};

function addTo(
  groups: Map<string, Group>,
  name: string,
  service: string,
  count: number,
  oldest: number,
): void {
  const group = groups.get(name) ?? { count: 0, oldest, services: new Map<string, number>() };
  groups.set(name, group);
  group.count += count;
  group.oldest = Math.min(group.oldest, oldest);
  group.services.set(service, (group.services.get(service) ?? 0) + count);
}

export const COUNT_BY_TAG_RPC: Rpc<{ readonly filter: ParsedFilter; readonly name: string }, TagCounts> = {
  name: "admin.tag-counts",
  run: (engine, { filter, name }) => countCallsByTag(engine, filter, name, { valuesMax: MERGED_VALUES_MAX }),
};

/** Exact totals need every value of every partition, because a value can be rare in each partition but frequent overall. */
export async function countInvocationsByTag(
  engine: EngineAccess,
  filter: ParsedFilter,
  name: string,
): Promise<TagCounts> {
  if (engine.partitions === undefined) return countCallsByTag(engine, filter, name);
  const all = await callAllPartitions(engine, COUNT_BY_TAG_RPC, { filter, name });
  if (all.every(({ distinct, values }) => distinct === values.length)) return mergeTagCounts(all);
  const what = `Counting by a tag that has more than ${MERGED_VALUES_MAX} values in one partition`;
  throw new HoldfastError(
    "partitions-unsupported",
    { what },
    { hint: "Narrow the filter, for example by time." },
  );
}

export function toApiTagCounts(
  name: string,
  { total, distinct, values, without }: TagCounts,
): InvocationCounts {
  const groups = without === undefined ? values : [...values, without];
  const items = groups.map((group) => ({ ...group, oldest: toIso(group.oldest) }));
  return { by: `${GROUP_BY_TAG_PREFIX}${name}`, total, distinct, items };
}

/**
 * Counts the matching invocations by the values of a tag. The store counts in its own thread, unless the filter needs data
 * that the store does not have.
 */
export async function countCallsByTag(
  engine: EngineAccess,
  filter: SearchFilter,
  name: string,
  options: { readonly valuesMax?: number } = {},
): Promise<TagCounts> {
  await suspendHeldForFilter(engine, filter);
  const { tags = {}, ...rest } = filter;
  const conditions = filter.reason === undefined ? countedConditions(rest) : undefined;
  if (conditions !== undefined && (await awaitFreshStore(engine)))
    return engine.store.countByTag({ ...conditions, ...options, tags, name });
  const tally = new TagValueCounter();
  for await (const matches of matchingCalls(engine, filter)) {
    for (const { id } of matches) {
      await engine.pause();
      const row = engine.tables.invocations.get(id);
      if (row !== undefined) tally.add(getTag(invocationTags(row), name), row.createdAt);
    }
  }
  return tally.counts(options.valuesMax);
}

function topServices(services: ReadonlyMap<string, number>): readonly string[] {
  const found = [...services].filter(([, count]) => count > 0).toSorted(([, a], [, b]) => b - a);
  return found.slice(0, SERVICES_MAX).map(([name]) => name);
}

/** Calls `add` for groups of matching invocations. A group may be reported more than once. */
export async function countInvocations(engine: EngineAccess, filter: SearchFilter, add: Add): Promise<void> {
  const conditions = countedConditions(filter);
  if (conditions !== undefined && (await awaitFreshStore(engine))) {
    for (const group of await engine.store.countMatching(conditions))
      add(withCurrentWaitReason(group, filter.reachable), group.count, group.oldest);
    countReported(engine, filter, add);
  } else {
    for await (const matches of matchingCalls(engine, filter))
      for (const { columns } of matches) add(columns, 1, columns.createdAt);
  }
}

/** Moves running invocations to the correct group, because the store does not know the waits that handlers report. */
function countReported(engine: EngineAccess, filter: SearchFilter, add: Add): void {
  const { awaited, reachable } = filter;
  for (const id of awaited?.keys() ?? []) {
    const row = engine.tables.invocations.get(id);
    if (row?.status !== "running") continue;
    const stored = liveIndexedColumns({ reachable }, row);
    const reported = liveIndexedColumns(filter, row);
    if (stored.reason === reported.reason) continue;
    if (invocationMeetsConditions(filter, id, stored)) add(stored, -1, Number.POSITIVE_INFINITY);
    if (invocationMeetsConditions(filter, id, reported)) add(reported, 1, row.createdAt);
  }
}

/**
 * Resolves with true once the store is up to date, so that its counts are exact. Resolves with false instead of waiting if
 * the store cannot be written, because operators still need the counts while the disk is full.
 */
export async function awaitFreshStore(engine: EngineAccess): Promise<boolean> {
  const isDone = engine.checkpoint().then(() => true);
  // Ignore a late rejection, which occurs if the server closes after this function has returned.
  isDone.catch(() => {});
  while (engine.health().status === "ok")
    if (await Promise.race([isDone, wait(POLL_MS, false, { ref: false })])) return true;
  return false;
}

/** Returns the filter's conditions if the store can count by all of them without reading rows, and otherwise undefined. */
function countedConditions(filter: SearchFilter): IndexedCallFilter | undefined {
  const { ids, idPrefix, awaited: _awaited, ...conditions } = filter;
  return ids === undefined && idPrefix === undefined && !filterNeedsRow(filter) ? conditions : undefined;
}

function groupOf(by: CountedBy, group: string): Omit<InvocationGroupCount, "count" | "oldest"> {
  if (by !== "handler") return group === "" ? {} : { [by]: group };
  const [service = "", handler = ""] = group.split("/");
  return { service, handler };
}

export async function countByStatus(
  engine: EngineAccess,
): Promise<Partial<Record<InvocationStatus, number>>> {
  const counts: Partial<Record<string, number>> = {};
  for (const [status, { count }] of (
    await callAllPartitions(engine, COUNT_GROUPS_RPC, { filter: {}, by: "status" })
  ).flat())
    counts[status] = (counts[status] ?? 0) + count;
  return counts;
}
