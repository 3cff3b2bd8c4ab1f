/**
 * Models what happens after an attempt ends without a result. After a counted failure, the next attempt waits for the
 * policy's interval. The interval grows by the policy's factor up to its maximum, and jitter adds up to a third. An attempt
 * that was lost through no fault of the handler is not counted, and is retried within ten seconds plus jitter. The
 * corresponding engine test is `lifecycle/retry.test.ts`.
 */

import { CANCEL_SIGNAL_INDEX, type AwaitedIds, type Failure, type RetryPolicy } from "@holdfast/protocol";

import { failAfterCallees } from "./callees.ts";
import { hasSignal } from "./journal.ts";
import { startAttempt, stopRunning, stopWaiting } from "./lifecycle.ts";
import { clampDueTime, type ModelInvocation, type ModelState, type Window } from "./model-state.ts";
import { policyFor } from "./services.ts";
import { closeExecutions } from "./streams.ts";

const LOST_INTERVAL_MAX_MS = 10_000;
/**
 * The longest backoff, excluding jitter, during which an invocation keeps its concurrency slot
 * (docs/internals/decisions/flow-control.md).
 */
const SLOT_KEPT_MS = 2_000;

export type AttemptFailure = {
  /** A code from the error catalog. */
  readonly code: string;
  /** The invocation's outcome if the retry policy ends it. */
  readonly failure: Failure;
  /**
   * How the failure is handled: it counts against the retry policy ("counted"), it was not caused by the handler ("lost"),
   * or it pauses the invocation because a retry cannot succeed ("pause").
   */
  readonly as: "counted" | "lost" | "pause";
  /** Overrides the policy's delay. Such a retry does not count toward the policy's attempts. */
  readonly delayMs: number | undefined;
  /**
   * The notifications that the handler awaits concurrently with the failed operation. Any of them starts the next attempt
   * early.
   */
  readonly awaiting?: AwaitedIds | undefined;
  /** True if one of the `awaiting` notifications has already arrived. */
  readonly isWoken?: boolean;
  /**
   * True if the attempt might have missed a cancellation: it failed, as opposed to being lost, and its SDK did not report
   * receiving one.
   */
  readonly mayMissCancel?: boolean;
};

export function failAttempt(state: ModelState, invocation: ModelInvocation, failed: AttemptFailure): void {
  const { code, failure, as, delayMs } = failed;
  closeExecutions(state, invocation, "withdrawn");
  if (!staysInCrashCount(invocation, failed)) invocation.lastFailure = code;
  if (failed.mayMissCancel === true && hasSignal(invocation, CANCEL_SIGNAL_INDEX, invocation.knownEntries)) {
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
      if (policy.onMaxAttempts === "kill") return failAfterCallees(state, invocation, failure);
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

/**
 * Returns true if this failure leaves a series of engine crashes intact. An attempt that is lost before it reaches the
 * handler does not end the series, but a graceful restart does.
 */
function staysInCrashCount({ lastFailure }: ModelInvocation, { code, as }: AttemptFailure): boolean {
  const byEngine = code === "engine-crashed" || code === "engine-restarted";
  return lastFailure === "engine-crashed" && as === "lost" && !byEngine;
}

function waitAfter(failures: number, { initialIntervalMs, factor }: RetryPolicy, longest: number): Window {
  // Avoid 0 × Infinity, which is NaN.
  if (initialIntervalMs === 0) return [0, 0];
  const wait = Math.min(longest, initialIntervalMs * factor ** (failures - 1));
  // Add 1 to allow for rounding differences, because the product multiplies in a different order.
  return [Math.floor(wait), Math.ceil((wait * 4) / 3) + 1];
}

function retryAfter(
  state: ModelState,
  invocation: ModelInvocation,
  [from, to]: Window,
  awaiting: AwaitedIds | undefined,
): void {
  if (to === 0) return startAttempt(state, invocation);
  invocation.isRetriedSoon = from <= SLOT_KEPT_MS;
  stopRunning(state, invocation, "backing-off");
  invocation.awaiting = awaiting;
  const due: Window = [clampDueTime(state.now + from), clampDueTime(state.now + to)];
  state.setTimer({ kind: "retry", id: invocation.id, completionId: 0, due });
}

/** Pauses an invocation. A notification in `awaiting` resumes it automatically. */
export function pause(state: ModelState, invocation: ModelInvocation, awaiting?: AwaitedIds): void {
  closeExecutions(state, invocation, "withdrawn");
  stopWaiting(state, invocation);
  stopRunning(state, invocation, "paused");
  invocation.isPausedByOperator = false;
  invocation.awaiting = awaiting;
}

/** Resets the failure counts. A stored command, a step result and a suspension all count as progress. */
export function madeProgress(invocation: ModelInvocation): void {
  invocation.retryCount = 0;
  invocation.lostAttempts = 0;
  invocation.lastFailure = undefined;
}
