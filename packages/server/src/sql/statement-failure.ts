/** Converts SQLite's errors about a statement into rejections with a hint. */

import { closestName, errorMessage } from "@holdfast/protocol";
import { StoreCorruptError } from "@holdfast/storage";

import { invalidQuery, QueryRefusal } from "./query-task.ts";
import { sqlTokenName, tokenizeSql } from "./sql-tokens.ts";
import { sqlViews } from "./views/views.ts";

/** The maximum number of characters to quote, because an error may contain the whole statement. */
const DISPLAY_LENGTH = 200;
const NO_TABLE = /^no such table: (?:\w+\.)?(.+)$/;
const NO_COLUMN =
  /^no such column: (?:.*\.)?(.+?)(?: - should this be a string literal in single-quotes\?)?$/;

export function sqlPrepareError(error: unknown, sql: string): QueryRefusal {
  const message = truncate(errorMessage(error));
  const table = NO_TABLE.exec(message)?.[1];
  if (table !== undefined) {
    const names = sqlViews.map(({ name }) => name);
    return invalidQuery(`table "${table}" does not exist`, hint(table, names, "Available tables:"));
  }
  const column = NO_COLUMN.exec(message)?.[1];
  if (column === undefined) return invalidQuery(message);
  const named = referencedViews(sql);
  const names = [...new Set(named.flatMap(({ columns }) => columns.map(({ name }) => name)))];
  const viewNames = named.map(({ name }) => name).join(" and ");
  return invalidQuery(
    `column "${column}" does not exist`,
    hint(column, names, `Columns of ${viewNames === "" ? "the views" : viewNames}:`),
  );
}

function truncate(text: string): string {
  return text.length > DISPLAY_LENGTH ? `${text.slice(0, DISPLAY_LENGTH)}…` : text;
}

function hint(name: string, known: readonly string[], before: string): string | undefined {
  const meant = closestName(name, known);
  const all = known.length === 0 ? "" : `${before} ${known.join(", ")}.`;
  return [meant === undefined ? "" : `Did you mean "${meant}"?`, all].filter((text) => text !== "").join(" ");
}

function referencedViews(sql: string): typeof sqlViews {
  const names = new Set(tokenizeSql(sql).map((token) => sqlTokenName(token)));
  return sqlViews.filter(({ name }) => names.has(name));
}

/** Converts an error that occurred while the statement was running. */
export function sqlRuntimeError(error: unknown): QueryRefusal {
  if (error instanceof QueryRefusal) return error;
  if (error instanceof StoreCorruptError) return new QueryRefusal({ kind: "failed", message: error.message });
  // The statement failed on its data, such as invalid JSON, a numeric overflow or a value of the wrong type.
  if (error instanceof Error && "code" in error && error.code === "ERR_SQLITE_ERROR")
    return invalidQuery(truncate(error.message));
  throw error;
}
