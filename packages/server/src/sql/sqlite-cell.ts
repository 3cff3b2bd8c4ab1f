/** Defines row values as SQLite stores them, and the types of view columns. */

import { truncateForDetail, DETAIL_TEXT_MAX } from "../base/truncation.ts";

/** A value as SQLite stores it. Integers are passed as bigints, so that SQLite does not store them as floats. */
export type SqlCell = null | string | number | bigint | Uint8Array;

/**
 * Types that SQLite lacks are stored in a form that is easy to compare and read: instants and durations as ISO 8601, lists
 * as JSON, and booleans as 0 and 1. `unsigned` is 64 bits wide and appears negative in SQLite if the highest bit is set.
 */
export type ColumnType =
  | "text"
  | "integer"
  | "unsigned"
  | "boolean"
  | "instant"
  | "duration"
  | "binary"
  | "integers"
  | "texts";

/** The return value of a column's function. Undefined maps to NULL. */
export type SqlCellInput = SqlCell | undefined | boolean;

export function toSqlCell(value: SqlCellInput): SqlCell {
  if (value === undefined) return null;
  if (typeof value === "boolean") return value ? 1n : 0n;
  return typeof value === "number" && Number.isSafeInteger(value) ? BigInt(value) : value;
}

export function sqliteCellText(cell: Exclude<SqlCell, null>): string {
  return cell instanceof Uint8Array ? Buffer.from(cell).toString("hex") : String(cell);
}

const YEAR_9999 = Date.parse("9999-12-31T23:59:59.999Z");

/** Formats a timestamp, where 0 means "not set". Years are capped at four digits, so that the strings sort chronologically. */
export function toSqlTime(at: number): string | undefined {
  return at === 0 ? undefined : new Date(Math.min(at, YEAR_9999)).toISOString();
}

/** Formats a duration as ISO 8601 seconds, such as PT86400S or PT0.25S. */
export function toSqlDuration(ms: number): string {
  return `PT${ms / 1_000}S`;
}

/** Parses the format that `toSqlDuration` writes. */
export function parseSqlDuration(text: string): number {
  return Math.round(Number(text.slice(2, -1)) * 1_000);
}

/** Returns SQL that formats a column of epoch milliseconds as an instant. */
export function isoTimeSql(column: string): string {
  return `strftime('%Y-%m-%dT%H:%M:%fZ', ${column} / 1000.0, 'unixepoch')`;
}

/** Serializes a value as JSON and truncates long strings. */
export function truncatedJson(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) =>
    typeof part === "string" ? truncateForDetail(part) : part,
  );
}

/** Returns SQL that truncates a string in the same way as `truncateForDetail`. */
export function sqlTruncateExpr(column: string): string {
  const short = `substr(${column}, 1, ${DETAIL_TEXT_MAX}) || '… (' || length(${column}) || ' characters)'`;
  return `CASE WHEN length(${column}) > ${DETAIL_TEXT_MAX} THEN ${short} ELSE ${column} END`;
}
