/** Handles attempts that end without an outcome, because they fail, pause or suspend. */
import { ErrorBehavior, type RetryPolicy } from "@holdfast/protocol";

import { assert } from "../../assert.ts";
import { hashText } from "../../hash.ts";
import type { AwaitedIds, Invocation, CallHistoryEvent } from "../../rows.ts";
import { defaultApplySettings } from "../../settings.ts";
import { type ApplyContext, setCallStatus } from "../core/apply-context.ts";
import { addInvocationEvent, newInvocationEvent, recordInvocationEvent } from "../core/invocation-events.ts";
import { backOffUntil, clearRowTimer, setTimer, recordTimePlus } from "../core/timers.ts";
import {
  uncountStalledOnRelease,
  countStalledOnRelease,
  countReleaseSuspension,
} from "../deployments/release-outcomes.ts";
import { joinBacklog } from "../dispatch/backlog.ts";
import { releaseSlot } from "../dispatch/fair-scheduling.ts";
import { startAttempt } from "../dispatch/next-attempt.ts";
import { deliverDeferredCancel } from "../journal/cancel-signal.ts";
import { hasAwaitedNotification, hasJournalGrown } from "../journal/journal.ts";
import { closeStepOutput } from "../streams/streams.ts";
import { failAfterCallees } from "./wait-for-callees-on-failure.ts";

/** The error codes of attempts that were interrupted by an engine crash or by a planned restart. */
export const ENGINE_CRASHED = "engine-crashed";
export const ENGINE_RESTARTED = "engine-restarted";

/**
 * The maximum retry delay when the handler is unreachable, in milliseconds. It is short because the engine is not notified
 * when an outage ends.
 */
const LOST_RETRY_MS_MAX = 10_000;
/**
 * The longest retry delay during which an invocation keeps its concurrency slot, in milliseconds. Without this grace period,
 * a broken connection could cost the invocation its slot, which a long-running invocation might then take.
 */
const SLOT_KEPT_MS = 2_000;
/** The maximum jitter as a fraction of the backoff, so that invocations that failed together are not retried together. */
const JITTER_SHARE = 1 / 3;

export type AttemptFailureDetails = {
  readonly code: string;
  /** The code of the pause that the failure requests. Default: `code`. */
  readonly pauseCode?: string;
  /** An HTTP-like status, used in the outcome if the policy is "kill". */
  readonly status: number;
  readonly message: string;
  readonly stacktrace: string;
  readonly relatedCommandIndex: number;
  readonly relatedCommandName: string;
  readonly behavior: ErrorBehavior;
  /**
   * The delay before the next attempt in milliseconds, or -1 to use the retry policy. A retry with an explicit delay does
   * not count toward the policy's attempts.
   */
  readonly retryDelayMs: number;
  /** False for failures that the handler did not cause. */
  readonly counted: boolean;
  /** The notifications that the handler is waiting for besides the result of the failed step. */
  readonly awaiting?: AwaitedIds | undefined;
  /** True if the SDK had received a cancellation before the attempt failed. */
  readonly sawCancel?: boolean;
  /** True if the deployment rejected the attempt and its breaker has tripped. The retry then waits in the backlog. */
  readonly isThrottled?: boolean;
  /** True if the attempt ends with a question for an operator, which does not count against the release. */
  readonly isQuestion?: boolean;
};

/** Ends the running attempt without an outcome. The policy decides whether the invocation is retried, pauses or fails. */
export function failAttempt(context: ApplyContext, row: Invocation, failure: AttemptFailureDetails): void {
  assert(row.status === "running", `failing attempt of ${row.id}, which is ${row.status}`);
  closeStepOutput(context, row, "withdrawn");
  const event: CallHistoryEvent = {
    ...newInvocationEvent(context, row, "attempt-failed", failure.code, failure.message),
    stacktrace: failure.stacktrace,
    relatedCommandIndex: failure.relatedCommandIndex,
    relatedCommandName: failure.relatedCommandName,
  };
  if (!staysInCrashCount(row.lastFailure, failure))
    row.lastFailure = { ...event, count: countRepeats(row.lastFailure, event) + 1 };
  row.modifiedAt = context.at;
  addInvocationEvent(row, event);
  if (failure.counted && failure.isQuestion !== true) countStalledOnRelease(context, row);
  if (failure.behavior === ErrorBehavior.Fail) {
    failAfterCallees(context, row, { code: failure.status, message: failure.message });
    return;
  }
  if (missedCancel(context, row, failure)) {
    row.failuresSinceCommand += 1;
    startAttempt(context, row);
    return;
  }
  if (failure.behavior === ErrorBehavior.Pause) {
    pauseInvocation(context, row, failure.pauseCode ?? failure.code, failure.message);
    return;
  }
  const { retryPolicy } = context.tables.invocationSettings(row);
  const { awaiting } = failure;
  // The awaited notification arrived while the failure message was in flight.
  const isWoken =
    awaiting !== undefined && hasAwaitedNotification(row, awaiting) && hasJournalGrown(context.tables, row);
  if (failure.counted) row.failuresSinceCommand += 1;
  if (failure.counted && failure.retryDelayMs < 0) {
    row.retryCount += 1;
    const mayContinue = isWoken && retryPolicy.onMaxAttempts === "pause";
    if (row.retryCount >= retryPolicy.maxAttempts && !mayContinue) {
      stopRetrying(context, row, failure, retryPolicy.onMaxAttempts);
      return;
    }
  } else if (!failure.counted) {
    row.lostAttempts += 1;
  }
  if (failure.isThrottled === true) {
    releaseSlot(context, row);
    joinBacklog(context, row, true);
  } else if (isWoken) startAttempt(context, row);
  else scheduleRetry(context, row, retryDelay(row, failure, retryPolicy), awaiting);
}

/**
 * Returns true if a cancellation arrived during the attempt and the handler may not have received it. The next attempt must
 * then start immediately instead of backing off or pausing, just as it would if the cancellation had arrived after the
 * failure. This applies to at most one attempt per cancellation.
 */
function missedCancel(
  { tables }: ApplyContext,
  row: Invocation,
  { counted, sawCancel }: AttemptFailureDetails,
): boolean {
  return (
    row.cancelledInAttempt === row.attempt &&
    counted &&
    sawCancel !== true &&
    tables.hasBehavior("retryAfterMissedCancel")
  );
}

/** Returns the number of consecutive failures with the same code. Progress clears `lastFailure`. */
function countRepeats(last: CallHistoryEvent | undefined, { code }: CallHistoryEvent): number {
  return last?.code === code ? last.count : 0;
}

/**
 * Returns true if this failure leaves the count of consecutive engine crashes intact. After a crash, an invocation may at
 * first fail to reach its endpoint. Such a failure is not progress, so it does not reset the count. A planned restart does
 * reset the count.
 */
function staysInCrashCount(last: CallHistoryEvent | undefined, failure: AttemptFailureDetails): boolean {
  return (
    last?.code === ENGINE_CRASHED &&
    !failure.counted &&
    failure.behavior === ErrorBehavior.Retry &&
    failure.code !== ENGINE_CRASHED &&
    failure.code !== ENGINE_RESTARTED
  );
}

function stopRetrying(
  context: ApplyContext,
  row: Invocation,
  failure: AttemptFailureDetails,
  how: "pause" | "kill",
): void {
  if (how === "kill") {
    failAfterCallees(context, row, { code: failure.status, message: failure.message });
  } else {
    const message = `Paused after ${row.retryCount} failed attempts: ${failure.message}`;
    pauseInvocation(context, row, failure.code, message);
    // The handler may be racing the failing step against other operations, so those operations can still wake it.
    row.awaiting = failure.awaiting;
  }
}

/** The retry delay without and with jitter, in milliseconds. */
type RetryDelay = { readonly baseMs: number; readonly delayMs: number };

function retryDelay(row: Invocation, failure: AttemptFailureDetails, policy: RetryPolicy): RetryDelay {
  if (failure.retryDelayMs >= 0) return { baseMs: failure.retryDelayMs, delayMs: failure.retryDelayMs };
  const failures = failure.counted ? row.retryCount : row.lostAttempts;
  const capMs = failure.counted ? policy.maxIntervalMs : Math.min(policy.maxIntervalMs, LOST_RETRY_MS_MAX);
  const policyMs = Math.min(policy.initialIntervalMs * power(policy.factor, failures - 1), capMs);
  // The log of an earlier release can contain an incomplete policy. See `recordTimePlus`.
  const baseMs = Number.isNaN(policyMs) ? defaultApplySettings.retryPolicy.initialIntervalMs : policyMs;
  // Use a hash for the jitter, because the state machine must not use random numbers.
  const spread = (hashText(`${row.id}/${row.attempt}`) % 1000) / 1000;
  return { baseMs, delayMs: Math.ceil(baseMs * (1 + JITTER_SHARE * spread)) };
}

/** Computes a power by multiplication, because the result of `**` can differ between runtimes. The result is finite. */
function power(base: number, exponent: number): number {
  let result = 1;
  let factor = base;
  for (let rest = exponent; rest > 0; rest = Math.floor(rest / 2)) {
    if (rest % 2 === 1) result = Math.min(result * factor, Number.MAX_SAFE_INTEGER);
    factor = Math.min(factor * factor, Number.MAX_SAFE_INTEGER);
  }
  return result;
}

function scheduleRetry(
  context: ApplyContext,
  row: Invocation,
  { baseMs, delayMs }: RetryDelay,
  awaiting: AwaitedIds | undefined,
): void {
  if (delayMs === 0) {
    startAttempt(context, row);
    return;
  }
  if (baseMs > SLOT_KEPT_MS) releaseSlot(context, row);
  backOffUntil(context, row, recordTimePlus(context, delayMs));
  row.awaiting = awaiting;
}

/** Pauses an invocation. It resumes at an operator's request, or when an operation that it is still waiting for completes. */
export function pauseInvocation(context: ApplyContext, row: Invocation, code: string, message: string): void {
  closeStepOutput(context, row, "withdrawn");
  releaseSlot(context, row);
  clearRowTimer(context, row);
  row.nextRetryAt = 0;
  setCallStatus(context, row, "paused");
  row.awaiting = undefined;
  row.modifiedAt = context.at;
  recordInvocationEvent(context, row, "paused", code, message);
}

/** Resets the failure counters. Call this when an attempt has made progress. */
export function resetFailureCounts(row: Invocation): void {
  row.retryCount = 0;
  row.lostAttempts = 0;
  row.lastFailure = undefined;
}

/**
 * Suspends an invocation whose handler is waiting. The journal is checked in the same record so that no wakeup is lost: if
 * an awaited notification arrived while the suspension message was in flight, the next attempt starts immediately.
 */
export function suspendInvocation(context: ApplyContext, row: Invocation, awaiting: AwaitedIds): void {
  closeStepOutput(context, row, "withdrawn");
  resetFailureCounts(row);
  row.failuresSinceCommand = 0;
  uncountStalledOnRelease(context, row);
  if (hasAwaitedNotification(row, awaiting)) {
    startAttempt(context, row);
    return;
  }
  countReleaseSuspension(context, row);
  releaseSlot(context, row);
  row.awaiting = awaiting;
  setCallStatus(context, row, "suspended");
  row.modifiedAt = context.at;
  deliverDeferredCancel(context, row);
}

/** The bounds of the delay for a handler that was suspended early, and may not need any of the notifications that it listed. */
const RESUME_MS_MIN = 1_000;
const RESUME_MS_MAX = 3_600_000;

/**
 * Sets the timer that starts the next attempt of a suspended invocation. The delay is the age of the last journal entry plus
 * jitter, so it at least doubles with each attempt that makes no progress. A blocked handler rarely needs the timer, so it
 * gets the maximum delay.
 */
export function scheduleBackoffResume(context: ApplyContext, row: Invocation, isBlocked: boolean): void {
  const [last] = context.tables.journalFromEnd(row);
  // Entries that a restart has copied are older than the invocation.
  const ageMs = context.at - Math.max(last?.at ?? 0, row.createdAt);
  const delayMs = isBlocked ? RESUME_MS_MAX : Math.min(Math.max(ageMs, RESUME_MS_MIN), RESUME_MS_MAX);
  const jitterMs = hashText(`${row.id}/${row.attempt}`) % delayMs;
  row.timer = setTimer(context, recordTimePlus(context, delayMs + jitterMs), "retry", row.id);
}
