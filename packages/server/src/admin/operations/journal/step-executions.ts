/**
 * Computes how many times a step was executed.
 *
 * The start of an execution is not recorded, because a step does not wait for the disk. Executions are therefore counted by
 * how they ended: with a result, with a failure that the step's own policy retried, or with a failure that ended the
 * attempt. An attempt that ended in any other way may have started one more execution, unless its event rules that out.
 */

import {
  INVOCATION_EVENTS_MAX,
  SDK_REPORTED_CODES,
  failureCountFromCause,
  unreachedAttemptsOf,
  type Invocation,
  type JournalEntry,
} from "@holdfast/engine";
import type { JournalEntryInfo, RunCommand } from "@holdfast/protocol";

export type PositionedEntry = { readonly entry: JournalEntry; readonly index: number };

type ExecutedStep = {
  readonly command: RunCommand;
  /** The index of the step's command. */
  readonly commandIndex: number;
  readonly issued: PositionedEntry;
  /** The last step result before this step's command. The step cannot have started before that result was recorded. */
  readonly after: PositionedEntry | undefined;
  readonly result: PositionedEntry | undefined;
};

type Executions = Pick<JournalEntryInfo, "executions" | "executionsUnknown">;

/** The error codes of attempts that never reached the handler. */
const UNREACHED: ReadonlySet<string> = new Set(["deployment-unavailable", "deployment-not-found"]);

/** A mismatch occurs during the replay, and Holdfast's SDKs start no step until the replay is over. */
function isMismatchBeforeSteps({ restateVersion }: Readonly<Invocation>, code: string): boolean {
  return code === "journal-mismatch" && restateVersion === 0;
}

/** Returns the number of attempts that may have started a step. An attempt whose event was evicted is included. */
export function attemptsPastReplay(row: Readonly<Invocation>): number {
  let attempts = row.attempt - (unreachedAttemptsOf(row) ?? 0);
  for (const { kind, code, count } of row.events)
    if (kind === "attempt-failed" && isMismatchBeforeSteps(row, code)) attempts -= count;
  return Math.max(0, attempts);
}

export function executionsOf(row: Readonly<Invocation>, step: ExecutedStep): Executions {
  const { command, commandIndex, issued, after, result } = step;
  // Entries that a restart copied have attempt 0.
  if (result?.entry.attempt === 0) return { executions: 0 };
  const from = after?.index ?? 0;
  const events = row.events.filter(({ kind, afterEntry }) => kind === "attempt-failed" && afterEntry > from);
  let [own, others] = [0, 0];
  for (const { code, relatedCommandIndex, afterEntry, count } of events) {
    if (UNREACHED.has(code) || isMismatchBeforeSteps(row, code)) continue;
    // The journal has all commands of such an attempt, so the attempt did not reach this step.
    if (SDK_REPORTED_CODES.has(code) && afterEntry <= issued.index) continue;
    const isBeforeResult = result === undefined || afterEntry <= result.index;
    if (code === "handler-error" && relatedCommandIndex === commandIndex && isBeforeResult) own += count;
    // A repeated event has only the position of its last occurrence.
    else if (isBeforeResult || count > 1) others += count;
  }
  const byHandler = result === undefined ? undefined : failureCountFromCause(result.entry.cause);
  const retried = byHandler ?? row.open.get(command.completionId)?.failures ?? 0;
  const ended = own + retried + (byHandler === undefined ? 0 : 1);
  const executions = Math.max(ended, issued.entry.attempt > 0 ? 1 : 0);
  const attemptsBefore = (result?.entry.attempt ?? row.attempt) - Math.max(1, after?.entry.attempt ?? 1);
  const areForgotten = row.events.length >= INVOCATION_EVENTS_MAX && (row.events[0]?.afterEntry ?? 0) > from;
  // A copied command does not show that any attempt has reached the step, not even the latest.
  const unknown =
    executions === 0
      ? Math.min(attemptsPastReplay(row), result?.entry.attempt ?? Infinity)
      : Math.min(attemptsBefore - own, areForgotten ? Infinity : others);
  return unknown > 0 ? { executions, executionsUnknown: unknown } : { executions };
}
