/**
 * Finds the work that a finished plan may repeat, skip or give an outdated value. A repair asks about each case. A restart warns,
 * for most kinds only about the first case, in `plan-warnings.ts`.
 */
import type { RestartStateBasis } from "@holdfast/engine";
import { MessageType } from "@holdfast/protocol";

import { keepOrRerunStepName, mayOverrideEffect, stepLabel, type Step } from "../journal/journal-step.ts";
import type { RestartStatePlan } from "./state-plan.ts";
import type { RestartPlanContext } from "./step-decisions.ts";
import { doubtOutdatedResult, doubtRecognition, raiseDoubt, sharedLabel } from "./step-doubts.ts";

export const OLD_STATE = "may have taken effect with the old state, and keeps its idempotency key";
export const REPEATED_TIMEOUT =
  "had timed out, and starts again. If it now succeeds, the handler takes another path, but the work that followed the timeout stays in effect";

/** A handler can transform a result, so only the order shows that a command does not depend on an undone step's result. */
export function doubtComputedInputs(
  decisions: RestartPlanContext,
  keptLater: ReadonlySet<Step>,
  isOrdered: (step: Step) => boolean,
): void {
  const { again, cause, undoneInCaller } = decisions;
  let undoneResultAt = undoneInCaller === undefined ? Infinity : 0;
  for (const { outcome, isUndoUnknown, value, doneAt } of again)
    if ((outcome === "undone" || isUndoUnknown) && (value?.length ?? 0) > 0)
      undoneResultAt = Math.min(undoneResultAt, doneAt);
  const clause =
    "is kept only if its input stays the same. If that input is computed from an undone step's result, it runs again, so first reverse its effect";
  for (const step of keptLater) {
    const followsResult = step.issuedAt > undoneResultAt && step.index < cause.end;
    if (followsResult && step.role === undefined && mayOverrideEffect(step) && !isOrdered(step))
      doubtRecognition(decisions, step, "computed-input", clause);
  }
}

/** Covers the kept reads that followed a new result, and the timeouts that kept work followed. */
export function doubtKeptWork(
  decisions: RestartPlanContext,
  keptLater: ReadonlySet<Step>,
  before: number,
): void {
  let newResultAt = Infinity;
  for (const { role, doneAt } of decisions.again)
    if (role !== "ticket") newResultAt = Math.min(newResultAt, doneAt);
  for (const step of keptLater)
    if (step.role === "repeatable" && step.issuedAt > newResultAt && step.index < decisions.cause.end)
      doubtOutdatedResult(decisions, step);
  const isKeptWork = (step: Step): boolean =>
    keptLater.has(step) && keepOrRerunStepName(step) !== undefined && step.role !== "repeatable";
  for (const wait of timedOutWaits(decisions, before, isKeptWork)) {
    const about = `wait for ${stepLabel(wait)}`;
    const reason = `the ${about} ${REPEATED_TIMEOUT}`;
    raiseDoubt(decisions, wait, { kind: "repeated-timeout", reason }, about.replaceAll("`", ""));
  }
}

/**
 * A timeout is a sleep that directly follows its wait. If the restart does not copy it, it starts again, and the wait can
 * then receive what arrived after the original had continued without it.
 */
export function timedOutWaits(
  { history, cause }: RestartPlanContext,
  before: number,
  isKept: (step: Step) => boolean,
): readonly Step[] {
  const work = history.work.slice(0, cause.end);
  const lastKeptAt = work.findLast(isKept)?.issuedAt ?? 0;
  return work.filter(({ command, doneAt }, index) => {
    const sleep = work[index + 1];
    return (
      (command.type === MessageType.RequestEvent || command.type === MessageType.GetPromise) &&
      sleep?.command.type === MessageType.Sleep &&
      sleep.index >= before &&
      sleep.doneAt < Math.min(doneAt, lastKeptAt)
    );
  });
}

/** Covers the state that the handler reads again. */
export function doubtState(
  decisions: RestartPlanContext,
  { read, rereads, expected, uses, mayChange }: RestartStatePlan,
  inherited: RestartStateBasis | undefined,
): void {
  for (const step of unknownStepsAfterRead(decisions, read).filter(mayOverrideEffect))
    raiseDoubt(decisions, step, { kind: "old-state", reason: `${sharedLabel(step)} ${OLD_STATE}` });
  for (const entry of new Set(rereads ? inherited?.writes?.map((write) => write.entry) : [])) {
    const [first] = uses.get(entry) ?? decisions.history.work;
    if (first !== undefined && expected.has(entry) && mayChange(entry))
      raiseDoubt(decisions, first, { kind: "own-write", reason: describeOwnWrite(entry) }, `state ${entry}`);
  }
}

export function unknownStepsAfterRead(
  { history, fates }: RestartPlanContext,
  read: Step | undefined,
): readonly Step[] {
  return history.work
    .slice(read?.index ?? Infinity)
    .filter((step) => step.outcome === "unknown" && fates.get(step) === "retry");
}

export function describeOwnWrite(entry: string): string {
  return `if state \`${entry}\` has changed, the value that the handler reads includes the original's write`;
}

/** Returns how often the handler had called a method of `ctx` when it issued the command. */
export function callsBefore({ command }: Step, method: "uuid" | "random" | "awakeable"): number {
  return Number(command.positions?.find(([key]) => key === method)?.[1] ?? 0);
}
