/** Prevents an operator from giving a JavaScript handler a number that the handler would read as a different one. */

import type { Tables } from "@holdfast/engine";
import { unsafeJsonNumbers } from "@holdfast/protocol";

import { rejectLargeNumbers, sdkTakesLargeNumbers } from "../../../base/index.ts";

/**
 * Rejects the `oversized` numbers of a new value, unless the service accepts them. A number that the `replaced` values already
 * contain is allowed, so that the other fields of such a value can be edited.
 */
export function checkLargeNumbers(
  tables: Tables,
  service: string,
  oversized: readonly string[],
  replaced: Iterable<Uint8Array | undefined> = [],
): void {
  if (oversized.length === 0 || sdkTakesLargeNumbers(tables, service)) return;
  const decoder = new TextDecoder();
  const existing = new Set([...replaced].flatMap((value) => unsafeJsonNumbers(decoder.decode(value))));
  rejectLargeNumbers(oversized.find((number) => !existing.has(number)));
}
