/**
 * Stores the outline of an invocation with a large result, so that searches and retention need not read that result. SQLite
 * can read a value only as a whole, so the outline has its own row: the journal chunk at `OUTLINE_INDEX`. It is thus verified
 * and deleted like any chunk. Its last four bytes are the checksum of the invocation's columns and the outline.
 *
 * Invariant: an outline is written and deleted in the same transaction as its invocation. Rows from before format 10 have none.
 */

import { encodeInvocationOutline } from "@holdfast/engine/invocation-outline";

import type { InvocationSearchRow } from "./checkpoint-store.ts";
import { invocationChecksum } from "./row-checksum.ts";
import { COMPRESSED_BYTES_MIN } from "./value-compression.ts";

const CHECKSUM_BYTES = 4;

/** Returns undefined unless the result is large enough to be compressed. Reading a smaller one costs less than a second row. */
export function packOutline(
  id: string,
  columns: InvocationSearchRow,
  value: Uint8Array,
): Uint8Array | undefined {
  if (columns.completedAt === undefined) return undefined;
  const outline = encodeInvocationOutline(value, COMPRESSED_BYTES_MIN);
  if (outline === undefined) return undefined;
  const packed = Buffer.allocUnsafe(outline.length + CHECKSUM_BYTES);
  packed.set(outline);
  packed.writeInt32LE(invocationChecksum(id, columns, outline), outline.length);
  return packed;
}

/** Returns undefined if the outline or the columns are damaged. */
export function unpackOutline(
  id: string,
  columns: InvocationSearchRow,
  packed: unknown,
): Uint8Array | undefined {
  if (!(packed instanceof Uint8Array) || packed.length < CHECKSUM_BYTES) return undefined;
  const outline = packed.subarray(0, -CHECKSUM_BYTES);
  const checksum = new DataView(packed.buffer, packed.byteOffset).getInt32(outline.length, true);
  return checksum === invocationChecksum(id, columns, outline) ? outline : undefined;
}
