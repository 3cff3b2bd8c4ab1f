/**
 * The hash that is used to compare the inputs of calls with the same idempotency key. A caller that retries a request may
 * serialize the same JSON differently, so whitespace, key order, escapes and number notation are ignored. Numbers are never
 * converted to doubles, so every digit is significant. The hashes are stored, so they must never change.
 */
import { toUntypedValueBytes } from "@holdfast/protocol";

import { finishHash, hashBytes, finalizeHash, HASH_SEED_HIGH, HASH_SEED_LOW } from "./hash.ts";

/** The maximum nesting depth. Input that is nested more deeply is hashed as bytes, so that the stack cannot overflow. */
const DEPTH_MAX = 256;
/** The maximum number of digits in an exponent. Arithmetic on a longer exponent would not be exact. */
const EXPONENT_DIGITS_MAX = 9;
/** Up to this many keys, a linear search is faster than a Set. */
const KEYS_SEARCHED_MAX = 32;
const NOT_JSON = -1;
const END = -1;

const [SPACE, TAB, NEWLINE, RETURN] = [0x20, 0x09, 0x0a, 0x0d];
const [QUOTE, BACKSLASH, COMMA, COLON] = [0x22, 0x5c, 0x2c, 0x3a];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
const [PLUS, MINUS, POINT, ZERO, NINE, LETTER_E, LETTER_U] = [0x2b, 0x2d, 0x2e, 0x30, 0x39, 0x65, 0x75];
const LOWER_CASE = 0x20;
const WORDS = ["true", "false", "null"];
/** The characters that can follow a backslash, and the characters that they denote, at matching indexes. */
const [ESCAPES, ESCAPED] = ['"\\/bfnrt', '"\\/\b\f\n\r\t'];

/** Returns a 53-bit hash of a JSON value. Anything else, such as an encrypted value, is hashed as bytes. */
export function hashJson(bytes: Uint8Array): number {
  const hash = new JsonHasher(bytes).whole();
  return hash === NOT_JSON ? hashBytes(bytes) : hash;
}

/**
 * Returns true if `hash` is a hash of the value. Also accepts hashes from the fourth edition and earlier, which hashed the
 * raw bytes in either the current or the original storage encoding. `accepted` lists these hashes, if they are known.
 */
export function matchesJsonHash(hash: number, value: Uint8Array, accepted?: readonly number[]): boolean {
  if (accepted !== undefined) return accepted.includes(hash);
  return (
    hash === hashJson(value) || hash === hashBytes(value) || hash === hashBytes(toUntypedValueBytes(value))
  );
}

/** Hashes the input in a single pass. There is one method per JSON type. Each returns the hash of the value, or `NOT_JSON`. */
class JsonHasher {
  readonly #bytes: Uint8Array;
  #at = 0;
  /** The two hash lanes of the string or number being read. */
  #low = 0;
  #high = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  whole(): number {
    const hash = this.#value(0);
    return this.#afterSpaces() === END ? hash : NOT_JSON;
  }

  #value(depth: number): number {
    const first = this.#afterSpaces();
    if (first === QUOTE) return this.#string();
    if (first === MINUS || isDigit(first)) return this.#number();
    if (depth > DEPTH_MAX) return NOT_JSON;
    if (first === OPEN_OBJECT) return this.#object(depth);
    return first === OPEN_ARRAY ? this.#array(depth) : this.#word();
  }

  #array(depth: number): number {
    this.#at += 1;
    let hash = OPEN_ARRAY;
    if (this.#takes(CLOSE_ARRAY)) return hash;
    do {
      const item = this.#value(depth + 1);
      if (item === NOT_JSON) return NOT_JSON;
      hash = hashPair(hash, item);
    } while (this.#takes(COMMA));
    return this.#takes(CLOSE_ARRAY) ? hash : NOT_JSON;
  }

  /**
   * Hashes an object by summing the hashes of its members, so that their order is ignored. If a key is repeated, the order
   * matters, so the input is hashed as bytes instead.
   */
  #object(depth: number): number {
    this.#at += 1;
    if (this.#takes(CLOSE_OBJECT)) return OPEN_OBJECT;
    const keys: number[] = [];
    let low = OPEN_OBJECT;
    let high = OPEN_OBJECT;
    do {
      const key = this.#afterSpaces() === QUOTE ? this.#string() : NOT_JSON;
      const value = key !== NOT_JSON && this.#takes(COLON) ? this.#value(depth + 1) : NOT_JSON;
      if (value === NOT_JSON) return NOT_JSON;
      keys.push(key);
      const member = hashPair(key, value);
      low = (low + (member | 0)) | 0;
      high = (high + upperBits(member)) | 0;
    } while (this.#takes(COMMA));
    return this.#takes(CLOSE_OBJECT) && !hasRepeats(keys) ? finishHash(low, high) : NOT_JSON;
  }

  #word(): number {
    for (const word of WORDS) {
      let length = 0;
      while (this.#bytes[this.#at + length] === word.charCodeAt(length)) length += 1;
      if (length < word.length) continue;
      this.#at += length;
      return word.charCodeAt(0);
    }
    return NOT_JSON;
  }

  /** Hashes the UTF-8 bytes of the characters, whether or not they are escaped. */
  #string(): number {
    this.#begin(QUOTE);
    for (this.#at += 1; ;) {
      const byte = this.#bytes[this.#at++] ?? END;
      if (byte === QUOTE) return finishHash(this.#low, this.#high);
      if (byte < SPACE) return NOT_JSON;
      if (byte !== BACKSLASH) this.#add(byte);
      else if (!this.#escape()) return NOT_JSON;
    }
  }

  #escape(): boolean {
    const letter = this.#bytes[this.#at] ?? 0;
    if (letter !== LETTER_U) {
      const index = ESCAPES.indexOf(String.fromCharCode(letter));
      this.#add(ESCAPED.charCodeAt(index));
      this.#at += 1;
      return index >= 0;
    }
    let point = this.#unitAt(this.#at - 1);
    if (point === NOT_JSON) return false;
    this.#at += 5;
    const second = point >> 10 === 0xd800 >> 10 ? this.#unitAt(this.#at) : NOT_JSON;
    if (second >> 10 === 0xdc00 >> 10) {
      point = 0x1_0000 + ((point & 0x3ff) << 10) + (second & 0x3ff);
      this.#at += 6;
    }
    const following = point < 0x80 ? 0 : point < 0x800 ? 1 : point < 0x1_0000 ? 2 : 3;
    this.#add(following === 0 ? point : ((0xff80 >> following) & 0xff) | (point >> (6 * following)));
    for (let left = following - 1; left >= 0; left--) this.#add(0x80 | ((point >> (6 * left)) & 0x3f));
    return true;
  }

  /** Returns the code unit of the `\uXXXX` escape that starts at `at`. */
  #unitAt(at: number): number {
    if (this.#bytes[at] !== BACKSLASH || this.#bytes[at + 1] !== LETTER_U) return NOT_JSON;
    let unit = 0;
    for (let i = 2; i < 6; i++) {
      const byte = this.#bytes[at + i] ?? END;
      const digit = isDigit(byte) ? byte - ZERO : (byte | LOWER_CASE) - 0x61 + 10;
      if (!isDigit(byte) && (digit < 10 || digit > 15)) return NOT_JSON;
      unit = unit * 16 + digit;
    }
    return unit;
  }

  /** Hashes the sign, the digits without leading or trailing zeros, and the power of ten of the last digit. */
  #number(): number {
    const bytes = this.#bytes;
    const isNegative = bytes[this.#at] === MINUS;
    this.#begin(isNegative ? MINUS : PLUS);
    let first = isNegative ? this.#at + 1 : this.#at;
    const point = this.#endOfDigits(first);
    if (point === first || (bytes[first] === ZERO && point > first + 1)) return NOT_JSON;
    let end = bytes[point] === POINT ? this.#endOfDigits(point + 1) : point;
    if (end === point + 1) return NOT_JSON;
    this.#at = end;
    const exponent = this.#exponent();
    if (exponent === undefined) return NOT_JSON;
    while (first < end && (bytes[first] === ZERO || first === point)) first += 1;
    while (end > first && (bytes[end - 1] === ZERO || end - 1 === point)) end -= 1;
    for (let at = first; at < end; at++) if (at !== point) this.#add(bytes[at] as number);
    const power = first === end ? 0 : exponent + point - end + (end > point ? 1 : 0);
    return hashPair(finishHash(this.#low, this.#high), power >>> 0);
  }

  #exponent(): number | undefined {
    const bytes = this.#bytes;
    if (((bytes[this.#at] ?? 0) | LOWER_CASE) !== LETTER_E) return 0;
    const sign = bytes[this.#at + 1];
    const first = this.#at + (sign === MINUS || sign === PLUS ? 2 : 1);
    this.#at = this.#endOfDigits(first);
    if (this.#at === first || this.#at - first > EXPONENT_DIGITS_MAX) return undefined;
    let exponent = 0;
    for (let at = first; at < this.#at; at++) exponent = exponent * 10 + (bytes[at] as number) - ZERO;
    return sign === MINUS ? -exponent : exponent;
  }

  #endOfDigits(start: number): number {
    let at = start;
    while (isDigit(this.#bytes[at] ?? END)) at += 1;
    return at;
  }

  #takes(byte: number): boolean {
    if (this.#afterSpaces() !== byte) return false;
    this.#at += 1;
    return true;
  }

  /** Skips whitespace, and returns the next byte without consuming it. */
  #afterSpaces(): number {
    for (; this.#at < this.#bytes.length; this.#at++) {
      const byte = this.#bytes[this.#at] as number;
      if (byte !== SPACE && byte !== NEWLINE && byte !== TAB && byte !== RETURN) return byte;
    }
    return END;
  }

  #begin(kind: number): void {
    this.#low = HASH_SEED_HIGH ^ kind;
    this.#high = HASH_SEED_LOW ^ kind;
  }

  #add(byte: number): void {
    this.#low = Math.imul(this.#low ^ byte, 0x01000193);
    this.#high = Math.imul(this.#high ^ byte, 0x5bd1e995) ^ (this.#low >>> 15);
  }
}

function isDigit(byte: number): boolean {
  return byte >= ZERO && byte <= NINE;
}

function hasRepeats(keys: readonly number[]): boolean {
  if (keys.length > KEYS_SEARCHED_MAX) return new Set(keys).size < keys.length;
  return keys.some((key, index) => keys.indexOf(key) < index);
}

function upperBits(hash: number): number {
  return (hash / 0x1_0000_0000) | 0;
}

/** Combines two hashes. The result depends on their order. */
function hashPair(first: number, second: number): number {
  const low = finalizeHash(first ^ HASH_SEED_LOW) + (second | 0);
  const high = finalizeHash(upperBits(first) ^ HASH_SEED_HIGH) + upperBits(second);
  return finishHash(low ^ finalizeHash(high), high + finalizeHash(low));
}
