/**
 * Parses the request bodies of the server's own APIs, which are strict JSON with known fields. Every error names the field
 * and the expected value.
 */

import {
  closestName,
  errorMessage,
  HoldfastError,
  isRawJsonNumber,
  isJsonObject,
  needsExactParsing,
  parseExactJson,
  parseInstant,
  precisionLossMessage,
  truncateText,
} from "@holdfast/protocol";

import { tryDecodeUtf8, jsonLimitReason, findUnsafeKey } from "../strict-json.ts";

/** Reads the value at `path` ("filter.status"), or throws `request-invalid`. */
export type FieldParser<T> = (value: unknown, path: string) => T;

type Shape = Readonly<Record<string, FieldParser<unknown>>>;
export type ParsedFields<S extends Shape> = { readonly [K in keyof S]?: ReturnType<S[K]> };

const DEPTH_MAX = 64;
/** The top-level fields that carry users' values. They are parsed exactly, and may contain any key. */
const VALUE_FIELDS = ["input", "patch", "value", "result", "entries", "events"];
const JSON_TYPE = /^application\/(?:[\w.+-]+\+)?json\s*(?:;|$)/i;

export function isJsonType(contentType: string): boolean {
  return JSON_TYPE.test(contentType);
}

/** Decodes a JSON body, and makes the checks that precede parsing. */
export function decodeJsonBody(body: Uint8Array, contentType: string | undefined): string {
  if (body.length === 0) return "";
  if (contentType === undefined || !isJsonType(contentType)) {
    throw new HoldfastError("media-type-unsupported", { contentType: contentType ?? "" });
  }
  const text = tryDecodeUtf8(body);
  if (text === undefined) throw new HoldfastError("body-invalid-json", { reason: "it is not valid UTF-8" });
  const excess = jsonLimitReason(text, DEPTH_MAX);
  if (excess !== undefined) throw invalidRequest(`it ${excess}`);
  return text;
}

/** Parses a JSON body. Returns undefined if it is empty. */
export function parseBody(body: Uint8Array, contentType: string | undefined): unknown {
  if (body.length === 0) return undefined;
  const text = decodeJsonBody(body, contentType);
  let value: unknown;
  try {
    value = parseRequestJson(text);
  } catch (error) {
    throw new HoldfastError("body-invalid-json", { reason: jsonErrorReason(error) });
  }
  const suspicious = findUnsafeKey(text, VALUE_FIELDS);
  if (suspicious !== undefined) throw invalidRequest(suspicious);
  return value;
}

/** Like `parseBody`, without its checks. */
export function parseRequestJson(json: string): unknown {
  const request: unknown = JSON.parse(json);
  if (!isJsonObject(request)) return request;
  const names = VALUE_FIELDS.filter((name) => Object.hasOwn(request, name));
  if (names.length === 0 || !needsExactParsing(json)) return request;
  const exact = parseExactJson(json) as typeof request;
  for (const name of names) request[name] = exact[name];
  return request;
}

/** Rejects a body in which `unsafeJsonNumbers` or `findLossyInteger` has found a number. */
export function rejectLargeNumbers(number: string | undefined): void {
  if (number === undefined) return;
  const reason = /^-?\d+$/.test(number)
    ? precisionLossMessage("the body", number).replace(/\.$/, "")
    : "the body contains a number that is too large for JavaScript. Pass it as a string";
  throw invalidRequest(reason, { oversizedNumber: truncateText(number, 100) });
}

/** Returns the parser's message, without the excerpt of the body that the parser appends. */
export function jsonErrorReason(error: unknown): string {
  const message = errorMessage(error);
  return message.replace(/,? \.*".*$/s, "").replace(/^(.{200}).*$/s, "$1…");
}

/** Reads an object that has only the fields in `shape`. A missing body counts as an empty object. */
export function readFields<S extends Shape>(value: unknown, shape: S, path = ""): ParsedFields<S> {
  const fields: Record<string, unknown> = {};
  for (const [name, input] of Object.entries(object(value ?? {}, path))) {
    const read = Object.hasOwn(shape, name) ? shape[name] : undefined;
    if (read === undefined) throw unknownField(join(path, name), name, Object.keys(shape));
    if (input !== undefined && input !== null) fields[name] = read(input, join(path, name));
  }
  return fields as ParsedFields<S>;
}

export function dropUnknownFields(value: unknown, shape: object): unknown {
  if (!isJsonObject(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([name]) => Object.hasOwn(shape, name)));
}

export function required<T>(value: T | undefined, path: string): T {
  if (value === undefined) throw invalidRequest(`"${path}" is missing`);
  return value;
}

export function text(value: unknown, path: string): string {
  if (typeof value !== "string") throw expected(path, "a string");
  return value;
}

export function asBoolean(value: unknown, path: string): boolean {
  if (typeof value !== "boolean") throw expected(path, "true or false");
  return value;
}

export function asCount(input: unknown, path: string): number {
  const value = isRawJsonNumber(input) ? Number(input.rawJSON) : input;
  if (typeof value !== "number" || !Number.isSafeInteger(value) || value < 0) {
    throw expected(path, "a non-negative integer");
  }
  return value;
}

export function asTimestamp(value: unknown, path: string): number {
  const at = typeof value === "string" ? parseInstant(value) : undefined;
  if (at === undefined) throw expected(path, "a date such as 2026-11-23T10:00:00Z");
  return at;
}

export function oneOf<const T extends string>(...choices: readonly T[]): FieldParser<T> {
  return (value, path) => {
    const choice = choices.find((candidate) => candidate === value);
    if (choice !== undefined) return choice;
    const meant = typeof value === "string" ? closestName(value, choices) : undefined;
    throw expected(
      path,
      `one of ${choices.join(", ")}${meant === undefined ? "" : ` (did you mean "${meant}"?)`}`,
    );
  };
}

export function arrayOf<T>(element: FieldParser<T>): FieldParser<readonly T[]> {
  return (value, path) => {
    if (!Array.isArray(value)) throw expected(path, "an array");
    return value.map((each, index) => element(each, `${path}[${index}]`));
  };
}

/** Returns a reader for an object with arbitrary keys. */
export function recordOf<T>(element: FieldParser<T>): FieldParser<ReadonlyMap<string, T>> {
  return (value, path) =>
    new Map(Object.entries(object(value, path)).map(([key, each]) => [key, element(each, join(path, key))]));
}

export function anyValueField(value: unknown): unknown {
  return value;
}

/** Accepts any value that can be stored as JSON. A caller in this process can pass Infinity, which would be serialized as null. */
export function asStorableJson(value: unknown, path: string): unknown {
  if (hasInfinity(value))
    throw invalidRequest(`"${path}" contains a number that is too large`, { field: path });
  return value;
}

function hasInfinity(value: unknown): boolean {
  if (typeof value !== "object" || value === null) return value === Infinity || value === -Infinity;
  return (Array.isArray(value) ? value : Object.values(value)).some(hasInfinity);
}

function object(value: unknown, path: string): object {
  if (!isJsonObject(value)) throw expected(path, "an object");
  return value;
}

/** Creates a `request-invalid` error with this reason. */
export function invalidRequest(
  reason: string,
  details: Readonly<Record<string, unknown>> = {},
): HoldfastError {
  return new HoldfastError("request-invalid", { reason, ...details });
}

function expected(path: string, what: string): HoldfastError {
  return invalidRequest(`${path === "" ? "the body" : `"${path}"`} must be ${what}`, { field: path });
}

function unknownField(path: string, name: string, known: readonly string[]): HoldfastError {
  const meant = closestName(name, known);
  const suggestion = meant === undefined ? `expected one of ${known.join(", ")}` : `did you mean "${meant}"?`;
  return invalidRequest(
    `unknown field "${path}"; ${known.length === 0 ? "no fields are accepted" : suggestion}`,
    {
      field: path,
    },
  );
}

function join(path: string, name: string): string {
  return path === "" ? name : `${path}.${name}`;
}

/** Reads only the fields in `shape` from an object, and ignores the rest. */
export function looseObjectOf<S extends Shape>(shape: S): FieldParser<ParsedFields<S>> {
  return (value, path) => readFields(dropUnknownFields(value, shape), shape, path);
}
