/**
 * Applies the records of operator actions. `preview` returns the outcome without changing anything, for dry runs. `apply`
 * performs the same check before it makes a change.
 */
import type { Outcome } from "../effect.ts";
import type { ActionRecord, ActionRecords, MoveRecord } from "../record.ts";
import type { Fold } from "../rules/fold.ts";
import type { Tables } from "../tables/tables.ts";
import { abandonCalls, previewAbandonCalls } from "./abandon-calls.ts";
import { cancelInvocation, previewCancel } from "./cancel.ts";
import { completeStep, previewCompleteStep } from "./complete-step.ts";
import { killInvocation, previewKill } from "./kill.ts";
import { previewMove } from "./move.ts";
import { pauseRunning, previewPause } from "./pause.ts";
import { previewPurge, purgeInvocation } from "./purge.ts";
import { previewStoreOutcome, storeOutcome } from "./record-outcome.ts";
import { previewReschedule, rescheduleInvocation } from "./reschedule.ts";
import { previewRestart, restartInvocation } from "./restart.ts";
import { previewResume, resumeInvocation } from "./resume.ts";

type Rule<Body> = {
  preview(tables: Tables, record: Body): Outcome;
  apply(fold: Fold, record: Body): Outcome;
};

const RULES: { readonly [Kind in keyof ActionRecords]: Rule<ActionRecords[Kind]> } = {
  cancel: {
    preview: (tables, { id }) => previewCancel(tables, id),
    apply: (fold, { id }) => cancelInvocation(fold, id),
  },
  kill: {
    preview: (tables, { id }) => previewKill(tables, id),
    apply: (fold, { id }) => killInvocation(fold, id),
  },
  pause: {
    preview: (tables, { id }) => previewPause(tables, id),
    apply: (fold, { id }) => pauseRunning(fold, id),
  },
  resume: { preview: previewResume, apply: resumeInvocation },
  restart: { preview: previewRestart, apply: restartInvocation },
  purge: { preview: previewPurge, apply: purgeInvocation },
  reschedule: {
    preview: (tables, { id }) => previewReschedule(tables, id),
    apply: (fold, { id, startAt }) => rescheduleInvocation(fold, id, startAt),
  },
  "complete-step": { preview: previewCompleteStep, apply: completeStep },
  "abandon-calls": { preview: previewAbandonCalls, apply: abandonCalls },
  "record-outcome": { preview: previewStoreOutcome, apply: storeOutcome },
};

export function previewRecord(tables: Tables, record: ActionRecord | MoveRecord): Outcome {
  if (record.kind === "move") return previewMove(tables, record);
  const rule: Rule<ActionRecord> = RULES[record.kind];
  return rule.preview(tables, record);
}

export function applyAction(fold: Fold, record: ActionRecord): Outcome {
  const rule: Rule<ActionRecord> = RULES[record.kind];
  return rule.apply(fold, record);
}
