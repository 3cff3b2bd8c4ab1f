/**
 * Binds an invocation to a deployment whose code has judged its journal. The verdict holds for that journal and that code. If either
 * has changed since, or an attempt runs that could still add to the journal, nothing happens.
 */
import type { Outcome } from "../effect.ts";
import type { MoveRecord } from "../record.ts";
import { pin } from "../rules/attempt-start.ts";
import { refuseDeployment } from "../rules/deployments.ts";
import type { Fold } from "../rules/fold.ts";
import { hasCompleted, notFound } from "../rules/refusals.ts";
import { resumeInvocation } from "./resume.ts";

export function moveInvocation(fold: Fold, record: MoveRecord): Outcome {
  const { tables } = fold;
  const { id, deployment } = record;
  const known = tables.invocations.get(id);
  if (known === undefined) return notFound(id);
  if (known.status === "completed") return hasCompleted(id);
  const refusal = refuseDeployment(tables, deployment, known);
  if (refusal !== undefined) return refusal;
  const isAsJudged =
    known.journalLength === record.journalLength &&
    tables.deployments.get(deployment)?.revisions[known.target.service] === record.revision;
  if (!isAsJudged || known.status === "running") return { ok: true, detail: { unchanged: true } };
  // A suspended one gets an attempt too, because the new code may wait for more than the old one did.
  const starts =
    known.status === "suspended" ||
    known.status === "backing-off" ||
    (known.status === "paused" && record.resumes);
  if (starts) return resumeInvocation(fold, { kind: "resume", id, deployment });
  if (known.deployment === deployment) return { ok: true, detail: { unchanged: true } };
  const row = tables.invocations.edit(id);
  pin(fold, row, deployment);
  return { ok: true };
}
