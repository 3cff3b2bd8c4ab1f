/** The functions that statements may call: SQLite's side-effect-free functions and a few helpers. */

import type { AggregateOptions, DatabaseSync, SQLOutputValue } from "node:sqlite";

import { parseDuration } from "@holdfast/protocol";

import { payloadContains } from "./payload-search.ts";
import { invalidQuery, type QueryRefusal } from "./query-task.ts";
import { toSqlTime } from "./sqlite-cell.ts";

const SQLITE_FUNCTIONS = `
  abs changes char coalesce concat concat_ws format glob hex if ifnull iif instr length like likely likelihood lower ltrim max
  min nullif octet_length printf quote random replace round rtrim sign soundex substr substring trim typeof unhex unicode
  unistr unlikely upper zeroblob
  avg count group_concat median percentile percentile_cont percentile_disc string_agg sum total
  cume_dist dense_rank first_value lag last_value lead nth_value ntile percent_rank rank row_number
  date datetime julianday strftime time timediff unixepoch current_date current_time current_timestamp
  acos acosh asin asinh atan atan2 atanh ceil ceiling cos cosh degrees exp floor ln log log10 log2 mod pi pow power radians
  sin sinh sqrt tan tanh trunc
  -> ->> json json_array json_array_insert json_array_length json_error_position json_extract json_group_array
  json_group_object json_insert json_object json_patch json_pretty json_quote json_remove json_replace json_set json_type
  json_valid jsonb_extract`;

/** The name of `first_value` as an aggregate. SQLite provides it only as a window function. */
export const FIRST_OF_GROUP = "first_of_group";

const HELPERS = ["now", "ago", "to_timestamp", "date_trunc", "payload_contains", FIRST_OF_GROUP] as const;

export const ALLOWED_SQL_FUNCTIONS: ReadonlySet<string> = new Set([
  ...SQLITE_FUNCTIONS.trim().split(/\s+/),
  ...HELPERS,
]);

const DURATION_LENGTH_MAX = 40;
const UNITS: ReadonlyMap<string, string> = new Map([
  ["millisecond", "ms"],
  ["second", "s"],
  ["sec", "s"],
  ["minute", "m"],
  ["min", "m"],
  ["hour", "h"],
  ["day", "d"],
  ["week", "w"],
]);

/** For each unit, how many characters of an instant to keep when truncating, and the suffix that completes it. */
const TRUNCATED: ReadonlyMap<string, readonly [length: number, rest: string]> = new Map([
  ["second", [19, ".000Z"]],
  ["minute", [16, ":00.000Z"]],
  ["hour", [13, ":00:00.000Z"]],
  ["day", [10, "T00:00:00.000Z"]],
  ["month", [7, "-01T00:00:00.000Z"]],
  ["year", [4, "-01-01T00:00:00.000Z"]],
]);

/** Defines the helper functions. All instants that they return have the same format, so they compare chronologically. */
export function defineSqlFunctions(database: DatabaseSync, now = Date.now()): void {
  database.function("now", () => toSqlTime(now) ?? null);
  database.function("ago", (length) => toSqlTime(Math.max(1, now - durationOf(String(length)))) ?? null);
  database.function("to_timestamp", (value) => {
    const at = typeof value === "number" ? value * 1_000 : Date.parse(String(value));
    return at >= 0 ? (toSqlTime(at) ?? null) : null;
  });
  database.function("date_trunc", (unit, value) => {
    const truncated = TRUNCATED.get(String(unit).toLowerCase());
    if (truncated === undefined)
      throw invalidQuery(
        `the unit of date_trunc must be one of ${[...TRUNCATED.keys()].join(", ")}, in quotes`,
      );
    const [length, rest] = truncated;
    return typeof value === "string" && value.length >= length ? value.slice(0, length) + rest : null;
  });
  database.function("payload_contains", { deterministic: true }, (payload, text) =>
    payload instanceof Uint8Array && typeof text === "string" ? Number(payloadContains(payload, text)) : null,
  );
  const first = {
    useBigIntArguments: true,
    // Use an array as the accumulator, because the first value may be NULL.
    start: () => [],
    step: (found: readonly SQLOutputValue[], value: SQLOutputValue) => (found.length === 0 ? [value] : found),
    result: ([value = null]: readonly SQLOutputValue[]) => value,
  };
  // Node accepts any accumulator value, but its type definitions allow only values that SQLite can store.
  database.aggregate(FIRST_OF_GROUP, first as unknown as AggregateOptions);
}

export function isTimeUnit(word: string): boolean {
  return unitOf(word) !== undefined;
}

function unitOf(word: string): string | undefined {
  const unit = word.toLowerCase();
  return UNITS.get(unit) ?? UNITS.get(unit.replace(/s$/, ""));
}

/** Parses Holdfast's usual durations, such as "90s" and "1h30m", and SQL-style durations, such as "10 minutes". */
function durationOf(text: string): number {
  if (text.length > DURATION_LENGTH_MAX) throw noDuration(text);
  const spelled = text.replace(/\s*([a-z]+)\s*/gi, (_all, word: string) => unitOf(word) ?? word);
  const ms = parseDuration(spelled.trim());
  if (ms !== undefined) return ms;
  throw noDuration(text);
}

function noDuration(text: string): QueryRefusal {
  const formatted = text.slice(0, DURATION_LENGTH_MAX);
  return invalidQuery(
    `"${formatted}" is not a valid duration`,
    "Write it as '90s', '1h30m' or '10 minutes'.",
  );
}
