/** Determines whether a restart can tell which of the original's commands a reissued command repeats. */
import type { PausableWork } from "@holdfast/engine";
import { MessageType, commandPayload, type RestartQuestion } from "@holdfast/protocol";

import { mayOverrideEffect, isStepDone, stepLabel, type Step } from "../journal/journal-step.ts";
import { tryParseExactJson } from "../values/json-edit.ts";
import { eachJsonScalar } from "./input-edit.ts";
import { stepBodyContainsId, idsChangedByRestart } from "./restart-point.ts";
import { answerFor, askOperator, type RestartPlanContext } from "./step-decisions.ts";
import { doubtRecognition } from "./step-doubts.ts";
import { hasEncryptedPayload, type SuppliedPayloads } from "./supplied-payloads.ts";

export type RestartCommandMatcher = {
  /** True if the command is recognized by its name and order. Otherwise, only its payload can identify it. */
  readonly isOrdered: (step: Step) => boolean;
  /** Asks if the restart could confuse the command with another one, or might not reach it. Returns false if it must run again. */
  readonly confirm: (step: Step) => boolean;
  /** True if a clock read or a repeatable step must keep its result, because it can determine which commands follow. */
  readonly isFixed: (step: Step) => boolean;
  /** True if the handler must reach this step before any step that the original did not have. */
  readonly isExpected: (step: Step) => boolean;
  /** Has the encrypted payloads that `confirm` has relied on. */
  readonly payloads: SuppliedPayloads;
};

/** A shorter value appears within other values by chance. With more values, every payload counts as containing one. */
const [OLD_LENGTH_MIN, OLD_VALUES_MAX] = [3, 1_000];

function scalarsOf(values: ReadonlyArray<Uint8Array | undefined>): string[] {
  return values.flatMap((value) =>
    value === undefined ? [] : [...eachJsonScalar(tryParseExactJson(value))],
  );
}

/**
 * Returns a test for payloads that may contain one of these results. A match only leads to a question. All ciphertexts share a
 * marker, so every encrypted payload matches an encrypted result.
 */
function payloadTest(replaced: readonly Step[]): (step: Step) => boolean {
  const all = new Set(scalarsOf(replaced.map(({ value }) => value)));
  const long = [...all].filter(({ length }) => length >= OLD_LENGTH_MIN);
  const isOld = (value: string): boolean =>
    all.has(value) || long.length > OLD_VALUES_MAX || long.some((old) => value.includes(old));
  return ({ command }) => scalarsOf(commandPayload(command)).some(isOld);
}

/** `before` is the index of the first reissued command, and `reread` that of the first read that may return a new value. */
export function* createRestartCommandMatcher(
  decisions: RestartPlanContext,
  payloads: SuppliedPayloads,
  before: number,
  reread = Infinity,
): PausableWork<RestartCommandMatcher> {
  const { cause, history, fates, again, horizon, edit, canKeep, isRedeployed, depth } = decisions;
  const tail = history.work.slice(before);
  const { raced, counts } = yield* concurrencyOf(decisions);
  const racedNames = new Set([...raced].map(stepLabel));
  const hasNamesake = (step: Step): boolean => (counts.get(stepLabel(step)) ?? 1) > 1;
  const isOrdered = (step: Step): boolean => {
    const isRaced = racedNames.has(stepLabel(step));
    const mayMove = hasNamesake(step) && (isRaced || step.index >= cause.end);
    if (step.role !== undefined) return !mayMove;
    // A concurrent branch can reach a namesake that the original never issued, and new state can change the items of a loop.
    const mayBeReplaced =
      (isRaced && fates.get(step) === "keep") || (hasNamesake(step) && step.index > reread);
    return !mayMove && (!mayBeReplaced || edit !== undefined) && step.index < cause.end;
  };
  const isDependent = (step: Step): boolean =>
    step.index < cause.end &&
    (fates.get(step) ?? "repeat") !== "repeat" &&
    step.role !== "repeatable" &&
    (hasNamesake(step) || !isOrdered(step));
  const lastDependent = tail.findLast(isDependent)?.index ?? 0;
  const replaced = [...again, ...tail.filter(({ role }) => role === "clock" && !canKeep)];
  const mayChangePayload = payloadTest(replaced);
  const isKeptAction = (step: Step): boolean =>
    mayOverrideEffect(step) && isStepDone(step) && fates.get(step) === "keep";
  const afterRace = firstAfterRace(tail);
  const contingent = tail.find(
    (step) => step.index >= afterRace && step.index < cause.end && isKeptAction(step),
  );
  // Without a failed step, the journal does not show where the error handling began. A callee may receive another input.
  const isSamePath = !isRedeployed && edit === undefined && depth === 0 && cause.kind !== "threw";
  const isReissued = ({ index, issuedAt }: Step): boolean =>
    isSamePath && issuedAt < horizon && index < Math.min(cause.end, reread, afterRace);
  const confirm = (step: Step): boolean => {
    const keeps = keepQuestion(decisions, step);
    if (step === contingent && !keeps("cannot-keep", "it followed a race that may now have another winner"))
      return false;
    if (isOrdered(step)) return true;
    const isSingleAfterFailure = step.index >= cause.end && !hasNamesake(step);
    if (!isSingleAfterFailure && (step.role !== undefined || edit !== undefined))
      return keeps("cannot-keep", "it cannot be distinguished from others with the same name", ["rerun"]);
    const isEncrypted = hasEncryptedPayload(step);
    // The engine recognizes a call regardless of its caller's IDs, but the SDK compares the whole payload of other commands.
    const mayChange =
      !isSingleAfterFailure &&
      (isRedeployed ||
        mayChangePayload(step) ||
        (step.callee === undefined &&
          (isEncrypted || stepBodyContainsId(step, idsChangedByRestart(history.row)))));
    if (!isEncrypted) return !mayChange || keepsChangedInput(decisions, step);
    return confirmEncrypted(decisions, step, payloads, { mayChange, isReissued: isReissued(step) });
  };
  const isFixed = ({ index, issuedAt, role }: Step): boolean =>
    canKeep && ((issuedAt < horizon && (role === "clock" || index < reread)) || index < lastDependent);
  const firstOpen =
    [...fates].find(([step, decision]) => !isStepDone(step) && decision !== "keep")?.[0].index ?? cause.end;
  const isPathKnown = raced.size === 0 && edit === undefined && afterRace === Infinity;
  const isExpected = (step: Step): boolean =>
    isPathKnown &&
    step.role !== undefined &&
    isKeptAction(step) &&
    step.index < Math.min(firstOpen, cause.end, reread);
  return { isOrdered, confirm, isFixed, isExpected, payloads };
}

/** Returns a function that asks about a command, and returns true if it is kept. */
function keepQuestion(
  decisions: RestartPlanContext,
  step: Step,
): (kind: RestartQuestion["kind"], why: string, answers?: RestartQuestion["answers"]) => boolean {
  return (kind, why, answers) =>
    askOperator(decisions, step, kind, `${stepLabel(step)} may have taken effect, and ${why}`, answers) ===
    "keep";
}

function keepsChangedInput(decisions: RestartPlanContext, step: Step, risk?: string): boolean {
  const source = decisions.isRedeployed ? "the deployment" : "a new result or ID";
  const why = risk ?? `only its input identifies it, which may change with ${source}`;
  return keepQuestion(decisions, step)("changed-input", why);
}

/**
 * Release 0.6 accepted "keep" for a command that the SDK cannot compare, which is correct if the handler does not reach it again. The
 * plan therefore rejects that answer only if `isReissued`: the handler is certain to issue the command again.
 */
function confirmEncrypted(
  decisions: RestartPlanContext,
  step: Step,
  payloads: SuppliedPayloads,
  { mayChange, isReissued }: { readonly mayChange: boolean; readonly isReissued: boolean },
): boolean {
  const blocker = payloads.blocker(step);
  // Only the input of a call has the same ciphertext each time, until the current key changes.
  const risk =
    step.callee !== undefined || blocker === undefined
      ? undefined
      : `the restart cannot recognize it, because ${blocker}`;
  if (risk !== undefined && isReissued) return keepQuestion(decisions, step)("cannot-keep", risk, ["rerun"]);
  // For a failed call, "keep" would also keep the failure, which only new code can handle.
  const wouldFailAgain = step.failure !== undefined && !isStepDone(step) && !decisions.isRedeployed;
  const isAsked = mayChange && !wouldFailAgain;
  if (
    isAsked ? !keepsChangedInput(decisions, step, risk) : mayChange && answerFor(decisions, step) === "rerun"
  )
    return false;
  payloads.supplyOrDoubt(step, decisions);
  const clause = "is recognized by its encrypted input. If that contains a new result or ID, it runs again";
  if (!isAsked && blocker === undefined) doubtRecognition(decisions, step, "computed-input", clause);
  return true;
}

/** Finds the commands that depend on results that can arrive in a different order, and counts the commands of each name. */
function* concurrencyOf({ history, fates }: RestartPlanContext): PausableWork<{
  readonly raced: ReadonlySet<Step>;
  readonly counts: ReadonlyMap<string, number>;
}> {
  const raced = new Set<Step>();
  const counts = new Map<string, number>();
  let [round, busyUntil, busyBefore] = [0, 0, 0];
  for (const step of history.work) {
    yield 1;
    if (step.issuedAt > round) [round, busyBefore] = [step.issuedAt, busyUntil];
    if (fates.has(step) || isFinishedSleep(step)) busyUntil = Math.max(busyUntil, step.doneAt);
    if (!fates.has(step)) continue;
    if (busyBefore > step.issuedAt) raced.add(step);
    counts.set(stepLabel(step), (counts.get(stepLabel(step)) ?? 0) + 1);
  }
  return { raced, counts };
}

function isFinishedSleep(step: Step): boolean {
  return step.command.type === MessageType.Sleep && isStepDone(step);
}

/** Returns the index of the first command that followed a timeout: a sleep that won a recorded race, or left a step unfinished. */
function firstAfterRace(tail: readonly Step[]): number {
  const sleeps = new Map(tail.filter(isFinishedSleep).map((sleep) => [sleep.doneAt + 0.5, sleep]));
  const unfinished = new Set(
    tail
      .filter((step) => mayOverrideEffect(step) && step.doneAt === Infinity)
      .map(({ issuedAt }) => issuedAt),
  );
  const next = tail.find(({ issuedAt, command }) => {
    const sleep = sleeps.get(issuedAt);
    return (
      sleep !== undefined &&
      (unfinished.has(sleep.issuedAt) || command.positions?.some(([key]) => key === "race") === true)
    );
  });
  return next?.index ?? Infinity;
}
