/** Decodes what `value-encoder.ts` writes, and any other JSON. */

import { registeredErrorClass } from "../error-class-registry.ts";
import { decodeBase64 } from "./base64url.ts";
import { replaceUnsafeIntegers } from "./json-numbers.ts";
import { VALUE_DEPTH_MAX } from "./value-encoder.ts";
import { ValueDecodeError } from "./value-error.ts";
import { replaceBufferMarks, tagMarkedIntegers } from "./value-type-markers.ts";
import { isValueTypeTag, type JsonTypeTag } from "./value-type-tags.ts";

const textDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: false });
/** Up to this length, a loop is faster than a call to `TextDecoder`. */
const SHORT_BYTES_MAX = 12;

let readsExactIntegers = false;

/**
 * While `decode` runs, `decodeValue` reads every unsafe integer as a bigint, even without a mark. This also applies inside a
 * codec that wraps `decodeValue`. `decode` must be synchronous.
 */
export function withExactIntegers<Result>(decode: () => Result): Result {
  const previous = readsExactIntegers;
  readsExactIntegers = true;
  try {
    return decode();
  } finally {
    readsExactIntegers = previous;
  }
}

/**
 * Decodes a stored value. Empty input decodes to `undefined`. Throws ValueDecodeError. If an object has a tag's key but not
 * the content expected for that tag, it is decoded as an ordinary object. Callers also use keys that start with "$"
 * (`{"$ref":…}`, `{"$set":{"status":"paid"}}`).
 */
export function decodeValue(bytes: Uint8Array): unknown {
  if (bytes.length === 0) return undefined;
  let parsed: unknown;
  let isTagged: boolean;
  try {
    const text = (readsExactIntegers ? replaceUnsafeIntegers : tagMarkedIntegers)(decodeText(bytes));
    // Search for "$" first. A one-character search is several times faster than a two-character one, and usually finds
    // nothing.
    isTagged = text.includes("$") && text.includes('"$');
    parsed = JSON.parse(isTagged ? replaceBufferMarks(text, BUFFER_ESCAPE) : text);
  } catch (cause) {
    throw new ValueDecodeError("The stored value is not JSON in UTF-8", { cause });
  }
  return isTagged ? revive(parsed, 0) : parsed;
}

function decodeText(bytes: Uint8Array): string {
  if (bytes.length > SHORT_BYTES_MAX) return textDecoder.decode(bytes);
  let text = "";
  for (let at = 0; at < bytes.length; at++) {
    const byte = bytes[at] ?? 0;
    if (byte > 0x7f) return textDecoder.decode(bytes);
    text += String.fromCharCode(byte);
  }
  return text;
}

/** Distinguishes a Buffer from other bytes after parsing. It is not a base64 character. */
const BUFFER_ESCAPE = "\\u0000";
const BUFFER_SIGN = "\u0000";

function revive(value: unknown, depth: number): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (depth > VALUE_DEPTH_MAX * 2) throw new ValueDecodeError("The stored value is nested too deeply");
  if (Array.isArray(value)) return reviveList(value, depth);
  const keys = Object.keys(value);
  const [key] = keys;
  if (keys.length === 1 && isValueTypeTag(key)) {
    try {
      return revivers[key](Reflect.get(value, key), depth + 1);
    } catch (error) {
      if (!(error instanceof MalformedTag)) throw error;
    }
  }
  // Every key here is an own data property, including "__proto__", so assignment cannot trigger a setter.
  for (const name of keys) Reflect.set(value, name, revive(Reflect.get(value, name), depth + 1));
  return value;
}

function reviveList(list: unknown[], depth: number): unknown[] {
  for (let index = 0; index < list.length; index++) list[index] = revive(list[index], depth + 1);
  return list;
}

/**
 * A reviver must validate the shape of its content before it decodes anything inside. Otherwise malformed content would be
 * decoded twice, and the work would double at each level of nested tags.
 */
type Reviver = (content: unknown, depth: number) => unknown;

const revivers: Readonly<Record<JsonTypeTag, Reviver>> = {
  $undefined: (content) => (content === true ? undefined : malformed("$undefined")),
  $number: reviveNumber,
  $bigint: reviveBigint,
  $date: reviveDate,
  $bytes: reviveBytes,
  $typed: reviveTyped,
  $map: (content, depth) => new Map(reviveEntries(content, "$map", depth)),
  $set: (content, depth) => new Set(reviveList(requireArray(content, "$set"), depth)),
  $regexp: reviveRegExp,
  $url: reviveUrl,
  $error: reviveError,
  $object: reviveEscaped,
};

const numbers = new Map<unknown, number>([
  ["NaN", Number.NaN],
  ["Infinity", Number.POSITIVE_INFINITY],
  ["-Infinity", Number.NEGATIVE_INFINITY],
  ["-0", -0],
]);

function reviveNumber(content: unknown): number {
  return numbers.get(content) ?? malformed("$number");
}

function reviveBigint(content: unknown): bigint {
  const text = requireString(content, "$bigint");
  return /^-?\d+$/.test(text) ? BigInt(text) : malformed("$bigint");
}

/** Matches a date, or a timestamp with a time zone. `Date` accepts much more: it parses "room 5" as a day in May. */
const ISO_DATE = /^(?:\d{4}|[+-]\d{6})-\d\d-\d\d(?:T[\d:.]+(?:Z|[+-]\d\d:\d\d))?$/;

function reviveDate(content: unknown): Date {
  if (content === null) return new Date(Number.NaN);
  const text = requireString(content, "$date");
  const date = new Date(ISO_DATE.test(text) ? text : Number.NaN);
  return Number.isNaN(date.getTime()) ? malformed("$date") : date;
}

interface BufferClass {
  from(buffer: ArrayBuffer): Uint8Array;
}

/** Decodes bytes. Bytes that are marked as a Buffer become one if the runtime has that class. */
function reviveBytes(content: unknown): Uint8Array {
  const text = requireString(content, "$bytes");
  if (!text.startsWith(BUFFER_SIGN)) return requireBytes(text, "$bytes");
  const bytes = requireBytes(text.slice(BUFFER_SIGN.length), "$bytes");
  const { Buffer } = globalThis as { readonly Buffer?: BufferClass };
  return Buffer === undefined ? bytes : Buffer.from(bytes.buffer);
}

function reviveTyped(content: unknown): unknown {
  const [name, base64] = requirePair(content, "$typed");
  const bytes = requireBytes(base64, "$typed");
  if (name === "ArrayBuffer") return bytes.buffer;
  if (name === "DataView") return new DataView(bytes.buffer);
  const view = typedArrays.get(name);
  if (view === undefined || bytes.length % view.BYTES_PER_ELEMENT !== 0) return malformed("$typed");
  return new view(bytes.buffer);
}

type TypedArrayConstructor = {
  new (buffer: ArrayBuffer): ArrayBufferView;
  readonly name: string;
  readonly BYTES_PER_ELEMENT: number;
};

const typedArrays = new Map<unknown, TypedArrayConstructor>(
  [
    Int8Array,
    Uint8ClampedArray,
    Int16Array,
    Uint16Array,
    Int32Array,
    Uint32Array,
    Float32Array,
    Float64Array,
    BigInt64Array,
    BigUint64Array,
  ].map((view: TypedArrayConstructor) => [view.name, view]),
);
// Not every runtime has Float16Array yet.
const float16: unknown = Reflect.get(globalThis, "Float16Array");
if (typeof float16 === "function")
  typedArrays.set("Float16Array", float16 as unknown as TypedArrayConstructor);

function reviveRegExp(content: unknown): RegExp {
  const [source, flags] = requirePair(content, "$regexp");
  try {
    return new RegExp(requireString(source, "$regexp"), requireString(flags, "$regexp"));
  } catch {
    return malformed("$regexp");
  }
}

function reviveUrl(content: unknown): unknown {
  const constructor: unknown = Reflect.get(globalThis, "URL");
  if (typeof constructor !== "function")
    throw new ValueDecodeError("A stored URL cannot be decoded, because this runtime has no URL class");
  try {
    return Reflect.construct(constructor, [requireString(content, "$url")]);
  } catch {
    return malformed("$url");
  }
}

function reviveError(content: unknown, depth: number): Error {
  if (typeof content !== "object" || content === null || Array.isArray(content)) return malformed("$error");
  const name = requireString(Reflect.get(content, "name"), "$error");
  const message = requireString(Reflect.get(content, "message"), "$error");
  const stack: unknown = Reflect.get(content, "stack");
  const error = new Error(message);
  const marked: unknown = Reflect.get(content, "$class");
  const errorClass =
    (typeof marked === "string" ? registeredErrorClass(marked) : undefined) ?? registeredErrorClass(name);
  if (errorClass !== undefined) Object.setPrototypeOf(error, errorClass.prototype as object);
  if (error.name !== name) define(error, "name", name, false);
  // If no stack was stored, use a placeholder. A newly captured stack would point to the decoder.
  define(error, "stack", typeof stack === "string" ? stack : `${name}: ${message}`, false);
  for (const key of Object.keys(content)) {
    if (key === "name" || key === "message" || key === "stack" || key === "$class") continue;
    define(error, key, revive(Reflect.get(content, key), depth + 1), key !== "cause" && key !== "errors");
  }
  return error;
}

function reviveEscaped(content: unknown, depth: number): object {
  const entries = requireArray(content, "$object").map((entry) => {
    const [name, value] = requirePair(entry, "$object");
    return [requireString(name, "$object"), value] as const;
  });
  const object = {};
  for (const [name, value] of entries) define(object, name, revive(value, depth + 1), true);
  return object;
}

function reviveEntries(content: unknown, tag: JsonTypeTag, depth: number): Array<[unknown, unknown]> {
  const entries = requireArray(content, tag).map((entry) => requirePair(entry, tag));
  return entries.map(([key, value]) => [revive(key, depth + 1), revive(value, depth + 1)]);
}

function define(target: object, key: string, value: unknown, enumerable: boolean): void {
  Object.defineProperty(target, key, { value, enumerable, writable: true, configurable: true });
}

function requireBytes(content: unknown, tag: JsonTypeTag): Uint8Array<ArrayBuffer> {
  return decodeBase64(requireString(content, tag)) ?? malformed(tag);
}

function requireString(content: unknown, tag: JsonTypeTag): string {
  return typeof content === "string" ? content : malformed(tag);
}

function requirePair(content: unknown, tag: JsonTypeTag): readonly [unknown, unknown] {
  const list = requireArray(content, tag);
  return list.length === 2 ? [list[0], list[1]] : malformed(tag);
}

function requireArray(content: unknown, tag: JsonTypeTag): unknown[] {
  return Array.isArray(content) ? content : malformed(tag);
}

/** The content of a tag is not in the form that the encoder writes. */
class MalformedTag extends Error {}

function malformed(tag: JsonTypeTag): never {
  throw new MalformedTag(tag);
}
