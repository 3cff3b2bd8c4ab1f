/** Resumes an invocation, on its own deployment or on another one. */
import type { Outcome } from "../effect.ts";
import type { ActionRecords } from "../record.ts";
import type { Invocation } from "../rows.ts";
import { pin } from "../rules/attempt-start.ts";
import { startFromBacklog } from "../rules/backlog-drain.ts";
import { isInBacklog } from "../rules/backlog.ts";
import { allowAttempt } from "../rules/breaker.ts";
import { refuseDeployment } from "../rules/deployments.ts";
import { addEvent, newEvent } from "../rules/events.ts";
import type { Fold } from "../rules/fold.ts";
import { releaseSlot } from "../rules/limit-turns.ts";
import { startAttempt } from "../rules/next-attempt.ts";
import { notFound, hasCompleted, notStarted } from "../rules/refusals.ts";
import { keepRequestedDeployment } from "../rules/unreached.ts";
import type { Tables } from "../tables/tables.ts";

/** Starts an attempt now, for a paused, suspended or backing-off invocation. */
export function resumeInvocation(fold: Fold, record: ActionRecords["resume"]): Outcome {
  const outcome = previewResume(fold.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const { id, deployment } = record;
  const row = fold.tables.invocations.edit(id);
  row.retryCount = 0;
  row.failuresSinceCommand = 0;
  row.lostAttempts = 0;
  if (deployment !== undefined && deployment !== row.deployment) {
    if (isInBacklog(row)) releaseSlot(fold, row);
    pin(fold, row, deployment);
  }
  if (deployment !== undefined) keepRequestedDeployment(fold, row);
  const message = deployment === undefined ? "Resumed" : `Resumed on ${deployment}`;
  addEvent(row, newEvent(fold, row, "resumed", "resumed", message));
  if (isInBacklog(row)) {
    allowAttempt(fold.tables, row.deployment ?? "");
    startFromBacklog(fold, row, deployment);
  } else startAttempt(fold, row);
  return outcome;
}

export function previewResume(tables: Tables, { id, deployment }: ActionRecords["resume"]): Outcome {
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "completed") return hasCompleted(id);
  if (known.attempt === 0 && known.status !== "paused" && !isInBacklog(known))
    return notStarted(known, "it has not started");
  if (known.status === "ready" || known.status === "running") return keepDeployment(known, deployment);
  if (deployment === undefined) return { ok: true };
  return refuseDeployment(tables, deployment, known) ?? { ok: true };
}

/** Resuming a ready or running invocation is a no-op. A request to resume it on a different deployment is rejected. */
function keepDeployment(
  { id, deployment: current }: Readonly<Invocation>,
  wanted: string | undefined,
): Outcome {
  if (wanted === undefined || wanted === current) return { ok: true, detail: { unchanged: true } };
  return {
    ok: false,
    code: "invocation-runs-elsewhere",
    message: `The invocation ${id} is currently running on ${current}: pause it first, then resume it on ${wanted}`,
  };
}
