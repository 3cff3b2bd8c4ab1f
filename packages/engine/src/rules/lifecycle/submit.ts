/** Creates invocations for calls from clients and handlers. */
import { findLimitKeyViolation, pickFlowControl, type FlowControl } from "@holdfast/protocol";

import type { Invocation, HandlerTarget } from "../../rows.ts";
import { toObjectRowKey, type ObjectRef, type Tables } from "../../tables/tables.ts";
import { pendingStopTask, pendingCancel } from "../calls/pending-cancels-and-kills.ts";
import type { ApplyContext, Rejection } from "../core/apply-context.ts";
import { setQueueOptions } from "../core/request-fields.ts";
import { inboxFullText, invalidFlowControlText } from "../core/versioned-error-texts.ts";
import { isPendingCancelOnSweep } from "../events/cancel-on-filters.ts";
import { latestWorkflowRun } from "../journal/durable-promises.ts";
import { hasWorkflowStarted } from "../journal/unclaimed-promises.ts";
import { resolveQueueOptions } from "../limits/limit-rules.ts";
import { canNewCallReplaceFailure } from "../restarts/failure-retention.ts";
import { latestRestartId, newestContinuation } from "../restarts/restart-chain.ts";
import { startOrScheduleCall } from "./admission.ts";
import { applyCancelEvents, watchCancelEvents } from "./cancel-on-event.ts";
import { cancelCallTree, taskCancelReason } from "./cancel-tree.ts";
import { removeCompletedInvocation } from "./completion.ts";
import { isBlockedBy } from "./deadlock.ts";
import { killAheadOfPropagation } from "./kill-tree.ts";
import { createInvocation, mayIdExist, type NewInvocation } from "./new-invocation.ts";

export type { NewInvocation };

export type SubmitInvocationResult =
  | { readonly kind: "created"; readonly row: Invocation }
  /** An invocation already exists for the idempotency key or the workflow key. */
  | { readonly kind: "existed"; readonly row: Readonly<Invocation> }
  | { readonly kind: "refused"; readonly rejection: Rejection };

/** Finds the handler in the newest revision of the service. A retired service takes only work that `acceptedAt` dates before its retirement. */
export function resolveTarget(
  context: ApplyContext,
  service: string,
  handler: string,
  key: string,
  flow: FlowControl = {},
  acceptedAt = Infinity,
): HandlerTarget | Rejection {
  const known = context.tables.service(service);
  if (known === undefined)
    return { code: "service-not-found", message: `Service "${service}" is not registered` };
  if (known.retiredAt !== undefined && acceptedAt > known.retiredAt)
    return { code: "service-not-found", message: `Service "${service}" is retired` };
  const manifest = known.handlers.get(handler);
  if (manifest === undefined) {
    const names = [...known.handlers.keys()].join(", ");
    return {
      code: "handler-not-found",
      message: `Service "${service}" has no handler "${handler}" (it has: ${names})`,
    };
  }
  if ((manifest.kind === "plain") !== (key === "")) {
    return manifest.kind === "plain"
      ? {
          code: "key-invalid",
          message: `"${service}" is a plain service: call ${service}/${handler} without a key`,
        }
      : {
          code: "key-missing",
          message: `"${service}" is keyed: call ${service}/{key}/${handler} with a key that is not empty`,
        };
  }
  const fault = findLimitKeyViolation(flow);
  if (fault !== undefined)
    return { code: "scope-invalid", message: invalidFlowControlText(context.tables.settings, fault) };
  return { service, handler, key, kind: manifest.kind, ...pickFlowControl(flow) };
}

/**
 * Returns true if a handler passed a key or an idempotency key that is empty or too long. A retry would fail in the same
 * way.
 */
export function isInvalidKeyRejection({ tables }: ApplyContext, { code }: Rejection): boolean {
  return (
    ["key-missing", "idempotency-key-invalid", "limit-exceeded"].includes(code) &&
    tables.hasBehavior("callKeyValidation")
  );
}

export function isRejection(value: HandlerTarget | Rejection): value is Rejection {
  return "code" in value;
}

export function submitInvocation(context: ApplyContext, submission: NewInvocation): SubmitInvocationResult {
  const { tables } = context;
  if (tables.tasks.hasStops || tables.events.isSweeping) stopUnstarted(context, submission);
  const existing = findExisting(tables, submission);
  if (existing !== undefined && !isCallKeyReusable(tables, existing))
    return { kind: "existed", row: newestContinuation(tables, existing) };
  // The inboxes of an event's subscribers were checked when the event was accepted.
  const isAccepted = submission.isAccepted === true || submission.source.kind === "event";
  const rejection = isAccepted ? undefined : rejectFullInbox(context, submission);
  if (rejection !== undefined) return { kind: "refused", rejection };
  if (existing !== undefined) removeCompletedInvocation(context, existing);
  const row = createInvocation(context, submission);
  const queueing = resolveQueueOptions(tables, row.target, row.extras?.queueing);
  // A limit rule must not drop, supersede or expire a failure handler from another partition.
  if (queueing !== undefined && row.source.kind !== "failure") setQueueOptions(row, queueing);
  if (row.source.kind === "failure" || watchCancelEvents(context, row, queueing?.group))
    startOrScheduleCall(context, row, submission.startAt, submission.extras?.queueing);
  return { kind: "created", row };
}

/**
 * Applies a pending cancellation or kill to an invocation that has not started. That frees its key, so the new call does
 * not join an invocation that is about to fail.
 */
function stopUnstarted(context: ApplyContext, submission: NewInvocation): void {
  const { tables } = context;
  const row = findExisting(tables, submission);
  if (row === undefined || row.status === "completed" || hasWorkflowStarted(tables, row)) return;
  // `killAheadOfPropagation` also kills the callers that have a pending kill, and the sender must not complete during its own command.
  const { source } = submission;
  const sender = source.kind === "invocation" ? tables.invocations.get(source.id) : undefined;
  if (sender !== undefined && pendingCancel(tables, sender) === "kill") return;
  if (pendingCancel(tables, row) === "kill") return killAheadOfPropagation(context, row);
  if (isPendingCancelOnSweep(tables, row)) return applyCancelEvents(context, tables.invocations.edit(row.id));
  const stop = pendingStopTask(tables, row);
  if (stop?.kind === "cancel") cancelCallTree(context, row.id, "", taskCancelReason(stop));
}

/**
 * Returns true if the invocation was cancelled or killed before its first attempt, or if its input was rejected. Such an
 * invocation did no work, so its key can be reused. For example, a caller that cancelled a delayed deletion can send it
 * again with the same key. Also returns true for a failure that has outlived its key's retention period.
 */
export function isCallKeyReusable(tables: Tables, row: Readonly<Invocation>): boolean {
  if (canNewCallReplaceFailure(tables, row)) return true;
  if (row.extras?.isReplaced === true) return false;
  // A restart does the work of the original, so a call that reused the key would repeat that work.
  if (tables.hasBehavior("restartHoldsKey") && latestRestartId(row) !== undefined) return false;
  return (
    row.status === "completed" &&
    !hasWorkflowStarted(tables, row) &&
    tables.hasBehavior("unstartedCallFreesKey")
  );
}

/** Call before a promise is settled. Once a failed run has released its key, the promise belongs to the next run. */
export function removeReplaceableRun(context: ApplyContext, workflow: ObjectRef): void {
  const run = latestWorkflowRun(context.tables, workflow);
  if (run !== undefined && canNewCallReplaceFailure(context.tables, run))
    removeCompletedInvocation(context, run);
}

/**
 * Returns the existing invocation for this submission, if there is one. A workflow's run is looked up by its key instead of
 * by id, because the proposer may have chosen the id while the service was still of a different kind.
 */
function findExisting(tables: Tables, submission: NewInvocation): Readonly<Invocation> | undefined {
  const { id, target } = submission;
  const runId = target.kind === "run" ? tables.objects.get(toObjectRowKey(target))?.runId : undefined;
  if (runId !== undefined) return tables.invocations.get(runId);
  return mayIdExist(submission) ? tables.invocations.get(id) : undefined;
}

/**
 * Rejects a new call if the object's inbox is full. Calls from the lock holder, and from the invocations that the holder is
 * waiting for, are exempt, because the queue cannot advance until those invocations complete. A send from an exempt
 * invocation is queued. A call from an exempt invocation fails as a deadlock, or is queued if the caller is a Restate
 * handler. The journal limits bound how many inbox entries exempt invocations can add.
 */
export function rejectFullInbox(
  context: ApplyContext,
  { target, source }: Pick<NewInvocation, "target" | "source">,
): Rejection | undefined {
  const { tables } = context;
  if (target.kind !== "exclusive") return undefined;
  const object = tables.objects.get(toObjectRowKey(target));
  const waiting = object?.inboxLength ?? 0;
  const { inboxMax } = tables.settings;
  if (waiting < inboxMax) return undefined;
  // The holder may be waiting for the sender through another partition, where this search cannot follow it.
  if (source.kind === "invocation" && tables.partitions.placement !== undefined) return undefined;
  const holder = object?.holder;
  if (source.kind === "invocation" && holder !== undefined && isBlockedBy(context, holder, source.id))
    return undefined;
  return {
    code: "overloaded",
    message: inboxFullText(tables.settings, `${target.service}/${target.key}`, waiting),
  };
}
