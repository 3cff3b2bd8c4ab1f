/** Pauses an invocation for an operator, and resumes it on its own deployment or on another one. */
import { MessageType } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecords } from "../log-record.ts";
import type { Invocation } from "../rows.ts";
import { type ApplyContext, markPauseRequested } from "../rules/core/apply-context.ts";
import { recordInvocationEvent } from "../rules/core/invocation-events.ts";
import {
  rejectCompleted,
  rejectNoSuchCall,
  rejectRecord,
  rejectNotStarted,
  NO_OP_RESULT,
} from "../rules/core/rejections.ts";
import { bypassBreakerOnce } from "../rules/deployments/circuit-breaker.ts";
import { checkCanRunOnDeployment } from "../rules/deployments/deployments.ts";
import { pinInvocation } from "../rules/dispatch/attempt-start.ts";
import { startBackloggedCall } from "../rules/dispatch/backlog-drain.ts";
import { isInBacklog } from "../rules/dispatch/backlog.ts";
import { releaseSlot } from "../rules/dispatch/fair-scheduling.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { pinToRequestedDeployment } from "../rules/dispatch/undelivered-attempts.ts";
import { appendNotification } from "../rules/journal/journal.ts";
import { lacksOmittedResult, supplyOmittedResult } from "../rules/journal/supplied-results.ts";
import { resetFailureCounts, pauseInvocation } from "../rules/lifecycle/attempt-end.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Pauses an invocation and aborts its running attempt. Recorded results are kept. A step that was running will be executed
 * again. If an error has already paused the invocation, that error remains the cause of the pause.
 */
export function applyPauseRecord(context: ApplyContext, record: OperatorRecords["pause"]): ApplyOutcome {
  const { id } = record;
  const outcome = previewPauseRecord(context.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const row = context.tables.invocations.edit(id);
  if (row.status === "paused") {
    markPauseRequested(row);
    // From now on, a notification does not resume it.
    row.awaiting = undefined;
    return outcome;
  }
  if (row.status === "running")
    context.effects.push({ kind: "abort-attempt", id, attempt: row.attempt, reason: "paused" });
  pauseInvocation(context, row, "paused", "Paused by request");
  return outcome;
}

export function previewPauseRecord(tables: Tables, { id }: OperatorRecords["pause"]): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "paused")
    return isPausedByOperator(known) || !tables.hasBehavior("pauseAfterError")
      ? NO_OP_RESULT
      : { ok: true, detail: { wasPaused: true } };
  if (known.status === "completed") return rejectCompleted(id);
  return known.attempt === 0 && !isInBacklog(known)
    ? rejectNotStarted(known, "there is nothing to pause yet")
    : { ok: true };
}

/** Returns true if only an operator may resume the invocation. An error can still be the cause of the pause. */
export function isPausedByOperator(row: Readonly<Invocation>): boolean {
  return row.extras?.isPauseRequested === true || wasStoppedByPauseRequest(row);
}

/** Returns true if the cause of the current pause is an operator's request, and not an error. */
export function wasStoppedByPauseRequest({ status, events }: Readonly<Invocation>): boolean {
  return status === "paused" && events.findLast(({ kind }) => kind === "paused")?.code === "paused";
}

/** Starts an attempt now, for a paused, suspended or backing-off invocation. */
export function resumeInvocation(context: ApplyContext, record: OperatorRecords["resume"]): ApplyOutcome {
  const outcome = previewResume(context.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const { id, deployment } = record;
  const row = context.tables.invocations.edit(id);
  row.retryCount = 0;
  row.failuresSinceCommand = 0;
  row.lostAttempts = 0;
  if (deployment !== undefined && deployment !== row.deployment) {
    if (isInBacklog(row)) releaseSlot(context, row);
    pinInvocation(context, row, deployment);
  }
  if (deployment !== undefined) pinToRequestedDeployment(context, row);
  const message = deployment === undefined ? "Resumed" : `Resumed on ${deployment}`;
  recordInvocationEvent(context, row, "resumed", "resumed", message);
  if (isInBacklog(row)) {
    bypassBreakerOnce(context.tables, row.deployment ?? "");
    startBackloggedCall(context, row, deployment);
  } else startAttempt(context, row);
  return outcome;
}

export function previewResume(tables: Tables, { id, deployment }: OperatorRecords["resume"]): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "completed") return rejectCompleted(id);
  if (known.attempt === 0 && known.status !== "paused" && !isInBacklog(known))
    return rejectNotStarted(known, "it has not started");
  if (known.status === "ready" || known.status === "running") return keepDeployment(known, deployment);
  if (deployment === undefined) return { ok: true };
  return checkCanRunOnDeployment(tables, deployment, known) ?? { ok: true };
}

/** Resuming a ready or running invocation is a no-op. A request to resume it on a different deployment is rejected. */
function keepDeployment(
  { id, deployment: current }: Readonly<Invocation>,
  requested: string | undefined,
): ApplyOutcome {
  if (requested === undefined || requested === current) return NO_OP_RESULT;
  return rejectRecord(
    "invocation-runs-elsewhere",
    `The invocation ${id} is currently running on ${current}: pause it first, then resume it on ${requested}`,
  );
}

// Completes a step of a paused invocation with a result supplied by an operator.

/**
 * Records the operator's result for the step. The step's own result cannot race with it, because messages from a paused
 * invocation's attempts are rejected.
 */
export function completeStepManually(
  context: ApplyContext,
  record: OperatorRecords["complete-step"],
): ApplyOutcome {
  const outcome = previewCompleteStep(context.tables, record);
  if (!outcome.ok) return outcome;
  const { id, completionId, result, staysPaused } = record;
  const row = context.tables.invocations.edit(id);
  const isOpen = row.open.delete(completionId);
  // From now on only an operator can resume the invocation, as after a manual pause.
  row.awaiting = undefined;
  if (isOpen)
    appendNotification(context, row, { type: MessageType.RunCompletion, completionId, result }, "admin");
  else supplyOmittedResult(context, row, completionId, result);
  if (staysPaused) return outcome;
  resetFailureCounts(row);
  return resumeInvocation(context, { kind: "resume", id, deployment: undefined });
}

export function previewCompleteStep(
  tables: Tables,
  { id, completionId }: OperatorRecords["complete-step"],
): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "completed") return rejectCompleted(id);
  if (known.status !== "paused")
    return rejectRecord("invocation-not-paused", `The invocation ${id} is ${known.status}, not paused`);
  if (known.open.get(completionId)?.kind === "run" || lacksOmittedResult(tables, known, completionId))
    return { ok: true };
  return rejectRecord(
    "step-not-open",
    `The invocation ${id} has no open step with completion ID ${completionId}`,
  );
}
