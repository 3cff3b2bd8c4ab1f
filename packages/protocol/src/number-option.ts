import { explainAmbiguousDuration, parseDuration } from "./text/duration.ts";

/**
 * Stands for `Infinity`, which neither JSON nor the log can store. As a duration, it is about 140,000 years, so adding it
 * to the current time still gives a valid date.
 */
export const UNLIMITED: number = 2 ** 52;

/** Returns true if an ISO 8601 time is the end of an unlimited period. */
export function isFarFutureTime(iso: string | undefined): boolean {
  return Date.parse(iso ?? "") >= UNLIMITED;
}

export type NumberOptionRule = {
  readonly unit: "bytes" | "ms" | "count";
  readonly min: number;
  readonly max?: number;
  /** The value that replaces `Infinity` and caps all other values. Without it, `Infinity` is invalid. */
  readonly unlimited?: number;
};

const SIZE_UNITS: Readonly<Record<string, number>> = { KiB: 1024, MiB: 1024 ** 2, GiB: 1024 ** 3 };

/** Reads a number, or a string such as "5", "10m" or "10MiB". Returns a finite number, or undefined if the value is invalid. */
export function parseNumberOption(
  { unit, min, max = Infinity, unlimited }: NumberOptionRule,
  raw: unknown,
): number | undefined {
  const value = typeof raw === "string" ? parseNumber(unit, raw.trim()) : raw;
  if (value === Infinity || value === unlimited) return unlimited;
  if (typeof value !== "number" || !(value >= min && value <= max)) return undefined;
  return Math.min(value, unlimited ?? value);
}

function parseNumber(unit: NumberOptionRule["unit"], text: string): number | undefined {
  if (/^(\d+(\.\d+)?|Infinity)$/.test(text)) return Number(text);
  if (unit === "ms") return parseDuration(text);
  const match = unit === "bytes" ? /^(\d+)\s*(KiB|MiB|GiB)$/.exec(text) : null;
  return match === null ? undefined : Number(match[1]) * (SIZE_UNITS[match[2] ?? ""] ?? Number.NaN);
}

/** Describes the valid values, for the error about the invalid value `raw`. */
export function describeNumberRule({ unit, min, max }: NumberOptionRule, raw: unknown): string {
  if (unit === "count")
    return max === undefined ? `a number of at least ${min}` : `a number from ${min} to ${max}`;
  const value = typeof raw === "string" ? parseNumber(unit, raw.trim()) : raw;
  let range = `minimum ${min}`;
  if (value === Infinity) range += ", not unlimited";
  else if (typeof value === "number" && max !== undefined && value > max) range += `, maximum ${max}`;
  if (unit === "bytes") return `a size such as "10MiB", or a number of bytes (${range})`;
  const ambiguity = explainAmbiguousDuration(raw);
  return `a duration such as "10m", or a number of milliseconds (${range})${ambiguity === undefined ? "" : `. ${ambiguity}`}`;
}

/** Formats an invalid value. `JSON.stringify` alone would show NaN as null, and throw for a bigint. */
export function formatInvalidValue(raw: unknown): string {
  if (typeof raw === "bigint") return `${raw}n`;
  return typeof raw === "number" ? String(raw) : (JSON.stringify(raw) ?? typeof raw);
}

/** Reads an optional limit, for which `Infinity` means unlimited. Throws a TypeError that starts with `name`. */
export function readLimitOption(
  raw: unknown,
  name: string,
  unit: NumberOptionRule["unit"],
  min = 1,
): number | undefined {
  if (raw === undefined || raw === null) return undefined;
  const rule = { unit, min, unlimited: UNLIMITED };
  const value = parseNumberOption(rule, raw);
  if (value !== undefined) return value;
  throw new TypeError(`${name} must be ${describeNumberRule(rule, raw)}, but is ${formatInvalidValue(raw)}.`);
}
