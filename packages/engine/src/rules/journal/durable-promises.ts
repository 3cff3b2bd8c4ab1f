/** Implements durable promises. Each workflow has its own set of named promises, and each promise can be settled only once. */
import type { Failure, Result } from "@holdfast/protocol";

import type { Task } from "../../deferred-task-rows.ts";
import { withEntry } from "../../empty-collections.ts";
import { hashBytes } from "../../hash.ts";
import type { Invocation, PromiseRow, HandlerTarget } from "../../rows.ts";
import { type ObjectRef, type Tables, toObjectRowKey } from "../../tables/tables.ts";
import { takeWaiters } from "../calls/waiters.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { editObject } from "../dispatch/object-locks.ts";
import { sendResultToWaiters } from "./result-delivery.ts";
import { hasWorkflowStarted, setUnclaimedPromiseExpiry } from "./unclaimed-promises.ts";

export type SettlePromiseResult =
  | { readonly kind: "settled" }
  | { readonly kind: "already"; readonly result: Result }
  | { readonly kind: "closed" };

export type DurablePromiseId = ObjectRef & { readonly name: string };

function closedFailure(target: ObjectRef): Failure {
  return {
    code: 409,
    message: `The workflow ${target.service}/${target.key} has completed: its promises are closed`,
  };
}

/** Returns the workflow's latest `run` invocation, or `undefined` if it has not been called. */
export function latestWorkflowRun(tables: Tables, workflow: ObjectRef): Readonly<Invocation> | undefined {
  const runId = tables.objects.get(toObjectRowKey(workflow))?.runId;
  return runId === undefined ? undefined : tables.invocations.get(runId);
}

/** True if open promises can no longer be settled, because the workflow has completed. */
function isClosed({ tables }: ApplyContext, workflow: ObjectRef): boolean {
  const run = latestWorkflowRun(tables, workflow);
  return (
    run?.status === "completed" && (hasWorkflowStarted(tables, run) || !tables.hasBehavior("earlyPromises"))
  );
}

function editPromise(tables: Tables, promise: DurablePromiseId): PromiseRow {
  const { name } = promise;
  const object = editObject(tables, promise);
  const known = object.promises.get(name);
  if (known !== undefined) return known;
  const created: PromiseRow = { result: undefined, settledAt: 0, waiters: [] };
  object.promises = withEntry(object.promises, name, created);
  return created;
}

/**
 * Settles a promise. The first result wins, and later calls return that result. If `isLateAllowed` is set, the promise is
 * settled even if the workflow has completed. In that case, only later readers see the result.
 */
export function settleDurablePromise(
  context: ApplyContext,
  promise: DurablePromiseId,
  result: Result,
  isLateAllowed = false,
): SettlePromiseResult {
  const present = peekDurablePromise(context.tables, promise);
  if (present !== undefined) return { kind: "already", result: present };
  if (!isLateAllowed && isClosed(context, promise)) return { kind: "closed" };
  const row = editPromise(context.tables, promise);
  row.result = result;
  row.settledAt = context.at;
  notifyWaiters(context, [[promise.name, row]], result);
  if (context.tables.hasBehavior("earlyPromises")) setUnclaimedPromiseExpiry(context, promise);
  return { kind: "settled" };
}

function notifyWaiters(
  context: ApplyContext,
  promises: Iterable<readonly [string, PromiseRow]>,
  result: Result,
): void {
  const deliveries: Task[] = [];
  for (const [source, { waiters }] of promises) {
    for (const { id, completionId } of takeWaiters(waiters))
      deliveries.push({ kind: "promise", subject: id, source, number: completionId });
  }
  sendResultToWaiters(context, deliveries, result);
}

/** Returns the promise's result, if it has one. Otherwise registers the waiter and returns `undefined`. */
export function readOrWatchPromise(
  context: ApplyContext,
  promise: DurablePromiseId,
  waiter: { readonly id: string; readonly completionId: number },
): Result | undefined {
  const present = peekDurablePromise(context.tables, promise);
  if (present !== undefined) return present;
  if (latestWorkflowRun(context.tables, promise)?.status === "completed")
    return { kind: "failure", failure: closedFailure(promise) };
  editPromise(context.tables, promise).waiters.push(waiter);
  return undefined;
}

export function peekDurablePromise(tables: Tables, promise: DurablePromiseId): Result | undefined {
  return tables.objects.get(toObjectRowKey(promise))?.promises.get(promise.name)?.result;
}

/** Fails the waiters of all open promises, which can no longer be settled. Call this when the workflow has completed. */
export function failUnsettledPromises(context: ApplyContext, target: HandlerTarget): void {
  const known = context.tables.objects.get(toObjectRowKey(target));
  if (known === undefined || known.promises.size === 0) return;
  const object = editObject(context.tables, target);
  const result: Result = { kind: "failure", failure: closedFailure(target) };
  notifyWaiters(context, object.promises, result);
}

/**
 * Reserves the id of a workflow's next run, for a caller that requests the id before the run starts. The reservation is a
 * durable promise whose value is random bytes, from which the proposer derives the id. As with any promise, the first writer
 * wins. The reservation is removed with its run, or expires if no run starts.
 */
export const NEXT_RUN_ID_PROMISE = "holdfast.next-run";

/**
 * Returns a string that identifies the reservation and is unique among the runs of this key. Returns undefined if there is
 * no reservation, or if a run has already used it.
 */
export function runReservationId(tables: Tables, workflow: ObjectRef): string | undefined {
  const object = tables.objects.get(toObjectRowKey(workflow));
  const promise = object?.runId === undefined ? object?.promises.get(NEXT_RUN_ID_PROMISE) : undefined;
  if (promise?.result?.kind !== "value") return undefined;
  return `${promise.settledAt}.${hashBytes(promise.result.value)}`;
}
