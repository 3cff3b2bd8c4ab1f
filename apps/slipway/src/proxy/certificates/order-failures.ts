import { errorSummary } from "../../model/error-messages.ts";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;
/** The longest rate limit window of Let's Encrypt. A longer requested delay is assumed to be a mistake. */
const RETRY_AFTER_MS_MAX = 7 * DAY_MS;
const WAIT_MS_MIN = 30_000;
const REASON_CHARACTERS_MAX = 500;

/** The initial and maximum backoff for each kind of failure. Each further failure doubles the backoff. */
const WAITS = {
  /** Authorities allow about five failed validations per host name per hour. */
  refused: { firstMs: HOUR_MS, lastMs: DAY_MS },
  /** The authority is down, so the order did not count against any limit. */
  outage: { firstMs: 5 * MINUTE_MS, lastMs: HOUR_MS },
  /** The authority has requested a delay. The next order waits for that delay or this backoff, whichever is longer. */
  later: { firstMs: MINUTE_MS, lastMs: HOUR_MS },
} as const;

interface OrderProblem {
  readonly kind: keyof typeof WAITS;
  readonly hint: string;
  /** The delay that the authority requested. */
  readonly afterMs?: number | undefined;
  /** True if the request timed out or was aborted. */
  readonly isAborted?: boolean;
}

export class OrderError extends Error {
  override readonly name = "OrderError";
  readonly trouble: OrderProblem;

  constructor(message: string, problem: OrderProblem) {
    super(message);
    this.trouble = problem;
  }
}

export interface AcmeFailure {
  readonly count: number;
  /** The time of the next attempt, in epoch milliseconds. */
  readonly retryAt: number;
  readonly reason?: string;
  readonly hint?: string;
  /** The account that placed the orders. */
  readonly account?: string | undefined;
}

/**
 * Returns the failure record that is stored while an order is in flight. It takes effect only if Slipway exits before the
 * order completes. An interrupted first order is retried immediately.
 */
export function inFlightOrderFailure(failures: number, now: number): AcmeFailure {
  return {
    count: failures + 1,
    retryAt: failures === 0 ? now : now + backoffMs("later", failures),
    reason: "Slipway stopped while it was ordering the certificate.",
    hint: "No action is required.",
  };
}

/**
 * Returns the failure record for a failed order. `failures` is the number of earlier consecutive failures. `validUntil` is
 * the expiry time of the certificate being renewed.
 */
export function failedAcmeOrder(
  error: unknown,
  failures: number,
  now: number,
  validUntil = Infinity,
): AcmeFailure {
  const problem = error instanceof OrderError ? error.trouble : undefined;
  const fallback = backoffMs(problem?.kind ?? "refused", failures + 1);
  // If the current certificate expires soon, shorten the wait so that several attempts fit before it expires. These extra
  // attempts do not increase the backoff.
  const wait = Math.min(fallback, Math.max((validUntil - now) / 2, WAIT_MS_MIN));
  const text = errorSummary(error).slice(0, REASON_CHARACTERS_MAX);
  return {
    count: wait < fallback ? failures : failures + 1,
    retryAt: now + Math.ceil(Math.max(wait, Math.min(problem?.afterMs ?? 0, RETRY_AFTER_MS_MAX))),
    reason: /[.!?]$/.test(text) ? text : `${text}.`,
    ...(problem && { hint: problem.hint }),
  };
}

function backoffMs(kind: keyof typeof WAITS, count: number): number {
  const { firstMs, lastMs } = WAITS[kind];
  return Math.min(firstMs * 2 ** (count - 1), lastMs);
}
