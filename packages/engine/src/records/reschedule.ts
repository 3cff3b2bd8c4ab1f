/** Changes the start time of a delayed invocation. */
import type { Outcome } from "../effect.ts";
import { becomeDue } from "../rules/admission.ts";
import type { Fold } from "../rules/fold.ts";
import { notFound } from "../rules/refusals.ts";
import { notScheduledMessage } from "../rules/stored-messages.ts";
import { clearTimer, setTimer } from "../rules/timers.ts";
import type { Tables } from "../tables/tables.ts";

/** Sets a new start time. If `startAt` is 0 or in the past, the invocation starts immediately. */
export function rescheduleInvocation(fold: Fold, id: string, startAt: number): Outcome {
  const outcome = previewReschedule(fold.tables, id);
  if (!outcome.ok) return outcome;
  const row = fold.tables.invocations.edit(id);
  clearTimer(fold, row.timer);
  row.timer = "";
  row.modifiedAt = fold.at;
  row.scheduledAt = Math.max(startAt, fold.at);
  if (startAt > fold.at) row.timer = setTimer(fold, startAt, { kind: "start", id, completionId: 0 });
  else becomeDue(fold, row);
  return outcome;
}

export function previewReschedule(tables: Tables, id: string): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status !== "scheduled") {
    return {
      ok: false,
      code: known.status === "completed" ? "invocation-completed" : "invocation-not-scheduled",
      message: notScheduledMessage(tables.settings, id, known.status),
    };
  }
  return { ok: true };
}
