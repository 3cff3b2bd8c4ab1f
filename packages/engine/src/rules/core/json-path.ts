/**
 * Extracts one value from JSON without parsing the rest. An input can be megabytes long, and a parser would round the 64-bit
 * ids that other languages produce. Any bytes are accepted: invalid JSON yields either no value or a value from its valid
 * prefix.
 */
import { isTagValue, TAG_VALUE_LENGTH_MAX, type JsonPath } from "@holdfast/protocol";

const [SPACE, QUOTE, COMMA, COLON, BACKSLASH] = [0x20, 0x22, 0x2c, 0x3a, 0x5c];
const [OPEN_ARRAY, CLOSE_ARRAY, OPEN_OBJECT, CLOSE_OBJECT] = [0x5b, 0x5d, 0x7b, 0x7d];
/** The length in bytes of the longest encoding of a character, such as \u00e9. */
const ESCAPE_BYTES = 6;
const NUMBER_OR_FLAG = /^(?:true|false|-?\d+(?:\.\d+)?(?:[eE][+-]?\d+)?)$/;
/** Keys of the stored wrapper objects whose value is a single string. */
const WRAPPERS = ["$bigint", "$date"];
const NOWHERE = -1;

const utf8 = new TextDecoder();

/**
 * Returns the string, number or boolean at the path as a tag value. Returns undefined for other types, and for values that
 * are empty or too long.
 */
export function extractTagValueAtPath(bytes: Uint8Array, path: JsonPath): string | undefined {
  let at = skipSpaces(bytes, 0);
  for (const part of path) {
    at = bytes[at] === OPEN_ARRAY ? findItem(bytes, at, part) : findField(bytes, at, part);
    if (at === NOWHERE) return undefined;
  }
  if (bytes[at] === OPEN_OBJECT) at = Math.max(...WRAPPERS.map((name) => findField(bytes, at, name)));
  if (at === NOWHERE || bytes[at] === OPEN_OBJECT || bytes[at] === OPEN_ARRAY) return undefined;
  const end = endOfValue(bytes, at);
  if (end - at > TAG_VALUE_LENGTH_MAX * ESCAPE_BYTES + 2) return undefined;
  const text = utf8.decode(bytes.subarray(at, end));
  const value = bytes[at] === QUOTE ? unquoted(text) : NUMBER_OR_FLAG.test(text) ? text : undefined;
  return value !== undefined && isTagValue(value) ? value : undefined;
}

/** Returns the offset of the value of the first field with this name, in the object that starts at `start`. */
function findField(bytes: Uint8Array, start: number, name: string): number {
  for (let at = start, before = OPEN_OBJECT; bytes[at] === before; before = COMMA) {
    const key = skipSpaces(bytes, at + 1);
    if (bytes[key] !== QUOTE) break;
    const end = endOfString(bytes, key);
    const colon = skipSpaces(bytes, end);
    if (bytes[colon] !== COLON) break;
    const value = skipSpaces(bytes, colon + 1);
    if (isKey(bytes, key, end, name)) return value;
    at = skipSpaces(bytes, endOfValue(bytes, value));
  }
  return NOWHERE;
}

function findItem(bytes: Uint8Array, start: number, part: string): number {
  let at = start;
  for (let index = 0; index === 0 || bytes[at] === COMMA; index++) {
    const value = skipSpaces(bytes, at + 1);
    if (String(index) === part) return value;
    at = skipSpaces(bytes, endOfValue(bytes, value));
  }
  return NOWHERE;
}

/**
 * Returns true if the key between `start` and `end` equals `name`. Most keys are plain ASCII and are compared without
 * allocating a string.
 */
function isKey(bytes: Uint8Array, start: number, end: number, name: string): boolean {
  const length = end - start - 2;
  if (length < name.length || length > name.length * ESCAPE_BYTES) return false;
  for (let index = 0; index < length; index++) {
    const byte = bytes[start + 1 + index] ?? 0;
    if (byte === BACKSLASH || byte > 0x7f) return unquoted(utf8.decode(bytes.subarray(start, end))) === name;
    if (byte !== name.charCodeAt(index)) return false;
  }
  return true;
}

function unquoted(text: string): string | undefined {
  try {
    return JSON.parse(text) as string;
  } catch {
    return undefined;
  }
}

function skipSpaces(bytes: Uint8Array, start: number): number {
  let at = start;
  while ((bytes[at] ?? QUOTE) <= SPACE) at++;
  return at;
}

function endOfString(bytes: Uint8Array, start: number): number {
  let at = start + 1;
  while (at < bytes.length && bytes[at] !== QUOTE) at += bytes[at] === BACKSLASH ? 2 : 1;
  return at + 1;
}

function endOfValue(bytes: Uint8Array, start: number): number {
  let depth = 0;
  let at = start;
  while (at < bytes.length) {
    const byte = bytes[at] ?? 0;
    const closes = byte === CLOSE_ARRAY || byte === CLOSE_OBJECT;
    if (depth === 0 && (closes || byte === COMMA || byte <= SPACE)) break;
    if (closes) depth -= 1;
    else if (byte === OPEN_ARRAY || byte === OPEN_OBJECT) depth += 1;
    at = byte === QUOTE ? endOfString(bytes, at) : at + 1;
  }
  return at;
}
