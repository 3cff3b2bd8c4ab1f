/** Generates a string that matches a typical schema pattern. Lookarounds are ignored, so the caller must verify the result. */

/** Matches an escape, a character class, the start of a group, a quantifier or a single character. */
const TOKEN =
  /\\[pPu]\{[^}]*\}|\\u\w{4}|\\x\w\w|\\.|\[(?:\\.|[^\]\\])*\]|\((?:\?<?[=!]|\?<\w+>|\?:)?|(?:[*+?]|\{\d+(?:,\d*)?\})\??|./gsu;
const QUANTIFIER = /^(?:[*+?]|\{(\d+)(,\d*)?\})/;
const SILENT = /^(?:[$^]|\\[bB])$/;
const LOOKAROUND = /^\(\?<?[=!]/;
/** Candidate characters, in order of preference. */
const CHARACTERS = [
  "a",
  "A",
  "1",
  ...Array.from({ length: 95 }, (_, index) => String.fromCharCode(32 + index)),
];
const LENGTH_MAX = 1_000;

/**
 * Returns a sample for `pattern`. Each quantified part occurs `repeats` times, within the bounds of its quantifier. Throws
 * if JavaScript cannot parse the pattern.
 */
export function sampleMatchingRegex(pattern: string, repeats: number): string {
  return firstChoice([...(pattern.match(TOKEN) ?? [])], repeats);
}

/** Consumes the tokens up to the end of the group and returns a sample of its first alternative. */
function firstChoice(tokens: string[], repeats: number): string {
  let text = "";
  let isFirst = true;
  for (let token = tokens.shift(); token !== undefined && token !== ")"; token = tokens.shift()) {
    if (token === "|") isFirst = false;
    if (token === "|" || SILENT.test(token)) continue;
    const part = token.startsWith("(") ? firstChoice(tokens, repeats) : sampleCharacter(token);
    const count = QUANTIFIER.test(tokens[0] ?? "") ? repeatCount(tokens.shift() ?? "", repeats) : 1;
    if (isFirst && !LOOKAROUND.test(token)) text = (text + part.repeat(count)).slice(0, LENGTH_MAX);
  }
  return text;
}

function sampleCharacter(token: string): string {
  const expression = new RegExp(token, /\\[pPu]\{/.test(token) ? "u" : "");
  return CHARACTERS.find((character) => expression.test(character)) ?? token;
}

function repeatCount(quantifier: string, repeats: number): number {
  const [, least = quantifier.startsWith("+") ? "1" : "0", rest] = QUANTIFIER.exec(quantifier) ?? [];
  const isOpen = /^[*+]/.test(quantifier) || rest === ",";
  const most = isOpen ? LENGTH_MAX : quantifier.startsWith("?") ? 1 : Number(rest?.slice(1) ?? least);
  return Math.min(Math.max(repeats, Number(least)), most, LENGTH_MAX);
}
