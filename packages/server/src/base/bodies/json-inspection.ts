/**
 * Checks a large request to one of the server's own APIs before the main thread parses it. The time that parsing takes
 * depends on the number of values, and so does its memory, so no thread parses a request that has too many.
 */

import { HoldfastError, unsafeJsonNumbers, stringifyMarkedJson } from "@holdfast/protocol";

import { decodeJsonBody, invalidRequest, parseBody, parseRequestJson } from "../http/json-request.ts";
import { tryDecodeUtf8, countJsonValues } from "../strict-json.ts";

/** The maximum number of keys and values in a request. The largest input of a schedule has fewer. */
export const REQUEST_JSON_VALUES_MAX = 200_000;

export type JsonBodyStats = {
  /** The number of keys and values at all levels. */
  readonly values: number;
  /** The serialized size of the field "input", in bytes. */
  readonly inputBytes: number;
};

/** Throws the same errors as `parseBody`, but does not parse a body that has more than `valuesMax` keys and values. */
export function inspectJson(
  body: Uint8Array,
  { contentType, valuesMax }: { readonly contentType: string | undefined; readonly valuesMax: number },
): JsonBodyStats {
  const { values, fieldText } = countJsonValues(decodeJsonBody(body, contentType), "input");
  if (values > valuesMax) return { values, inputBytes: Buffer.byteLength(fieldText) };
  const value = parseBody(body, contentType);
  const hasInput = typeof value === "object" && value !== null && "input" in value;
  return {
    values,
    inputBytes: hasInput ? Buffer.byteLength(JSON.stringify(value.input)) : 0,
  };
}

/**
 * Like `parseBody`, but does not repeat the checks of `inspectJson`. `inspection` is its result or its error,
 * for the same `valuesMax`.
 */
export function parseInspectedJsonBody(
  body: Uint8Array,
  inspection: JsonBodyStats | HoldfastError,
  valuesMax: number = REQUEST_JSON_VALUES_MAX,
): unknown {
  if (inspection instanceof HoldfastError) throw inspection;
  if (inspection.values > valuesMax)
    throw invalidRequest(`it has more than ${valuesMax} keys and values`, { limit: valuesMax });
  return body.length === 0 ? undefined : parseRequestJson(tryDecodeUtf8(body) ?? "");
}

/** Returns the field "value" of a request as JSON, and the request with null in its place. */
export function extractValue(
  body: Uint8Array,
  contentType: string | undefined,
): { readonly rest: Uint8Array; readonly value?: InspectedUserJson } {
  const request = parseBody(body, contentType);
  if (typeof request !== "object" || request === null || !("value" in request)) return { rest: body };
  // Serializing would turn a number that is too large into null, which counts as an absent field.
  if (Object.values(request).some((field) => field === Infinity || field === -Infinity))
    throw invalidRequest("it contains a number that is too large");
  return {
    value: toEncodedValue(request.value),
    rest: Buffer.from(JSON.stringify({ ...request, value: null })),
  };
}

/** A user's value as JSON, with the result of `unsafeJsonNumbers`. */
export type InspectedUserJson = { readonly json: Uint8Array; readonly oversized: readonly string[] };

export function toEncodedValue(value: unknown): InspectedUserJson {
  const text = stringifyMarkedJson(value);
  return { json: new TextEncoder().encode(text), oversized: unsafeJsonNumbers(text) };
}
