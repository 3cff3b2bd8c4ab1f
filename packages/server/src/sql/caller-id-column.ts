/**
 * Reads the caller of an invocation directly from the bytes of its row. Decoding a million rows to find an invocation's
 * callees would take half a minute, whereas this takes one or two seconds.
 */

import { decodeInvocation } from "@holdfast/engine";
import { decompressBlob } from "@holdfast/storage/internals";

/** Returns SQL for the encoded size of a string, including the length prefix that `BinaryWriter.string` writes. */
function sizeOf(column: string): string {
  const bytes = `octet_length(${column})`;
  return `${bytes} + CASE WHEN ${bytes} < 128 THEN 1 WHEN ${bytes} < 16384 THEN 2 ELSE 3 END`;
}

/**
 * The offset of the source, which follows the version, id, service, handler, key and kind. The source consists of its kind,
 * the length of its id, and the id. The preceding strings also exist as columns, so their lengths are known.
 */
const AT = `(3 + ${["i.id", "g.service", "g.handler", "i.key"].map(sizeOf).join(" + ")})`;

/**
 * A SQL expression for the caller's ID. It is NULL if the invocation was not called by a handler. Requires `invocations AS
 * i` and `invocation_groups AS g`.
 */
export const CALLER_ID_SQL = `CASE
  WHEN substr(i.value, 1, 1) = x'ff' THEN holdfast_caller(i.value)
  WHEN substr(i.value, ${AT}, 1) = x'01'
  THEN CAST(substr(i.value, ${AT} + 2, unicode(CAST(substr(i.value, ${AT} + 1, 1) AS TEXT))) AS TEXT) END`;

/** The equivalent of `CALLER_ID_SQL` for a compressed value. */
export function decodeCallerId(value: unknown): string | null {
  const { source } = decodeInvocation(decompressBlob(value));
  return source.kind === "invocation" ? source.id : null;
}
