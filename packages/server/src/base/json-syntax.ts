/** Checks whether bytes are valid JSON without building the value, which can take thirty times as much memory. */

import { isUtf8 } from "node:buffer";

const [QUOTE, BACKSLASH, COMMA, COLON, SPACE] = [0x22, 0x5c, 0x2c, 0x3a, 0x20];
const [OPEN_BRACKET, OPEN_BRACE] = [0x5b, 0x7b];
/** The offset from the code of an opening bracket or brace to the code of the closing one. */
const TO_CLOSING = 2;
const NONE = -1;

const WORD = /true|false|null|-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?/y;
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y;

export function isJson(bytes: Uint8Array): boolean {
  if (!isUtf8(bytes)) return false;
  // Decode one character per byte. Non-ASCII bytes are only valid inside strings, where their value does not matter.
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
  const enclosing = new Uint8Array(text.length);
  let depth = 0;
  for (let at = skipSpace(text, 0); at !== NONE;) {
    const first = text.charCodeAt(at);
    if (first === OPEN_BRACKET || first === OPEN_BRACE) {
      at = skipSpace(text, at + 1);
      if (text.charCodeAt(at) !== first + TO_CLOSING) {
        enclosing[depth++] = first;
        if (first === OPEN_BRACE) at = skipKey(text, at);
        continue;
      }
      at += 1;
    } else at = first === QUOTE ? skipString(text, at) : skipPattern(WORD, text, at);
    if (at === NONE) return false;
    at = skipSpace(text, at);
    for (; depth > 0 && text.charCodeAt(at) === (enclosing[depth - 1] ?? 0) + TO_CLOSING; depth--)
      at = skipSpace(text, at + 1);
    if (depth === 0) return at === text.length;
    if (text.charCodeAt(at) !== COMMA) return false;
    at = skipSpace(text, at + 1);
    if (enclosing[depth - 1] === OPEN_BRACE) at = skipKey(text, at);
  }
  return false;
}

/** Skips the key at `at`, and returns the index where its value starts. */
function skipKey(text: string, at: number): number {
  const end = text.charCodeAt(at) === QUOTE ? skipString(text, at) : NONE;
  if (end === NONE) return NONE;
  const colon = skipSpace(text, end);
  return text.charCodeAt(colon) === COLON ? skipSpace(text, colon + 1) : NONE;
}

function skipString(text: string, quote: number): number {
  for (let at = quote + 1; at !== NONE && at < text.length;) {
    const code = text.charCodeAt(at);
    if (code === QUOTE) return at + 1;
    if (code < SPACE) break;
    at = code === BACKSLASH ? skipPattern(ESCAPE, text, at) : at + 1;
  }
  return NONE;
}

function skipSpace(text: string, from: number): number {
  let at = from;
  while (at < text.length && " \t\n\r".includes(text.charAt(at))) at += 1;
  return at;
}

function skipPattern(pattern: RegExp, text: string, at: number): number {
  pattern.lastIndex = at;
  return pattern.test(text) ? pattern.lastIndex : NONE;
}
