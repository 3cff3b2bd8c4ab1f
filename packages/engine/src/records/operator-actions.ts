/**
 * Applies the records of operator actions. `preview` returns the outcome without changing anything, for dry runs. `apply`
 * performs the same check before it makes a change.
 */
import type { ApplyOutcome } from "../effect.ts";
import type { OperatorRecord, OperatorRecords, MoveInvocationRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import type { Tables } from "../tables/tables.ts";
import {
  abandonCalleeWait,
  cancelInvocation,
  killInvocation,
  previewAbandonCalls,
  previewCancel,
  previewKill,
} from "./cancel-kill.ts";
import { answerCommitQuestion, previewCommitAnswer } from "./commit-questions.ts";
import { previewManualStepOutcome, storeManualStepOutcome } from "./manual-step-outcome.ts";
import { previewMove } from "./move-invocation.ts";
import {
  completeStepManually,
  previewCompleteStep,
  applyPauseRecord,
  previewPauseRecord,
  previewResume,
  resumeInvocation,
} from "./pause-resume.ts";
import { previewPurge, purgeInvocation } from "./remove-invocations.ts";
import { previewReschedule, rescheduleInvocation } from "./reschedule.ts";
import { dryRunRestartRecord, applyRestartRecord } from "./restart.ts";

type Rule<Body> = {
  preview(tables: Tables, record: Body): ApplyOutcome;
  apply(context: ApplyContext, record: Body): ApplyOutcome;
};

const RULES: { readonly [Kind in keyof OperatorRecords]: Rule<OperatorRecords[Kind]> } = {
  cancel: {
    preview: (tables, { id }) => previewCancel(tables, id),
    apply: (context, { id }) => cancelInvocation(context, id),
  },
  kill: {
    preview: (tables, { id }) => previewKill(tables, id),
    apply: (context, { id }) => killInvocation(context, id),
  },
  pause: { preview: previewPauseRecord, apply: applyPauseRecord },
  resume: { preview: previewResume, apply: resumeInvocation },
  restart: { preview: dryRunRestartRecord, apply: applyRestartRecord },
  purge: { preview: previewPurge, apply: purgeInvocation },
  reschedule: {
    preview: (tables, { id }) => previewReschedule(tables, id),
    apply: (context, { id, startAt }) => rescheduleInvocation(context, id, startAt),
  },
  "complete-step": { preview: previewCompleteStep, apply: completeStepManually },
  "resolve-commit": { preview: previewCommitAnswer, apply: answerCommitQuestion },
  "abandon-calls": { preview: previewAbandonCalls, apply: abandonCalleeWait },
  "record-outcome": { preview: previewManualStepOutcome, apply: storeManualStepOutcome },
};

export function previewAdminAction(
  tables: Tables,
  record: OperatorRecord | MoveInvocationRecord,
): ApplyOutcome {
  if (record.kind === "move") return previewMove(tables, record);
  const rule: Rule<OperatorRecord> = RULES[record.kind];
  return rule.preview(tables, record);
}

export function applyAdminAction(context: ApplyContext, record: OperatorRecord): ApplyOutcome {
  const rule: Rule<OperatorRecord> = RULES[record.kind];
  return rule.apply(context, record);
}
