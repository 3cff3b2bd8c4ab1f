/**
 * Handles invocations that a *stop*, which is a cancellation or a kill, will reach in a later slice. Such an invocation does
 * not start an attempt, and it cannot protect its callees by completing first. Its new callees do not start either, so a
 * runaway recursion cannot outpace the traversal.
 */

import type { Task } from "../../deferred-task-rows.ts";
import type { Invocation, Waiter } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { deferTasks } from "../core/deferred-tasks.ts";
import { backOffUntil, recordTimePlus } from "../core/timers.ts";
import { usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { isPendingCancelOnSweep } from "../events/cancel-on-filters.ts";
import { calleeEscapesCancel, propagateCancel } from "./call-cancellation-modes.ts";
import { listCallees, toKillTasks } from "./call-tree.ts";
import { calleeKillTasks, isCreatedByCall, readJournalTaskKey } from "./restate-kill.ts";
import { activeCallWaiters } from "./waiters.ts";

/** The maximum number of ancestors that `pendingCancel` reads. */
export const CALL_ANCESTORS_MAX = 32;
/** The delay after which a postponed attempt is considered again, in milliseconds. */
const POSTPONED_MS = 1_000;

type Stop = "cancel" | "kill";
/** `passesCancel` is true if a cancellation of the ancestor would reach the invocation at which the search started. */
type Ancestor = { readonly row: Readonly<Invocation>; readonly passesCancel: boolean };

/** Returns the task that will stop the invocation itself. A kill takes precedence. */
export function pendingStopTask(tables: Tables, row: Readonly<Invocation>): Task | undefined {
  let stop: Task | undefined;
  for (const { task } of tables.tasks.of(row.id)) {
    if (task.kind === "kill" || (task.kind === "kill-created" && isCreatedByCall(row, task.source)))
      return task;
    if (task.kind === "cancel" && (task.number === 0 || !calleeEscapesCancel(tables, row, task))) stop = task;
  }
  return stop;
}

/**
 * Returns the stop that will reach an in-flight invocation, or "unknown" if it has too many ancestors to tell. `newCall` is
 * the call that is creating `start`, and which is not among its waiters yet.
 */
export function pendingCancel(
  tables: Tables,
  start: Readonly<Invocation>,
  newCall?: ApplyContext["newCall"],
): Stop | "unknown" | undefined {
  return tables.tasks.hasStops || tables.events.isSweeping
    ? searchAncestors(tables, start, newCall)
    : undefined;
}

function searchAncestors(
  tables: Tables,
  start: Readonly<Invocation>,
  newCall: ApplyContext["newCall"],
): Stop | "unknown" | undefined {
  let stop: "cancel" | "unknown" | undefined;
  const seen = new Set([start.id]);
  const ancestors: Ancestor[] = [{ row: start, passesCancel: start.cancelledInAttempt === 0 }];
  const add = (id: string, passesCancel: boolean): void => {
    if (seen.has(id)) return;
    if (seen.size > CALL_ANCESTORS_MAX) {
      stop ??= "unknown";
      return;
    }
    seen.add(id);
    const row = tables.invocations.get(id);
    if (row !== undefined) ancestors.push({ row, passesCancel: passesCancel && forwardsCancel(row) });
  };
  if (newCall !== undefined) add(newCall.caller, !newCall.isCleanup);
  for (const { row, passesCancel } of ancestors) {
    const direct = pendingStopTask(tables, row)?.kind;
    if (direct === "kill" || direct === "kill-created") return "kill";
    if (direct === "cancel" && passesCancel) stop = direct;
    if (passesCancel && isPendingCancelOnSweep(tables, row)) stop = "cancel";
    // Only the oldest waiters are considered. The caller that created an invocation is the first.
    for (const waiter of activeCallWaiters(tables, row).slice(0, CALL_ANCESTORS_MAX))
      if (waiter.kind === "call") add(waiter.id, passesCancel && carriesCancel(tables, row, waiter));
    const creator = seen.has(row.source.id) ? undefined : restateCreator(tables, row);
    if (creator === undefined) continue;
    if (creator.status !== "completed") add(creator.id, false);
    else if (tables.tasks.of(readJournalTaskKey(creator.id)).length > 0) return "kill";
  }
  return stop;
}

/** Returns true if the cancellation of a caller would cancel the callee. */
function carriesCancel(tables: Tables, callee: Readonly<Invocation>, { id, completionId }: Waiter): boolean {
  const mode = tables.invocations.get(id)?.open.get(completionId)?.mode;
  return (
    mode === undefined ||
    (mode !== "cleanup" && !calleeEscapesCancel(tables, callee, { source: id, number: completionId }))
  );
}

function forwardsCancel(row: Readonly<Invocation>): boolean {
  return row.attempt === 0 || (row.cancelledInAttempt === 0 && !usesRestateSdk(row));
}

/** Returns the Restate handler that created an invocation. The times exclude a later invocation that reuses its id. */
function restateCreator(
  tables: Tables,
  { source, createdAt }: Readonly<Invocation>,
): Readonly<Invocation> | undefined {
  const creator = source.kind === "invocation" ? tables.invocations.get(source.id) : undefined;
  return creator !== undefined && usesRestateSdk(creator) && creator.createdAt < createdAt
    ? creator
    : undefined;
}

/**
 * Postpones the attempt of an invocation that is about to be stopped, and returns true if it did. The invocation keeps its
 * lock and its slots, because releasing them would pass them along the whole queue in one record.
 */
export function deferAttemptIfStopPending(context: ApplyContext, row: Invocation): boolean {
  const { tables, newCall } = context;
  const stop = pendingCancel(tables, row, newCall?.callee === row.id ? newCall : undefined);
  // If the answer is unknown, postpone only a call that was queued or delayed, so that unrelated deep recursion continues.
  if (stop === undefined || (stop === "unknown" && (row.attempt > 0 || row.createdAt === context.at)))
    return false;
  backOffUntil(context, row, recordTimePlus(context, POSTPONED_MS));
  return true;
}

/** Passes a pending stop to the callees of an invocation that is completing before the stop has reached it. */
export function forwardPendingCancelOrKill(context: ApplyContext, row: Invocation): void {
  const { tables } = context;
  if (row.open.size === 0 && !usesRestateSdk(row)) return;
  const stop = pendingCancel(tables, row);
  if (stop === "kill") deferTasks(context, killPropagationTasks(tables, row), { stopped: row.id });
  else if (stop === "cancel" && forwardsCancel(row))
    deferTasks(context, propagateCancel(tables, row), { stopped: row.id });
}

export function killPropagationTasks(tables: Tables, row: Readonly<Invocation>): Task[] {
  return toKillTasks("kill", row.id, listCallees(tables, row)).concat(calleeKillTasks(tables, row));
}
