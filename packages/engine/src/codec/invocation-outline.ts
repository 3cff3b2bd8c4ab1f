/**
 * The *outline* of an invocation is its row with an empty result value. It has everything that is needed to remove the
 * invocation, so a store can keep it apart from a large result.
 */

import { DecodeError } from "./binary.ts";
import { decodeInvocation, encodeInvocation } from "./invocation-codec.ts";

/** An encoded outline or, if `isWhole` is set, the row itself. */
export type StoredOutline = { readonly value: Uint8Array; readonly isWhole: boolean };

const EMPTY_RESULT = { kind: "value", value: new Uint8Array(0) } as const;

/**
 * Returns the outline of an encoded row whose result is a value of at least `resultBytesMin`. A row that cannot be decoded has
 * no outline, so that its readers report the error.
 */
export function encodeInvocationOutline(value: Uint8Array, resultBytesMin: number): Uint8Array | undefined {
  if (value.length < resultBytesMin) return undefined;
  try {
    const row = decodeInvocation(value);
    if (row.result?.kind !== "value" || row.result.value.length < resultBytesMin) return undefined;
    row.result = EMPTY_RESULT;
    return encodeInvocation(row);
  } catch (error) {
    if (error instanceof DecodeError) return undefined;
    throw error;
  }
}

/** For stores in memory. They omit even small results, so that tests reveal any code that uses the result of an outline. */
export function deriveOutline(value: Uint8Array | undefined): StoredOutline | undefined {
  if (value === undefined) return undefined;
  const outline = encodeInvocationOutline(value, 0);
  return { value: outline ?? value, isWhole: outline === undefined };
}
