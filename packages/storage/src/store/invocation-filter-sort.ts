/**
 * Filters and orders invocations for a query. Used for rows in memory, and to verify rows that were found through a store's
 * index.
 */

import { must, currentWaitReason } from "@holdfast/engine";

import {
  TEXT_SORT_COLUMNS,
  type TextSortColumn,
  type InvocationSearchRow,
  type InvocationConditions,
  type InvocationGroupKey,
  type InvocationOrder,
  type InvocationCursor,
  type InvocationQuery,
  type CallSearchHit,
} from "./checkpoint-store.ts";

export function matchesInvocationQuery(query: InvocationQuery, { id, columns }: CallSearchHit): boolean {
  if (!invocationMeetsConditions(query, id, columns)) return false;
  const position = sortCursor(query.order, id, columns);
  if (position === undefined) return false;
  return query.after === undefined || compareSortCursors(query.order, position, query.after) > 0;
}

/** Returns true if the row meets all conditions, regardless of its position in the order. */
export function invocationMeetsConditions(
  conditions: InvocationConditions,
  id: string,
  columns: InvocationSearchRow,
): boolean {
  const { key, idPrefix, createdBefore, createdAfter, shorterThan, longerThan, expiredAt } = conditions;
  if (!invocationGroupMayMatch(conditions, columns)) return false;
  if (key !== undefined && key !== columns.key) return false;
  if (idPrefix !== undefined && !id.startsWith(idPrefix)) return false;
  if (createdBefore !== undefined && columns.createdAt >= createdBefore) return false;
  if (createdAfter !== undefined && columns.createdAt <= createdAfter) return false;
  if (shorterThan !== undefined && !((invocationDuration(columns) ?? Infinity) < shorterThan)) return false;
  if (longerThan !== undefined && !((invocationDuration(columns) ?? -Infinity) > longerThan)) return false;
  const { completedAfter } = conditions;
  if (completedAfter !== undefined && (columns.completedAt ?? -Infinity) <= completedAfter) return false;
  return expiredAt === undefined || (columns.nextRemovalAt ?? Infinity) <= expiredAt;
}

/** Returns true if the group's columns meet the conditions, so that the group can contain matching invocations. */
export function invocationGroupMayMatch(
  conditions: InvocationConditions,
  group: InvocationGroupKey,
): boolean {
  const { status, reason, service, handler, deployment, result, exceptResult, reachable } = conditions;
  if (status !== undefined && !status.includes(group.status)) return false;
  if (service !== undefined && service !== group.service) return false;
  if (handler !== undefined && handler !== group.handler) return false;
  if (deployment !== undefined && deployment !== group.deployment) return false;
  if (result !== undefined && result !== group.result) return false;
  if (exceptResult !== undefined && exceptResult === group.result) return false;
  return reason === undefined || reason.includes(withCurrentWaitReason(group, reachable).reason);
}

/** Returns the group with its current wait reason, given the reachable deployments. */
export function withCurrentWaitReason<Group extends InvocationGroupKey>(
  group: Group,
  reachable: readonly string[] | undefined,
): Group {
  if (reachable === undefined) return group;
  const reason = currentWaitReason(group, reachable);
  return reason === group.reason ? group : { ...group, reason };
}

/** Returns the text column by which an order sorts first, if any. */
export function leadingTextSortColumn(order: InvocationOrder): TextSortColumn | undefined {
  return TEXT_SORT_COLUMNS.find((name) => order.startsWith(name));
}

/** Returns the row's position in an order, or undefined if the order excludes the row. */
export function sortCursor(
  order: InvocationOrder,
  id: string,
  columns: InvocationSearchRow,
): InvocationCursor | undefined {
  const { createdAt } = columns;
  const sortValue = getSortValue(order, columns);
  return sortValue === undefined ? undefined : { sortValue, createdAt, id };
}

function getSortValue(order: InvocationOrder, columns: InvocationSearchRow): number | string | undefined {
  switch (order) {
    case "newest":
    case "oldest":
      return columns.createdAt;
    case "longest":
    case "shortest":
      return invocationDuration(columns);
    case "expiry":
      return columns.nextRemovalAt;
    default:
      return columns[must(leadingTextSortColumn(order), order)];
  }
}

export function compareSortCursors(order: InvocationOrder, a: InvocationCursor, b: InvocationCursor): number {
  const bySortValue = compareSortValues(a.sortValue, b.sortValue);
  if (bySortValue !== 0) return isDescending(order) ? -bySortValue : bySortValue;
  const byTime = a.createdAt - b.createdAt;
  if (byTime !== 0)
    return isDescending(order) || leadingTextSortColumn(order) !== undefined ? -byTime : byTime;
  return compareSortValues(a.id, b.id);
}

/** Compares sort values. Empty strings, such as the wait reason of a completed invocation, sort last. */
export function compareSortValues(a: number | string, b: number | string): number {
  if (a === b) return 0;
  if (a === "" || b === "") return a === "" ? 1 : -1;
  return a < b ? -1 : 1;
}

export function isDescending(order: InvocationOrder): boolean {
  return order === "newest" || order === "longest" || order.endsWith(" desc");
}

/** Returns the time from creation to completion, in milliseconds. */
export function invocationDuration({ createdAt, completedAt }: InvocationSearchRow): number | undefined {
  return completedAt === undefined ? undefined : completedAt - createdAt;
}

export function compareByListOrder(order: InvocationOrder, a: CallSearchHit, b: CallSearchHit): number {
  const [first, second] = [sortCursor(order, a.id, a.columns), sortCursor(order, b.id, b.columns)];
  return first === undefined || second === undefined ? 0 : compareSortCursors(order, first, second);
}
