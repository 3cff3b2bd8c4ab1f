/**
 * Pins an invocation to a deployment against which its journal was replay-checked. The verdict is valid only for that
 * journal and that code. The move does nothing if the journal or the code has changed since the check, or if a running
 * attempt could still append to the journal.
 */
import type { ApplyOutcome } from "../effect.ts";
import type { MoveInvocationRecord } from "../log-record.ts";
import type { Invocation } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectCompleted, rejectNoSuchCall, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { checkCanRunOnDeployment } from "../rules/deployments/deployments.ts";
import { pinInvocation } from "../rules/dispatch/attempt-start.ts";
import { isInBacklog } from "../rules/dispatch/backlog.ts";
import { releaseSlot } from "../rules/dispatch/fair-scheduling.ts";
import { startAttempt } from "../rules/dispatch/next-attempt.ts";
import { pinToRequestedDeployment } from "../rules/dispatch/undelivered-attempts.ts";
import type { Tables } from "../tables/tables.ts";
import { resumeInvocation } from "./pause-resume.ts";

export function moveInvocation(context: ApplyContext, record: MoveInvocationRecord): ApplyOutcome {
  const outcome = previewMove(context.tables, record);
  if (!outcome.ok || outcome.detail?.unchanged === true) return outcome;
  const { id, deployment } = record;
  const row = context.tables.invocations.edit(id);
  if (startsAttempt(row, record)) return resumeInvocation(context, { kind: "resume", id, deployment });
  // Each deployment has its own queues in the backlog.
  const changesQueue = isInBacklog(row);
  if (changesQueue) releaseSlot(context, row);
  pinInvocation(context, row, deployment);
  pinToRequestedDeployment(context, row);
  if (changesQueue) startAttempt(context, row);
  return outcome;
}

export function previewMove(tables: Tables, record: MoveInvocationRecord): ApplyOutcome {
  const { id, deployment } = record;
  const known = tables.invocations.get(id);
  if (known === undefined) return rejectNoSuchCall(id);
  if (known.status === "completed") return rejectCompleted(id);
  const rejection = checkCanRunOnDeployment(tables, deployment, known);
  if (rejection !== undefined) return rejection;
  // While a restart is copying the journal, the verdict covers only a part of it.
  const isAsChecked =
    known.extras?.partial === undefined &&
    known.journalLength === record.journalLength &&
    tables.deployments.get(deployment)?.revisions[known.target.service] === record.revision;
  const changes =
    isAsChecked &&
    known.status !== "running" &&
    (startsAttempt(known, record) || known.deployment !== deployment);
  return changes ? { ok: true } : NO_OP_RESULT;
}

/**
 * Returns true if the move starts a new attempt. This includes a suspended invocation, because the new code may wait for
 * more notifications than the old code did.
 */
function startsAttempt({ status }: Readonly<Invocation>, { resumes }: MoveInvocationRecord): boolean {
  return status === "suspended" || status === "backing-off" || (status === "paused" && resumes);
}
