/**
 * Truncates application-supplied strings, which can be megabytes long, for display to operators. Callers still receive the
 * full strings.
 */

import { truncateText } from "@holdfast/protocol";

/**
 * The maximum displayed length of a string in a list, and of names and keys everywhere. The limit is greater than the
 * longest key that the ingress accepts.
 */
export const LIST_TEXT_LENGTH_MAX = 4_096;
/**
 * The maximum displayed length of a string in a detail view and in SQL results. The limit is greater than the stored length
 * of an attempt's failure.
 */
export const DETAIL_TEXT_MAX = 20_000;
/** The approximate maximum size of a page of results. A page ends with the first item that takes it over this limit. */
export const PAGE_BYTES_MAX = 8 * 1024 * 1024;

export function truncateForList(text: string): string {
  return truncateText(text, LIST_TEXT_LENGTH_MAX);
}

export function truncateForDetail(text: string): string {
  return truncateText(text, DETAIL_TEXT_MAX);
}

/** Returns the leading pairs, each string truncated to `lengthMax`, until their total length reaches twice `lengthMax`. */
export function truncatePairs(
  pairs: Iterable<readonly [string, string]>,
  lengthMax: number,
): { readonly pairs: ReadonlyArray<readonly [string, string]>; readonly isCut: boolean } {
  const first: Array<readonly [string, string]> = [];
  let length = 0;
  let isCut = false;
  for (const [name, value] of pairs) {
    if (length >= 2 * lengthMax) return { pairs: first, isCut: true };
    const pair = [truncateText(name, lengthMax), truncateText(value, lengthMax)] as const;
    isCut ||= name.length > lengthMax || value.length > lengthMax;
    length += pair[0].length + pair[1].length + 1;
    first.push(pair);
  }
  return { pairs: first, isCut };
}
