/**
 * Finds the result columns that are conditions, such as `d.id IS NOT NULL AS is_there`. Clients that read typed rows expect
 * true instead of 1 in these columns. SQLite has no boolean type, so these columns can be identified only from the
 * statement.
 *
 * Comparisons have lower precedence than arithmetic. An expression is therefore a condition if it contains a comparison
 * outside of parentheses and CASE.
 */

import { isSqlSymbol, isWord, sqlTokenName, tokenizeSql, type SqlToken } from "./sql-tokens.ts";

const COMPARISONS: ReadonlySet<string> = new Set(["=", "==", "<>", "!=", "<", ">", "<=", ">="]);
const CONDITIONS: ReadonlySet<string> = new Set(
  "and between exists glob in is isnull like ilike match not notnull or regexp true false".split(" "),
);
const LIST_ENDS: ReadonlySet<string> = new Set([
  "from",
  "union",
  "except",
  "intersect",
  "where",
  "order",
  "limit",
]);

/** The maximum number of tokens examined in one column list. Later columns get their type from their values. */
const COLUMN_TOKENS_MAX = 5_000;

/**
 * Returns the names of the columns that are conditions. Examines every SELECT in the statement, because an outer SELECT
 * often exposes the columns of an inner one.
 */
export function booleanResultColumns(sql: string): ReadonlySet<string> {
  const tokens = tokenizeSql(sql);
  const names = new Set<string>();
  for (const [index, token] of tokens.entries()) {
    if (!isWord(token, "select")) continue;
    for (const column of columnsAfter(tokens, index + 1)) {
      const name = conditionName(sql, column);
      if (name !== undefined) names.add(name);
    }
  }
  return names;
}

/** A token of a column expression. `isInside` is true within parentheses or a CASE. */
type ColumnToken = { readonly token: SqlToken; readonly isInside: boolean };

function columnsAfter(tokens: readonly SqlToken[], start: number): ReadonlyArray<readonly ColumnToken[]> {
  const columns: ColumnToken[][] = [[]];
  let depth = 0;
  for (const token of tokens.slice(start, start + COLUMN_TOKENS_MAX)) {
    const isEnd = isSqlSymbol(token, ")") || isWord(token, "end");
    if (isEnd) depth -= 1;
    if (depth < 0 || (depth === 0 && token.kind === "word" && LIST_ENDS.has(token.text.toLowerCase()))) break;
    if (depth === 0 && isSqlSymbol(token, ",")) columns.push([]);
    else columns.at(-1)?.push({ token, isInside: depth > 0 || isEnd });
    if (isSqlSymbol(token, "(") || isWord(token, "case")) depth += 1;
  }
  return columns;
}

function conditionName(sql: string, column: readonly ColumnToken[]): string | undefined {
  const isCondition = column.some(
    ({ token, isInside }) =>
      !isInside &&
      ((token.kind === "symbol" && COMPARISONS.has(token.text)) ||
        (token.kind === "word" && CONDITIONS.has(token.text.toLowerCase()))),
  );
  const first = column[0]?.token;
  const last = column.at(-1)?.token;
  if (!isCondition || first === undefined || last === undefined) return undefined;
  if (isWord(column.at(-2)?.token, "as")) return last.kind === "word" ? last.text : sqlTokenName(last);
  return sql.slice(first.at, last.at + last.text.length);
}
