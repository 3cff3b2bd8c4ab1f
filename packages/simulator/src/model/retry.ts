/**
 * What follows an attempt that ended without a result. After a failure that counts, the next attempt waits for the
 * policy's interval. The interval grows by the policy's factor up to its maximum, and up to a third is added at random. An attempt
 * that was lost through no fault of the handler does not count. The next one starts within ten seconds, plus up to a third. The
 * engine's test: `rules/retry.test.ts`.
 */

import { CANCEL_SIGNAL, type AwaitingSet, type Failure, type RetryPolicy } from "@holdfast/protocol";

import { hasSignal } from "./journal.ts";
import { complete, startAttempt, stopRunning, stopWaiting } from "./lifecycle.ts";
import { latest, type ModelInvocation, type ModelState, type Window } from "./model-state.ts";
import { policyFor } from "./services.ts";

const LOST_INTERVAL_MAX_MS = 10_000;
/** Longest back-off, without its random part, that keeps the concurrency slot, ms (docs/decisions/engine-limit-buckets.md). */
const SLOT_KEPT_MS = 2_000;

export type AttemptFailure = {
  /** Code of the catalogue. */
  readonly code: string;
  /** What the invocation ends with when its policy says that it ends. */
  readonly failure: Failure;
  /** counted: against the policy. lost: not the handler's doing. pause: no retry can mend it. */
  readonly as: "counted" | "lost" | "pause";
  /** Instead of the policy's wait; such a retry consumes none of its attempts. */
  readonly delayMs: number | undefined;
  /** What starts the next attempt earlier: the handler waits for it beside what failed. */
  readonly awaiting?: AwaitingSet | undefined;
  /** Some of that has come already. */
  readonly isWoken?: boolean;
  /** The attempt failed, as opposed to being lost, and its SDK did not report that it had received a cancellation. */
  readonly mayMissCancel?: boolean;
};

export function failAttempt(state: ModelState, invocation: ModelInvocation, failed: AttemptFailure): void {
  const { code, failure, as, delayMs } = failed;
  if (!staysInCrashCount(invocation, failed)) invocation.lastFailure = code;
  if (failed.mayMissCancel === true && hasSignal(invocation, CANCEL_SIGNAL, invocation.knownEntries)) {
    invocation.failuresSinceCommand += 1;
    return startAttempt(state, invocation);
  }
  if (as === "pause") return pause(state, invocation);
  const policy = policyFor(state, invocation);
  if (as === "lost") invocation.lostAttempts += 1;
  else invocation.failuresSinceCommand += 1;
  if (as === "counted" && delayMs === undefined) {
    invocation.retryCount += 1;
    if (invocation.retryCount >= policy.maxAttempts) {
      if (policy.onMaxAttempts === "kill") return complete(state, invocation, { kind: "failure", failure });
      if (failed.isWoken !== true) return pause(state, invocation, failed.awaiting);
    }
  }
  if (failed.isWoken === true) return startAttempt(state, invocation);
  if (delayMs !== undefined) return retryAfter(state, invocation, [delayMs, delayMs], failed.awaiting);
  const isLost = as === "lost";
  const failures = isLost ? invocation.lostAttempts : invocation.retryCount;
  const longest = isLost ? Math.min(policy.maxIntervalMs, LOST_INTERVAL_MAX_MS) : policy.maxIntervalMs;
  retryAfter(state, invocation, waitAfter(failures, policy, longest), failed.awaiting);
}

/** Being lost on the way to the handler does not end a row of crashes; a restart that was meant does. */
function staysInCrashCount({ lastFailure }: ModelInvocation, { code, as }: AttemptFailure): boolean {
  const byEngine = code === "engine-crashed" || code === "engine-restarted";
  return lastFailure === "engine-crashed" && as === "lost" && !byEngine;
}

function waitAfter(failures: number, { initialIntervalMs, factor }: RetryPolicy, longest: number): Window {
  // Nothing times a factor without bounds is nothing.
  if (initialIntervalMs === 0) return [0, 0];
  const wait = Math.min(longest, initialIntervalMs * factor ** (failures - 1));
  // One more for the rounding of a factor that has been multiplied in another order.
  return [Math.floor(wait), Math.ceil((wait * 4) / 3) + 1];
}

function retryAfter(
  state: ModelState,
  invocation: ModelInvocation,
  [from, to]: Window,
  awaiting: AwaitingSet | undefined,
): void {
  if (to === 0) return startAttempt(state, invocation);
  invocation.isRetriedSoon = from <= SLOT_KEPT_MS;
  stopRunning(state, invocation, "backing-off");
  invocation.awaiting = awaiting;
  const due: Window = [latest(state.now + from), latest(state.now + to)];
  state.setTimer({ kind: "retry", id: invocation.id, completionId: 0, due });
}

/** `awaiting`: what brings it on without a person. */
export function pause(state: ModelState, invocation: ModelInvocation, awaiting?: AwaitingSet): void {
  stopWaiting(state, invocation);
  stopRunning(state, invocation, "paused");
  invocation.awaiting = awaiting;
}

/** A stored command, a step's result and a suspension are progress: failures are counted anew. */
export function madeProgress(invocation: ModelInvocation): void {
  invocation.retryCount = 0;
  invocation.lostAttempts = 0;
  invocation.lastFailure = undefined;
}
