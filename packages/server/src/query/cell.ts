/** Values of rows as SQLite stores them, and the types of view columns. */

import { detailed, DETAILED_LENGTH_MAX } from "../base/shown-length.ts";

/** Integers are bigints, so that SQLite stores them as integers. */
export type Cell = null | string | number | bigint | Uint8Array;

/**
 * Types that SQLite lacks are stored in a form that is easy to compare and read: instants and durations as ISO 8601, lists as
 * JSON, booleans as 0 and 1. `unsigned` has 64 bits, and is negative in SQLite if the highest bit is set.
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

/** Result of a column's function. Undefined is NULL. */
export type Readable = Cell | undefined | boolean;

export function cellOf(value: Readable): Cell {
  if (value === undefined) return null;
  if (typeof value === "boolean") return value ? 1n : 0n;
  return typeof value === "number" && Number.isSafeInteger(value) ? BigInt(value) : value;
}

const YEAR_9999 = Date.parse("9999-12-31T23:59:59.999Z");

/** 0 means no time. Years are limited to four digits, so that the texts sort by time. */
export function instantCell(at: number): string | undefined {
  return at === 0 ? undefined : new Date(Math.min(at, YEAR_9999)).toISOString();
}

/** ISO 8601 in seconds, such as PT86400S and PT0.25S. */
export function durationCell(ms: number): string {
  return `PT${ms / 1_000}S`;
}

/** SQL that formats a column of milliseconds as an instant. */
export function instantSql(column: string): string {
  return `strftime('%Y-%m-%dT%H:%M:%fZ', ${column} / 1000.0, 'unixepoch')`;
}

/** JSON in which long texts are shortened. */
export function shortJson(value: unknown): string {
  return JSON.stringify(value, (_name, part: unknown) => (typeof part === "string" ? detailed(part) : part));
}

/** SQL that shortens a text as `detailed` does. */
export function detailedSql(column: string): string {
  const short = `substr(${column}, 1, ${DETAILED_LENGTH_MAX}) || '… (' || length(${column}) || ' characters)'`;
  return `CASE WHEN length(${column}) > ${DETAILED_LENGTH_MAX} THEN ${short} ELSE ${column} END`;
}
