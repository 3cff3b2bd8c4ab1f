/**
 * Validates JSON request bodies without parsing them. A body that is only stored does not need to be converted to objects,
 * and `JSON.parse` takes several times as long as this scan.
 */

import { isUtf8 } from "node:buffer";

import { JSON_KEYS_MAX } from "./strict-json.ts";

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

/** The characters that may follow a backslash, besides "u" with four hex digits. */
const IS_ESCAPED = tableOf('"\\/bfnrt');
const IS_HEX_DIGIT = tableOf("0123456789abcdefABCDEF");
const IS_SPACE = tableOf(" \t\n\r");
/** "true", "null" and "fals" as little-endian words. */
const TRUE = 0x65757274;
const NULL = 0x6c6c756e;
const FALS = 0x736c6166;
const INVALID = -1;

/**
 * The scan reads a copy of the document that is followed by this many zero bytes. No token can contain a zero byte, so no
 * loop has to test for the end of the document.
 */
const PADDING = 8;
/** Holds the copy of every document that fits, because allocating a buffer takes longer than scanning most documents. */
const SCRATCH = new Uint8Array(128 * 1024 + PADDING);
const SCRATCH_WORDS = new DataView(SCRATCH.buffer);

/**
 * Returns true if the bytes are definitely UTF-8 JSON with at most `depthMax` levels and `keysMax` keys. False is
 * inconclusive: the caller must use a parser, which also reports the reason.
 */
export function isCertainlyJson(bytes: Uint8Array, depthMax: number, keysMax = JSON_KEYS_MAX): boolean {
  if (!isUtf8(bytes)) return false;
  const fits = bytes.length + PADDING <= SCRATCH.length;
  const copy = fits ? SCRATCH : new Uint8Array(bytes.length + PADDING);
  const words = fits ? SCRATCH_WORDS : new DataView(copy.buffer);
  copy.set(bytes);
  words.setFloat64(bytes.length, 0);
  return scanDocument(words, depthMax, keysMax) === bytes.length;
}

/** Checks only the syntax. No valid document of this length can exceed these limits. */
export function isJson(bytes: Uint8Array): boolean {
  return isCertainlyJson(bytes, bytes.length >> 1, bytes.length);
}

/** The functions below return the index after what they have scanned, or `INVALID`. */
function scanDocument(view: DataView, depthMax: number, keysMax: number): number {
  /** The closing bracket of the innermost open list or object, or 0 at the top level. `outer` has the enclosing ones. */
  let closing = 0;
  const outer: number[] = [];
  let isKey = false;
  let keys = 0;
  for (let at = 0; ;) {
    // A key or a value starts here, possibly after whitespace.
    let code = view.getUint8(at);
    if (code === QUOTE) {
      at = scanString(view, at + 1);
    } else if (IS_SPACE[code] === 1) {
      at += 1;
      continue;
    } else if (isKey) {
      return INVALID;
    } else if (code === OPEN_BRACE || code === OPEN_BRACKET) {
      if (outer.length >= depthMax) return INVALID;
      at = skipSpace(view, at + 1);
      if (view.getUint8(at) !== code + TO_CLOSING) {
        outer.push(closing);
        closing = code + TO_CLOSING;
        isKey = code === OPEN_BRACE;
        continue;
      }
      at += 1;
    } else {
      at = code <= NINE ? scanNumber(view, at) : scanLiteral(view, at);
    }
    if (at === INVALID) return INVALID;
    const separator = isKey ? COLON : COMMA;
    for (code = view.getUint8(at); code !== separator; code = view.getUint8(++at)) {
      if (IS_SPACE[code] === 1) continue;
      if (closing === 0) return keys > keysMax ? INVALID : at;
      if (isKey || code !== closing) return INVALID;
      closing = outer.pop() ?? 0;
    }
    if (closing === 0) return INVALID;
    at += 1;
    if (isKey) keys += 1;
    isKey = !isKey && closing === OPEN_BRACE + TO_CLOSING;
  }
}

function skipSpace(view: DataView, from: number): number {
  let at = from;
  while (IS_SPACE[view.getUint8(at)] === 1) at++;
  return at;
}

function scanLiteral(view: DataView, from: number): number {
  const word = view.getInt32(from, true);
  if (word === TRUE || word === NULL) return from + 4;
  return word === FALS && view.getUint8(from + 4) === LETTER_E ? from + 5 : INVALID;
}

/** Searches four bytes at a time for a quote, backslash or control character. `from` is the index after the opening quote. */
function scanString(view: DataView, from: number): number {
  for (let at = from; ;) {
    const word = view.getInt32(at, true);
    // Flipping bit 1 turns a quote into 0x20 and keeps control characters below it. A subtraction sets the high bit of each
    // byte that is too small. A borrow can set it in later bytes too, so only the first match is exact.
    const small = ((word ^ 0x02020202) - 0x21212121) | ((word ^ 0x5c5c5c5c) - 0x01010101);
    const found = small & ~word & 0x80808080;
    if (found === 0) {
      at = (at + 4) | 0;
      continue;
    }
    at = (at + ((31 - Math.clz32(found & (0 - found))) >> 3)) | 0;
    const code = view.getUint8(at);
    if (code === QUOTE) return at + 1;
    at = code === BACKSLASH ? scanEscape(view, at + 1) : INVALID;
    if (at === INVALID) return INVALID;
  }
}

function scanEscape(view: DataView, from: number): number {
  const code = view.getUint8(from);
  if (code !== LETTER_U) return IS_ESCAPED[code] === 1 ? from + 1 : INVALID;
  for (let at = from + 1; at <= from + 4; at++) if (IS_HEX_DIGIT[view.getUint8(at)] !== 1) return INVALID;
  return from + 5;
}

function scanNumber(view: DataView, from: number): number {
  let at = view.getUint8(from) === MINUS ? from + 1 : from;
  at = view.getUint8(at) === ZERO ? at + 1 : scanDigits(view, at);
  if (at !== INVALID && view.getUint8(at) === POINT) at = scanDigits(view, at + 1);
  if (at === INVALID || (view.getUint8(at) | LOWER_CASE) !== LETTER_E) return at;
  const sign = view.getUint8(at + 1);
  return scanDigits(view, sign === PLUS || sign === MINUS ? at + 2 : at + 1);
}

function scanDigits(view: DataView, from: number): number {
  let at = from;
  for (let code = view.getUint8(at); code >= ZERO && code <= NINE; code = view.getUint8(at)) at++;
  return at === from ? INVALID : at;
}

/** Returns a table that has 1 at the code of each character. */
function tableOf(characters: string): Uint8Array {
  return Uint8Array.from({ length: 256 }, (_, code) =>
    Number(characters.includes(String.fromCharCode(code))),
  );
}
