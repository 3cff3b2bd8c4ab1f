/** Completes a step of a paused invocation with a result supplied by an operator. */
import { MessageType } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { ActionRecords } from "../record.ts";
import { noteProgress } from "../rules/attempt-end.ts";
import type { Fold } from "../rules/fold.ts";
import { notify } from "../rules/journal.ts";
import { hasCompleted, notFound } from "../rules/refusals.ts";
import type { Tables } from "../tables/tables.ts";
import { resumeInvocation } from "./resume.ts";

/**
 * Records the operator's result for the step. The step's own result cannot race with it, because messages from a paused
 * invocation's attempts are rejected.
 */
export function completeStep(fold: Fold, record: ActionRecords["complete-step"]): Outcome {
  const outcome = previewCompleteStep(fold.tables, record);
  if (!outcome.ok) return outcome;
  const { id, completionId, result, staysPaused } = record;
  const row = fold.tables.invocations.edit(id);
  row.open.delete(completionId);
  // From now on only an operator can resume the invocation, as after a manual pause.
  row.awaiting = undefined;
  notify(fold, row, { type: MessageType.RunCompletion, completionId, result }, "admin");
  if (staysPaused) return outcome;
  noteProgress(row);
  return resumeInvocation(fold, { kind: "resume", id, deployment: undefined });
}

export function previewCompleteStep(
  tables: Tables,
  { id, completionId }: ActionRecords["complete-step"],
): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "completed") return hasCompleted(id);
  if (known.status !== "paused")
    return {
      ok: false,
      code: "invocation-not-paused",
      message: `The invocation ${id} is ${known.status}, not paused`,
    };
  if (known.open.get(completionId)?.kind === "run") return { ok: true };
  return {
    ok: false,
    code: "step-not-open",
    message: `The invocation ${id} has no open step with completion ID ${completionId}`,
  };
}
