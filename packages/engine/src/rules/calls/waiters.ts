/**
 * Maintains the waiter lists of invocations and promises. A waiter and its open operation normally exist together. Between
 * slices, a waiter can outlive its operation until a `leave` task has run, and an operation can outlive its waiter until the
 * result has been delivered. `activeCallWaiters` and `awaitedInvocations` exclude both, because their ids may have been reused.
 */

import type { DeadlockCandidate, Task } from "../../deferred-task-rows.ts";
import type { Invocation, Waiter } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, markAwaitedDelay } from "../core/apply-context.ts";
import { undeliveredResultIds } from "../core/deferred-tasks.ts";
import { isDetachedInvocation } from "./call-cancellation-modes.ts";

type AnyWaiter = Pick<Waiter, "id" | "completionId">;
/** The first `length` entries of a list, by invocation id. */
type WaiterIndex = { readonly byId: Map<string, AnyWaiter[]>; length: number };

/** Shorter lists are searched without an index. */
const INDEXED_MIN = 64;
/** A cache. It stays valid because other modules only append to the lists. */
const indexes = new WeakMap<AnyWaiter[], WaiterIndex>();

export function addCallWaiter(tables: Tables, target: string, waiter: Waiter): void {
  const row = tables.invocations.edit(target);
  row.waiters.push(waiter);
  if (row.status !== "scheduled" || row.target.kind !== "exclusive") return;
  if (row.extras?.isAwaitedDelay === true || !tables.hasBehavior("countAwaitedDelays")) return;
  markAwaitedDelay(tables, row);
}

/** Removes and returns the oldest entry for an operation. */
export function removeCallWaiter<Entry extends AnyWaiter>(
  waiters: Entry[],
  id: string,
  completionId: number,
): Entry | undefined {
  const index = waiters.length >= INDEXED_MIN || indexes.has(waiters) ? waiterIndex(waiters) : undefined;
  const candidates = index === undefined ? waiters : ((index.byId.get(id) ?? []) as Entry[]);
  const at = candidates.findIndex((each) => each.completionId === completionId && each.id === id);
  const [removed] = at < 0 ? [] : candidates.splice(at, 1);
  if (index === undefined || removed === undefined) return removed;
  waiters.splice(waiters.indexOf(removed), 1);
  index.length -= 1;
  if (candidates.length === 0) index.byId.delete(id);
  return removed;
}

/** Removes all entries of an invocation, given their completion ids. */
export function removeWaitersOf(waiters: AnyWaiter[], id: string, completionIds: readonly number[]): void {
  if (completionIds.length < INDEXED_MIN) {
    for (const completionId of completionIds) removeCallWaiter(waiters, id, completionId);
    return;
  }
  for (const waiter of takeWaiters(waiters)) if (waiter.id !== id) waiters.push(waiter);
}

function waiterIndex(waiters: AnyWaiter[]): WaiterIndex {
  const index: WaiterIndex = indexes.get(waiters) ?? { byId: new Map(), length: 0 };
  indexes.set(waiters, index);
  for (const waiter of waiters.slice(index.length)) {
    const known = index.byId.get(waiter.id);
    if (known === undefined) index.byId.set(waiter.id, [waiter]);
    else known.push(waiter);
  }
  index.length = waiters.length;
  return index;
}

/** Empties a list and returns its entries. */
export function takeWaiters<Entry extends AnyWaiter>(waiters: Entry[]): Entry[] {
  indexes.delete(waiters);
  return waiters.splice(0);
}

/** Runs a `leave` task. */
export function runWaiterRemoval(tables: Tables, { subject, source, number }: Task): void {
  if (tables.inFlight(subject) === undefined) return;
  const row = tables.invocations.edit(subject);
  const removed = removeCallWaiter(row.waiters, source, number);
  if (removed?.kind === "call" && !isDetachedInvocation(row) && tables.hasBehavior("recordedEndings"))
    setExtras(row, { abandonedBy: source });
}

/** Returns the operations that are still waiting for an invocation. */
export function activeCallWaiters(
  { tasks }: Tables,
  { id, waiters }: Readonly<Invocation>,
): readonly Waiter[] {
  const pending = tasks.of(id);
  if (!pending.some(({ task }) => task.kind === "leave")) return waiters;
  const leaving = new Map<string, number>();
  for (const { task } of pending) {
    const name = `${task.number}/${task.source}`;
    if (task.kind === "leave") leaving.set(name, (leaving.get(name) ?? 0) + 1);
  }
  return waiters.filter((waiter) => {
    const name = `${waiter.completionId}/${waiter.id}`;
    const count = leaving.get(name) ?? 0;
    if (count > 0) leaving.set(name, count - 1);
    return count === 0;
  });
}

/** Returns true if the target of a wait belongs to this partition, and has yet to send its result to the caller. */
export function isAwaitedHere(
  tables: Tables,
  wait: Pick<DeadlockCandidate, "caller" | "completionId" | "target">,
): boolean {
  const target = tables.invocations.get(wait.target);
  const waiters = target === undefined ? [] : activeCallWaiters(tables, target);
  return waiters.some(({ id, completionId }) => id === wait.caller && completionId === wait.completionId);
}

/** Returns up to `limit` in-flight invocations that `row` has called, and optionally those that it has attached to. */
export function awaitedInvocations(
  { tasks }: Tables,
  row: Readonly<Invocation>,
  withAttached: boolean,
  limit: number = Number.POSITIVE_INFINITY,
): string[] {
  const settled = undeliveredResultIds(tasks, row.id);
  const ids: string[] = [];
  for (const [completionId, { kind, detail }] of row.open) {
    if (ids.length >= limit) break;
    if ((kind === "call" || (withAttached && kind === "attach")) && !settled.has(completionId))
      ids.push(detail);
  }
  return ids;
}
