/** Completes a step of a paused invocation with a result supplied by an operator. */
import { MessageType } from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { ActionRecords } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNotFound, rejectRecord } from "../rules/core/rejections.ts";
import { appendNotification } from "../rules/journal/journal.ts";
import { resetFailureCounts } from "../rules/lifecycle/attempt-end.ts";
import type { Tables } from "../tables/tables.ts";
import { resumeInvocation } from "./pause-resume.ts";

/**
 * Records the operator's result for the step. The step's own result cannot race with it, because messages from a paused
 * invocation's attempts are rejected.
 */
export function completeStep(context: ApplyContext, record: ActionRecords["complete-step"]): ApplyOutcome {
  const outcome = previewCompleteStep(context.tables, record);
  if (!outcome.ok) return outcome;
  const { id, completionId, result, staysPaused } = record;
  const row = context.tables.invocations.edit(id);
  row.open.delete(completionId);
  // From now on only an operator can resume the invocation, as after a manual pause.
  row.awaiting = undefined;
  appendNotification(context, row, { type: MessageType.RunCompletion, completionId, result }, "admin");
  if (staysPaused) return outcome;
  resetFailureCounts(row);
  return resumeInvocation(context, { kind: "resume", id, deployment: undefined });
}

export function previewCompleteStep(
  tables: Tables,
  { id, completionId }: ActionRecords["complete-step"],
): ApplyOutcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNotFound(id);
  if (known.status === "completed") return rejectCompleted(id);
  if (known.status !== "paused")
    return rejectRecord("invocation-not-paused", `The invocation ${id} is ${known.status}, not paused`);
  if (known.open.get(completionId)?.kind === "run") return { ok: true };
  return rejectRecord(
    "step-not-open",
    `The invocation ${id} has no open step with completion ID ${completionId}`,
  );
}
