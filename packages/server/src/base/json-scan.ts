/**
 * Validates JSON request bodies without parsing them. A body that is only stored does not need to be converted to objects,
 * and `JSON.parse` takes several times as long as this scan.
 */

import { isUtf8 } from "node:buffer";

import { JSON_KEYS_MAX } from "./strict-json.ts";

const SPACE = 0x20;
const QUOTE = 0x22;
const PLUS = 0x2b;
const COMMA = 0x2c;
const MINUS = 0x2d;
const POINT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const OPEN_BRACKET = 0x5b;
const BACKSLASH = 0x5c;
const LETTER_U = 0x75;
const OPEN_BRACE = 0x7b;
/** The offset from the code of an opening bracket or brace to the code of the closing one. */
const TO_CLOSING = 2;
/** The bit that turns an uppercase letter into a lowercase one. */
const LOWER_CASE = 0x20;
const LETTER_E = 0x65;

const SPACES: ReadonlySet<number> = new Set(codesOf(" \t\n\r"));
/** The characters that may follow a backslash, besides "u" with four hex digits. */
const ESCAPED: ReadonlySet<number> = new Set(codesOf('"\\/bfnrt'));
const HEX_DIGITS: ReadonlySet<number> = new Set(codesOf("0123456789abcdefABCDEF"));
const WORDS: readonly Uint8Array[] = ["true", "false", "null"].map((word) => Uint8Array.from(codesOf(word)));

/** 1 for each byte that can appear unescaped in a string. */
const IS_PLAIN: Uint8Array = Uint8Array.from({ length: 256 }, (_, code) =>
  code < SPACE || code === QUOTE || code === BACKSLASH ? 0 : 1,
);

/** After this many bytes of a string, the rest is scanned four bytes at a time. */
const SHORT_STRING = 32;
const INVALID = -1;

/**
 * A view of the document being checked. It is created only when the scan reaches the first long string, because creating a
 * view takes longer than scanning most strings.
 */
let words: DataView | undefined;

/**
 * Returns true if the bytes are definitely UTF-8 JSON with at most `depthMax` levels and `JSON_KEYS_MAX` keys. False is
 * inconclusive: the caller must use a parser, which also reports the reason.
 */
export function isCertainlyJson(bytes: Uint8Array, depthMax: number): boolean {
  const isJson = isUtf8(bytes) && isDocument(bytes, depthMax);
  // Release the view, which would otherwise keep the last body in memory.
  words = undefined;
  return isJson;
}

function isDocument(bytes: Uint8Array, depthMax: number): boolean {
  /** The stack of expected closing brackets, innermost last. */
  const closing: number[] = [];
  let keys = 0;
  let at = afterSpace(bytes, 0);
  for (;;) {
    // A value starts here.
    const code = bytes[at];
    const isOpening = code === OPEN_BRACE || code === OPEN_BRACKET;
    if (isOpening) {
      if (closing.length >= depthMax) return false;
      closing.push(code + TO_CLOSING);
      at = afterSpace(bytes, at + 1);
    } else {
      at = afterScalar(bytes, at);
      if (at === INVALID) return false;
    }
    let next = closing.at(-1);
    const isFirst = isOpening && bytes[at] !== next;
    if (!isFirst) {
      for (; next !== undefined && bytes[at] === next; next = closing.at(-1)) {
        closing.pop();
        at = afterSpace(bytes, at + 1);
      }
      if (next === undefined) return at === bytes.length;
      if (bytes[at] !== COMMA) return false;
      at = afterSpace(bytes, at + 1);
    }
    if (next !== OPEN_BRACE + TO_CLOSING) continue;
    at = afterKey(bytes, at);
    keys += 1;
    if (at === INVALID || keys > JSON_KEYS_MAX) return false;
  }
}

function afterSpace(bytes: Uint8Array, from: number): number {
  let at = from;
  while (at < bytes.length) {
    const code = bytes[at] ?? 0;
    if (code > SPACE || !SPACES.has(code)) return at;
    at++;
  }
  return at;
}

/** The functions below return the index after the token and any whitespace that follows it, or `INVALID`. */
function afterKey(bytes: Uint8Array, from: number): number {
  if (bytes[from] !== QUOTE) return INVALID;
  const at = afterString(bytes, from + 1);
  return at === INVALID || bytes[at] !== COLON ? INVALID : afterSpace(bytes, at + 1);
}

function afterScalar(bytes: Uint8Array, from: number): number {
  const code = bytes[from] ?? 0;
  if (code === QUOTE) return afterString(bytes, from + 1);
  if (code === MINUS || isDigit(code)) return afterNumber(bytes, from);
  for (const word of WORDS) {
    if (word[0] === code && word.every((letter, index) => bytes[from + index] === letter))
      return afterSpace(bytes, from + word.length);
  }
  return INVALID;
}

/** `from` is the index after the opening quote. */
function afterString(bytes: Uint8Array, from: number): number {
  let at = from;
  for (;;) {
    const shortEnd = Math.min(at + SHORT_STRING, bytes.length);
    while (at < shortEnd && IS_PLAIN[bytes[at] ?? 0] === 1) at++;
    if (at === bytes.length) return INVALID;
    const code = bytes[at] ?? 0;
    if (code === QUOTE) return afterSpace(bytes, at + 1);
    if (at === shortEnd) at = afterPlainWords(bytes, at);
    else if (code === BACKSLASH) {
      at = afterEscape(bytes, at + 1);
      if (at === INVALID) return INVALID;
    } else return INVALID;
  }
}

function afterEscape(bytes: Uint8Array, from: number): number {
  const code = bytes[from] ?? 0;
  if (code !== LETTER_U) return ESCAPED.has(code) ? from + 1 : INVALID;
  for (let at = from + 1; at <= from + 4; at++) if (!HEX_DIGITS.has(bytes[at] ?? 0)) return INVALID;
  return from + 5;
}

/** Skips groups of four bytes that contain no quote, backslash or control character. */
function afterPlainWords(bytes: Uint8Array, from: number): number {
  const view = (words ??= new DataView(bytes.buffer, bytes.byteOffset, bytes.length));
  const last = bytes.length - 4;
  let at = from;
  for (; at <= last; at += 4) {
    const word = view.getInt32(at);
    const quote = word ^ 0x22222222;
    const backslash = word ^ 0x5c5c5c5c;
    // A byte's high bit is set if the byte is smaller than the value subtracted from it. A borrow can also set the bit in a
    // higher byte, but only if there is a real match.
    const found =
      ((word - 0x20202020) & ~word) |
      ((quote - 0x01010101) & ~quote) |
      ((backslash - 0x01010101) & ~backslash);
    if ((found & 0x80808080) !== 0) break;
  }
  return at;
}

function afterNumber(bytes: Uint8Array, from: number): number {
  let at = bytes[from] === MINUS ? from + 1 : from;
  at = bytes[at] === ZERO ? at + 1 : afterDigits(bytes, at);
  if (at !== INVALID && bytes[at] === POINT) at = afterDigits(bytes, at + 1);
  if (at !== INVALID && ((bytes[at] ?? 0) | LOWER_CASE) === LETTER_E) {
    const sign = bytes[at + 1];
    at = afterDigits(bytes, sign === PLUS || sign === MINUS ? at + 2 : at + 1);
  }
  return at === INVALID ? INVALID : afterSpace(bytes, at);
}

function afterDigits(bytes: Uint8Array, from: number): number {
  let at = from;
  while (isDigit(bytes[at] ?? 0)) at++;
  return at === from ? INVALID : at;
}

function isDigit(code: number): boolean {
  return code >= ZERO && code <= NINE;
}

function codesOf(text: string): number[] {
  return Array.from(text, (letter) => letter.charCodeAt(0));
}
