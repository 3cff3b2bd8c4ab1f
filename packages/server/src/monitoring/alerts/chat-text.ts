/**
 * Neutralizes caller-supplied text for chat messages. Chat products disagree on escape syntax, and some resolve escapes
 * before they look for mentions. This module therefore escapes nothing. It replaces each special character with a lookalike,
 * or inserts a word joiner after it.
 */

import { toSingleLine } from "@holdfast/protocol";

/** The Unicode word joiner. It is invisible, and is not part of any mention, entity or URL syntax. */
const JOINER = "\u2060";

const REPLACEMENTS: Readonly<Record<string, string>> = {
  "<": "‹",
  "`": "'",
  "*": "∗",
  "~": "∼",
  "|": "¦",
  _: "ˍ",
};
/**
 * Matches markup characters. A single underscore between letters or digits is excluded, because it is common in IDs and no
 * Markdown dialect treats it as emphasis.
 */
const MARKUP = /[<`*~|]|(?<![\p{L}\p{N}])_|_(?![\p{L}\p{N}])/gu;
const TOKEN_STARTS = new RegExp(
  [
    String.raw`@`, // mentions and email addresses
    String.raw`&(?=#|\w+;)`, // character references, which can encode any of the other tokens
    String.raw`\\(?=[^\p{L}\p{N}\s])`, // Markdown escapes
    String.raw`:(?=//|[\w+-]*[a-z][\w+-]*:|[+-]1:)`, // URLs and emoji codes
    String.raw`(?<=mailto|\btel):`,
    String.raw`(?<=www\d{0,3})\.`,
    String.raw`#(?=\p{L})`, // channel links and hashtags
    String.raw`\{(?=\{)`, // date functions of Adaptive Cards
  ].join("|"),
  "giu",
);
/** Matches the start of a line that could be parsed as a heading, quote, list or horizontal rule. */
const BLOCK_START = /^(?=[^\p{L}\p{N}\u2060]|\d+[.)])/u;

/** Returns one line without mentions, links or markup. */
export function escapeAlertText(text: string): string {
  return toSingleLine(text.toWellFormed().replaceAll("\u200b", ""))
    .replace(MARKUP, (character) => REPLACEMENTS[character] ?? character)
    .replaceAll("](", "] (")
    .replace(TOKEN_STARTS, `$&${JOINER}`)
    .replace(BLOCK_START, JOINER);
}

/** Breaks up bare domain names, for products that turn them into links. */
export function preventDomainAutolinks(text: string): string {
  return text.replaceAll(/(?<=[\p{L}\p{N}])\.(?=\p{L}{2})/gu, `.${JOINER}`);
}

/** Shortens text to `bytesMax` bytes of UTF-8 at a character boundary. The result also meets a limit of that many characters. */
export function truncateUtf8(text: string, bytesMax: number): string {
  if (Buffer.byteLength(text) <= bytesMax) return text;
  const { read } = new TextEncoder().encodeInto(text, new Uint8Array(bytesMax - Buffer.byteLength("…")));
  return `${text.slice(0, read)}…`;
}
