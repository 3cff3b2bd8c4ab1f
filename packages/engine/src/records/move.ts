/**
 * Pins an invocation to a deployment against which its journal was replay-checked. The verdict is valid only for that
 * journal and that code. The move does nothing if the journal or the code has changed since the check, or if a running
 * attempt could still append to the journal.
 */
import type { Outcome } from "../effect.ts";
import type { MoveRecord } from "../record.ts";
import type { Invocation } from "../rows.ts";
import { pin } from "../rules/attempt-start.ts";
import { isInBacklog } from "../rules/backlog.ts";
import { refuseDeployment } from "../rules/deployments.ts";
import type { Fold } from "../rules/fold.ts";
import { releaseSlot } from "../rules/limit-turns.ts";
import { startAttempt } from "../rules/next-attempt.ts";
import { hasCompleted, notFound } from "../rules/refusals.ts";
import { keepRequestedDeployment } from "../rules/unreached.ts";
import type { Tables } from "../tables/tables.ts";
import { resumeInvocation } from "./resume.ts";

export function moveInvocation(fold: Fold, record: MoveRecord): Outcome {
  const outcome = previewMove(fold.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const { id, deployment } = record;
  const row = fold.tables.invocations.edit(id);
  if (starts(row, record)) return resumeInvocation(fold, { kind: "resume", id, deployment });
  // Each deployment has its own queues in the backlog.
  const changesQueue = isInBacklog(row);
  if (changesQueue) releaseSlot(fold, row);
  pin(fold, row, deployment);
  keepRequestedDeployment(fold, row);
  if (changesQueue) startAttempt(fold, row);
  return outcome;
}

export function previewMove(tables: Tables, record: MoveRecord): Outcome {
  const { id, deployment } = record;
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "completed") return hasCompleted(id);
  const refusal = refuseDeployment(tables, deployment, known);
  if (refusal !== undefined) return refusal;
  // While a restart is copying the journal, the verdict covers only a part of it.
  const isAsJudged =
    known.extras?.partial === undefined &&
    known.journalLength === record.journalLength &&
    tables.deployments.get(deployment)?.revisions[known.target.service] === record.revision;
  const changes =
    isAsJudged && known.status !== "running" && (starts(known, record) || known.deployment !== deployment);
  return changes ? { ok: true } : { ok: true, detail: { unchanged: true } };
}

/**
 * Returns true if the move starts a new attempt. This includes a suspended invocation, because the new code may wait for
 * more notifications than the old code did.
 */
function starts({ status }: Readonly<Invocation>, { resumes }: MoveRecord): boolean {
  return status === "suspended" || status === "backing-off" || (status === "paused" && resumes);
}
