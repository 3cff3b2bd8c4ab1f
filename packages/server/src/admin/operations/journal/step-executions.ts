/**
 * Computes the idempotency key of each step, and how many times it was executed.
 *
 * The start of an execution is not recorded, because a step does not wait for the disk. Executions are therefore counted by
 * how they ended: with a result, with a failure that the step's own policy retried, or with a failure that ended the
 * attempt. An attempt that ended in any other way may have started one more execution.
 */

import {
  INVOCATION_EVENTS_MAX,
  parseStepFailures,
  inheritedStepKeys,
  type Invocation,
  type JournalEntry,
} from "@holdfast/engine";
import { StepKeys, type JournalEntryInfo, type RunCommand } from "@holdfast/protocol";

/** An entry with its position in the journal. */
export type PositionedEntry = { readonly entry: JournalEntry; readonly index: number };

export type ExecutedStep = {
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

/** Returns undefined for Restate's SDKs, whose steps have no keys. */
export function stepKeysOf(row: Readonly<Invocation>): StepKeys | undefined {
  if (row.restateVersion > 0) return undefined;
  return new StepKeys(row.id, inheritedStepKeys(row) ?? { bases: [], steps: [] });
}

export function executionsOf(row: Readonly<Invocation>, step: ExecutedStep): Executions {
  const { command, commandIndex, issued, after, result } = step;
  // Entries that a restart copied have attempt 0.
  if (result?.entry.attempt === 0) return { executions: 0 };
  const from = after?.index ?? 0;
  const events = row.events.filter(({ kind, afterEntry }) => kind === "attempt-failed" && afterEntry > from);
  let [own, others] = [0, 0];
  for (const { code, relatedCommandIndex, afterEntry, count } of events) {
    const isBeforeResult = result === undefined || afterEntry <= result.index;
    if (code === "handler-error" && relatedCommandIndex === commandIndex && isBeforeResult) own += count;
    // A repeated event has only the position of its last occurrence.
    else if (!UNREACHED.has(code) && (isBeforeResult || count > 1)) others += count;
  }
  const byHandler = result === undefined ? undefined : parseStepFailures(result.entry.cause);
  const retried = byHandler ?? row.open.get(command.completionId)?.failures ?? 0;
  const ended = own + retried + (byHandler === undefined ? 0 : 1);
  const executions = Math.max(ended, issued.entry.attempt > 0 ? 1 : 0);
  const attemptsBefore = (result?.entry.attempt ?? row.attempt) - Math.max(1, after?.entry.attempt ?? 1);
  const areForgotten = row.events.length >= INVOCATION_EVENTS_MAX && (row.events[0]?.afterEntry ?? 0) > from;
  const unknown = Math.min(attemptsBefore - own, areForgotten ? Infinity : others);
  return unknown > 0 ? { executions, executionsUnknown: unknown } : { executions };
}
