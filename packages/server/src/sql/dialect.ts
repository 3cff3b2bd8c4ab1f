/**
 * Translates the SQL that Restate's clients send, which is in DataFusion's dialect, to SQLite's dialect. Only the constructs
 * that those clients use are translated. docs/reference/sql.md lists them.
 */

import { FIRST_OF_GROUP, isTimeUnit } from "./sql-functions.ts";
import { isSqlSymbol, isWord, sqlTokenName, type SqlToken } from "./sql-tokens.ts";
import { timeComparisonRewrites } from "./time-comparisons.ts";

const CATALOG = "restate";
const SCHEMAS: ReadonlySet<string> = new Set(["public", "information_schema"]);
/** The types that map to TEXT, including timestamps. */
const TEXT_TYPES: ReadonlySet<string> = new Set(["string", "utf8", "timestamp"]);
const OTHER_WORDS: ReadonlyMap<string, string> = new Map([
  // Quote `index`, which is both a journal column and a SQLite keyword. No permitted statement uses the keyword.
  ["index", '"index"'],
  // SQLite's LIKE is already case-insensitive.
  ["ilike", "LIKE"],
]);

/** Rewrites a statement. All other text stays unchanged, because a column without an alias is named after its source text. */
export function toSqliteDialect(sql: string, tokens: readonly SqlToken[]): string {
  const { before, behind } = timeComparisonRewrites(tokens);
  let text = "";
  let end = 0;
  for (let index = 0; index < tokens.length;) {
    const step =
      qualifiedName(tokens, index) ??
      timeAgo(tokens, index) ??
      castType(tokens, index) ??
      firstOfGroup(tokens, index) ??
      nameOfSubquery(tokens, index) ??
      rewriteKeyword(tokens, index) ??
      unchanged(tokens, index);
    const first = tokens[index];
    text += sql.slice(end, first?.at) + (before.get(index) ?? "") + step.text;
    index += step.length;
    const last = tokens[index - 1];
    text += behind.get(index - 1) ?? "";
    end = (last?.at ?? 0) + (last?.text.length ?? 0);
  }
  return text;
}

function unchanged(tokens: readonly SqlToken[], index: number): Rewriting {
  return { text: tokens[index]?.text ?? "", length: 1 };
}

type Rewriting = { readonly text: string; readonly length: number };

/**
 * Rewrites `restate.public.view` and `public.view` to the unqualified view name, and `information_schema.tables` to the name
 * of a built-in view.
 */
function qualifiedName(tokens: readonly SqlToken[], start: number): Rewriting | undefined {
  if (isSqlSymbol(tokens[start - 1], ".")) return undefined;
  let at = start;
  if (
    sqlTokenName(tokens[at]) === CATALOG &&
    isSqlSymbol(tokens[at + 1], ".") &&
    isSqlSymbol(tokens[at + 3], ".")
  )
    at += 2;
  const schema = sqlTokenName(tokens[at]);
  const name = sqlTokenName(tokens[at + 2]);
  if (schema === undefined || !SCHEMAS.has(schema) || !isSqlSymbol(tokens[at + 1], ".") || name === undefined)
    return undefined;
  const view = schema === "public" ? name : `${schema}_${name}`;
  return { text: `"${view.replaceAll('"', '""')}"`, length: at + 3 - start };
}

/** Rewrites `now() - interval '1 hour'` and `now() - interval '1' hour`. */
function timeAgo(tokens: readonly SqlToken[], at: number): Rewriting | undefined {
  if (!isWord(tokens[at], "now")) return undefined;
  const [, open, close, minus, interval, length, unit] = tokens.slice(at, at + 7);
  const isOne = isSqlSymbol(open, "(") && isSqlSymbol(close, ")") && isSqlSymbol(minus, "-");
  if (!isOne || !isWord(interval, "interval") || length?.kind !== "string") return undefined;
  if (unit?.kind !== "word" || !isTimeUnit(unit.text)) return { text: `ago(${length.text})`, length: 6 };
  return { text: `ago(${length.text.slice(0, -1)} ${unit.text}')`, length: 7 };
}

/** Rewrites the type in `CAST(x AS STRING)`, because SQLite treats unknown types as numeric. */
function castType(tokens: readonly SqlToken[], at: number): Rewriting | undefined {
  const type = tokens[at];
  if (type?.kind !== "word" || !isWord(tokens[at - 1], "as") || !isSqlSymbol(tokens[at + 1], ")"))
    return undefined;
  return TEXT_TYPES.has(type.text.toLowerCase()) ? { text: "TEXT", length: 1 } : undefined;
}

/** Rewrites `first_value(x ORDER BY y)` without OVER, because SQLite has `first_value` only as a window function. */
function firstOfGroup(tokens: readonly SqlToken[], at: number): Rewriting | undefined {
  if (!isWord(tokens[at], "first_value") || !isSqlSymbol(tokens[at + 1], "(")) return undefined;
  const isOfWindow = isWord(tokens[matchingParen(tokens, at + 1) + 1], "over");
  return isOfWindow ? undefined : { text: FIRST_OF_GROUP, length: 1 };
}

/**
 * In DataFusion, `v.column` is valid after `FROM (SELECT * FROM view v …)`, even though the subquery has no alias. This
 * gives the subquery the alias `v`.
 */
function nameOfSubquery(tokens: readonly SqlToken[], at: number): Rewriting | undefined {
  if (!isSqlSymbol(tokens[at], ")") || !isWord(tokens[at + 1], "where")) return undefined;
  const open = matchingParen(tokens, at);
  const [from, , select, all, innerFrom, , name] = tokens.slice(Math.max(0, open - 1), at);
  const isComplete = isWord(select, "select") && isSqlSymbol(all, "*") && isWord(innerFrom, "from");
  if (!isWord(from, "from") || !isComplete || name?.kind !== "word") return undefined;
  const isReferenced = tokens.some(
    (token, index) =>
      index > at && isWord(token, name.text.toLowerCase()) && isSqlSymbol(tokens[index + 1], "."),
  );
  return isReferenced ? { text: `) AS ${name.text}`, length: 1 } : undefined;
}

/** Returns the index of the matching parenthesis, or an out-of-range index if there is none. */
function matchingParen(tokens: readonly SqlToken[], at: number): number {
  const step = isSqlSymbol(tokens[at], "(") ? 1 : -1;
  let depth = 0;
  let index = at;
  for (; index >= 0 && index < tokens.length; index += step) {
    if (isSqlSymbol(tokens[index], "(")) depth += step;
    if (isSqlSymbol(tokens[index], ")")) depth -= step;
    if (depth === 0) break;
  }
  return index;
}

/** Rewrites words that are spelled differently in SQLite. */
function rewriteKeyword(tokens: readonly SqlToken[], at: number): Rewriting | undefined {
  const token = tokens[at];
  const text = token?.kind === "word" ? OTHER_WORDS.get(token.text.toLowerCase()) : undefined;
  return text === undefined ? undefined : { text, length: 1 };
}
