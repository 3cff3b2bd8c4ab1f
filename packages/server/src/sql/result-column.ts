/**
 * Determines the types of a result's columns. SQLite has four kinds of values and no column types. A result column takes the
 * type of the view column with the same name, provided that all of its values match that type. Otherwise the type is
 * inferred from the values.
 */

import type { SqlCell, ColumnType } from "./sqlite-cell.ts";
import { sqlViews } from "./views/views.ts";

/** The type of a result column. "whole" is a 64-bit integer. */
export type SqlResultType = ColumnType | "whole" | "float";

export type ResultColumn = { readonly name: string; readonly type: SqlResultType };

const INSTANT = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/;
/** Matches a duration. The digit limits are large enough for any safe integer number of milliseconds. */
const DURATION = /^PT\d{1,13}(?:\.\d{1,3})?S$/;
const UINT32_MAX = 2 ** 32 - 1;

/** The types of the view columns, by name. Undefined if views use the name with different types. */
const documented: ReadonlyMap<string, ColumnType | undefined> = documentedTypes();

export function inferSqlResultColumns(
  names: readonly string[],
  rows: ReadonlyArray<readonly SqlCell[]>,
  conditions: ReadonlySet<string>,
): readonly ResultColumn[] {
  return names.map((name, index) => {
    const cells = rows.map((row) => row[index] ?? null).filter((cell) => cell !== null);
    const type = conditions.has(name) ? "boolean" : documented.get(name);
    if (type !== undefined && cells.every((cell) => isOf(type, cell))) return { name, type };
    return { name, type: typeOfValues(cells) };
  });
}

function documentedTypes(): Map<string, ColumnType | undefined> {
  const types = new Map<string, ColumnType | undefined>();
  for (const { columns } of sqlViews) {
    for (const { name, type } of columns) {
      types.set(name, types.has(name) && types.get(name) !== type ? undefined : type);
    }
  }
  return types;
}

function isOf(type: ColumnType, cell: Exclude<SqlCell, null>): boolean {
  switch (type) {
    case "text":
      return typeof cell === "string";
    case "integer":
      return typeof cell === "bigint" && cell >= 0n && cell <= BigInt(UINT32_MAX);
    case "unsigned":
      return typeof cell === "bigint";
    case "boolean":
      return cell === 0n || cell === 1n;
    case "instant":
      return typeof cell === "string" && INSTANT.test(cell) && !Number.isNaN(Date.parse(cell));
    case "duration":
      return typeof cell === "string" && DURATION.test(cell);
    case "binary":
      return cell instanceof Uint8Array;
    case "integers":
      return listOf(cell)?.every(isUint32) === true;
    case "texts":
      return listOf(cell)?.every((each) => typeof each === "string") === true;
  }
}

function isUint32(value: unknown): boolean {
  return typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= UINT32_MAX;
}

function listOf(cell: Exclude<SqlCell, null>): unknown[] | undefined {
  if (typeof cell !== "string" || !cell.startsWith("[")) return undefined;
  try {
    return JSON.parse(cell) as unknown[];
  } catch {
    return undefined; // Not JSON, just a string that starts with "[".
  }
}

function typeOfValues(cells: ReadonlyArray<Exclude<SqlCell, null>>): SqlResultType {
  if (cells.length === 0) return "text";
  if (cells.every((cell) => typeof cell === "bigint")) return "whole";
  if (cells.every((cell) => typeof cell === "bigint" || typeof cell === "number")) return "float";
  return cells.every((cell) => cell instanceof Uint8Array) ? "binary" : "text";
}
