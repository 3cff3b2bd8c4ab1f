/** Parses the requests that change the state of an object or workflow. */

import { BinaryReader, BinaryWriter } from "@holdfast/engine";
import { isJsonObject, unsafeJsonNumbers, stringifyMarkedJson } from "@holdfast/protocol";

import {
  asCount,
  invalidRequest,
  arrayOf,
  dropUnknownFields,
  parseBody,
  readFields,
  recordOf,
  required,
  text,
  type FieldParser,
} from "../http/json-request.ts";
import { isJson } from "../json-scan.ts";

/** The log stores version + 1, which must still be a safe integer. */
export const STATE_VERSION_MAX: number = Number.MAX_SAFE_INTEGER - 1;
/** The field that carries non-JSON bytes in requests and responses. */
export const RAW_STATE_JSON_KEY = "$raw";
/** Only this many bytes are searched for `RAW_STATE_JSON_KEY`, so that other values are not parsed. */
const FIRST_KEY_BYTES = 64;
const BYTE_MAX = 255;

/** `edits` is one array of bytes, because passing many small values between threads is slow. Read it with `eachStateEdit`. */
export type ParsedStateChange = { readonly expectedVersion: number | undefined; readonly edits: Uint8Array };

export type RestateStateChange = {
  readonly key: string;
  readonly scope: string | undefined;
  readonly version: string | undefined;
  readonly edits: Uint8Array;
};

export function readStateChange(
  body: Uint8Array,
  { contentType, isPatch }: { readonly contentType: string | undefined; readonly isPatch: boolean },
): ParsedStateChange & { readonly oversized: readonly string[] } {
  const value = parseBody(body, contentType);
  const oversized = unsafeJsonNumbers(new TextDecoder().decode(body));
  const shape = {
    expectedVersion: stateVersion,
    entries: recordOf(encode),
  };
  if (!isPatch) {
    const { expectedVersion, entries } = readFields(value, shape);
    return { expectedVersion, oversized, edits: packEdits([], required(entries, "entries")) };
  }
  const {
    expectedVersion,
    entries = [],
    remove = [],
  } = readFields(value, { ...shape, remove: arrayOf(text) });
  const edits = packEdits(new Set(remove), entries);
  if (edits.length === 0) throw invalidRequest('specify at least one state key in "entries" or "remove"');
  return { expectedVersion, oversized, edits };
}

/** Parses the request of Restate's admin API, which ignores unknown fields. */
export function readRestateState(body: Uint8Array, contentType: string | undefined): RestateStateChange {
  const shape = { object_key: text, scope: text, version: text, new_state: recordOf(bytes) };
  const input = readFields(dropUnknownFields(parseBody(body, contentType), shape), shape);
  return {
    key: required(input.object_key, "object_key"),
    scope: input.scope,
    version: input.version,
    edits: packEdits([], required(input.new_state, "new_state")),
  };
}

/** Yields the names to remove, without a value, and then the entries to set. */
export function* eachStateEdit(
  edits: Uint8Array,
): Generator<readonly [name: string, value: Uint8Array | undefined]> {
  for (const reader = new BinaryReader(edits); !reader.done;)
    yield [reader.string(), reader.bool() ? reader.bytes() : undefined];
}

function packEdits(removed: Iterable<string>, entries: Iterable<readonly [string, Uint8Array]>): Uint8Array {
  const writer = new BinaryWriter();
  for (const name of removed) {
    writer.string(name);
    writer.bool(false);
  }
  for (const [name, value] of entries) {
    writer.string(name);
    writer.bool(true);
    writer.bytes(value);
  }
  return writer.take();
}

function stateVersion(value: unknown, path: string): number {
  const version = asCount(value, path);
  if (version > STATE_VERSION_MAX)
    throw invalidRequest(`"${path}" exceeds the maximum version number`, { field: path });
  return version;
}

/** Returns true if a stored value is JSON that a state change would not mistake for wrapped bytes. */
export function isPlainStateValue(value: Uint8Array): boolean {
  if (!isJson(value)) return false;
  const json = Buffer.from(value.buffer, value.byteOffset, value.length);
  return (
    !json.subarray(0, FIRST_KEY_BYTES).includes(`"${RAW_STATE_JSON_KEY}"`) ||
    !isRawWrapper(JSON.parse(json.toString()))
  );
}

function isRawWrapper(value: unknown): value is Record<typeof RAW_STATE_JSON_KEY, unknown> {
  return isJsonObject(value) && Object.keys(value).length === 1 && RAW_STATE_JSON_KEY in value;
}

function encode(value: unknown): Uint8Array {
  if (isRawWrapper(value)) {
    return Buffer.from(text(value[RAW_STATE_JSON_KEY], RAW_STATE_JSON_KEY), "base64");
  }
  return Buffer.from(stringifyMarkedJson(value));
}

/** Parses bytes given as a list of numbers or as a string. */
const bytes: FieldParser<Uint8Array> = (value, path) =>
  typeof value === "string" ? Buffer.from(value) : Uint8Array.from(arrayOf(byte)(value, path));

const byte: FieldParser<number> = (value, path) => {
  if (typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= BYTE_MAX) return value;
  throw invalidRequest(`"${path}" must be an integer between 0 and ${BYTE_MAX}`, { field: path });
};
