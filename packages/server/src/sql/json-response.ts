/** Writes a result as JSON: one object per row for Restate's clients, and one array per row for Holdfast's clients. */

import type { ResultColumn, SqlResultType } from "./result-column.ts";
import { type SqlCell, sqliteCellText } from "./sqlite-cell.ts";

type Rows = ReadonlyArray<readonly SqlCell[]>;

/** Writes `{"rows":[{"id":"inv_1…"}]}`. NULL values are omitted. */
export function* rowsAsJsonObjects(columns: readonly ResultColumn[], rows: Rows): Generator<string> {
  const keys = columns.map(({ name }) => JSON.stringify(name));
  yield '{"rows":[';
  let separator = "";
  for (const row of rows) {
    const fields: string[] = [];
    for (const [index, column] of columns.entries()) {
      const value = jsonOf(column.type, row[index] ?? null);
      if (value !== "null") fields.push(`${keys[index]}:${value}`);
    }
    yield `${separator}{${fields.join(",")}}`;
    separator = ",";
  }
  yield "]}";
}

/** Writes `{"columns":["id"],"rows":[["inv_1…"]]}`. This keeps the column order and lists the columns even without rows. */
export function* rowsAsJsonArrays(columns: readonly ResultColumn[], rows: Rows): Generator<string> {
  yield `{"columns":${JSON.stringify(columns.map(({ name }) => name))},"rows":[`;
  let separator = "";
  for (const row of rows) {
    const values = columns.map(({ type }, index) => jsonOf(type, row[index] ?? null));
    yield `${separator}[${values.join(",")}]`;
    separator = ",";
  }
  yield "]}";
}

/** Formats a cell as JSON. Integers keep all of their digits, even if a JavaScript number cannot represent them. */
function jsonOf(type: SqlResultType, cell: SqlCell): string {
  if (cell === null) return "null";
  switch (type) {
    case "boolean":
      return cell === 1n ? "true" : "false";
    case "unsigned":
      return String(BigInt.asUintN(64, BigInt(cell as bigint)));
    case "integer":
    case "whole":
      return String(cell);
    case "float":
      return typeof cell === "bigint" ? String(cell) : JSON.stringify(cell);
    case "integers":
    case "texts":
      return String(cell);
    case "text":
    case "instant":
    case "duration":
    case "binary":
      return JSON.stringify(sqliteCellText(cell));
  }
}
