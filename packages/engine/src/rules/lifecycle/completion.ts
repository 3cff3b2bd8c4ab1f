/** Completes an invocation: records its outcome, and notifies everything that is waiting for the invocation. */
import type { Result, InvocationEnding } from "@holdfast/protocol";

import { assert } from "../../assert.ts";
import type { Task } from "../../deferred-task-rows.ts";
import { deleteKey } from "../../empty-collections.ts";
import type { Invocation } from "../../rows.ts";
import { removeFromCancelOnIndex } from "../../tables/cancel-on-index.ts";
import { toObjectRowKey } from "../../tables/tables.ts";
import { clearCalleeWait } from "../calls/callee-wait-state.ts";
import { clearDeadline, removeOpenOperation, addCancelReasonToResult } from "../calls/deadlines.ts";
import { forwardPendingCancelOrKill } from "../calls/pending-cancels-and-kills.ts";
import { finishKillJournalScan, removeJournal } from "../calls/restate-kill.ts";
import { activeCallWaiters, runWaiterRemoval, removeWaitersOf, takeWaiters } from "../calls/waiters.ts";
import { setCallStatus, type ApplyContext } from "../core/apply-context.ts";
import { invocationSerial } from "../core/attempt-identity.ts";
import { clearCancelSignals } from "../core/cancellation-fields.ts";
import { clearCommitQuestions } from "../core/commit-question-fields.ts";
import { deferTasks, isResultDeliveryTask } from "../core/deferred-tasks.ts";
import { acceptLateSignals } from "../core/late-signal-fields.ts";
import { retainStructInputHash } from "../core/struct-inputs.ts";
import { clearQueueExpiryTimer, clearRowTimer, clearTimer, recordTimePlus } from "../core/timers.ts";
import { spendWorkBudget } from "../core/work-budget.ts";
import { countReleaseOutcome } from "../deployments/release-outcomes.ts";
import { leaveCallGroup, unwatchReplacements } from "../dispatch/call-groups.ts";
import { releaseInFlightSlot, releaseSlot } from "../dispatch/fair-scheduling.ts";
import { advanceHeldRestarts } from "../dispatch/held-restarts.ts";
import { dropEmptyObject, leaveInbox, releaseLock } from "../dispatch/object-locks.ts";
import { failUnsettledPromises, latestWorkflowRun } from "../journal/durable-promises.ts";
import { removeEventWaiter } from "../journal/event-waits.ts";
import { expectLatePartitionReplies } from "../journal/late-partition-replies.ts";
import { sendResultToWaiters } from "../journal/result-delivery.ts";
import { deleteWorkflowState } from "../journal/unclaimed-promises.ts";
import { isUnackedRemoteCall, removeInvocationAliases } from "../partitions/remote-tasks.ts";
import {
  journalRetention,
  extendInheritedKey,
  holdsIdempotencyKey,
  setRestartableUntil,
} from "../restarts/failure-retention.ts";
import { isAbortedRestart } from "../restarts/restart-chain.ts";
import {
  markUnhandledFailure,
  markAttachedSend,
  reportExpiringFailure,
} from "../restarts/unhandled-failures.ts";
import { endScheduledRun } from "../schedules/schedules.ts";
import { dropInvocationListRefs } from "../streams/state-lists.ts";
import { endStreams } from "../streams/streams.ts";
import { startFailureHandler } from "./failure-handlers.ts";
import { recordEnding } from "./record-ending.ts";
import { recordRemovedSuccess } from "./removed-successes.ts";

const NO_BYTES = new Uint8Array(0);
/** The number of open operations that a completion closes without charging the budget: a call and its timeout. */
const FREE_OPERATIONS = 2;
const CLOSING_TASKS = { sleep: "clear-timer", event: "leave-topic", call: "leave", attach: "leave" } as const;

/** `imposed` is the ending, if the engine stops the invocation without its handler. */
export function completeInvocation(
  context: ApplyContext,
  row: Invocation,
  outcome: Result,
  imposed?: InvocationEnding,
): void {
  forwardPendingCancelOrKill(context, row);
  recordOutcome(context, row, addCancelReasonToResult(row, outcome), imposed);
}

/**
 * Records the outcome, and releases the lock and the concurrency slot. This happens in one record, so a lock is free exactly
 * when its holder has an outcome. Waiters and open operations that exceed the record's budget are handled in slices.
 *
 * These calls depend on their order:
 *
 * 1. `recordEnding` precedes every call that distinguishes a failure from a stop: `endStreams`, `markUnhandledFailure`,
 *    `markAttachedSend`, `countReleaseOutcome`, `startFailureHandler`, `leaveCallGroup` and `retain`.
 * 2. `wasQueued` and `releaseSlot` read the old status, so they precede `setCallStatus`. `releaseSlot` also reads the expiry timer
 *    that `stopWaiting` clears.
 * 3. `activeCallWaiters` reads the waiters and the pending tasks, so it precedes `takeWaiters` and `stopWaiting`.
 * 4. `row.result` is set before `markUnhandledFailure`. Both precede `setCallStatus`, whose watcher reads the result and the marks.
 * 5. `startFailureHandler` precedes `releaseLock` and `leaveCallGroup`, which can start the next invocation.
 * 6. `retain` is last, because it can remove the row and the journal.
 *
 * The order of any two calls also determines the order of effects, timer keys and stored fields. A replay must reproduce those,
 * so reordering requires a new edition.
 */
export function recordOutcome(
  context: ApplyContext,
  row: Invocation,
  outcome: Result,
  imposed?: InvocationEnding,
): void {
  assert(row.status !== "completed", `second outcome for ${row.id}`);
  const result: Result = outcome.kind === "void" ? { kind: "value", value: NO_BYTES } : outcome;
  const wasQueued = row.status === "queued";
  if (result.kind === "failure") recordEnding(context.tables, row, result.failure, imposed);
  clearCommitQuestions(row);
  endStreams(context, row, result);
  releaseSlot(context, row);
  releaseInFlightSlot(context, row);
  const deliveries = activeCallWaiters(context.tables, row).map(({ kind, id, completionId }): Task => ({
    kind,
    subject: id,
    source: row.id,
    number: completionId,
  }));
  if (row.waiters.length > 0) takeWaiters(row.waiters);
  stopWaiting(context, row);
  clearCancelSignals(row);
  if (row.extras?.aliases !== undefined) removeInvocationAliases(context.tables, row);
  if (row.extras?.cancelKey !== undefined) removeFromCancelOnIndex(context.tables.events, row);
  row.result = result;
  row.completedAt = context.at;
  markUnhandledFailure(context, row, deliveries.find(isCall)?.subject);
  for (const { kind, subject } of deliveries)
    if (kind === "attach") markAttachedSend(context.tables, row, subject);
  setCallStatus(context, row, "completed");
  countReleaseOutcome(context, row);
  row.modifiedAt = context.at;
  if (row.deployment !== undefined && context.tables.deployments.get(row.deployment) !== undefined) {
    context.tables.deployments.edit(row.deployment).live -= 1;
  }
  if (result.kind === "failure") startFailureHandler(context, row, result.failure);
  if (wasQueued) leaveInbox(context, row);
  else releaseLock(context, row);
  if (row.extras?.queueing !== undefined) leaveCallGroup(context, row);
  if ((row.extras?.queueing ?? row.extras?.isHeld) !== undefined) advanceHeldRestarts(context, row);
  if (row.target.kind === "run") failUnsettledPromises(context, row.target);
  context.effects.push({ kind: "completed", id: row.id, serial: invocationSerial(row), result });
  sendResultToWaiters(context, deliveries, result);
  if (row.source.kind === "schedule") endScheduledRun(context, row);
  if (result.kind === "failure") acceptLateSignals(context.tables, row);
  retain(context, row);
}

function isCall({ kind }: Task): boolean {
  return kind === "call";
}

/**
 * Removes the invocation's timers, and removes the invocation from every waiter list. Without this, long-lived invocations
 * would accumulate waiters that have already completed.
 */
function stopWaiting(context: ApplyContext, row: Invocation): void {
  clearRowTimer(context, row);
  row.nextRetryAt = 0;
  clearQueueExpiryTimer(context, row);
  clearDeadline(context, row);
  if (row.extras?.ending !== undefined) clearCalleeWait(context, row);
  // An operation whose result was about to be delivered is no longer in a waiter list.
  for (const { task } of context.tables.tasks.withdrawAll(row.id))
    if (isResultDeliveryTask(task)) removeOpenOperation(context, row, task.number);
  if (row.open.size > 0) closeOperations(context, row);
  row.awaiting = undefined;
  row.output = undefined;
}

function closeOperations(context: ApplyContext, row: Invocation): void {
  const deferred: Task[] = [];
  const promises = new Map<string, number[]>();
  let free = FREE_OPERATIONS;
  row.open.forEach((operation, number) => {
    const { kind, detail, timer, deadline } = operation;
    if (deadline !== undefined && spendWorkBudget(context)) clearTimer(context, deadline);
    else if (deadline !== undefined)
      deferred.push({ kind: "clear-timer", subject: deadline, source: row.id, number });
    if (kind === "promise") {
      if (!promises.has(detail)) promises.set(detail, []);
      promises.get(detail)?.push(number);
    }
    if (kind === "end-calls") return;
    // The reply to a request removes its waiter.
    if (kind === "promise" || kind === "run" || kind === "remote" || isUnackedRemoteCall(operation)) return;
    const subject = kind === "sleep" || kind === "event" ? timer : detail;
    const task: Task = { kind: CLOSING_TASKS[kind], subject, source: row.id, number };
    free -= 1;
    // A remote waiter is always removed later, when the stops that this record causes are known. See `remote-tasks.ts`.
    const isRemote = task.kind === "leave" && context.tables.partitions.remoteOwnerOf(subject) !== undefined;
    if (isRemote || (free < 0 && !spendWorkBudget(context))) deferred.push(task);
    else if (kind === "sleep") clearTimer(context, timer);
    else if (kind === "event") removeEventWaiter(context.tables, timer);
    else runWaiterRemoval(context.tables, task);
  });
  if (context.tables.partitions.placement !== undefined) expectLatePartitionReplies(row);
  row.open.clear();
  if (promises.size > 0) leavePromises(context, row, promises);
  deferTasks(context, deferred);
}

/** `waits` has the completion ids for each promise name. All promises of a workflow are in one row. */
function leavePromises(
  { tables }: ApplyContext,
  row: Invocation,
  waits: ReadonlyMap<string, readonly number[]>,
): void {
  const key = toObjectRowKey(row.target);
  if (tables.objects.get(key) === undefined) return;
  const object = tables.objects.edit(key);
  const { size } = object.promises;
  for (const [name, completionIds] of waits) {
    const promise = object.promises.get(name);
    if (promise === undefined) continue;
    removeWaitersOf(promise.waiters, row.id, completionIds);
    if (
      promise.result === undefined &&
      promise.waiters.length === 0 &&
      tables.hasBehavior("deleteUnusedPromises")
    )
      deleteKey(object.promises, name);
  }
  if (object.promises.size < size) dropEmptyObject(tables, key, object);
}

/** Sets how long the journal and the outcome are retained. */
function retain(context: ApplyContext, row: Invocation): void {
  const settings = context.tables.invocationSettings(row);
  const journalMs = journalRetention(context.tables, row, settings);
  const keyRetention =
    row.target.kind === "run"
      ? "workflowRetentionMs"
      : holdsIdempotencyKey(row)
        ? "idempotencyRetentionMs"
        : undefined;
  const keptMs = keyRetention === undefined ? journalMs : settings[keyRetention];
  if (keptMs === 0 && !restartMayAwait(context, row)) {
    removeCompletedInvocation(context, row);
    return;
  }
  row.keptUntil = recordTimePlus(context, keptMs);
  row.nextRemovalAt = Math.min(row.keptUntil, recordTimePlus(context, Math.min(keptMs, journalMs)));
  if (row.extras?.inheritsKey === true) extendInheritedKey(context.tables, row);
  const isExtended = journalMs > settings.journalRetentionMs;
  if (isExtended && keyRetention !== undefined && settings.defaultRetentions.includes(keyRetention))
    setRestartableUntil(row, recordTimePlus(context, journalMs));
  if (keyRetention === "idempotencyRetentionMs" && journalMs < keptMs)
    retainStructInputHash(context.tables, row);
  if (journalMs === 0) {
    removeJournal(context, row.id);
    row.nextRemovalAt = row.keptUntil;
  }
}

/**
 * A restart that is still copying its journal may have yet to attach to this callee. Retention removes the callee after the last
 * slice. A key must be free at once, so an invocation that has one is not kept.
 */
function restartMayAwait({ tables }: ApplyContext, { source, target, idempotencyKey }: Invocation): boolean {
  if (tables.restarts.ids.length === 0 || !tables.hasBehavior("retainCalleesDuringRestartCopy")) return false;
  return (
    (source.kind === "invocation" || source.kind === "restart") &&
    target.kind !== "run" &&
    idempotencyKey === undefined
  );
}

/**
 * Removes a completed invocation. Removing a workflow's newest run also removes its state and promises. Removing any run
 * also removes the runs that it was restarted from, because a replaced outcome must not outlive its replacement. An aborted
 * restart that was itself replaced is an exception, because the run that replaced it continues the same original.
 * `row` can be an outline.
 */
export function removeCompletedInvocation(context: ApplyContext, row: Readonly<Invocation>): void {
  const isRun = row.target.kind === "run";
  const removesEarlier =
    isRun && !(isAbortedRestart(row) && latestWorkflowRun(context.tables, row.target)?.id !== row.id);
  for (let next: Readonly<Invocation> | undefined = row; next !== undefined;) {
    const { id, status, source }: Readonly<Invocation> = next;
    assert(status === "completed", `forgetting ${id}, which is ${status}`);
    reportExpiringFailure(context, next);
    recordRemovedSuccess(context.tables, next);
    if (isRun) deleteWorkflowState(context, next);
    unwatchReplacements(context.tables, next);
    context.watcher?.removed(next);
    finishKillJournalScan(context, id);
    if (next.extras?.lists !== undefined) dropInvocationListRefs(context, id);
    context.tables.removeInvocation(next);
    next =
      removesEarlier && source.kind === "restart"
        ? context.tables.invocations.getOutline(source.id)
        : undefined;
  }
}
