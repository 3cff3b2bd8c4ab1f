/** Maintains the counter and the timer of a failed invocation that is waiting for its callees. See `ending.ts`. */
import { must } from "../assert.ts";
import type { Ending, Invocation } from "../rows.ts";
import { enterStatus, setExtras, type Fold } from "./fold.ts";
import { clearTimer, setTimer, timeAfter } from "./timers.ts";

/** The bounds of the time between two searches across partitions, which is half of the time waited so far. */
const PROBE_MS_MIN = 1_000;
const PROBE_MS_MAX = 300_000;

export function isWaitingForCallees({ extras }: Readonly<Invocation>): boolean {
  return (extras?.ending?.calls ?? 0) > 0;
}

export function suspendFailed(fold: Fold, row: Invocation): void {
  row.awaiting = { completions: [], signals: [], namedSignals: [] };
  if (row.status !== "suspended") enterStatus(fold, row, "suspended");
}

/** Counts the result of a call. Returns true if the invocation was waiting only for that call. */
export function countEndedCall(row: Invocation): boolean {
  const calls = row.extras?.ending?.calls ?? 0;
  if (calls > 1) updateEnding(row, { calls: calls - 1 });
  return calls === 1;
}

/** Returns the completion id of the `EndCalls` command that must now complete, if any. */
export function closeWait(fold: Fold, row: Invocation): number | undefined {
  const { completionId, failure, timer } = endingOf(row);
  if (timer !== "") clearTimer(fold, timer);
  // A timer records the failure, because this record may be in the middle of a command that refers to the invocation.
  updateEnding(row, { calls: 0, timer: failure === undefined ? "" : setEndingTimer(fold, row, 0) });
  return failure === undefined ? completionId : undefined;
}

/** With one partition, no search is needed, because the command that closes a cycle finds it. */
export function scheduleProbe(fold: Fold, row: Invocation): void {
  if (fold.tables.partitions.placement === undefined) return;
  const halfMs = Math.floor((fold.at - endingOf(row).since) / 2);
  updateEnding(row, {
    timer: setEndingTimer(fold, row, Math.min(Math.max(PROBE_MS_MIN, halfMs), PROBE_MS_MAX)),
  });
}

/** Call this when an invocation with an `Ending` completes. */
export function clearEnding(fold: Fold, row: Invocation): void {
  const { timer } = endingOf(row);
  if (timer !== "") clearTimer(fold, timer);
  setExtras(row, { ending: undefined });
}

function setEndingTimer(fold: Fold, { id }: Invocation, delayMs: number): string {
  return setTimer(fold, timeAfter(fold, delayMs), { kind: "ending", id, completionId: 0 });
}

export function endingOf(row: Invocation): Ending {
  return must(row.extras?.ending, "ending");
}

export function updateEnding(row: Invocation, changes: Partial<Ending>): void {
  setExtras(row, { ending: { ...endingOf(row), ...changes } });
}
