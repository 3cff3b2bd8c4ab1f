/** Autocompletion for SQL statements. Suggests views, and columns of the views that the statement references. */

export type AutocompleteSchema = ReadonlyArray<{
  readonly name: string;
  readonly columns: ReadonlyArray<{ readonly name: string; readonly meaning: string }>;
}>;

export type SqlCompletions = {
  /** The start offset of the word that a suggestion replaces. */
  readonly from: number;
  readonly words: readonly string[];
};

const WORDS_MAX = 8;
const LENGTH_MIN = 2;
/** Matches an unterminated string literal or comment, where no names are suggested. */
const QUOTED = /'[^']*$|--[^\n]*$/;

export function completeSql(text: string, caret: number, schema: AutocompleteSchema): SqlCompletions {
  const before = text.slice(0, caret);
  const typed = /\w*$/.exec(before)?.[0] ?? "";
  const from = caret - typed.length;
  const isInQuotes = QUOTED.test(before.replace(/'[^']*'/g, ""));
  const isOfView = before[from - 1] === ".";
  if (isInQuotes || (typed.length < LENGTH_MIN && !isOfView)) return { from, words: [] };
  const named = schema.filter(({ name }) => new RegExp(`\\b${name}\\b`, "i").test(text));
  const columns = (named.length === 0 ? schema : named).flatMap((view) =>
    view.columns.map(({ name }) => name),
  );
  const views = isOfView ? [] : schema.map(({ name }) => name);
  const isAfterFrom = /\b(?:from|join)\s+\w*$/i.test(before);
  const known = isAfterFrom ? views : [...columns, ...views];
  const prefix = typed.toLowerCase();
  const words = [...new Set(known)].filter((name) => name.includes(prefix) && name !== prefix);
  // Sort prefix matches first.
  words.sort((a, b) => Number(b.startsWith(prefix)) - Number(a.startsWith(prefix)));
  return { from, words: words.slice(0, WORDS_MAX) };
}
