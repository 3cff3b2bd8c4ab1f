/** Propagates a cancellation to an invocation and to the callees that it is waiting for. */
import type { CancelReason } from "@holdfast/protocol";

import type { ImmediateTaskContext, Task } from "../../deferred-task-rows.ts";
import type { Invocation } from "../../rows.ts";
import {
  isPendingCall,
  calleeEscapesCancel,
  markOpenCallCancelled,
  propagateCancel,
} from "../calls/call-cancellation-modes.ts";
import { listCallees, treeFitsBudget } from "../calls/call-tree.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setCancelReason, markCancelRequested, markPastDeadline } from "../core/cancellation-fields.ts";
import { deferTasks, pushTasks, type TaskStack } from "../core/deferred-tasks.ts";
import { recordInvocationEvent } from "../core/invocation-events.ts";
import { cancelRepeatedText, cancelRequestedText } from "../core/versioned-error-texts.ts";
import { sdkCancelsCallees, usesRestateSdk } from "../deployments/restate-compatibility.ts";
import { startAttempt } from "../dispatch/next-attempt.ts";
import { neverReachedHandler } from "../dispatch/undelivered-attempts.ts";
import { deliverCancel, isCleanupOverdue, deferCancel } from "../journal/cancel-signal.ts";
import { deliverPendingResults } from "../journal/result-delivery.ts";
import { sendTaskToOwner } from "../partitions/remote-tasks.ts";
import { completeInvocation } from "./completion.ts";
import { cancelledResult, detachCancelledCall } from "./detach-cancelled-call.ts";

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
export function cancelCallTree(
  context: ApplyContext,
  id: string,
  by: string,
  reason: CancelReason = "request",
): void {
  const { invocations } = context.tables;
  if (context.tables.inFlight(id) === undefined) return;
  const fits = treeFitsBudget(context, id, (row, limit) => listCallees(context.tables, row, limit));
  const ahead = cancel(context, invocations.edit(id), { by, reason }, true);
  if (!fits) return deferTasks(context, ahead, { stopped: id, by });
  const visited = new Set([id]);
  ahead.reverse();
  for (let task = ahead.pop(); task !== undefined; task = ahead.pop()) {
    if (visited.has(task.subject)) continue;
    // A shared callee is considered for each call with a rule, because only the last of them cancels it.
    if (task.number === 0) visited.add(task.subject);
    context.budget -= 1;
    for (const next of runCancelTask(context, task, { by }).reverse()) ahead.push(next);
  }
}

/**
 * Cancels one call, even a cleanup call. If its callee is shared or detached, the callee continues and the call fails. `reason`
 * applies to the callee, but not to its descendants.
 */
export function cancelOpenCall(
  context: ApplyContext,
  caller: Invocation,
  completionId: number,
  reason: CancelReason,
): void {
  const task = isPendingCall(context.tables, caller, completionId)
    ? markOpenCallCancelled(caller, completionId)
    : undefined;
  if (task !== undefined && !sendTaskToOwner(context, task, { reason }))
    cancelLocalCallee(context, task, reason);
}

export function cancelLocalCallee(context: ApplyContext, task: Task, reason: CancelReason): void {
  if (reachesCallee(context, task, reason)) cancelCallTree(context, task.subject, "", reason);
}

/** Runs a `cancel` task. */
export function runCancelCalleeTask(
  context: ApplyContext,
  stack: TaskStack,
  task: Task,
  taskContext: ImmediateTaskContext,
): void {
  pushTasks(context, stack, runCancelTask(context, task, taskContext), {
    stopped: task.subject,
    by: taskContext.by ?? "",
  });
}

export function taskCancelReason({ number }: Task): CancelReason {
  return number === 0 ? "request" : "caller";
}

function runCancelTask(
  context: ApplyContext,
  task: Task,
  { by = "", reason = taskCancelReason(task) }: ImmediateTaskContext,
): Task[] {
  if (!reachesCallee(context, task, reason)) return [];
  return cancel(context, context.tables.invocations.edit(task.subject), { by, reason }, false);
}

/** Returns true if the subject of a task must be cancelled. If the subject is spared, its call is released instead. */
function reachesCallee(context: ApplyContext, task: Task, reason: CancelReason): boolean {
  const callee = context.tables.inFlight(task.subject);
  if (callee === undefined) return false;
  if (task.number === 0) return true;
  if (!calleeEscapesCancel(context.tables, callee, task))
    return (
      callee.cancelledInAttempt === 0 || isFirstDeadline(callee, reason) || isCleanupOverdue(context, callee)
    );
  detachCancelledCall(context, task, reason);
  return false;
}

/** The first deadline is never treated as a repeated cancellation, because the handler may have swallowed the earlier one. */
function isFirstDeadline({ extras }: Readonly<Invocation>, reason: CancelReason): boolean {
  return reason === "timeout" && extras?.isPastDeadline !== true;
}

type Cause = { readonly by: string; readonly reason: CancelReason };

/**
 * Cancels one invocation, and returns the tasks for its callees. They are listed in the record that delivers the signal, so they
 * never include the calls of the handler's cleanup.
 */
function cancel(context: ApplyContext, row: Invocation, { by, reason }: Cause, isRoot: boolean): Task[] {
  // The handler has already failed and cancelled its calls, so a deadline would only hide the cause.
  if (reason === "timeout" && row.extras?.ending !== undefined) return [];
  if (reason !== "request" && row.cancelledInAttempt === 0) setCancelReason(row, reason);
  if (neverReachedHandler(row)) {
    // A restart can have callees before its first attempt.
    const callees = context.tables.hasBehavior("cancelCalleesOfUnstartedRestart")
      ? propagateCancel(context.tables, row)
      : [];
    const first = row.extras?.cancelReason ?? "request";
    completeInvocation(context, row, cancelledResult(first), first === "timeout" ? "timed-out" : "cancelled");
    return callees;
  }
  if (
    reason === "request" &&
    row.extras?.cancelReason !== undefined &&
    context.tables.hasBehavior("recordedEndings")
  )
    markCancelRequested(row);
  deliverPendingResults(context, row.id);
  const isDeadline = isFirstDeadline(row, reason);
  if (isDeadline) markPastDeadline(row);
  const isRepeated =
    !isDeadline &&
    row.cancelledInAttempt > 0 &&
    context.tables.hasBehavior("uninterruptedCleanup") &&
    (row.id === by || !isCleanupOverdue(context, row));
  const { settings } = context.tables;
  const message = isRepeated ? cancelRepeatedText(settings) : cancelRequestedText(settings);
  recordInvocationEvent(context, row, "cancel-requested", "cancelled", message);
  // Deliver first, because delivery can start an attempt, and that attempt's SDK determines who cancels the callees.
  if (!isRepeated) deliverCancel(context, row, reason);
  else if (isRoot && usesRestateSdk(row)) deferCancel(context, row);
  if (row.status === "backing-off" || row.status === "paused") startAttempt(context, row);
  return isRepeated || sdkCancelsCallees(context, row) ? [] : propagateCancel(context.tables, row);
}
