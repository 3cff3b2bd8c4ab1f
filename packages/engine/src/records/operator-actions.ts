/**
 * Applies the records of operator actions. `preview` returns the outcome without changing anything, for dry runs. `apply`
 * performs the same check before it makes a change.
 */
import type { ApplyOutcome } from "../effect.ts";
import type { ActionRecord, ActionRecords, MoveRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import type { Tables } from "../tables/tables.ts";
import {
  abandonCalls,
  cancelInvocation,
  killInvocation,
  previewAbandonCalls,
  previewCancel,
  previewKill,
} from "./cancel-kill.ts";
import { previewMove } from "./move-invocation.ts";
import {
  completeStep,
  previewCompleteStep,
  pauseRunning,
  previewPause,
  previewResume,
  resumeInvocation,
} from "./pause-resume.ts";
import { previewPurge, purgeInvocation } from "./remove-invocations.ts";
import { previewReschedule, rescheduleInvocation } from "./reschedule.ts";
import { previewRestart, restartInvocation } from "./restart.ts";
import { previewStepOutcome, storeStepOutcome } from "./store-step-outcome.ts";

type Rule<Body> = {
  preview(tables: Tables, record: Body): ApplyOutcome;
  apply(context: ApplyContext, record: Body): ApplyOutcome;
};

const RULES: { readonly [Kind in keyof ActionRecords]: Rule<ActionRecords[Kind]> } = {
  cancel: {
    preview: (tables, { id }) => previewCancel(tables, id),
    apply: (context, { id }) => cancelInvocation(context, id),
  },
  kill: {
    preview: (tables, { id }) => previewKill(tables, id),
    apply: (context, { id }) => killInvocation(context, id),
  },
  pause: { preview: previewPause, apply: pauseRunning },
  resume: { preview: previewResume, apply: resumeInvocation },
  restart: { preview: previewRestart, apply: restartInvocation },
  purge: { preview: previewPurge, apply: purgeInvocation },
  reschedule: {
    preview: (tables, { id }) => previewReschedule(tables, id),
    apply: (context, { id, startAt }) => rescheduleInvocation(context, id, startAt),
  },
  "complete-step": { preview: previewCompleteStep, apply: completeStep },
  "abandon-calls": { preview: previewAbandonCalls, apply: abandonCalls },
  "record-outcome": { preview: previewStepOutcome, apply: storeStepOutcome },
};

export function previewRecord(tables: Tables, record: ActionRecord | MoveRecord): ApplyOutcome {
  if (record.kind === "move") return previewMove(tables, record);
  const rule: Rule<ActionRecord> = RULES[record.kind];
  return rule.preview(tables, record);
}

export function applyAction(context: ApplyContext, record: ActionRecord): ApplyOutcome {
  const rule: Rule<ActionRecord> = RULES[record.kind];
  return rule.apply(context, record);
}
