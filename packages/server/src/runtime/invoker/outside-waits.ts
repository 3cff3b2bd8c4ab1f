/** Recognizes attempts whose handler waits for something other than a `ctx` operation. No engine behavior depends on the result. */

import { type HandlerTarget, type Invocation, isUndoing, isWaitingForCallees } from "@holdfast/engine";
import { FIRST_AWAKEABLE_INDEX } from "@holdfast/protocol";

import type { AttemptSession } from "./attempt-session.ts";

/** `idleMs` is the time since the attempt's last message. */
export type OutsideWait = { readonly id: string; readonly target: HandlerTarget; readonly idleMs: number };

/** Returns false if the attempt is known to be executing a step, or if its silence proves nothing. */
export function mayWaitOutside(attempt: AttemptSession, row: Readonly<Invocation>): boolean {
  if (attempt.hasPending || attempt.session?.mayHideSteps === true || isWaitingForCallees(row)) return false;
  // A step from an earlier attempt is open in the journal, but does not run until the replay reaches it. A handler does not await
  // its undo steps, so its report says nothing about them.
  return !hasOpenStep(row) || !(attempt.hasStartedStep || isUndoing(row));
}

/**
 * Call only if `mayWaitOutside` is true. A handler that awaits only `ctx` operations follows a suspend request within
 * `suspendMsMax`. That test works with every SDK, but only after the inactivity timeout.
 */
export function isWaitingOutside(
  attempt: AttemptSession,
  row: Readonly<Invocation>,
  now: number,
  suspendMsMax: number,
): boolean {
  if (!hasOpenStep(row) && attempt.suspendRequestedMs(now) >= suspendMsMax) return true;
  if (attempt.reportedWaits === undefined) return false;
  const { completions, signals, namedSignals } = attempt.reportedWaits;
  // Every handler listens for the built-in signals, such as a cancellation.
  return (
    completions.length + namedSignals.length === 0 && signals.every((index) => index < FIRST_AWAKEABLE_INDEX)
  );
}

function hasOpenStep({ open }: Readonly<Invocation>): boolean {
  for (const { kind } of open.values()) if (kind === "run") return true;
  return false;
}
