/**
 * Converts user-supplied durations to non-negative whole milliseconds, the only form that the engine accepts. Besides
 * duration strings, callers may pass numbers, dates, and computed values that are negative, fractional or NaN.
 */
import { explainAmbiguousDuration, parseDuration, parseInstant, type Duration } from "@holdfast/protocol";

import { safeInstanceOf, describeArg, safeString, UsageError } from "../errors.ts";

/** The longest duration in milliseconds, about 140,000 years. Adding it to the current time still gives an exact integer. */
export const DURATION_MS_MAX = 2 ** 52;

/** Rounds up, because a wait may be longer than requested but not shorter. A negative duration becomes 0. NaN stays NaN. */
export function roundUpMs(ms: number): number {
  return Math.min(Math.max(0, Math.ceil(ms)), DURATION_MS_MAX);
}

/**
 * Converts an option to milliseconds. If it is invalid, throws a UsageError that names `option`, because retrying the
 * handler would not help.
 */
export function toMilliseconds(duration: Duration, option: string): number;
export function toMilliseconds(duration: Duration | undefined, option: string): number | undefined;
export function toMilliseconds(duration: Duration | undefined, option: string): number | undefined {
  if (duration === undefined || duration === null) return undefined;
  const ms = signedDurationMs(duration);
  return ms === undefined || ms < 0 ? throwInvalid(duration, option) : roundUpMs(ms);
}

/** Like `toMilliseconds`, but for retry intervals, where a bare number is accepted as milliseconds. */
export function parseRetryIntervalMs(interval: Duration | undefined, option: string): number | undefined {
  const input: unknown = interval;
  return typeof input === "number" && input >= 0 ? roundUpMs(input) : toMilliseconds(interval, option);
}

/**
 * Returns the milliseconds from `now` until a wait ends, or 0 if its deadline has passed. A bare number is milliseconds, as
 * in setTimeout, and a Date is the time at which the wait ends. Throws a UsageError that names `what` if the wait is
 * invalid.
 *
 * @param now Milliseconds since the Unix epoch.
 */
export function remainingWaitMs(wait: Duration, what: string, now: number): number {
  const input: unknown = wait;
  const ms =
    typeof input === "number"
      ? input
      : safeInstanceOf(input, Date)
        ? input.getTime() - now
        : signedDurationMs(input);
  return ms === undefined || Number.isNaN(ms) ? throwInvalid(input, what) : roundUpMs(ms);
}

/**
 * Matches an ISO date or timestamp. A timestamp must have "Z" or an offset, because its meaning would otherwise depend on
 * the machine's time zone. A date alone means midnight UTC.
 */
const ISO_TIME = /^\d{4}-\d\d-\d\d(?:T\d\d:\d\d(?::\d\d(?:\.\d+)?)?(?:Z|[+-]\d\d:\d\d))?$/;

/**
 * Converts a Date, an ISO string or a number to epoch milliseconds. Throws a UsageError that names `what` for any other
 * value.
 */
export function toEpochMs(moment: unknown, what: string): number {
  const ms = safeInstanceOf(moment, Date)
    ? moment.getTime()
    : typeof moment === "string"
      ? isoMs(moment.trim())
      : moment;
  if (typeof ms === "number" && !Number.isNaN(ms)) return ms;
  throw new UsageError(
    `${what}: ${describeArg(moment)} is not a valid time. ` +
      'Pass a Date, an ISO 8601 string with a time zone, e.g. "2027-01-31T08:00:00Z", or milliseconds since the Unix epoch.',
  );
}

function isoMs(text: string): number | undefined {
  return ISO_TIME.test(text) ? parseInstant(text) : undefined;
}

/** Parses an optionally signed duration into milliseconds. Returns undefined for anything else, including a bare number. */
export function signedDurationMs(duration: unknown): number | undefined {
  const known = parsed.get(duration);
  if (known !== undefined) return known;
  const text = safeString(duration).trim();
  const size = text.replace(/^[+-]/, "");
  const ms = parseDuration(size) ?? computedMs(size);
  if (ms === undefined) return undefined;
  const signed = text.startsWith("-") ? -ms : ms;
  if (typeof duration !== "string") return signed;
  // The cache is bounded, because programs may compute durations from data.
  if (parsed.size >= PARSED_MAX) parsed.clear();
  parsed.set(duration, signed);
  return signed;
}

/** A cache of parsed durations. Programs reuse a few durations, and parsing one costs as much as recording a step. */
const parsed = new Map<unknown, number>();
const PARSED_MAX = 200;

/** Parses forms that `${number}ms` can produce but `parseDuration` rejects: ".5s", "1e-7ms", "1e+21ms". */
function computedMs(text: string): number | undefined {
  const [, count, unit] = /^((?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?)(ms|[smhdw])$/.exec(text) ?? [];
  const unitMs = parseDuration(`1${unit}`);
  return unitMs === undefined ? undefined : Number(count) * unitMs;
}

function throwInvalid(duration: unknown, what: string): never {
  const advice =
    explainAmbiguousDuration(duration) ?? 'Use a number with a unit, e.g. "500ms", "30s" or "3d"';
  throw new UsageError(`${what}: ${describeArg(duration)} is not a duration. ${advice}.`);
}
