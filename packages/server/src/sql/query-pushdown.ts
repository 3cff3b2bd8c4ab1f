/**
 * Determines which rows and columns a statement needs from each partition. The statement then runs unchanged on the combined
 * rows, so a plan may select too much. A view or column that a plan misses does not exist there, and the statement fails.
 */

import type { SqlBindValue } from "./query-task.ts";
import { ALLOWED_SQL_FUNCTIONS } from "./sql-functions.ts";
import { isSqlSymbol, isWord, sqlTokenName, tokenizeSql, type SqlToken } from "./sql-tokens.ts";
import { SQL_TIME_FUNCTIONS } from "./time-comparisons.ts";
import type { SqlView } from "./view.ts";
import { partitionedViews } from "./views/views.ts";

export type ViewPushdown = {
  readonly view: string;
  readonly columns: readonly string[];
  /** A text that the column `raw` contains in every row that the statement needs. */
  readonly searchText: string | undefined;
  readonly sql: string;
  readonly parameters: readonly SqlBindValue[];
};

/** One use of a view. `conditions` refer only to its columns, and `rest` is an ORDER BY and LIMIT that each partition can apply. */
type Use = { readonly conditions: ReadonlyArray<readonly SqlToken[]>; readonly rest: readonly SqlToken[] };

const words = (text: string): ReadonlySet<string> => new Set(text.split(" "));
const CLAUSE_ENDS = words("group order limit having union except intersect");
const OPERATORS = words(
  "and or not is in like glob between escape null true false isnull notnull case when then else end cast as",
);
const TYPES = words("text integer real");
/** These functions read the clock unless they are given a time, and each partition would read it at a different moment. */
const DATE_FUNCTIONS = words("date datetime julianday strftime time timediff unixepoch");
const JOINS = words("join inner cross left right full natural on using where");
const ORDERING = words("order by asc desc limit");
const UNFILTERED: Use = { conditions: [], rest: [] };

/** `sql` is a valid statement in SQLite's dialect. */
export function planPushdown(sql: string, parameters: readonly SqlBindValue[]): ViewPushdown[] {
  const tokens = tokenizeSql(sql);
  const names = new Set(tokens.map(lowerName));
  const needsAll =
    names.has("natural") ||
    tokens.some((token, at) => isSqlSymbol(token, "*") && startsColumn(tokens[at - 1]));
  const mayFilter = isUnambiguous(tokens);
  const placeholders = tokens.filter((token) => isSqlSymbol(token, "?"));
  return partitionedViews
    .filter(({ name }) => names.has(name))
    .map((view) => {
      const columns = view.columns.map(({ name }) => name).filter((name) => needsAll || names.has(name));
      const uses = tokens.flatMap((token, at) =>
        lowerName(token) === view.name && !isSqlSymbol(tokens[at + 1], ".")
          ? [mayFilter ? useAt(tokens, at, view, names) : UNFILTERED]
          : [],
      );
      const filtered = uses.every(({ conditions }) => conditions.length > 0) ? uses : [];
      const where = filtered.map(({ conditions }) =>
        conditions.map((each) => `(${textOf(each)})`).join(" AND "),
      );
      const used = filtered
        .flatMap(({ conditions }) => conditions.flat())
        .filter((token) => isSqlSymbol(token, "?"));
      const required = uses.length === 1 ? (uses[0]?.conditions ?? []) : [];
      const search = searchArgument("raw", required);
      const text =
        search?.kind === "string"
          ? search.text.slice(1, -1).replaceAll("''", "'")
          : search && parameters[placeholders.indexOf(search)];
      const list =
        columns.map((name) => copiedExpression(name, tokens, needsAll ? [] : required)).join(", ") || "NULL";
      const rest = uses.length === 1 ? textOf(uses[0]?.rest ?? []) : "";
      return {
        view: view.name,
        columns,
        searchText: typeof text === "string" ? text : undefined,
        sql: `SELECT ${list} FROM "${view.name}" ${where.length === 0 ? "" : `WHERE ${where.join(" OR ")}`} ${rest}`,
        parameters: used.map((token) => parameters[placeholders.indexOf(token)] ?? null),
      };
    });
}

/**
 * If the only use of a column is the required condition `payload_contains(column, 'text')`, the text is copied instead of the
 * payload. It satisfies the condition too, and the size of the matches then does not count toward the limit of the copy.
 */
function copiedExpression(column: string, tokens: readonly SqlToken[], required: Use["conditions"]): string {
  const mentions = tokens.filter(
    (token) => lowerName(token) === column || token.text.toLowerCase() === `'${column}'`,
  );
  const text = searchArgument(column, required);
  return mentions.length === 1 && text?.kind === "string" ? `CAST(${text.text} AS BLOB)` : `"${column}"`;
}

/** Returns the second argument of a condition that consists of `payload_contains(column, …)`. */
function searchArgument(column: string, conditions: Use["conditions"]): SqlToken | undefined {
  return conditions.find(
    (part) => part.length === 6 && isWord(part[0], "payload_contains") && lowerName(part[2]) === column,
  )?.[4];
}

/** Returns false if the statement has a name that this module could mistake for something else. */
function isUnambiguous(tokens: readonly SqlToken[]): boolean {
  const count = (word: string) => tokens.filter((token) => isWord(token, word)).length;
  // SQLite accepts a string as the name of a view.
  const isViewInString = ({ kind, text }: SqlToken, at: number) =>
    kind === "string" &&
    partitionedViews.some(({ name }) => name === text.slice(1, -1).toLowerCase()) &&
    (isAmong(tokens[at - 1], words("from join")) || ",(.".includes(tokens[at - 1]?.text ?? ""));
  // "end" can be a name, and the tokenizer does not recognize names in square brackets.
  return (
    count("case") === count("end") &&
    !tokens.some((token, at) => isSqlSymbol(token, "[") || isViewInString(token, at))
  );
}

/** "window" starts a clause only in `WINDOW name AS`. Elsewhere it is a name. */
function endsClause(tokens: readonly SqlToken[], at: number): boolean {
  return isAmong(tokens[at], CLAUSE_ENDS) || (isWord(tokens[at], "window") && isWord(tokens[at + 2], "as"));
}

function lowerName(token: SqlToken | undefined): string {
  return sqlTokenName(token)?.toLowerCase() ?? "";
}

function isAmong(token: SqlToken | undefined, known: ReadonlySet<string>): boolean {
  return token?.kind === "word" && known.has(lowerName(token));
}

function startsColumn(before: SqlToken | undefined): boolean {
  return (
    isAmong(before, words("select distinct all")) || isSqlSymbol(before, ",") || isSqlSymbol(before, ".")
  );
}

function textOf(tokens: readonly SqlToken[]): string {
  const touches = (token: SqlToken, last: SqlToken | undefined) =>
    last === undefined || last.at + last.text.length === token.at;
  return tokens.map((token, at) => (touches(token, tokens[at - 1]) ? "" : " ") + token.text).join("");
}

function useAt(tokens: readonly SqlToken[], at: number, view: SqlView, names: ReadonlySet<string>): Use {
  // A condition must not remove rows from the optional side of an outer join, because that would create rows of NULLs.
  const isRequired = isWord(tokens[at - 1], "from") || (isWord(tokens[at - 1], "join") && !names.has("left"));
  if (!isRequired || names.has("right") || names.has("full")) return UNFILTERED;
  const aliasAt = isWord(tokens[at + 1], "as") ? at + 2 : at + 1;
  const alias = tokens[aliasAt];
  const hasAlias = lowerName(alias) !== "" && !isAmong(alias, JOINS) && !endsClause(tokens, aliasAt);
  if (!hasAlias && (aliasAt > at + 1 || alias?.kind === "string")) return UNFILTERED;
  const from = hasAlias ? aliasAt + 1 : at + 1;
  const { where, end, parts } = conditionsAfter(tokens, from);
  // An unqualified name of a column that two tables share refers to the left table.
  const needsQualifier = isWord(tokens[at - 1], "join") && (names.has("using") || names.has("natural"));
  const own = (part: readonly SqlToken[]) =>
    ownTokens(part, view, hasAlias ? lowerName(alias) : view.name, needsQualifier);
  const conditions = parts.map(own).filter((part) => part !== undefined);
  const isAlone = (where ?? end) === from && conditions.length === parts.length;
  return {
    conditions,
    rest: isAlone && isPlainList(tokens.slice(0, at - 1), tokens.slice(end), view) ? tokens.slice(end) : [],
  };
}

/** Finds the WHERE clause of the SELECT that contains `from`, and splits it into parts that must all be true. */
function conditionsAfter(tokens: readonly SqlToken[], from: number) {
  let where: number | undefined;
  let [end, depth, betweens, hasOr] = [from, 0, 0, false];
  const cuts: number[] = [];
  for (; end < tokens.length; end++) {
    const token = tokens[end];
    if (depth === 0 && (isSqlSymbol(token, ")") || endsClause(tokens, end))) break;
    if (isSqlSymbol(token, "(") || isWord(token, "case")) depth += 1;
    else if (isSqlSymbol(token, ")") || isWord(token, "end")) depth -= 1;
    else if (depth !== 0) continue;
    else if (where === undefined) where = isWord(token, "where") ? end : undefined;
    else if (isWord(token, "or")) hasOr = true;
    else if (isWord(token, "between")) betweens += 1;
    else if (isWord(token, "and") && betweens > 0) betweens -= 1;
    else if (isWord(token, "and")) cuts.push(end);
  }
  const starts = where === undefined ? [] : [where, ...(hasOr ? [] : cuts)];
  return {
    where,
    end,
    parts: starts.map((start, index) => tokens.slice(start + 1, starts[index + 1] ?? end)),
  };
}

function isColumn(token: SqlToken | undefined, view: SqlView): boolean {
  return view.columns.some(({ name }) => name === lowerName(token));
}

/** Returns a condition without its qualifiers, or undefined if it depends on anything except one row of the view. */
function ownTokens(
  part: readonly SqlToken[],
  view: SqlView,
  alias: string,
  needsQualifier: boolean,
): readonly SqlToken[] | undefined {
  const isQualifier = (at: number) =>
    lowerName(part[at]) === alias && isSqlSymbol(part[at + 1], ".") && isColumn(part[at + 2], view);
  const own = part.filter((_, at) => !isQualifier(at) && !isQualifier(at - 1));
  const isOwn = own.every((token, at) => {
    const name = lowerName(token);
    if (name === "") return !isSqlSymbol(token, ".");
    if (isAmong(token, OPERATORS) || (isAmong(token, TYPES) && isWord(own[at - 1], "as"))) return true;
    if (!isSqlSymbol(own[at + 1], "("))
      return isColumn(token, view) && (!needsQualifier || isQualifier(part.indexOf(token) - 2));
    if (DATE_FUNCTIONS.has(name)) return isTimeOfColumn(name, own.slice(at + 2, at + 5), view);
    return name !== "random" && (ALLOWED_SQL_FUNCTIONS.has(name) || SQL_TIME_FUNCTIONS.has(name));
  });
  return isOwn ? own : undefined;
}

/** Returns true if the arguments of a date function take the time from a column. */
function isTimeOfColumn(name: string, [first, second, third]: readonly SqlToken[], view: SqlView): boolean {
  if (name === "strftime") return isSqlSymbol(second, ",") && isColumn(third, view);
  return name !== "timediff" && isColumn(first, view);
}

/** Returns true for `SELECT columns … [ORDER BY columns] LIMIT number`. */
function isPlainList(
  [select, ...list]: readonly SqlToken[],
  rest: readonly SqlToken[],
  view: SqlView,
): boolean {
  const isItem = (token: SqlToken | undefined) => isSqlSymbol(token, "*") || isColumn(token, view);
  return (
    isWord(select, "select") &&
    list.every((token, at) => (at % 2 === 0 ? isItem(token) : isSqlSymbol(token, ","))) &&
    isWord(rest.at(-2), "limit") &&
    rest.at(-1)?.kind === "number" &&
    rest
      .slice(0, -1)
      .every((token) => isAmong(token, ORDERING) || isColumn(token, view) || isSqlSymbol(token, ","))
  );
}
