/**
 * Writes and reads the marks that were added to the stored form of values after the first Holdfast release. No other module
 * knows their text. The first release ignores the marks, so newer handlers can call handlers that still run on it. A replay
 * must also ignore the marks when it compares values that the first release recorded.
 *
 * Two marks are whitespace, which is lost when JSON is reformatted. Add no more: a further type gets a tag in
 * `value-type-tags.ts`.
 */

import { bigintJson, isUnsafeInteger, replaceNumbers } from "./json-numbers.ts";

/**
 * The prefix of a stored Buffer. A Buffer is stored like a Uint8Array, but with a space before the key. This sequence cannot
 * occur inside a JSON string, because the quotes would be escaped there.
 */
const BUFFER_JSON_PREFIX = '{ "$bytes":"';
const BYTES_JSON_PREFIX = '{"$bytes":"';

/**
 * Follows an integer beyond 2^53 that must not be rounded. Handlers with 64-bit integers write it, and `encodeValue` never
 * does. It is whitespace, so every other reader sees plain JSON. It must not occur by accident: a single tab would, in
 * indented JSON whose line breaks were removed, as `curl --data @file` does.
 */
const EXACT_INTEGER_MARK = "\t \t  \t";

/** Returns the text that precedes the base64 of stored bytes. */
export function bytesJsonPrefix(type: "Buffer" | "Uint8Array"): string {
  return type === "Buffer" ? BUFFER_JSON_PREFIX : BYTES_JSON_PREFIX;
}

export function hasMarkedBuffer(text: string): boolean {
  return text.includes(BUFFER_JSON_PREFIX);
}

/** Returns true if the object that starts at `index` is marked as a Buffer. */
export function isMarkedBuffer(text: string, index: number): boolean {
  return text.startsWith(BUFFER_JSON_PREFIX, index);
}

/** Replaces the mark of each Buffer with `sign` at the start of its base64, where it survives parsing. */
export function replaceBufferMarks(text: string, sign: string): string {
  return text.replaceAll(BUFFER_JSON_PREFIX, BYTES_JSON_PREFIX + sign);
}

export function markInteger(source: string): string {
  return source + EXACT_INTEGER_MARK;
}

/** Returns true if the number `source`, which starts at `index`, is an integer that must not be rounded. */
export function isMarkedInteger(text: string, source: string, index: number): boolean {
  return text.startsWith(EXACT_INTEGER_MARK, index + source.length) && isUnsafeInteger(source);
}

/** Rewrites each marked integer as a `$bigint` object. Invalid JSON remains invalid. */
export function tagMarkedIntegers(text: string): string {
  if (!text.includes(EXACT_INTEGER_MARK)) return text;
  return replaceNumbers(text, (source, index) =>
    isMarkedInteger(text, source, index) ? bigintJson(source) : undefined,
  );
}

export function stripIntegerMarks(text: string): string {
  return text.replaceAll(EXACT_INTEGER_MARK, "");
}

/**
 * Returns the JSON field that records an error's class. The field is written first, and only if the error's name differs
 * from its class name.
 */
export function errorClassJsonField(className: string): string {
  return `"$class":${JSON.stringify(className)},`;
}

const ERROR_CLASS_MARK = /(?<=\{"\$error":\{)"\$class":"(?:[^"\\]|\\.)*",/g;

const decoder = new TextDecoder();
const encoder = new TextEncoder();

/** Converts a stored value to the bytes that the first release would have written for it. */
export function toUntypedValueBytes(value: Uint8Array): Uint8Array {
  return encoder.encode(stripTypeMarkers(decoder.decode(value)));
}

/** Like `toUntypedValueBytes`, for a string. */
export function stripTypeMarkers(text: string): string {
  return text.includes("$") ? replaceBufferMarks(text, "").replaceAll(ERROR_CLASS_MARK, "") : text;
}
