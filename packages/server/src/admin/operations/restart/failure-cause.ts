/**
 * Finds the failures that ended an invocation, and the commands that followed them. The journal does not show whether such a
 * command reported the failure, replaced the failed step, or reversed an earlier one. `step-decisions.ts` asks the operator.
 */
import { hasTimedOut, wasTerminated, type PausableWork } from "@holdfast/engine";

import type { JournalAnalysis } from "../journal/command-history.ts";
import { filterCooperatively, journalScanCost } from "../journal/cooperative-work.ts";
import { stepHasSideEffect, mayOverrideEffect, stepLabel, type Step } from "../journal/journal-step.ts";

export type CallFailureCause = {
  readonly kind: "stopped" | "cancelled" | "failed" | "threw";
  /** The failures that ended the invocation. */
  readonly failed: ReadonlySet<Step>;
  /** The journal position at which the handler learned that it would not succeed, or Infinity if the journal shows none. */
  readonly since: number;
  /** The index of the first command after that point. */
  readonly end: number;
  readonly reason: string;
};

/** `answerFor` returns the operator's choice for a failed command. `takesAll` selects the failures that the handler caught too. */
export function* findRestartFailureCause(
  history: JournalAnalysis,
  takesAll: boolean,
  answerFor: (step: Step) => "keep" | "rerun" | undefined,
): PausableWork<CallFailureCause> {
  const { steps, work, isEndedByHandler, ending, cancels, cancelled } = history;
  const cause = (
    kind: CallFailureCause["kind"],
    failed: readonly Step[],
    since: number,
    reason: string,
  ): CallFailureCause => {
    const next = work.find((step) => step.issuedAt > since || step === ending);
    const end = kind === "threw" ? firstCleanupIndex(history) : (next?.index ?? work.length);
    return { kind, failed: new Set(failed), since, end, reason };
  };
  // A cancellation that arrived after the handler had failed is not the cause.
  const cancelledAt = cancels.find((at) => at < cleanupStartIndex(history)) ?? Infinity;
  const isStopped = !isEndedByHandler && ending === undefined && work.length === steps.length;
  if (isStopped && cancels.length === 0)
    return cause("stopped", [], Infinity, "the handler was interrupted and resumes where it stopped");
  // Neither a race loser nor anything that failed after the handler did can be the cause.
  const failures = work.filter(
    (step) =>
      stepHasSideEffect(step) &&
      step.failure?.isTicketUsed === false &&
      step.lostAt === undefined &&
      step.index < (ending?.index ?? Infinity),
  );
  if (cancelledAt < Infinity) {
    // Calls that were in flight were cancelled along with the invocation.
    const failed = failures.filter(({ issuedAt, doneAt }) => issuedAt < cancelledAt && doneAt > cancelledAt);
    return cause(
      "cancelled",
      failed,
      cancelledAt,
      `the invocation ${hasTimedOut(history.row) ? "timed out" : "was cancelled"} and resumes where it stopped`,
    );
  }
  const unwanted = yield* filterCooperatively(
    failures,
    1,
    ({ callee = "", doneAt }) => (cancelled.get(callee)?.issuedAt ?? Infinity) > doneAt,
  );
  const last = takesAll ? undefined : lastFailures(work.filter(stepHasSideEffect), unwanted);
  // If a displaced call had ended the handler, the invocation would count as cancelled.
  const keepsDisplaced = !takesAll && !wasTerminated(history.row);
  const isOvercome = (step: Step): boolean =>
    last?.has(step) === false || (keepsDisplaced && step.failure?.isDisplaced === true);
  const failed = unwanted.filter(
    (step) => (answerFor(step) ?? (isOvercome(step) ? "keep" : "rerun")) === "rerun",
  );
  yield journalScanCost(work);
  const [first] = failed;
  if (first === undefined)
    return cause("threw", [], Infinity, "the error came from the handler rather than a step");
  const since = failed.reduce((least, { doneAt }) => Math.min(least, doneAt), Infinity);
  const others = failed.length === 1 ? "" : ` and ${failed.length - 1} more`;
  return cause("failed", failed, since, `${stepLabel(first)}${others} failed`);
}

/** Returns the position at which the failed handler began to end its calls or to undo its steps. */
export function cleanupStartIndex({ ending, steps, work }: JournalAnalysis): number {
  return ending?.at ?? steps[work.length]?.issuedAt ?? Infinity;
}

/**
 * Returns the index of the first trailing command that cleans up or ends calls. A `finally` block runs before the SDK sees the
 * error, so its cleanup precedes the command that ends the calls.
 */
function firstCleanupIndex({ ending, work }: JournalAnalysis): number {
  return work.slice(0, ending?.index).findLastIndex(({ command }) => command.isCleanup !== true) + 1;
}

/**
 * Returns the last failure, and those from which no action separates it. If the handler tried several fallbacks in sequence
 * and none had an effect, returns all of them.
 */
function lastFailures(effects: readonly Step[], failures: readonly Step[]): ReadonlySet<Step> {
  const lastAt = failures.reduce((latest, { doneAt }) => Math.max(latest, doneAt), 0);
  const actionAt =
    effects.findLast((step) => mayOverrideEffect(step) && step.issuedAt < lastAt)?.issuedAt ?? 0;
  const fatal = new Set(failures.filter(({ doneAt }) => doneAt > actionAt));
  const isSequential = effects.every(({ issuedAt }, at) => issuedAt > (effects[at - 1]?.doneAt ?? 0));
  const tries = effects.filter(({ role, failure }) => role !== "ticket" || failure !== undefined);
  for (let at = isSequential ? tries.findLastIndex((step) => fatal.has(step)) : 0; at > 0; at--) {
    const before = tries[at - 1];
    if (before?.failure === undefined || tries[at]?.outcome !== "no-effect") break;
    fatal.add(before);
  }
  return fatal;
}
