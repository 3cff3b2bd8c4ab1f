/** How much operators are shown of the texts of programs, which may have megabytes. Callers get them whole. */

import { shortText } from "@holdfast/protocol";

/** Characters of a text in a list, and of names and keys everywhere. More than the ingress accepts as a key. */
export const LISTED_LENGTH_MAX = 4_096;
/** Characters of a text in the details of one thing, and in SQL. More than is kept of the failure of an attempt. */
export const DETAILED_LENGTH_MAX = 20_000;
/** A page ends with the item that makes it larger than this. */
export const PAGE_BYTES_MAX = 8 * 1024 * 1024;

export function listed(text: string): string {
  return shortText(text, LISTED_LENGTH_MAX);
}

export function detailed(text: string): string {
  return shortText(text, DETAILED_LENGTH_MAX);
}

/** The first of these pairs, shortened, until they have twice `lengthMax` characters together. */
export function firstPairs(
  pairs: Iterable<readonly [string, string]>,
  lengthMax: number,
): { readonly pairs: ReadonlyArray<readonly [string, string]>; readonly isCut: boolean } {
  const first: Array<readonly [string, string]> = [];
  let length = 0;
  let isCut = false;
  for (const [name, value] of pairs) {
    if (length >= 2 * lengthMax) return { pairs: first, isCut: true };
    const pair = [shortText(name, lengthMax), shortText(value, lengthMax)] as const;
    isCut ||= name.length > lengthMax || value.length > lengthMax;
    length += pair[0].length + pair[1].length + 1;
    first.push(pair);
  }
  return { pairs: first, isCut };
}
