/** Results of queries as people and other programs read them. */

import type { QueryResponse, QueryValue } from "./admin/query.ts";

export function queryText(value: QueryValue): string {
  if (value === null) return "";
  return typeof value === "object" ? value.join(", ") : String(value);
}

/** Lines in the form of RFC 4180, the names of the columns first. */
export function* csvOf({ columns, rows }: QueryResponse): Generator<string, void, void> {
  yield columns.map(csvField).join(",");
  for (const row of rows) yield row.map(csvField).join(",");
}

/** Texts that a spreadsheet would take for a formula are not changed, because quotes would not prevent that. */
function csvField(value: QueryValue): string {
  const text = value !== null && typeof value === "object" ? JSON.stringify(value) : queryText(value);
  return /[",\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

export function* rowsAsObjects({
  columns,
  rows,
}: QueryResponse): Generator<Readonly<Record<string, QueryValue>>, void, void> {
  for (const row of rows) yield Object.fromEntries(columns.map((name, index) => [name, row[index] ?? null]));
}
