/** Names what a restart may get wrong although it follows the rules. A warning never changes the plan. */
import type { RestartInheritance, RestartRecord } from "@holdfast/engine";
import { FIRST_AWAKEABLE_INDEX, MessageType } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";
import { callFailureOf, type JournalAnalysis } from "../journal/command-history.ts";
import { hasStepSucceeded, mayOverrideEffect, stepLabel, type Step } from "../journal/journal-step.ts";
import { handlerOf } from "./plan-rows.ts";
import type { RestartStatePlan } from "./state-plan.ts";
import { undoneStepBefore, type RestartPlanContext } from "./step-decisions.ts";

/** Adds the warnings to the table. Returns them for the response's `reason`, where they also name the option to use. */
export function addRestartPlanWarnings(
  decisions: RestartPlanContext,
  { read, rereads, expected }: RestartStatePlan,
  { state, seedId }: RestartInheritance,
  keptLater: ReadonlySet<Step>,
  before: number,
): readonly string[] {
  const {
    history: { work },
    cause,
    fates,
    horizon,
    choices,
    depth,
  } = decisions;
  const stale = [...keptLater].find(
    (step) =>
      ((mayOverrideEffect(step) && undoneStepBefore(decisions, step) === undefined) ||
        step.role === "repeatable") &&
      step.issuedAt > horizon &&
      step.index < cause.end,
  );
  const unknown = work
    .slice(read?.index ?? Infinity)
    .find((step) => step.outcome === "unknown" && fates.get(step) === "retry");
  const write = rereads ? state?.writes?.find(({ entry }) => expected.has(entry)) : undefined;
  const last = work
    .slice(0, cause.end)
    .findLast((step) => hasStepSucceeded(step) && "completionId" in step.command);
  const isExpired =
    cause.kind === "threw" && last?.command.type === MessageType.Sleep && last.issuedAt < horizon;
  const isAllKept = depth === 0 && !choices.runsRecordedWork && [...fates.values()].includes("keep");
  const aboutKept = [
    stale && `${stepLabel(stale)} is kept, although it followed a step that runs again`,
    isAllKept
      ? `no recorded step runs again${cause.kind === "threw" ? ", so the handler may fail in the same way" : ""}`
      : undefined,
  ].filter((warning) => warning !== undefined);
  const others = [
    isExpired
      ? `the last sleep or timeout remains expired. To wait again, restart the invocation of ${handlerOf(decisions.history)} from command ${last.index - 1}`
      : undefined,
    repeatedTimeoutWarning(work.slice(0, cause.end), before, keptLater),
    unknown &&
      `${stepLabel(unknown)} may have taken effect with the old state, and keeps its idempotency key`,
    write &&
      `if state \`${write.entry}\` has changed, the value that the handler reads includes the original's write`,
    ...(seedId === undefined ? [] : [reusedUuidWarning(decisions), missedSignalWarning(decisions)]),
  ].filter((warning) => warning !== undefined);
  for (const warning of [...others, ...aboutKept]) choices.table.addWarning(truncateForList(warning));
  return [...others, ...aboutKept.map((warning) => `${warning}. To repeat a step, use --repeat-step`)];
}

/**
 * A timeout is a sleep that directly follows its wait. If the restart does not copy it, it starts again, and the wait can
 * then receive what arrived after the original had continued without it.
 */
function repeatedTimeoutWarning(
  work: readonly Step[],
  before: number,
  keptLater: ReadonlySet<Step>,
): string | undefined {
  const lastKeptAt = work.findLast((step) => keptLater.has(step))?.issuedAt ?? 0;
  const wait = work.find(({ command, doneAt }, index) => {
    const sleep = work[index + 1];
    return (
      (command.type === MessageType.RequestEvent || command.type === MessageType.GetPromise) &&
      sleep?.command.type === MessageType.Sleep &&
      sleep.index >= before &&
      sleep.doneAt < Math.min(doneAt, lastKeptAt)
    );
  });
  return (
    wait &&
    `the wait for ${stepLabel(wait)} had timed out, and starts again. If it now succeeds, the handler takes another path, but the work that followed the timeout stays in effect`
  );
}

/** A handler can transform a result, so only the order shows that a command does not depend on an undone step's result. */
export function warnOfComputedInputs(
  { again, cause, choices, undoneInCaller }: RestartPlanContext,
  keptLater: ReadonlySet<Step>,
  isOrdered: (step: Step) => boolean,
): void {
  let undoneResultAt = undoneInCaller === undefined ? Infinity : 0;
  for (const { outcome, isUndoUnknown, value, doneAt } of again)
    if ((outcome === "undone" || isUndoUnknown) && (value?.length ?? 0) > 0)
      undoneResultAt = Math.min(undoneResultAt, doneAt);
  for (const step of keptLater) {
    const followsResult = step.issuedAt > undoneResultAt && step.index < cause.end;
    if (!followsResult || step.role !== undefined || !mayOverrideEffect(step) || isOrdered(step)) continue;
    const warning = `${stepLabel(step)} is kept only if its input stays the same. If that input is computed from an undone step's result, it runs again, so first reverse its effect`;
    choices.table.addWarning(truncateForList(warning));
  }
}

/** Returns how often the handler had called a method of `ctx` when it issued the command. */
function callsBefore({ command }: Step, method: "uuid" | "awakeable"): number {
  return Number(command.positions?.find(([key]) => key === method)?.[1] ?? 0);
}

/** Only for a restart that inherits the seed. The journal shows that the handler had a UUID, but not which step used it. */
export function reusedUuidWarning({ history, fates }: RestartPlanContext): string | undefined {
  const undone = history.work.find(
    (step) => step.outcome === "undone" && fates.get(step) === "repeat" && callsBefore(step, "uuid") > 0,
  );
  return (
    undone &&
    `${stepLabel(undone)} was undone, and runs again with the same UUIDs. If its undo has cancelled one of them, restart from the beginning`
  );
}

/** A failed invocation accepts no signals and records none, so the journal shows only that some may have been sent. */
function missedSignalWarning({ history: { row, work }, fates }: RestartPlanContext): string | undefined {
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

/** Returns a warning if other code will replay the kept commands. The text is the same for all invocations of a bulk restart. */
export function otherDeploymentWarning(
  { row }: JournalAnalysis,
  { deployment, fromCommand }: RestartRecord,
  keptLater: ReadonlySet<Step> | undefined,
): string | undefined {
  const keepsCommands = fromCommand > 0 || (keptLater?.size ?? 0) > 0;
  if (!keepsCommands || row.deployment === undefined || row.deployment === deployment) return undefined;
  return `the original ran on deployment ${row.deployment}, but the restart runs on ${deployment}. If that code has different steps, the restart can stop with a journal mismatch. To choose the deployment, use the CLI option --on`;
}
