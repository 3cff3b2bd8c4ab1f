/**
 * Filters and orders invocations for a query. Used for rows in memory, and to verify rows that were found through a store's
 * index.
 */

import { must, presentReason } from "@holdfast/engine";

import {
  GROUP_ORDERS,
  type GroupOrder,
  type InvocationColumns,
  type InvocationConditions,
  type InvocationGroup,
  type InvocationOrder,
  type InvocationPlace,
  type InvocationQuery,
} from "./store.ts";

type Found = { readonly id: string; readonly columns: InvocationColumns };

export function matches(query: InvocationQuery, { id, columns }: Found): boolean {
  if (!meets(query, id, columns)) return false;
  const place = placeOf(query.order, id, columns);
  if (place === undefined) return false;
  return query.after === undefined || comparePlaces(query.order, place, query.after) > 0;
}

/** Returns true if the row meets all conditions, regardless of its position in the order. */
export function meets(conditions: InvocationConditions, id: string, columns: InvocationColumns): boolean {
  const { key, idPrefix, createdBefore, createdAfter, shorterThan, longerThan, expiredAt } = conditions;
  if (!isOfGroup(conditions, columns)) return false;
  if (key !== undefined && key !== columns.key) return false;
  if (idPrefix !== undefined && !id.startsWith(idPrefix)) return false;
  if (createdBefore !== undefined && columns.createdAt >= createdBefore) return false;
  if (createdAfter !== undefined && columns.createdAt <= createdAfter) return false;
  if (shorterThan !== undefined && !((durationOf(columns) ?? Infinity) < shorterThan)) return false;
  if (longerThan !== undefined && !((durationOf(columns) ?? -Infinity) > longerThan)) return false;
  return expiredAt === undefined || (columns.nextRemovalAt ?? Infinity) <= expiredAt;
}

/** Returns true if the group's columns meet the conditions, so that the group can contain matching invocations. */
export function isOfGroup(conditions: InvocationConditions, group: InvocationGroup): boolean {
  const { status, reason, service, handler, deployment, result, exceptResult, reachable } = conditions;
  if (status !== undefined && !status.includes(group.status)) return false;
  if (service !== undefined && service !== group.service) return false;
  if (handler !== undefined && handler !== group.handler) return false;
  if (deployment !== undefined && deployment !== group.deployment) return false;
  if (result !== undefined && result !== group.result) return false;
  if (exceptResult !== undefined && exceptResult === group.result) return false;
  return reason === undefined || reason.includes(present(group, reachable).reason);
}

/** Returns the group with its current wait reason, given the reachable deployments. */
export function present<Group extends InvocationGroup>(
  group: Group,
  reachable: readonly string[] | undefined,
): Group {
  if (reachable === undefined) return group;
  const reason = presentReason(group, reachable);
  return reason === group.reason ? group : { ...group, reason };
}

/** Returns the text column by which an order sorts first, if any. */
export function groupOrderOf(order: InvocationOrder): GroupOrder | undefined {
  return GROUP_ORDERS.find((name) => order.startsWith(name));
}

/** Returns the row's position in an order, or undefined if the order excludes the row. */
export function placeOf(
  order: InvocationOrder,
  id: string,
  columns: InvocationColumns,
): InvocationPlace | undefined {
  const { createdAt } = columns;
  const sortValue = sortValueOf(order, columns);
  return sortValue === undefined ? undefined : { sortValue, createdAt, id };
}

function sortValueOf(order: InvocationOrder, columns: InvocationColumns): number | string | undefined {
  switch (order) {
    case "newest":
    case "oldest":
      return columns.createdAt;
    case "longest":
    case "shortest":
      return durationOf(columns);
    case "expiry":
      return columns.nextRemovalAt;
    default:
      return columns[must(groupOrderOf(order), order)];
  }
}

export function comparePlaces(order: InvocationOrder, a: InvocationPlace, b: InvocationPlace): number {
  const bySortValue = compareValues(a.sortValue, b.sortValue);
  if (bySortValue !== 0) return isDescending(order) ? -bySortValue : bySortValue;
  const byTime = a.createdAt - b.createdAt;
  if (byTime !== 0) return isDescending(order) || groupOrderOf(order) !== undefined ? -byTime : byTime;
  return compareValues(a.id, b.id);
}

/** Compares sort values. Empty strings, such as the wait reason of a completed invocation, sort last. */
export function compareValues(a: number | string, b: number | string): number {
  if (a === b) return 0;
  if (a === "" || b === "") return a === "" ? 1 : -1;
  return a < b ? -1 : 1;
}

export function isDescending(order: InvocationOrder): boolean {
  return order === "newest" || order === "longest" || order.endsWith(" desc");
}

/** Returns the time from creation to completion, in milliseconds. */
export function durationOf({ createdAt, completedAt }: InvocationColumns): number | undefined {
  return completedAt === undefined ? undefined : completedAt - createdAt;
}

export function compare(order: InvocationOrder, a: Found, b: Found): number {
  const [first, second] = [placeOf(order, a.id, a.columns), placeOf(order, b.id, b.columns)];
  return first === undefined || second === undefined ? 0 : comparePlaces(order, first, second);
}
