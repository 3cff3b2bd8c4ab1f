/**
 * Searches the graph of waits. An invocation counts as waiting for every in-flight invocation that it has called or attached
 * to, because the engine cannot know whether the handler awaits the result. An invocation that needs a lock is waiting for
 * the holder.
 */
import { must } from "../../assert.ts";
import type { WaitSearchNode, WaitSearch } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import { DEADLOCK_SEARCH_MAX } from "../../settings.ts";
import { inboxKey, toObjectRowKey, type Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { isWaiterStillOpen } from "./call-cancellation-modes.ts";
import { awaitedInvocations, activeCallWaiters } from "./waiters.ts";

/** The number of units that a search can use in each direction without charging the record's budget. */
const FREE_UNITS = 16;

/** A chain of invocations in which each is waiting for the next, or the reason why there is none. */
export type WaitSearchResult = string[] | "none" | "unfinished";

/** Adding a step to a search costs one unit, and so does reading its neighbors. */
type Allowance = { budget: number };
/** Returns the neighbors of an invocation, or `undefined` to abandon the search. */
type Neighbors = (row: Readonly<Invocation>) => string[] | undefined;

type ChainQuery = {
  readonly from: Readonly<Invocation>;
  readonly to: string;
  readonly mustPassOurs: boolean;
};

/**
 * Looks for a chain of waits within the record's budget. The search runs from each end in turn, and either direction can
 * prove that there is no chain. With `mustPassOurs`, the chain must include a Holdfast SDK invocation.
 */
export function findWaitChain(context: ApplyContext, query: ChainQuery): WaitSearchResult {
  const { tables } = context;
  if (context.budget === Number.POSITIVE_INFINITY) return searchWaitsForward(tables, query, context);
  const near = searchWaitsForward(tables, query, { budget: FREE_UNITS });
  if (near !== "unfinished") return near;
  // Do not pass locks yet. Only the forward search sees waits for delayed calls that began before the seventh edition.
  if (searchBackward(tables, query, { budget: FREE_UNITS }, false) === "none") return "none";
  const units = FREE_UNITS + Math.max(0, context.budget);
  for (const search of [searchWaitsForward, searchBackward]) {
    const allowance: Allowance = { budget: units };
    const result = search(tables, query, allowance);
    context.budget -= Math.max(0, units - allowance.budget - FREE_UNITS);
    if (result !== "unfinished") return result;
  }
  return "unfinished";
}

export function searchWaitsForward(
  tables: Tables,
  { from, to, mustPassOurs }: ChainQuery,
  allowance: Allowance,
): WaitSearchResult {
  return advanceWaitSearch(tables, newWaitSearch(from.id, to, mustPassOurs), allowance, (row) =>
    row.open.size > allowance.budget ? undefined : blockerIds(tables, row),
  );
}

function searchBackward(
  tables: Tables,
  { from, to, mustPassOurs }: ChainQuery,
  allowance: Allowance,
  passesLocks = true,
): WaitSearchResult {
  // Search for the holder instead of a queued invocation, so that the queue is not read.
  const [goal] = needsLock(from) ? blockerIds(tables, from) : [from.id];
  if (goal === undefined) return "none";
  const result = advanceWaitSearch(tables, newWaitSearch(to, goal, mustPassOurs), allowance, (row) =>
    row.target.kind === "exclusive" && !passesLocks ? undefined : blockedBy(tables, row, allowance),
  );
  if (typeof result === "string") return result;
  const chain = (goal === from.id ? result : [...result, from.id]).reverse();
  return isWaitChainIntact(tables, chain) ? chain : "unfinished";
}

export function newWaitSearch(start: string, goal: string, mustPassOurs: boolean): WaitSearch {
  return { goal, mustPassOurs, steps: [], frontier: [], neighbors: [start], current: -1 };
}

/** Continues a search until it ends or has used its allowance. In the latter case, it can be continued again. */
export function advanceWaitSearch(
  tables: Tables,
  search: WaitSearch,
  allowance: Allowance,
  neighborsOf: Neighbors,
): WaitSearchResult {
  const { steps, frontier, goal } = search;
  // Each invocation is visited at most twice: once on a path that includes a Holdfast SDK invocation, and once on a path
  // that does not.
  const seen = { any: new Set<string>(), pastOurs: new Set<string>() };
  for (const { id, isPastOurs } of steps) (isPastOurs ? seen.pastOurs : seen.any).add(id);
  while (search.neighbors.length + frontier.length > 0) {
    if (allowance.budget <= 0) return "unfinished";
    allowance.budget -= 1;
    const id = search.neighbors.pop();
    if (id !== undefined) {
      const isPastOurs =
        !search.mustPassOurs ||
        steps[search.current]?.isPastOurs === true ||
        usesHoldfastSdk(tables.invocations.get(id));
      const known = isPastOurs ? seen.pastOurs : seen.any;
      if (!known.has(id)) frontier.push(steps.push({ id, isPastOurs, from: search.current }) - 1);
      known.add(id);
      continue;
    }
    search.current = must(frontier.pop(), "frontier");
    const step = must(steps[search.current], "search step");
    if (step.id === goal && step.isPastOurs) return chainTo(steps, step);
    if (Math.max(seen.any.size, seen.pastOurs.size) > DEADLOCK_SEARCH_MAX) return "none";
    const row = step.id === goal ? undefined : tables.invocations.get(step.id);
    const neighbors = row === undefined ? [] : neighborsOf(row);
    if (neighbors === undefined) return "unfinished";
    search.neighbors = neighbors.reverse();
  }
  return "none";
}

function chainTo(steps: readonly WaitSearchNode[], last: WaitSearchNode): string[] {
  const ids: string[] = [];
  for (let step: WaitSearchNode | undefined = last; step !== undefined; step = steps[step.from])
    ids.push(step.id);
  return ids.reverse();
}

/** Returns true if each invocation in the chain is currently waiting for the next. */
export function isWaitChainIntact(tables: Tables, chain: readonly string[]): boolean {
  return chain.every((id, at) => {
    const next = chain[at + 1];
    const row = tables.invocations.get(id);
    if (row === undefined || next === undefined) return row !== undefined;
    // The first waiter usually proves the wait, so the calls of a large fan-out need not be listed.
    const first = needsLock(row) ? undefined : tables.invocations.get(next)?.waiters[0];
    return (
      (first !== undefined && isWaiterStillOpen(row, first, next)) || blockerIds(tables, row).includes(next)
    );
  });
}

/**
 * Returns true if the handler uses the Holdfast SDK. The SDK is unknown before the first attempt, but the handler cannot be
 * waiting for anything then, so false is safe.
 */
export function usesHoldfastSdk(row: Readonly<Invocation> | undefined): boolean {
  return row !== undefined && row.attempt > 0 && !usesRestateSdk(row);
}

/**
 * Returns the invocations that `row` is waiting for: the holder of the lock that it needs, or the invocations that it called
 * or attached to.
 */
export function blockerIds(tables: Tables, row: Readonly<Invocation>): string[] {
  if (!needsLock(row)) return awaitedInvocations(tables, row, row.extras?.ending === undefined);
  const holder = tables.objects.get(toObjectRowKey(row.target))?.holder;
  return holder === undefined ? [] : [holder];
}

/**
 * Returns the invocations that are waiting for `row`. Returns `undefined` if they exceed the allowance, or if a chain could
 * pass through a delayed call, because an object has no list of its delayed calls.
 */
function blockedBy(tables: Tables, row: Readonly<Invocation>, allowance: Allowance): string[] | undefined {
  if (row.waiters.length > allowance.budget) return undefined;
  const ids = activeCallWaiters(tables, row).map(({ id }) => id);
  const key = toObjectRowKey(row.target);
  const object = row.target.kind === "exclusive" ? tables.objects.get(key) : undefined;
  if (object?.holder !== row.id) return ids;
  const positions = object.inboxLength === 0 ? 0 : object.inboxTail - object.inboxHead;
  if (positions > allowance.budget || tables.deadlocks.hasAwaitedDelays(key)) return undefined;
  allowance.budget -= positions;
  for (let index = 0; index < positions; index++) {
    const entry = tables.inbox.get(inboxKey(key, object.inboxHead + index));
    if (entry !== undefined) ids.push(entry.id);
  }
  return ids;
}

/**
 * Returns true if the invocation needs its object's lock. This includes a scheduled invocation. If the lock holder is
 * waiting for a scheduled invocation, the lock will still be held when that invocation becomes due.
 */
export function needsLock({ status, target }: Pick<Invocation, "status" | "target">): boolean {
  return target.kind === "exclusive" && (status === "queued" || status === "scheduled");
}
