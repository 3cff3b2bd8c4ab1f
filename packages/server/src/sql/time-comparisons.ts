/**
 * Times are stored as strings, which compare chronologically only if they have the same format. In a comparison that
 * involves times, this module therefore wraps any operand that may have another format in a function that normalizes it.
 * Examples are `'2026-12-19 23:59:59'`, `datetime('now')` and a parameter.
 *
 * Finding the two operands needs no parser. Comparisons have lower precedence than arithmetic, and an operand ends at a
 * comma, at the enclosing parenthesis, or where one name or value directly follows another.
 */

import type { DatabaseSync } from "node:sqlite";

import { invalidQuery } from "./query-task.ts";
import { isTimeUnit } from "./sql-functions.ts";
import { isSqlSymbol, isWord, sqlTokenName, type SqlToken } from "./sql-tokens.ts";
import { sqlViews } from "./views/views.ts";

/** The SQL function that wraps an operand compared with a time column. It rejects any value that is not a time. */
const TIME = "time_to_compare";
/** The SQL function that wraps an operand compared with an expression. It also accepts other values, such as a day count. */
const MAYBE_TIME = "maybe_time_to_compare";
export const SQL_TIME_FUNCTIONS: ReadonlySet<string> = new Set([TIME, MAYBE_TIME]);

/** Marks the insertions around an operand, so that the original column names can be restored. */
const MARK = "/**/";

const COMPARISONS: ReadonlySet<string> = new Set(["=", "==", "<>", "!=", "<", ">", "<=", ">="]);
/** Keywords after which a parenthesis starts an operand. Any other word before a parenthesis is a function name. */
const KEYWORDS: ReadonlySet<string> = new Set(
  "all and between by case distinct else from having in is like limit not offset on or over select then values when where".split(
    " ",
  ),
);

const columns = sqlViews.flatMap((view) => view.columns);
const INSTANT_COLUMNS: ReadonlySet<string> = new Set(
  columns.filter(({ type }) => type === "instant").map(({ name }) => name),
);
/** Columns of other types. These are never normalized, because a key that looks like a time is still a key. */
const OTHER_COLUMNS: ReadonlySet<string> = new Set(
  columns.filter(({ name }) => !INSTANT_COLUMNS.has(name)).map(({ name }) => name),
);
/** Columns and functions that yield a time as a string. */
const TIME_WORDS: ReadonlySet<string> = new Set([
  ...INSTANT_COLUMNS,
  ..."ago current_timestamp date_trunc datetime now to_timestamp".split(" "),
]);

const TIME_OF_DAY = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(:\d\d)?(\.\d{1,3})?\d*\s*(Z|[+-]\d\d:?\d\d)?$/i;
/**
 * Matches a prefix of the standard time format, such as a year or a date. A prefix compares as the start of the period that
 * it names.
 */
const BEGINNING = /^(?:\d{4}(?:-\d\d(?:-\d\d(?:T\d\d)?)?)?)?$/;

/** The strings to insert before and after tokens, by token index. */
export type TokenInsertions = {
  readonly before: ReadonlyMap<number, string>;
  readonly behind: ReadonlyMap<number, string>;
};

/** The indexes of an operand's first and last tokens. */
type Operand = { readonly first: number; readonly last: number };

export function timeComparisonRewrites(tokens: readonly SqlToken[]): TokenInsertions {
  const before = new Map<number, string>();
  const behind = new Map<number, string>();
  const statement = new Operands(tokens);
  const insert = ({ first, last }: Operand, name: string): void => {
    // Add to any existing insertion, because nested operands can end at the same token.
    before.set(first, `${before.get(first) ?? ""}${name}(${MARK}`);
    behind.set(last, `${MARK})${behind.get(last) ?? ""}`);
  };
  for (const compared of statement.comparisons()) {
    if (!compared.some((each) => statement.isAboutTime(each))) continue;
    const isTime = (each: Operand): boolean => INSTANT_COLUMNS.has(statement.columnIn(each) ?? "");
    if (compared.some((each) => OTHER_COLUMNS.has(statement.columnIn(each) ?? ""))) continue;
    const name = compared.some(isTime) ? TIME : MAYBE_TIME;
    for (const operand of compared) if (!isTime(operand)) insert(operand, name);
  }
  return { before, behind };
}

/** Restores a column name by removing the insertions. */
export function unmarkSqlColumnName(name: string): string {
  if (!name.includes(MARK)) return name;
  const opened = [MAYBE_TIME, TIME].reduce((text, each) => text.replaceAll(`${each}(${MARK}`, ""), name);
  return opened.replaceAll(`${MARK})`, "");
}

class Operands {
  readonly #tokens: readonly SqlToken[];
  /** Maps the first token of each group to its last, and back. Groups are parentheses, CASE … END and `interval '1' hour`. */
  readonly #partners = new Map<number, number>();
  /** For each token, the number of time-related tokens before it. */
  readonly #timesBefore: readonly number[];

  constructor(tokens: readonly SqlToken[]) {
    this.#tokens = tokens;
    const open: number[] = [];
    const timesBefore = [0];
    for (const [index, token] of tokens.entries()) {
      timesBefore.push((timesBefore[index] ?? 0) + (isTimeToken(token) ? 1 : 0));
      if (isSqlSymbol(token, "(") || isWord(token, "case")) open.push(index);
      if (isSqlSymbol(token, ")") || isWord(token, "end")) this.#join(open.pop(), index);
      if (isWord(token, "interval"))
        this.#join(index, index + (isTimeUnit(tokens[index + 2]?.text ?? "") ? 2 : 1));
    }
    this.#timesBefore = timesBefore;
  }

  #join(first: number | undefined, last: number): void {
    if (first === undefined) return;
    this.#partners.set(first, last);
    this.#partners.set(last, first);
  }

  /** Yields the operands of each comparison. */
  *comparisons(): IterableIterator<readonly Operand[]> {
    for (const [index, token] of this.#tokens.entries()) {
      const isBetween = isWord(token, "between");
      if (!isBetween && !(token.kind === "symbol" && COMPARISONS.has(token.text))) continue;
      const left = this.#endingAt(isWord(this.#tokens[index - 1], "not") ? index - 2 : index - 1);
      const right = this.#beginningAt(index + 1);
      const operands = [left, right];
      if (isBetween && right !== undefined && isWord(this.#tokens[right.last + 1], "and"))
        operands.push(this.#beginningAt(right.last + 2));
      const found = operands.filter((each) => each !== undefined);
      if (found.length === operands.length) yield found;
    }
  }

  isAboutTime({ first, last }: Operand): boolean {
    return (this.#timesBefore[last + 1] ?? 0) > (this.#timesBefore[first] ?? 0);
  }

  /** Returns the column name if the operand is a bare column, such as `created_at` or `i.created_at`. */
  columnIn({ first, last }: Operand): string | undefined {
    const isName = first === last || (last === first + 2 && isSqlSymbol(this.#tokens[first + 1], "."));
    return isName ? sqlTokenName(this.#tokens[last]) : undefined;
  }

  #beginningAt(first: number): Operand | undefined {
    let last = first - 1;
    for (;;) {
      const next = this.#tokens[last + 1];
      if (next === undefined || this.#isBorder(next) || isSqlSymbol(next, ")")) break;
      if (last >= first && this.#isValueEnd(last) && next.kind !== "symbol") break;
      last = Math.max(last + 1, this.#partners.get(last + 1) ?? 0);
    }
    return this.#operand(first, last);
  }

  #endingAt(last: number): Operand | undefined {
    let first = last + 1;
    for (;;) {
      const next = this.#tokens[first - 1];
      if (next === undefined || this.#isBorder(next) || isSqlSymbol(next, "(")) break;
      const behind = this.#tokens[first];
      const isCall =
        next.kind === "word" && isSqlSymbol(behind, "(") && !KEYWORDS.has(next.text.toLowerCase());
      if (first <= last && !isCall && this.#isValueEnd(first - 1) && !this.#isOperator(behind)) break;
      if (first <= last && next.kind === "word" && KEYWORDS.has(next.text.toLowerCase())) break;
      first = Math.min(first - 1, this.#partners.get(first - 1) ?? first);
    }
    return this.#operand(first, last);
  }

  /** Returns the operand in this token range, or undefined if the range is empty or is a row value such as `(a, b)`. */
  #operand(first: number, last: number): Operand | undefined {
    if (last < first) return undefined;
    const isInBrackets = isSqlSymbol(this.#tokens[first], "(") && this.#partners.get(first) === last;
    return isInBrackets && this.#hasComma(first, last) ? undefined : { first, last };
  }

  #hasComma(open: number, close: number): boolean {
    if (isWord(this.#tokens[open + 1], "select") || isWord(this.#tokens[open + 1], "with")) return false;
    for (let at = open + 1; at < close; at = (this.#partners.get(at) ?? at) + 1)
      if (isSqlSymbol(this.#tokens[at], ",")) return true;
    return false;
  }

  #isBorder(token: SqlToken): boolean {
    return (
      token.kind === "symbol" && (token.text === "," || token.text === ";" || COMPARISONS.has(token.text))
    );
  }

  /** Returns true if a value can end with this token, so that the next token is an operator or starts something else. */
  #isValueEnd(index: number): boolean {
    const token = this.#tokens[index];
    return token !== undefined && (token.kind !== "symbol" || ")?]".includes(token.text));
  }

  #isOperator(token: SqlToken | undefined): boolean {
    return token?.kind === "symbol" && !"(?:@$[~".includes(token.text);
  }
}

function isTimeToken(token: SqlToken): boolean {
  if (token.kind === "string") return TIME_OF_DAY.test(token.text.slice(1, -1));
  return TIME_WORDS.has(sqlTokenName(token) ?? "");
}

export function defineTimeFunctions(database: DatabaseSync): void {
  const options = { deterministic: true, useBigIntArguments: true };
  database.function(MAYBE_TIME, options, (value) =>
    typeof value === "string" ? (comparable(value) ?? value) : value,
  );
  database.function(TIME, options, (value) => {
    if (value === null) return null;
    const time = typeof value === "string" ? comparable(value) : undefined;
    if (time !== undefined) return time;
    const formatted = value instanceof Uint8Array ? "bytes" : JSON.stringify(String(value).slice(0, 40));
    throw invalidQuery(
      `it compares a time with ${formatted}`,
      "Write a time as '2026-12-19 23:59:59' (UTC) or '2026-12-19T23:59:59+01:00', or use ago('1h') or to_timestamp(seconds).",
    );
  });
}

/** Converts a string to the views' time format. Returns undefined if it is not a time. A time without an offset is UTC. */
function comparable(text: string): string | undefined {
  if (BEGINNING.test(text)) return text;
  const [, day = "", minute = "", second = ":00", fraction = ".0", offset = "Z"] =
    TIME_OF_DAY.exec(text) ?? [];
  const at = Date.parse(`${day}T${minute}${second}${fraction}${offset.toUpperCase()}`);
  return Number.isNaN(at) ? undefined : new Date(at).toISOString();
}
