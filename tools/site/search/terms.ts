// Converts text to the terms of the search index. Pages and queries use the same conversion.

export type Stem = (word: string) => string;

/** A word, or an identifier such as `ctx.sleep`, `disk-full` or `HOLDFAST_DATA`. */
const TOKEN = /[\p{L}\p{N}]+(?:[._-]+[\p{L}\p{N}]+)*/gu;
const PART_BOUNDARY = /[._-]+|(?<=\p{Ll}{2})(?=\p{Lu})/u;
const CONTRACTION = /n['’]t\b|['’](s|m|re|ve|ll|d)\b/gi;
const PERCENT_SIGN = /(?<=\d) ?%/g;

const STOP_WORDS = new Set(
  `a about also am an and any anything are as at be because been being but by ca can could did do does doing for from get gets
  getting got had happen happens has have having how i if in into is it its just let make me my need of on or our please possible
  really should so some someone something still such than that the their them then there these they this those to us use using
  via want was way we were what when where whether which while who why will with wo would you your`.split(
    /\s+/,
  ),
);

export interface Token {
  /** The token as it is written, in lowercase. */
  readonly text: string;
  /** A word has its stem. An identifier has itself, followed by the stems of its parts. A stop word has none. */
  readonly terms: readonly string[];
}

export function tokenize(text: string, stem: Stem): Token[] {
  const spelledOut = text.replaceAll(CONTRACTION, "").replaceAll(PERCENT_SIGN, " percent");
  return (spelledOut.match(TOKEN) ?? []).map((token) => {
    const parts = token.split(PART_BOUNDARY).map((part) => part.toLowerCase());
    const stems = parts.filter((part) => !STOP_WORDS.has(part)).map((part) => stem(part));
    const whole = token.toLowerCase();
    // Stemming the whole lets `onfailure` find `onFailure`.
    return { text: whole, terms: parts.length === 1 ? stems : [stem(whole), ...stems] };
  });
}

export function termsOf(text: string, stem: Stem): string[] {
  return tokenize(text, stem).flatMap(({ terms }) => terms);
}
