/** Changes the start time of a delayed invocation. */
import type { ApplyOutcome } from "../effect.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectNoSuchCall, rejectRecord } from "../rules/core/rejections.ts";
import { clearTimer, setTimer } from "../rules/core/timers.ts";
import { notScheduledText } from "../rules/core/versioned-error-texts.ts";
import { startDueInvocation } from "../rules/lifecycle/admission.ts";
import type { Tables } from "../tables/tables.ts";

/** Sets a new start time. If `startAt` is 0 or in the past, the invocation starts immediately. */
export function rescheduleInvocation(context: ApplyContext, id: string, startAt: number): ApplyOutcome {
  const outcome = previewReschedule(context.tables, id);
  if (!outcome.ok) return outcome;
  const row = context.tables.invocations.edit(id);
  clearTimer(context, row.timer);
  row.timer = "";
  row.modifiedAt = context.at;
  row.scheduledAt = Math.max(startAt, context.at);
  if (startAt > context.at) row.timer = setTimer(context, startAt, "start", id);
  else startDueInvocation(context, row);
  return outcome;
}

export function previewReschedule(tables: Tables, id: string): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "scheduled") return { ok: true };
  const code = known.status === "completed" ? "invocation-completed" : "invocation-not-scheduled";
  return rejectRecord(code, notScheduledText(tables.settings, id, known.status));
}
