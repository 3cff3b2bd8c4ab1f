/** Propagates a cancellation to an invocation and to the callees that it is waiting for. */
import type { CancelReason } from "@holdfast/protocol";

import type { Invocation } from "../rows.ts";
import type { DirectContext, Task } from "../task-rows.ts";
import { isPendingCall, isSpared, markCancelled, propagateCancel } from "./call-ownership.ts";
import { calleesOf, fitsInRecord } from "./call-tree.ts";
import { deliverCancel, hasGoneOn, holdCancel } from "./cancel-signal.ts";
import { completeInvocation } from "./completion.ts";
import { deliverPending } from "./deliveries.ts";
import { addEvent, newEvent } from "./events.ts";
import { setExtras, type Fold } from "./fold.ts";
import { startAttempt } from "./next-attempt.ts";
import { cancelledResult, releaseCall } from "./release-call.ts";
import { forwardTask } from "./remote-tasks.ts";
import { cancelsCallees, usesRestateSdk } from "./restate.ts";
import { cancelRepeatedMessage, cancelRequestedMessage } from "./stored-messages.ts";
import { deferTasks, pushTasks, type TaskStack } from "./tasks.ts";
import { isUnreached } from "./unreached.ts";

/**
 * Cancels an invocation. An invocation that has not started completes immediately. Otherwise, its handler receives the
 * cancel signal. A running attempt receives the signal directly. A suspended, paused or backing-off invocation gets a new
 * attempt immediately, so that the handler can clean up. The cancellation propagates to the callees that the invocation is
 * waiting for, unless the handler's SDK cancels them itself. One-way sends are not affected.
 *
 * An invocation that was already cancelled is assumed to be cleaning up. A repeated cancellation interrupts neither the
 * invocation nor its callees, unless the handler has evidently continued its work. `by` is the id of the cancelling
 * invocation, if there is one.
 */
export function cancelCallTree(fold: Fold, id: string, by: string, reason: CancelReason = "request"): void {
  const { invocations } = fold.tables;
  if (inFlight(fold, id) === undefined) return;
  const fits = fitsInRecord(fold, id, (row, limit) => calleesOf(fold.tables, row, limit));
  const ahead = cancel(fold, invocations.edit(id), { by, reason }, true);
  if (!fits) return deferTasks(fold, ahead, { stopped: id, by });
  const visited = new Set([id]);
  ahead.reverse();
  for (let task = ahead.pop(); task !== undefined; task = ahead.pop()) {
    if (visited.has(task.subject)) continue;
    // A shared callee is considered for each call with a rule, because only the last of them cancels it.
    if (task.number === 0) visited.add(task.subject);
    fold.budget -= 1;
    for (const next of runCancelTask(fold, task, { by }).reverse()) ahead.push(next);
  }
}

/**
 * Cancels one call, even a cleanup call. If its callee is shared or detached, the callee continues and the call fails. `reason`
 * applies to the callee, but not to its descendants.
 */
export function cancelCall(fold: Fold, caller: Invocation, completionId: number, reason: CancelReason): void {
  const task = isPendingCall(fold.tables, caller, completionId)
    ? markCancelled(caller, completionId)
    : undefined;
  if (task !== undefined && !forwardTask(fold, task, { reason })) cancelLocalCallee(fold, task, reason);
}

export function cancelLocalCallee(fold: Fold, task: Task, reason: CancelReason): void {
  if (reachesCallee(fold, task, reason)) cancelCallTree(fold, task.subject, "", reason);
}

/** Runs a `cancel` task. */
export function cancelCallee(fold: Fold, stack: TaskStack, task: Task, context: DirectContext): void {
  pushTasks(fold, stack, runCancelTask(fold, task, context), { stopped: task.subject, by: context.by ?? "" });
}

export function reasonOfTask({ number }: Task): CancelReason {
  return number === 0 ? "request" : "caller";
}

function runCancelTask(
  fold: Fold,
  task: Task,
  { by = "", reason = reasonOfTask(task) }: DirectContext,
): Task[] {
  if (!reachesCallee(fold, task, reason)) return [];
  return cancel(fold, fold.tables.invocations.edit(task.subject), { by, reason }, false);
}

/** Returns true if the subject of a task must be cancelled. If the subject is spared, its call is released instead. */
function reachesCallee(fold: Fold, task: Task, reason: CancelReason): boolean {
  const callee = inFlight(fold, task.subject);
  if (callee === undefined) return false;
  if (task.number === 0) return true;
  if (!isSpared(fold.tables, callee, task))
    return callee.cancelledInAttempt === 0 || isFirstDeadline(callee, reason) || hasGoneOn(fold, callee);
  releaseCall(fold, task, reason);
  return false;
}

/** The first deadline is never treated as a repeated cancellation, because the handler may have swallowed the earlier one. */
function isFirstDeadline({ extras }: Readonly<Invocation>, reason: CancelReason): boolean {
  return reason === "timeout" && extras?.isPastDeadline !== true;
}

function inFlight({ tables }: Fold, id: string): Readonly<Invocation> | undefined {
  const row = tables.invocations.get(id);
  return row?.status === "completed" ? undefined : row;
}

type Cause = { readonly by: string; readonly reason: CancelReason };

/**
 * Cancels one invocation, and returns the tasks for its callees. They are listed in the record that delivers the signal, so they
 * never include the calls of the handler's cleanup.
 */
function cancel(fold: Fold, row: Invocation, { by, reason }: Cause, isRoot: boolean): Task[] {
  // The handler has already failed and cancelled its calls, so a deadline would only hide the cause.
  if (reason === "timeout" && row.extras?.ending !== undefined) return [];
  if (reason !== "request" && row.cancelledInAttempt === 0) setExtras(row, { cancelReason: reason });
  if (isUnreached(row)) {
    // A restart can have callees before its first attempt.
    const callees = fold.tables.hasBehavior("cancelCalleesOfUnstartedRestart")
      ? propagateCancel(fold.tables, row)
      : [];
    completeInvocation(fold, row, cancelledResult(row.extras?.cancelReason ?? "request"));
    return callees;
  }
  deliverPending(fold, row.id);
  const isDeadline = isFirstDeadline(row, reason);
  if (isDeadline) setExtras(row, { isPastDeadline: true });
  const isRepeated =
    !isDeadline &&
    row.cancelledInAttempt > 0 &&
    fold.tables.hasBehavior("uninterruptedCleanup") &&
    (row.id === by || !hasGoneOn(fold, row));
  const { settings } = fold.tables;
  const message = isRepeated ? cancelRepeatedMessage(settings) : cancelRequestedMessage(settings);
  addEvent(row, newEvent(fold, row, "cancel-requested", "cancelled", message));
  // Deliver first, because delivery can start an attempt, and that attempt's SDK determines who cancels the callees.
  if (!isRepeated) deliverCancel(fold, row, reason);
  else if (isRoot && usesRestateSdk(row)) holdCancel(fold, row);
  if (row.status === "backing-off" || row.status === "paused") startAttempt(fold, row);
  return isRepeated || cancelsCallees(fold, row) ? [] : propagateCancel(fold.tables, row);
}
