/**
 * Warns that a restart does not ask for a decision again. The journal does not show why a handler threw, and its code may have
 * been fixed since, so such a restart is not rejected.
 */
import { MessageType } from "@holdfast/protocol";

import { failureOf, hasSucceeded, nameOf, type Step } from "./history.ts";
import type { Restart } from "./restart-records.ts";

/** Returns a warning if the handler failed after waiting for a promise, and no later failure or cancellation explains why. */
export function keptDecisionWarning({ row, history, record }: Restart): string | undefined {
  const { steps, cancels, isEndedByHandler } = history;
  if (failureOf(row) === undefined || !isEndedByHandler || cancels.length > 0) return undefined;
  const promise = steps.findLast(({ command }) => command.type === MessageType.GetPromise);
  if (promise === undefined || record.result !== undefined) return undefined;
  if (
    steps.some(
      ({ failure, doneAt }, at) => at !== promise.index && failure !== undefined && doneAt > promise.at,
    )
  )
    return undefined;
  const consequence = "If that caused the failure, the restart fails again";
  if (promise.doneAt < Infinity)
    return `Warning: ${nameOf(promise)} keeps its outcome. ${consequence}: use a new workflow key`;
  const isKeptTimeout = (step: Step): boolean =>
    step.command.type === MessageType.Sleep &&
    hasSucceeded(step) &&
    step.doneAt > promise.at &&
    step.index <= record.fromCommand;
  return steps.some(isKeptTimeout)
    ? `Warning: the wait for ${nameOf(promise)} remains expired. ${consequence}: restart without --from`
    : undefined;
}
