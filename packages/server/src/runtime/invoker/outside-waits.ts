/** Recognizes attempts whose handler waits for something other than a `ctx` operation. */

import {
  type HandlerTarget,
  type Invocation,
  isUndoing,
  isWaitingForCallees,
  lastAttemptFailure,
  type Tables,
} from "@holdfast/engine";
import { type AwaitedIds, FIRST_AWAKEABLE_INDEX } from "@holdfast/protocol";

import type { AttemptSession } from "./attempt-session.ts";

/** `idleMs` is the time since the attempt's last message, or since an aborted attempt began the same wait. */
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
  return attempt.reportedWaits !== undefined && !hasOperationWait(attempt.reportedWaits);
}

export function hasOperationWait({ completions, signals, namedSignals }: AwaitedIds): boolean {
  // Every handler listens for the built-in signals, such as a cancellation.
  return (
    completions.length + namedSignals.length > 0 || signals.some((index) => index >= FIRST_AWAKEABLE_INDEX)
  );
}

/** Only a check removes entries, so this bounds the memory of an engine that runs no checks. */
const ABORTED_WAITS_MAX = 10_000;

/** Remembers the waits that the abort timeout has interrupted, so that their time accumulates until the journal grows. */
export class AbortedWaits {
  /** `since` is the clock's elapsed time. */
  readonly #waits = new Map<string, { readonly since: number; readonly journalLength: number }>();

  /** Call before the abort timeout ends the attempt. */
  add(attempt: AttemptSession, row: Readonly<Invocation>, now: number): void {
    const { id, journalLength } = row;
    if (!mayWaitOutside(attempt, row) || !isWaitingOutside(attempt, row, now, 0)) return;
    if (this.#waits.get(id)?.journalLength === journalLength) return;
    this.#waits.delete(id);
    this.#waits.set(id, { since: now - attempt.silentMs(now), journalLength });
    const [oldest = ""] = this.#waits.keys();
    if (this.#waits.size > ABORTED_WAITS_MAX) this.#waits.delete(oldest);
  }

  /** Returns the waits that began at least `idleMsMin` ago, and forgets those that have ended. */
  find({ invocations }: Tables, now: number, idleMsMin: number): OutsideWait[] {
    const found: OutsideWait[] = [];
    for (const [id, { since, journalLength }] of this.#waits) {
      if (now - since < idleMsMin) continue;
      const row = invocations.get(id);
      if (row?.journalLength !== journalLength || (row.status !== "running" && row.status !== "backing-off"))
        this.#waits.delete(id);
      else if (lastAttemptFailure(row)?.code === "abort-timeout")
        found.push({ id, target: row.target, idleMs: now - since });
    }
    return found;
  }
}

export function hasOpenStep({ open }: Readonly<Invocation>): boolean {
  for (const { kind } of open.values()) if (kind === "run") return true;
  return false;
}
