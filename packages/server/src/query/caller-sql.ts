/**
 * Finds the caller of an invocation in the bytes of its row. Decoding a million rows to look for the invocations that one has called
 * would take half a minute, and this takes a second or two.
 */

import { decodeInvocation } from "@holdfast/engine";
import { blobOf } from "@holdfast/storage/internals";

/** Bytes of a text with its length, as `BinaryWriter.string` writes it. */
function sizeOf(column: string): string {
  const bytes = `octet_length(${column})`;
  return `${bytes} + CASE WHEN ${bytes} < 128 THEN 1 WHEN ${bytes} < 16384 THEN 2 ELSE 3 END`;
}

/**
 * Where the source is, behind the version, id, service, handler, key and kind: its kind, then the length of an id, then the id. The
 * columns have the same texts, so their lengths are known.
 */
const AT = `(3 + ${["i.id", "g.service", "g.handler", "i.key"].map(sizeOf).join(" + ")})`;

/** NULL for an invocation that no handler has called. Needs the tables `invocations AS i` and `invocation_groups AS g`. */
export const CALLER_SQL = `CASE
  WHEN substr(i.value, 1, 1) = x'ff' THEN holdfast_caller(i.value)
  WHEN substr(i.value, ${AT}, 1) = x'01'
  THEN CAST(substr(i.value, ${AT} + 2, unicode(CAST(substr(i.value, ${AT} + 1, 1) AS TEXT))) AS TEXT) END`;

/** The same for a value that is compressed. */
export function callerIn(value: unknown): string | null {
  const { source } = decodeInvocation(blobOf(value));
  return source.kind === "invocation" ? source.id : null;
}
