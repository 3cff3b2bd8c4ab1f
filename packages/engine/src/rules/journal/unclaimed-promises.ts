/**
 * Handles promises that were settled before their workflow started. Each promise is kept for the workflow's retention
 * period, counted from the time it was settled. If the workflow starts within that period, the promises are kept as long as
 * the workflow itself.
 *
 * Invariant: if a workflow has such promises but no run, a timer is set for the earliest expiry.
 */
import { deleteKey, EMPTY_MAP, withEntry } from "../../empty-collections.ts";
import type { Invocation, ObjectRow, PromiseRow } from "../../rows.ts";
import { toObjectRowKey, splitObjectRowKey, type ObjectRef, type Tables } from "../../tables/tables.ts";
import { isBehaviorOn } from "../../versions.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { isInputRejection } from "../core/ending-adapter.ts";
import { resetStateVersion } from "../core/state-versions.ts";
import { setTimer, TIMER_DUE_MAX } from "../core/timers.ts";
import { dropEmptyObject, editObject } from "../dispatch/object-locks.ts";
import { clearLists } from "../streams/state-lists.ts";

const DAY_MS = 24 * 3_600_000;
/** Number of rows that are read at a time. */
const PAGE = 1_000;

/**
 * Returns false for a run that completed before its first attempt, or whose input was rejected. Such a run has done no work,
 * so its key can be reused, and promises that are settled later belong to the next run. Always true for a restart, because
 * it continues a run that has started.
 */
export function hasWorkflowStarted({ settings }: Tables, row: Readonly<Invocation>): boolean {
  if (row.source.kind === "restart") return true;
  // Distinguish a rejected input from a handler that rethrows a callee's rejection. An invocation with a rejected input has
  // only the Input and Output commands. Once the journal is removed, the two cases are indistinguishable, so the key remains
  // in use.
  const isRejected = row.commandCount === 2 && isInputRejection(row.result, row.restateVersion !== 0);
  return row.attempt > 0 && !(isRejected && isBehaviorOn(settings, "rejectedInputFreesKey"));
}

/** True if a promise was settled and the workflow has not been called. */
export function hasUnclaimedPromise({ runId, promises }: Readonly<ObjectRow>): boolean {
  return runId === undefined && [...promises.values()].some(isSettled);
}

/** Sets the expiry timer if the workflow has not been called. Call this when a promise has been settled. */
export function setUnclaimedPromiseExpiry(context: ApplyContext, workflow: ObjectRef): void {
  const key = toObjectRowKey(workflow);
  const object = context.tables.objects.get(key);
  if (object === undefined || object.runId !== undefined) return;
  // If another promise was settled before, there is already a timer.
  if (hasSeveralSettled(object)) return;
  setTimerForFirst(context, key, object);
}

/** Removes the expired promises. Call this when the expiry timer fires. */
export function expireUnclaimedPromises(context: ApplyContext, key: string): void {
  const known = context.tables.objects.get(key);
  if (known === undefined || known.runId !== undefined) return;
  const object = context.tables.objects.edit(key);
  const keptMs = unclaimedRetentionMs(context.tables, key);
  for (const [name, promise] of object.promises)
    if (isSettled(promise) && expiresAt(promise, keptMs) <= context.at) deleteKey(object.promises, name);
  setTimerForFirst(context, key, object);
  dropEmptyObject(context.tables, key, object);
}

/**
 * Removes a workflow's state and promises together with its newest run. If that run never started, the settled promises are
 * kept for the next one.
 */
export function deleteWorkflowState(context: ApplyContext, run: Readonly<Invocation>): void {
  const key = toObjectRowKey(run.target);
  const known = context.tables.objects.get(key);
  if (known?.runId !== run.id) return;
  // If the workflow has been redeployed as an object, keep the lock, the inbox and the state, which the object's calls now
  // use.
  const isObject =
    known.holder !== undefined || context.tables.service(run.target.service)?.manifest.kind === "object";
  if (isObject && context.tables.hasBehavior("runRemovalPreservesObject")) {
    const object = context.tables.objects.edit(key);
    object.runId = undefined;
    object.promises = EMPTY_MAP;
    return dropEmptyObject(context.tables, key, object);
  }
  if (known.lists !== undefined) clearLists(context, context.tables.objects.edit(key));
  if (known.stateVersion > 0 && context.tables.hasBehavior("emptyObjectRemoval"))
    resetStateVersion(context.tables, context.tables.objects.edit(key));
  context.tables.objects.delete(key);
  if (hasWorkflowStarted(context.tables, run) || !context.tables.hasBehavior("earlyPromises")) return;
  const settled = [...known.promises].filter(([, promise]) => isSettled(promise));
  if (settled.length === 0) return;
  const object = editObject(context.tables, run.target);
  for (const [name, { result, settledAt }] of settled)
    object.promises = withEntry(object.promises, name, { result, settledAt, waiters: [] });
  setTimerForFirst(context, key, object);
}

/**
 * Sets timers for the promises that servers before the third edition kept forever. Skips virtual objects, which have no
 * promises.
 */
export function backfillPromiseExpiries(context: ApplyContext): void {
  const { objects } = context.tables;
  let from = "";
  for (;;) {
    const page = objects.scan(from, "\uffff", PAGE);
    let next: string | undefined;
    for (const [key, object] of page) {
      const { service } = splitObjectRowKey(key);
      if (context.tables.service(service)?.manifest.kind === "object") {
        next = `${service}\u0002`;
        break;
      }
      if (hasUnclaimedPromise(object)) setTimerForFirst(context, key, object);
    }
    const last = page.at(-1);
    if (next === undefined && (last === undefined || page.length < PAGE)) return;
    from = next ?? `${last?.[0]}\u0000`;
  }
}

/** Returns the time at which a settled promise is removed, or `undefined` if it is kept with the workflow's run. */
export function promiseExpiryTime(
  tables: Tables,
  workflow: ObjectRef,
  promise: Readonly<PromiseRow>,
): number | undefined {
  const key = toObjectRowKey(workflow);
  return tables.objects.get(key)?.runId === undefined
    ? expiresAt(promise, unclaimedRetentionMs(tables, key))
    : undefined;
}

function setTimerForFirst(context: ApplyContext, key: string, { promises }: Readonly<ObjectRow>): void {
  const keptMs = unclaimedRetentionMs(context.tables, key);
  let first: number | undefined;
  for (const promise of promises.values())
    if (isSettled(promise)) first = Math.min(first ?? TIMER_DUE_MAX, expiresAt(promise, keptMs));
  if (first !== undefined) setTimer(context, first, "promises", key);
}

function isSettled({ result }: Readonly<PromiseRow>): boolean {
  return result !== undefined;
}

function hasSeveralSettled({ promises }: Readonly<ObjectRow>): boolean {
  let settled = 0;
  for (const promise of promises.values()) {
    if (isSettled(promise)) settled += 1;
    if (settled > 1) return true;
  }
  return false;
}

function expiresAt({ settledAt }: Readonly<PromiseRow>, keptMs: number): number {
  return Math.min(Math.ceil(settledAt + keptMs), TIMER_DUE_MAX);
}

/**
 * Returns how long promises are kept before the workflow starts. Workflows with zero retention get a default, because they
 * would otherwise never see these promises.
 */
function unclaimedRetentionMs(tables: Tables, key: string): number {
  const { service } = splitObjectRowKey(key);
  const run = tables.service(service)?.manifest.handlers.find(({ kind }) => kind === "run");
  const { workflowRetentionMs } = tables.handlerSettings(undefined, service, run?.name ?? "");
  return workflowRetentionMs === 0 ? DAY_MS : workflowRetentionMs;
}
