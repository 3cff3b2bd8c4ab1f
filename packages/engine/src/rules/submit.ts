/** Creates invocations for calls from clients and handlers. */
import { flowFault, flowOf, type FlowControl } from "@holdfast/protocol";

import type { Invocation, Target } from "../rows.ts";
import { objectKeyOf, type ObjectName, type Tables } from "../tables/tables.ts";
import { begin } from "./admission.ts";
import { awaitsSweep } from "./cancel-keys.ts";
import { applyCancelEvents, watchCancelEvents } from "./cancel-on.ts";
import { cancelCallTree, reasonOfTask } from "./cancel-tree.ts";
import { forgetInvocation } from "./completion.ts";
import { isBlockedBy } from "./deadlock.ts";
import { hasReleasedKey } from "./failure-retention.ts";
import { setExtras, type Fold, type Refusal } from "./fold.ts";
import { restartOf } from "./identity.ts";
import { killAhead } from "./kill-tree.ts";
import { queueingOf } from "./limit-rules.ts";
import { createInvocation, hasDerivedId, type Submission } from "./new-invocation.ts";
import { directStop, pendingStop } from "./pending-stops.ts";
import { runOf } from "./promises.ts";
import { inboxFullMessage, invalidFlowMessage } from "./stored-messages.ts";
import { hasBegun } from "./unclaimed-promises.ts";

export type { Submission };

export type Submitted =
  | { readonly kind: "created"; readonly row: Invocation }
  /** An invocation already exists for the idempotency key or the workflow key. */
  | { readonly kind: "existed"; readonly row: Readonly<Invocation> }
  | { readonly kind: "refused"; readonly refusal: Refusal };

/** Finds the handler in the newest revision of the service. */
export function resolveTarget(
  fold: Fold,
  service: string,
  handler: string,
  key: string,
  flow: FlowControl = {},
): Target | Refusal {
  const known = fold.tables.service(service);
  if (known === undefined)
    return { code: "service-not-found", message: `Service "${service}" is not registered` };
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
  const fault = flowFault(flow);
  if (fault !== undefined)
    return { code: "scope-invalid", message: invalidFlowMessage(fold.tables.settings, fault) };
  return { service, handler, key, kind: manifest.kind, ...flowOf(flow) };
}

/**
 * Returns true if a handler passed a key or an idempotency key that is empty or too long. A retry would fail in the same
 * way.
 */
export function isBadKey({ tables }: Fold, { code }: Refusal): boolean {
  return (
    ["key-missing", "idempotency-key-invalid", "limit-exceeded"].includes(code) &&
    tables.hasBehavior("callKeyValidation")
  );
}

export function isRefusal(value: Target | Refusal): value is Refusal {
  return "code" in value;
}

export function submit(fold: Fold, submission: Submission): Submitted {
  const { tables } = fold;
  if (tables.tasks.hasStops || tables.events.isSweeping) stopUnstarted(fold, submission);
  const existing = findExisting(tables, submission);
  if (existing !== undefined && !isKeyFree(tables, existing)) return { kind: "existed", row: existing };
  // The inboxes of an event's subscribers were checked when the event was accepted.
  const isAccepted = submission.isAccepted === true || submission.source.kind === "event";
  const refusal = isAccepted ? undefined : refuseFullInbox(fold, submission);
  if (refusal !== undefined) return { kind: "refused", refusal };
  if (existing !== undefined) forgetInvocation(fold, existing);
  const row = createInvocation(fold, submission);
  const queueing = queueingOf(tables, row.target, row.extras?.queueing);
  // A limit rule must not drop, supersede or expire a failure handler from another partition.
  if (queueing !== undefined && row.source.kind !== "failure") setExtras(row, { queueing });
  if (row.source.kind === "failure" || watchCancelEvents(fold, row, queueing?.group))
    begin(fold, row, submission.startAt, submission.extras?.queueing);
  return { kind: "created", row };
}

/**
 * Applies a pending cancellation or kill to an invocation that has not started. That frees its key, so the new call does
 * not join an invocation that is about to fail.
 */
function stopUnstarted(fold: Fold, submission: Submission): void {
  const { tables } = fold;
  const row = findExisting(tables, submission);
  if (row === undefined || row.status === "completed" || hasBegun(tables, row)) return;
  // `killAhead` also kills the callers that have a pending kill, and the sender must not complete during its own command.
  const { source } = submission;
  const sender = source.kind === "invocation" ? tables.invocations.get(source.id) : undefined;
  if (sender !== undefined && pendingStop(tables, sender) === "kill") return;
  if (pendingStop(tables, row) === "kill") return killAhead(fold, row);
  if (awaitsSweep(tables, row)) return applyCancelEvents(fold, tables.invocations.edit(row.id));
  const stop = directStop(tables, row);
  if (stop?.kind === "cancel") cancelCallTree(fold, row.id, "", reasonOfTask(stop));
}

/**
 * Returns true if the invocation was cancelled or killed before its first attempt, or if its input was rejected. Such an
 * invocation did no work, so its key can be reused. For example, a caller that cancelled a delayed deletion can send it
 * again with the same key. Also returns true for a failure that has outlived its key's retention period.
 */
export function isKeyFree(tables: Tables, row: Readonly<Invocation>): boolean {
  if (hasReleasedKey(tables, row)) return true;
  if (row.extras?.isReplaced === true) return false;
  // A restart does the work of the original, so a call that reused the key would repeat that work.
  if (tables.hasBehavior("restartHoldsKey") && restartOf(row) !== undefined) return false;
  return row.status === "completed" && !hasBegun(tables, row) && tables.hasBehavior("unstartedCallFreesKey");
}

/** Call before a promise is settled. Once a failed run has released its key, the promise belongs to the next run. */
export function forgetReleasedRun(fold: Fold, workflow: ObjectName): void {
  const run = runOf(fold.tables, workflow);
  if (run !== undefined && hasReleasedKey(fold.tables, run)) forgetInvocation(fold, run);
}

/**
 * Returns the existing invocation for this submission, if there is one. A workflow's run is looked up by its key instead of
 * by id, because the proposer may have chosen the id while the service was still of a different kind.
 */
function findExisting(tables: Tables, submission: Submission): Readonly<Invocation> | undefined {
  const { id, target } = submission;
  const runId = target.kind === "run" ? tables.objects.get(objectKeyOf(target))?.runId : undefined;
  if (runId !== undefined) return tables.invocations.get(runId);
  return hasDerivedId(submission) ? tables.invocations.get(id) : undefined;
}

/**
 * Rejects a new call if the object's inbox is full. Calls from the lock holder, and from the invocations that the holder is
 * waiting for, are exempt, because the queue cannot advance until those invocations complete. A send from an exempt
 * invocation is queued. A call from an exempt invocation fails as a deadlock, or is queued if the caller is a Restate
 * handler. The journal limits bound how many inbox entries exempt invocations can add.
 */
export function refuseFullInbox(
  fold: Fold,
  { target, source }: Pick<Submission, "target" | "source">,
): Refusal | undefined {
  const { tables } = fold;
  if (target.kind !== "exclusive") return undefined;
  const object = tables.objects.get(objectKeyOf(target));
  const waiting = object?.inboxLength ?? 0;
  const { inboxMax } = tables.settings;
  if (waiting < inboxMax) return undefined;
  // The holder may be waiting for the sender through another partition, where this search cannot follow it.
  if (source.kind === "invocation" && tables.partitions.placement !== undefined) return undefined;
  const holder = object?.holder;
  if (source.kind === "invocation" && holder !== undefined && isBlockedBy(fold, holder, source.id))
    return undefined;
  return {
    code: "overloaded",
    message: inboxFullMessage(tables.settings, `${target.service}/${target.key}`, waiting),
  };
}
