/** Names what a restart may get wrong although it follows the rules. A warning never changes the plan. See also `plan-doubts.ts`. */
import { firstLateSignalIndex, type RestartInheritance, type RestartRecord } from "@holdfast/engine";
import { FIRST_AWAKEABLE_INDEX, MessageType } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { callFailureOf, type JournalAnalysis } from "../journal/command-history.ts";
import { hasStepSucceeded, mayOverrideEffect, stepLabel, type Step } from "../journal/journal-step.ts";
import {
  callsBefore,
  describeOwnWrite,
  OLD_STATE,
  REPEATED_TIMEOUT,
  timedOutWaits,
  unknownStepsAfterRead,
} from "./plan-doubts.ts";
import { handlerOf } from "./plan-rows.ts";
import type { RestartDecisions } from "./restart-messages.ts";
import type { RestartStatePlan } from "./state-plan.ts";
import { undoneStepBefore, type RestartPlanContext } from "./step-decisions.ts";

/** Adds the warnings to the table. Returns them for the response's `reason`, where they also name the option to use. */
export function addRestartPlanWarnings(
  decisions: RestartDecisions,
  { read, rereads, expected }: RestartStatePlan,
  { state, seedId }: RestartInheritance,
  keptLater: ReadonlySet<Step>,
  { before, uuidWarning }: { readonly before: number; readonly uuidWarning: string | undefined },
): readonly string[] {
  const { history, cause, fates, horizon, choices, depth, messages } = decisions;
  // A repair asks about these cases instead.
  const unlessRepair = (warning: string | undefined): string | undefined =>
    choices.given.isRepair === true ? undefined : warning;
  const stale = [...keptLater].find(
    (step) =>
      ((mayOverrideEffect(step) && undoneStepBefore(decisions, step) === undefined) ||
        step.role === "repeatable") &&
      step.issuedAt > horizon &&
      step.index < cause.end,
  );
  const [unknown] = unknownStepsAfterRead(decisions, read);
  const [wait] = timedOutWaits(decisions, before, (step) => keptLater.has(step));
  const write = rereads ? state?.writes?.find(({ entry }) => expected.has(entry)) : undefined;
  const last = history.work
    .slice(0, cause.end)
    .findLast((step) => hasStepSucceeded(step) && "completionId" in step.command);
  const isExpired =
    cause.kind === "threw" &&
    last?.command.type === MessageType.Sleep &&
    last.issuedAt < horizon &&
    !messages.reopensTimeout;
  const isAllKept =
    depth === 0 &&
    !choices.runsRecordedWork &&
    !messages.reopensTimeout &&
    [...fates.values()].includes("keep");
  const aboutKept = [
    unlessRepair(stale && `${stepLabel(stale)} is kept, although it followed a step that runs again`),
    isAllKept
      ? `no recorded step runs again${cause.kind === "threw" ? ", so the handler may fail in the same way" : ""}`
      : undefined,
  ].filter((warning) => warning !== undefined);
  const others = [
    isExpired
      ? `the last sleep or timeout remains expired. To wait again, restart the invocation of ${handlerOf(history)} from command ${last.index - 1}`
      : undefined,
    unlessRepair(wait && `the wait for ${stepLabel(wait)} ${REPEATED_TIMEOUT}`),
    unlessRepair(unknown && `${stepLabel(unknown)} ${OLD_STATE}`),
    unlessRepair(write && describeOwnWrite(write.entry)),
    ...(seedId === undefined ? [] : [uuidWarning, missedSignalWarning(decisions)]),
  ].filter((warning) => warning !== undefined);
  for (const warning of [...others, ...aboutKept]) choices.table.addWarning(truncateForList(warning));
  return [...others, ...aboutKept.map((warning) => `${warning}. To repeat a step, use --repeat-step`)];
}

/** A failure from before the tenth edition has recorded no late signals, so the journal shows only that some may have been sent. */
function missedSignalWarning({ history: { row, work }, fates }: RestartPlanContext): string | undefined {
  if (firstLateSignalIndex(row) !== undefined) return undefined;
  const lastKept = work.findLast((step) => mayOverrideEffect(step) && fates.get(step) !== "repeat");
  const settled = [...row.settledSignals].filter((index) => index >= FIRST_AWAKEABLE_INDEX).length;
  const hasOpenAwakeable = lastKept !== undefined && callsBefore(lastKept, "awakeable") > settled;
  const usesSignals = work.some(({ command }) =>
    command.positions?.some(([key]) => key.startsWith("signal ")),
  );
  return hasOpenAwakeable || usesSignals
    ? "signals and awakeable results that arrived after the failure were not delivered. If any were sent, send them again after the restart"
    : undefined;
}

/**
 * Returns a warning if the handler failed after waiting for a promise, and no later failure or cancellation explains why. Its
 * code may have been fixed since, so such a restart is not rejected.
 */
export function keptPromiseResultWarning(
  history: JournalAnalysis,
  record: RestartRecord,
): string | undefined {
  const { row, steps, cancels, isEndedByHandler } = history;
  if (callFailureOf(row) === undefined || !isEndedByHandler || cancels.length > 0) return undefined;
  const promise = steps.findLast(({ command }) => command.type === MessageType.GetPromise);
  if (promise === undefined || record.result !== undefined) return undefined;
  const later = steps.filter(({ doneAt }, at) => at !== promise.index && doneAt > promise.at);
  if (later.some(({ failure }) => failure !== undefined)) return undefined;
  const consequence = "If that caused the failure, the restart fails again";
  if (promise.doneAt < Infinity)
    return `${stepLabel(promise)} keeps its outcome. ${consequence}: use a new workflow key`;
  const isKeptTimeout = (step: Step): boolean =>
    step.command.type === MessageType.Sleep &&
    hasStepSucceeded(step) &&
    step.doneAt > promise.at &&
    step.index <= record.fromCommand;
  return steps.some(isKeptTimeout)
    ? `the wait for ${stepLabel(promise)} remains expired. ${consequence}: restart from the beginning`
    : undefined;
}
