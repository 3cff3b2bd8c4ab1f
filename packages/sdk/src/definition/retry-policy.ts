/** Validates user-supplied retry options and converts them to the numbers that the engine expects. */
import { parseRetryAfterMs } from "@holdfast/primitives/retry-after";

import type { RetryOptions } from "../context.ts";
import { safeInstanceOf, isRetryableError, describeArg, safeString, UsageError } from "../errors.ts";
import { DURATION_MS_MAX, parseRetryIntervalMs, signedDurationMs, roundUpMs } from "./durations.ts";

export interface StepRetryPolicy {
  /** The maximum number of executions, including the first. May be infinite. */
  readonly attempts: number;
  readonly initialMs: number;
  readonly factor: number;
  readonly maxMs: number;
}

const INITIAL_MS = 100;
const FACTOR = 2;
const MAX_MS = 60_000;

/** Throws a UsageError that names the option if a value is invalid. */
export function stepRetryPolicy(retry: RetryOptions): StepRetryPolicy {
  requireRetryOptions(retry);
  return {
    attempts: parseRetryAttempts(retry) ?? Number.POSITIVE_INFINITY,
    initialMs: parseRetryIntervalMs(retry.initial, "retry.initial") ?? INITIAL_MS,
    factor: parseBackoffFactor(retry) ?? FACTOR,
    maxMs: parseRetryIntervalMs(retry.max, "retry.max") ?? MAX_MS,
  };
}

export function requireRetryOptions(retry: RetryOptions): void {
  if (typeof retry === "object") return;
  throw new UsageError(
    `retry must be an options object, e.g. { attempts: 5 }, but got ${describeArg(retry)}.`,
  );
}

/** Returns the delay after the given number of failed executions, in whole milliseconds. */
export function retryDelayMs({ initialMs, factor, maxMs }: StepRetryPolicy, failures: number): number {
  // Handle 0 separately, because the power can overflow to Infinity, and 0 times Infinity is NaN.
  return initialMs === 0 ? 0 : roundUpMs(Math.min(maxMs, initialMs * factor ** (failures - 1)));
}

/** Returns the number of executions, rounded up to an integer of at least 1. */
export function parseRetryAttempts({ attempts }: RetryOptions): number | undefined {
  const count = parseNumber(attempts, "retry.attempts", "the number of executions, e.g. 5");
  return count === undefined ? undefined : Math.max(1, Math.ceil(count));
}

export function parseBackoffFactor({ factor }: RetryOptions): number | undefined {
  const times = parseNumber(factor, "retry.factor", "the backoff multiplier, e.g. 2");
  if (times === undefined || times >= 0) return times;
  throw new UsageError(`retry.factor: ${times} is negative. Use a number of at least 0, e.g. 2.`);
}

/** Also accepts strings, because values may come from environment variables. */
function parseNumber(value: unknown, option: string, description: string): number | undefined {
  if (value === undefined || value === null) return undefined;
  const number = typeof value === "string" && value.trim() !== "" ? Number(value) : value;
  if (typeof number === "number" && !Number.isNaN(number)) return number;
  throw new UsageError(`${option}: ${describeArg(value)} is not a number. Specify ${description}.`);
}

/**
 * Returns the delay that a RetryableError requests, in whole milliseconds. `retryAfter` may be a number of milliseconds, a
 * duration, a Date, or the value of a Retry-After header. A time in the past gives 0. Returns undefined for any other error.
 * An invalid `retryAfter` is reported through `warn` and also gives undefined.
 *
 * @param now Milliseconds since the Unix epoch.
 */
export function retryErrorDelayMs(
  error: unknown,
  now: number,
  warn: (message: string) => void,
): number | undefined {
  if (!isRetryableError(error)) return undefined;
  const input: unknown = error.retryAfter;
  if (input === undefined || input === null) return undefined;
  const ms = typeof input === "number" ? input : requestedDelayMs(input, now);
  if (!Number.isNaN(ms) && ms <= DURATION_MS_MAX) return roundUpMs(ms);
  warn(
    `Ignoring the invalid retryAfter of a RetryableError: ${describeArg(input)}. ` +
      'Use milliseconds, a duration such as "30s", or the value of a Retry-After header.',
  );
  return undefined;
}

/** Returns NaN for an invalid value. A numeric string is in seconds, as in the header. */
function requestedDelayMs(input: unknown, now: number): number {
  if (safeInstanceOf(input, Date)) return input.getTime() - now;
  if (typeof input === "string") {
    if (Number(input) < 0) return 0;
    return parseRetryAfterMs(input, now) ?? signedDurationMs(input) ?? Number.NaN;
  }
  return signedDurationMs(input) ?? parseRetryAfterMs(safeString(input), now) ?? Number.NaN;
}
