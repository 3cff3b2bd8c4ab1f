/** Completes an invocation: records its outcome, and notifies everything that is waiting for the invocation. */
import { MessageType, type Result } from "@holdfast/protocol";

import { assert } from "../assert.ts";
import { isThirdEdition } from "../limits.ts";
import type { Invocation } from "../rows.ts";
import { objectKeyOf } from "../tables/tables.ts";
import { leaveGroup } from "./call-groups.ts";
import { enterStatus, type Fold } from "./fold.ts";
import { completeOperation } from "./journal.ts";
import { releaseSlot } from "./limit-turns.ts";
import { dropEmptyObject, leaveInbox, releaseLock } from "./locks.ts";
import { closePromises } from "./promises.ts";
import { countCompletion } from "./release-outcomes.ts";
import { endScheduledRun } from "./schedules.ts";
import { clearExpiry, clearTimer, timeAfter } from "./timers.ts";
import { forgetWorkflow } from "./unclaimed-promises.ts";

const NO_BYTES = new Uint8Array(0);

/**
 * Records the outcome, releases the lock and the concurrency slot, and completes the waiting operations. This happens in one
 * record, so a lock is free exactly when its holder has an outcome.
 */
export function completeInvocation(fold: Fold, row: Invocation, outcome: Result): void {
  assert(row.status !== "completed", `second outcome for ${row.id}`);
  const result: Result = outcome.kind === "void" ? { kind: "value", value: NO_BYTES } : outcome;
  const wasQueued = row.status === "queued";
  releaseSlot(fold, row);
  stopWaiting(fold, row);
  row.result = result;
  row.completedAt = fold.at;
  enterStatus(fold, row, "completed");
  countCompletion(fold, row);
  row.modifiedAt = fold.at;
  if (row.deployment !== undefined && fold.tables.deployments.get(row.deployment) !== undefined) {
    fold.tables.deployments.edit(row.deployment).live -= 1;
  }
  if (wasQueued) leaveInbox(fold, row);
  else releaseLock(fold, row);
  if (row.extras?.queueing !== undefined) leaveGroup(fold, row);
  if (row.target.kind === "run") closePromises(fold, row.target);
  fold.effects.push({ kind: "completed", id: row.id, result });
  for (const waiter of row.waiters) {
    const type = waiter.kind === "call" ? MessageType.CallCompletion : MessageType.AttachInvocationCompletion;
    completeOperation(fold, { ...waiter, source: row.id }, { type, result, cause: row.id });
  }
  row.waiters.length = 0;
  if (row.source.kind === "schedule") endScheduledRun(fold, row);
  retain(fold, row);
}

/**
 * Removes the invocation's timers, and removes the invocation from every waiter list. Without this, long-lived invocations
 * would accumulate waiters that have already completed.
 */
function stopWaiting(fold: Fold, row: Invocation): void {
  if (row.timer !== "") clearTimer(fold, row.timer);
  row.timer = "";
  row.nextRetryAt = 0;
  clearExpiry(fold, row);
  for (const operation of row.open.values()) {
    if (operation.timer !== "") clearTimer(fold, operation.timer);
    if (operation.kind === "promise") leavePromise(fold, row, operation.detail);
    if (operation.kind === "attach" || operation.kind === "call") leaveWaiters(fold, row, operation.detail);
  }
  row.open.clear();
  row.awaiting = undefined;
  row.output = undefined;
}

function leavePromise(fold: Fold, row: Invocation, name: string): void {
  const key = objectKeyOf(row.target);
  if (fold.tables.objects.get(key)?.promises.has(name) !== true) return;
  const object = fold.tables.objects.edit(key);
  const promise = object.promises.get(name);
  if (promise === undefined) return;
  removeWaiter(promise.waiters, row.id);
  if (promise.result !== undefined || promise.waiters.length > 0 || !isThirdEdition(fold.tables.settings))
    return;
  object.promises.delete(name);
  dropEmptyObject(fold.tables, key, object);
}

function leaveWaiters(fold: Fold, row: Invocation, target: string): void {
  const known = fold.tables.invocations.get(target);
  if (known === undefined || known.status === "completed") return;
  removeWaiter(fold.tables.invocations.edit(target).waiters, row.id);
}

/** Removes all entries for the invocation `id` from a waiter list. */
function removeWaiter(waiters: Array<{ readonly id: string }>, id: string): void {
  for (let i = waiters.length - 1; i >= 0; i--) if (waiters[i]?.id === id) waiters.splice(i, 1);
}

/** Sets how long the journal and the outcome are retained. */
function retain(fold: Fold, row: Invocation): void {
  const settings = fold.tables.handlerSettings(row.deployment, row.target.service, row.target.handler);
  const journalMs = settings.journalRetentionMs;
  const keptMs =
    row.target.kind === "run"
      ? settings.workflowRetentionMs
      : row.idempotencyKey !== undefined
        ? settings.idempotencyRetentionMs
        : journalMs;
  if (keptMs === 0) {
    forgetInvocation(fold, row);
    return;
  }
  row.keptUntil = timeAfter(fold, keptMs);
  row.nextRemovalAt = timeAfter(fold, Math.min(keptMs, journalMs));
  if (journalMs === 0) {
    fold.tables.removeJournal(row.id);
    row.nextRemovalAt = row.keptUntil;
  }
}

/**
 * Removes a completed invocation. Removing a workflow's newest run also removes its state and promises. Removing any run
 * also removes the runs that it was restarted from, because a replaced outcome must not outlive its replacement.
 */
export function forgetInvocation(fold: Fold, row: Readonly<Invocation>): void {
  const isRun = row.target.kind === "run";
  for (let next: Readonly<Invocation> | undefined = row; next !== undefined;) {
    const { id, status, source }: Readonly<Invocation> = next;
    assert(status === "completed", `forgetting ${id}, which is ${status}`);
    if (isRun) forgetWorkflow(fold, next);
    fold.watcher?.removed(next);
    fold.tables.removeInvocation(id);
    next = isRun && source.kind === "restart" ? fold.tables.invocations.get(source.id) : undefined;
  }
}
