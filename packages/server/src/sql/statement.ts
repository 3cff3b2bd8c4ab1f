/**
 * Checks that a query is exactly one SELECT, and translates it from the dialect of Restate's clients to SQLite's. The
 * authorizer decides what a statement may read and call. See `snapshot.ts`.
 */

import { toSqliteDialect } from "./dialect.ts";
import { invalidQuery } from "./query-task.ts";
import { isSqlSymbol, isWord, sqlTokenName, tokenizeSql, type SqlToken } from "./sql-tokens.ts";

/** The maximum statement length in characters. It is enough for a list of a thousand ids. */
export const SQL_LENGTH_MAX = 100_000;

/** The tokens that a statement may start with. */
const BEGINNINGS: ReadonlySet<string> = new Set(["select", "with", "values", "("]);

/** Returns the statement in SQLite's dialect. Throws a `QueryRefusal` if it is not exactly one SELECT. */
export function toSqliteSelect(sql: string): string {
  if (sql.length > SQL_LENGTH_MAX) throw invalidQuery(`it is longer than ${SQL_LENGTH_MAX} characters`);
  const tokens = tokenizeSql(sql);
  while (isSqlSymbol(tokens.at(-1), ";")) tokens.pop();
  if (tokens.some((token) => isSqlSymbol(token, ";")))
    throw invalidQuery("it contains more than one statement", "Send one SELECT at a time.");
  const [first] = tokens;
  if (first === undefined) throw invalidQuery("it is empty");
  const shown = showStatement(tokens);
  if (shown !== undefined) return shown;
  if (!BEGINNINGS.has(first.text.toLowerCase()))
    throw invalidQuery(`it starts with ${shortened(first.text)}, but only SELECT is supported`);
  return toSqliteDialect(sql, tokens);
}

export function sqlStringLiterals(sql: string): readonly string[] {
  return tokenizeSql(sql)
    .filter(({ kind }) => kind === "string")
    .map(({ text }) => text.slice(1, -1));
}

/** Returns true if the statement contains `column = x`, `x = v.column` or `column IN (…)`. */
export function sqlFiltersOnColumn(sql: string, column: string): boolean {
  const tokens = tokenizeSql(sql);
  const isEqual = (token: SqlToken | undefined): boolean =>
    isSqlSymbol(token, "=") || isSqlSymbol(token, "==");
  return tokens.some((token, index) => {
    if (sqlTokenName(token) !== column) return false;
    const first = isSqlSymbol(tokens[index - 1], ".") ? index - 2 : index;
    return isEqual(tokens[first - 1]) || isEqual(tokens[index + 1]) || isWord(tokens[index + 1], "in");
  });
}

/** Throws a `QueryRefusal` unless every `?` in a valid statement has a value. SQLite would use NULL for a missing value. */
export function requireSqlParameters(sql: string, given: number): void {
  const tokens = withoutBrackets(tokenizeSql(sql));
  let count = 0;
  for (const [index, token] of tokens.entries()) {
    if (token.kind !== "symbol" || !"?:@$".includes(token.text)) continue;
    const next = tokens[index + 1];
    const isNamed = next?.at === token.at + 1 && (next.kind === "word" || next.kind === "number");
    if (isNamed) {
      const name = shortened(token.text + next.text);
      throw invalidQuery(
        `named or numbered parameters such as ${name} are not supported`,
        'Use one "?" for each value in "parameters", in order.',
      );
    }
    count += 1;
  }
  if (count === given) return;
  throw invalidQuery(
    `it has ${counted(count, '"?" placeholder')}, but "parameters" has ${counted(given, "value")}`,
    'Provide one value for each "?", in order.',
  );
}

/** Removes identifiers in square brackets, which may contain any character. */
function withoutBrackets(tokens: readonly SqlToken[]): readonly SqlToken[] {
  let isInside = false;
  return tokens.filter((token) => {
    if (isSqlSymbol(token, "[")) isInside = true;
    const isKept = !isInside;
    if (isSqlSymbol(token, "]")) isInside = false;
    return isKept;
  });
}

/** Translates `SHOW TABLES`, `SHOW COLUMNS FROM view` and `DESCRIBE view`. */
function showStatement(tokens: readonly SqlToken[]): string | undefined {
  const [first, second, third] = tokens;
  const columns = (view: string | undefined): string =>
    `SELECT * FROM information_schema_columns WHERE table_name = '${(view ?? "").replaceAll("'", "''")}'`;
  if (isWord(first, "show") && isWord(second, "tables") && tokens.length === 2)
    return "SELECT table_catalog, table_schema, table_name, table_type FROM information_schema_tables";
  if (isWord(first, "show") && isWord(second, "columns") && isWord(third, "from") && tokens.length === 4)
    return columns(sqlTokenName(tokens[3]));
  if ((isWord(first, "describe") || isWord(first, "desc")) && tokens.length === 2)
    return columns(sqlTokenName(second));
  return undefined;
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? "" : "s"}`;
}

function shortened(text: string): string {
  return text.length > 20 ? `${text.slice(0, 20)}…` : text;
}
