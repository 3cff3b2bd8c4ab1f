/** Serializes the inputs and outputs of procedures: anything that `structuredClone` accepts, and exact numbers. */

import { deserialize, serialize } from "node:v8";

import { isExactNumber, isJsonObject, parseExactJson } from "@holdfast/protocol";

/** Precedes a message in which `String` objects stand for exact numbers. V8's own format starts with 0xff. */
const HAS_EXACT_NUMBERS = 0;

export function encodeProcedureValue(value: unknown): Uint8Array {
  try {
    return serialize(value);
  } catch {
    // V8 rejects exact numbers. They are rare, so other messages are not searched for them. Any other error recurs here.
    const boxed = mapLeaves(value, (leaf): unknown => (isExactNumber(leaf) ? Object(leaf.rawJSON) : leaf));
    return Buffer.concat([Uint8Array.of(HAS_EXACT_NUMBERS), serialize(boxed)]);
  }
}

export function decodeProcedureValue(bytes: Uint8Array): unknown {
  if (bytes[0] !== HAS_EXACT_NUMBERS) return deserialize(bytes);
  return mapLeaves(deserialize(bytes.subarray(1)), (leaf) =>
    leaf instanceof String ? parseExactJson(leaf.valueOf()) : leaf,
  );
}

function mapLeaves(value: unknown, convert: (leaf: unknown) => unknown): unknown {
  if (Array.isArray(value)) return value.map((item) => mapLeaves(item, convert));
  if (value instanceof Map)
    return new Map(Array.from(value, ([key, item]) => [key, mapLeaves(item, convert)]));
  if (!isJsonObject(value) || Object.getPrototypeOf(value) !== Object.prototype) return convert(value);
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, mapLeaves(item, convert)]));
}
