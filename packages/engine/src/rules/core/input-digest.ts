/**
 * The values that the state machine derives from the input of a call: its hashes and its tags. Deriving them reads the whole
 * input, so the proposer of a large input does it in another thread and caches the result here. The cache is never stored.
 * Without it, as in a replay, the state machine computes the same values itself.
 */
import { toUntypedValueBytes, type JsonPath } from "@holdfast/protocol";

import { hashBytes } from "../../hash.ts";
import { hashJson } from "../../json-hash.ts";
import { extractTagValueAtPath } from "./json-path.ts";

export type InputDigestOptions = {
  readonly hasIdempotencyKey: boolean;
  readonly tagPaths: readonly JsonPath[];
};

export type InputDigest = {
  readonly bytesHash: number;
  /** Present only for a call with an idempotency key. */
  readonly jsonHash?: number;
  /** All hashes that `matchesJsonHash` accepts. Present only for a call with an idempotency key. */
  readonly acceptedHashes?: readonly number[];
  /** The value at each tag path, keyed by the path as JSON. */
  readonly picked: ReadonlyMap<string, string | undefined>;
};

const digests = new WeakMap<Uint8Array, InputDigest>();

export function digestInput(
  value: Uint8Array,
  { hasIdempotencyKey, tagPaths }: InputDigestOptions,
): InputDigest {
  const bytesHash = hashBytes(value);
  const picked = new Map(tagPaths.map((path) => [JSON.stringify(path), extractTagValueAtPath(value, path)]));
  if (!hasIdempotencyKey) return { bytesHash, picked };
  const jsonHash = hashJson(value);
  return {
    bytesHash,
    picked,
    jsonHash,
    acceptedHashes: [jsonHash, bytesHash, hashBytes(toUntypedValueBytes(value))],
  };
}

/** `owner` is an encoded Input command, or the `parameter` of a handler's call. */
export function setInputDigest(owner: Uint8Array, digest: InputDigest): void {
  digests.set(owner, digest);
}

export function cachedInputDigest(owner: Uint8Array): InputDigest | undefined {
  return digests.get(owner);
}

/** Like `extractTagValueAtPath`. The digest lacks the path if the handler's tags have changed since the digest was computed. */
export function extractCachedJsonValue(
  value: Uint8Array,
  path: JsonPath,
  digest: InputDigest | undefined,
): string | undefined {
  if (digest === undefined) return extractTagValueAtPath(value, path);
  const key = JSON.stringify(path);
  return digest.picked.has(key) ? digest.picked.get(key) : extractTagValueAtPath(value, path);
}
