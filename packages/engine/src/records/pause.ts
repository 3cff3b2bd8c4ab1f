/** Pauses an invocation until an operator resumes it. */
import type { ApplyOutcome } from "../effect.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNotFound, rejectNotStarted, UNCHANGED } from "../rules/core/rejections.ts";
import { isInBacklog } from "../rules/dispatch/backlog.ts";
import { pauseInvocation } from "../rules/lifecycle/attempt-end.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Pauses an invocation and aborts its running attempt. Recorded results are kept. A step that was running will be executed
 * again.
 */
export function pauseRunning(context: ApplyContext, id: string): ApplyOutcome {
  const outcome = previewPause(context.tables, id);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const row = context.tables.invocations.edit(id);
  if (row.status === "running")
    context.effects.push({ kind: "abort-attempt", id, attempt: row.attempt, reason: "paused" });
  pauseInvocation(context, row, "paused", "Paused by request");
  return outcome;
}

export function previewPause(tables: Tables, id: string): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNotFound(id);
  if (known.status === "paused") return UNCHANGED;
  if (known.status === "completed") return rejectCompleted(id);
  return known.attempt === 0 && !isInBacklog(known)
    ? rejectNotStarted(known, "there is nothing to pause yet")
    : { ok: true };
}
