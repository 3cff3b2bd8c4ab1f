/** Maintains the counter and the timer of a failed invocation that is waiting for its callees. See `wait-for-callees-on-failure.ts`. */
import { must } from "../../assert.ts";
import type { WaitForCalleesState, Invocation } from "../../rows.ts";
import { setCallStatus, setExtras, type ApplyContext } from "../core/apply-context.ts";
import { clearTimer, setTimer, recordTimePlus } from "../core/timers.ts";

/** The bounds of the time between two searches across partitions, which is half of the time waited so far. */
const PROBE_MS_MIN = 1_000;
const PROBE_MS_MAX = 300_000;

export function isWaitingForCallees({ extras }: Readonly<Invocation>): boolean {
  return (extras?.ending?.calls ?? 0) > 0;
}

export function suspendForCallees(context: ApplyContext, row: Invocation): void {
  row.awaiting = { completions: [], signals: [], namedSignals: [] };
  if (row.status !== "suspended") setCallStatus(context, row, "suspended");
}

/** Counts the result of a call. Returns true if the invocation was waiting only for that call. */
export function countAwaitedCalleeEnd(row: Invocation): boolean {
  const calls = row.extras?.ending?.calls ?? 0;
  if (calls > 1) updateCalleeWait(row, { calls: calls - 1 });
  return calls === 1;
}

/** Returns the completion id of the `EndCalls` command that must now complete, if any. */
export function clearCalleeWaitState(context: ApplyContext, row: Invocation): number | undefined {
  const { completionId, failure, timer } = getCalleeWait(row);
  if (timer !== "") clearTimer(context, timer);
  // A timer records the failure, because this record may be in the middle of a command that refers to the invocation.
  updateCalleeWait(row, {
    calls: 0,
    timer: failure === undefined ? "" : setCalleeWaitTimer(context, row, 0),
  });
  return failure === undefined ? completionId : undefined;
}

/** With one partition, no search is needed, because the command that closes a cycle finds it. */
export function scheduleDeadlockProbe(context: ApplyContext, row: Invocation): void {
  if (context.tables.partitions.placement === undefined) return;
  const halfMs = Math.floor((context.at - getCalleeWait(row).since) / 2);
  updateCalleeWait(row, {
    timer: setCalleeWaitTimer(context, row, Math.min(Math.max(PROBE_MS_MIN, halfMs), PROBE_MS_MAX)),
  });
}

/** Call this when an invocation with a `WaitForCalleesState` completes. */
export function clearCalleeWait(context: ApplyContext, row: Invocation): void {
  const { timer } = getCalleeWait(row);
  if (timer !== "") clearTimer(context, timer);
  setExtras(row, { ending: undefined });
}

function setCalleeWaitTimer(context: ApplyContext, { id }: Invocation, delayMs: number): string {
  return setTimer(context, recordTimePlus(context, delayMs), "ending", id);
}

export function getCalleeWait(row: Invocation): WaitForCalleesState {
  return must(row.extras?.ending, "ending");
}

export function updateCalleeWait(row: Invocation, changes: Partial<WaitForCalleesState>): void {
  setExtras(row, { ending: { ...getCalleeWait(row), ...changes } });
}

export function setCalleeWait(row: Invocation, ending: WaitForCalleesState): void {
  setExtras(row, { ending });
}
