/** Pauses an invocation until an operator resumes it. */
import type { Outcome } from "../effect.ts";
import { pauseInvocation } from "../rules/attempt-end.ts";
import { isInBacklog } from "../rules/backlog.ts";
import type { Fold } from "../rules/fold.ts";
import { notFound, hasCompleted, notStarted } from "../rules/refusals.ts";
import type { Tables } from "../tables/tables.ts";

/**
 * Pauses an invocation and aborts its running attempt. Recorded results are kept. A step that was running will be executed
 * again.
 */
export function pauseRunning(fold: Fold, id: string): Outcome {
  const outcome = previewPause(fold.tables, id);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const row = fold.tables.invocations.edit(id);
  if (row.status === "running")
    fold.effects.push({ kind: "abort-attempt", id, attempt: row.attempt, reason: "paused" });
  pauseInvocation(fold, row, "paused", "Paused by request");
  return outcome;
}

export function previewPause(tables: Tables, id: string): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "paused") return { ok: true, detail: { unchanged: true } };
  if (known.status === "completed") return hasCompleted(id);
  return known.attempt === 0 && !isInBacklog(known)
    ? notStarted(known, "there is nothing to pause yet")
    : { ok: true };
}
