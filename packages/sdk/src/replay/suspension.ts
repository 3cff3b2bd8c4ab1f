/**
 * Decides whether an attempt ends before its handler returns, either because the handler is only waiting or because a step
 * must be retried.
 */
import { ErrorBehavior, type ErrorMessage } from "@holdfast/protocol";

import type { DurableOp } from "./durable-operations.ts";
import { backoffTime, type Environment } from "./environment.ts";
import type { StepRunner } from "./step-runner.ts";
import { combineUnstoredResults } from "./unstored-result.ts";

export interface AttemptWaitState {
  readonly environment: Environment;
  readonly awaited: readonly DurableOp[];
  /** Steps that have started and are not settled. */
  readonly active: readonly StepRunner[];
  /** The current round. Operations in this round started after the last delivery. */
  readonly round: number;
  readonly isRequested: boolean;
  /** True if no more steps may start, and the results of running steps must be recorded in this attempt. */
  readonly isDraining: boolean;
}

export type SuspendDecision =
  /**
   * The attempt continues. If `recheckMs` is set, the decision must be reevaluated after that delay even if no event
   * occurs.
   */
  | { readonly kind: "stay"; readonly recheckMs?: number }
  | { readonly kind: "suspend" }
  /** A step was deferred, so the next attempt is due immediately. */
  | { readonly kind: "hand over" }
  | {
      /** A step must be retried in a later attempt. */
      readonly kind: "end";
      readonly error: ErrorMessage;
      /** The other operations that the handler is awaiting. Their notifications also start the next attempt. */
      readonly others: readonly DurableOp[];
      /** True if the failure has not been logged yet. */
      readonly shouldLog: boolean;
    };

/** Call when all runnable code has run. */
export function decideSdkAttemptEnd(waiting: AttemptWaitState): SuspendDecision {
  const { awaited, active, environment } = waiting;
  const failed = decisiveFailure(active);
  const isBusy = active.some(
    ({ state }) =>
      state === "running" || state === "waiting" || (state === "proposed" && environment.acknowledges),
  );
  if (isBusy && waiting.isDraining) return STAY;
  if (failed !== undefined) return decideOnFailure(failed, isBusy, waiting);
  if (active.some(({ state }) => state === "put off")) return { kind: "hand over" };
  if (awaited.length === 0 || isBusy) return STAY;
  if (waiting.isRequested) return decideOnRequest(waiting);
  // Keep the attempt running if the last delivery started no new wait. The handler may then be doing non-`ctx` work, and all
  // awaited operations may have lost a race.
  return awaited.some(({ round }) => round === waiting.round) ? decideOnLongWait(waiting) : STAY;
}

const STAY: SuspendDecision = { kind: "stay" };

/**
 * How long running steps may delay the end of an attempt in which another step failed, in milliseconds. Results that arrive
 * during that time are recorded.
 */
const FAILURE_DELAY_MS = 1_000;
/**
 * Like `FAILURE_DELAY_MS`, but for a failure that pauses the invocation. It is longer, because the invocation has to wait
 * for an operator anyway.
 */
export const PAUSE_DELAY_MS = 60_000;

type FailedStep = Pick<StepRunner, "operation"> & { readonly failure: NonNullable<StepRunner["failure"]> };

/** Returns the first failure that pauses the invocation, or otherwise the first failure. Unstored results take precedence. */
function decisiveFailure(active: readonly StepRunner[]): FailedStep | undefined {
  const failed = active.filter((step): step is StepRunner & FailedStep => step.failure !== undefined);
  failed.sort((a, b) => a.failure.since - b.failure.since);
  const first = failed.find(({ failure }) => failure.error.behavior === ErrorBehavior.Pause) ?? failed[0];
  const unstored = combineUnstoredResults(failed.map(({ failure }) => failure.error));
  if (first === undefined || unstored === undefined) return first;
  return { operation: first.operation, failure: { ...first.failure, error: unstored } };
}

function decideOnFailure(
  { failure, operation }: FailedStep,
  isBusy: boolean,
  { awaited, environment, isRequested }: AttemptWaitState,
): SuspendDecision {
  const { error, since } = failure;
  const { nextRetryDelayMs } = error;
  const others = awaited.filter(({ step }) => step === undefined);
  // The process may stop once it has responded, so running steps cannot be left to the next attempt.
  if (isBusy && !environment.acknowledges) return STAY;
  // If the handler is awaiting an operation that started in a later round than the step, the step may have lost a race.
  const mayBeNeedless = !isRequested && others.some(({ round }) => round > operation.round);
  const waitedMs = environment.elapsed() - since;
  const delayMs = !isBusy
    ? FAILURE_DELAY_MS
    : error.behavior === ErrorBehavior.Pause
      ? PAUSE_DELAY_MS
      : Math.max(FAILURE_DELAY_MS, nextRetryDelayMs ?? 0);
  if ((isBusy || mayBeNeedless) && waitedMs < delayMs) return { kind: "stay", recheckMs: delayMs - waitedMs };
  if (nextRetryDelayMs === undefined || environment.isClockStopped === true)
    return { kind: "end", error, others, shouldLog: true };
  return {
    kind: "end",
    error: { ...error, nextRetryDelayMs: Math.max(0, nextRetryDelayMs - waitedMs) },
    others,
    shouldLog: true,
  };
}

/**
 * Suspends without a request if the handler is waiting only for long sleeps or for steps with a long backoff. Any other wait
 * may complete at any moment.
 */
function decideOnLongWait({ awaited, active, environment }: AttemptWaitState): SuspendDecision {
  const longMs = environment.heldSleepMs ?? environment.suspendSleepMs;
  const isLong = (until: number): boolean => until - environment.elapsed() >= longMs;
  if (active.length === 0) {
    return awaited.every(({ kind, endsAt }) => kind === "sleep" && isLong(endsAt))
      ? { kind: "suspend" }
      : STAY;
  }
  const backingOff = active.filter(({ state }) => state === "backing off");
  const first = earliest(backingOff);
  const waitsForThem = awaited.every(({ step }) => backingOff.some((other) => other === step));
  if (first === undefined || !waitsForThem) return STAY;
  const backOffMs = first.retryAt - backoffTime(environment);
  if (backOffMs < environment.suspendSleepMs) return STAY;
  return {
    kind: "end",
    error: retryLater(first, backOffMs),
    others: [],
    shouldLog: false,
  };
}

/** Handles a suspension request from the engine. At this point no step is running, although some may be backing off. */
function decideOnRequest({ awaited, active, environment, isDraining }: AttemptWaitState): SuspendDecision {
  const first = earliest(active.filter(({ state }) => state === "backing off"));
  // A result was sent, but its acknowledgement cannot arrive in this attempt. The handler receives the result in the next
  // attempt.
  const hasProposal = awaited.some(({ step }) => (step as StepRunner | undefined)?.state === "proposed");
  if (first === undefined || hasProposal) return { kind: "suspend" };
  const backOffMs = first.retryAt - backoffTime(environment);
  // A stopped clock advances only after the attempt has ended.
  const isSoon =
    environment.isClockStopped === true ? backOffMs <= 0 : backOffMs < environment.suspendSleepMs;
  if (!environment.acknowledges && !isDraining && isSoon) return STAY;
  const others = awaited.filter(({ step }) => step === undefined);
  return { kind: "end", error: retryLater(first, backOffMs), others, shouldLog: false };
}

function earliest(steps: readonly StepRunner[]): StepRunner | undefined {
  return steps.toSorted((a, b) => a.retryAt - b.retryAt)[0];
}

function retryLater(step: StepRunner, delayMs: number): ErrorMessage {
  return step.errorMessage(step.lastError, ErrorBehavior.Retry, Math.max(0, delayMs));
}
