/**
 * Splits a statement into tokens. SQLite does the parsing. This tokenizer only needs to recognize strings, quoted names and
 * comments, so that searches in a statement ignore their contents.
 */

import { invalidQuery } from "./query-task.ts";

export type SqlTokenKind = "word" | "quoted" | "string" | "number" | "symbol";

export type SqlToken = {
  readonly kind: SqlTokenKind;
  readonly text: string;
  /** The token's offset in the statement. */
  readonly at: number;
};

const SPACE = /\s+|--[^\n]*|\/\*[\s\S]*?\*\//y;
const WORD = /[\p{L}_][\p{L}\p{N}_$]*/uy;
const NUMBER = /\d[\w.]*|\.\d\w*/y;
const SYMBOL = /<>|<=|>=|!=|==|\|\||->>|->|<<|>>|[^\s]/uy;
/** Maps each opening quote to its closing character. A doubled closing character is an escape. */
const QUOTES: Readonly<Record<string, { readonly end: string; readonly kind: SqlTokenKind }>> = {
  "'": { end: "'", kind: "string" },
  '"': { end: '"', kind: "quoted" },
  "`": { end: "`", kind: "quoted" },
};

/** Splits a statement into tokens. Throws if a string, quoted name or comment is not terminated. */
export function tokenizeSql(sql: string): SqlToken[] {
  const tokens: SqlToken[] = [];
  let at = 0;
  const match = (pattern: RegExp): string | undefined => {
    pattern.lastIndex = at;
    return pattern.exec(sql)?.[0];
  };
  while (at < sql.length) {
    const space = match(SPACE);
    if (space !== undefined) {
      at += space.length;
      continue;
    }
    if (sql.startsWith("/*", at)) throw invalidQuery("unterminated /* comment");
    const found = quoted(sql, at) ?? plain(match(WORD), match(NUMBER), match(SYMBOL));
    tokens.push({ ...found, at });
    at += found.text.length;
  }
  return tokens;
}

type Found = Pick<SqlToken, "kind" | "text">;

function plain(word: string | undefined, number: string | undefined, symbol: string | undefined): Found {
  if (word !== undefined) return { kind: "word", text: word };
  if (number !== undefined) return { kind: "number", text: number };
  return { kind: "symbol", text: symbol ?? "" };
}

function quoted(sql: string, at: number): Found | undefined {
  const quote = QUOTES[sql[at] ?? ""];
  if (quote === undefined) return undefined;
  let end = at + 1;
  for (;;) {
    end = sql.indexOf(quote.end, end);
    if (end === -1) throw invalidQuery(`unterminated quoted string at ${sql.slice(at, at + 20)}`);
    if (sql[end + 1] !== quote.end) break;
    end += 2;
  }
  return { kind: quote.kind, text: sql.slice(at, end + 1) };
}

export function isWord(token: SqlToken | undefined, word: string): boolean {
  return token?.kind === "word" && token.text.toLowerCase() === word;
}

export function isSqlSymbol(token: SqlToken | undefined, symbol: string): boolean {
  return token?.kind === "symbol" && token.text === symbol;
}

/** Returns the identifier in a token, without quotes. */
export function sqlTokenName(token: SqlToken | undefined): string | undefined {
  if (token?.kind === "word") return token.text.toLowerCase();
  if (token?.kind !== "quoted") return undefined;
  const quote = token.text[0] ?? "";
  return token.text.slice(1, -1).replaceAll(quote + quote, quote);
}
