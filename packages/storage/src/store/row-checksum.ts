/**
 * Row checksums. SQLite does not detect a flipped bit in a value, so every row carries the CRC-32 of its table, key, columns
 * and value. Each read by key verifies the checksum using the requested key. This detects both a changed row and a row that
 * is returned for the wrong key.
 *
 * The checksum is signed, because SQLite stores numbers near zero in fewer bytes.
 */

import { crc32 } from "node:zlib";

import type { InvocationSearchRow, KeyValueTable } from "./checkpoint-store.ts";

export function rowChecksum(table: KeyValueTable, key: string, value: Uint8Array): number {
  return checksum(`${table}\0${key}\0`, value);
}

export function journalChunkChecksum(id: string, first: number, value: Uint8Array): number {
  return checksum(`journal\0${id}/${first}\0`, value);
}

export function invocationChecksum(id: string, columns: InvocationSearchRow, value: Uint8Array): number {
  const { service, handler, key, deployment, result, reason } = columns;
  // A row in an older format has neither a result nor a reason, so it keeps its original checksum.
  const status = joinNonEmpty(joinNonEmpty(columns.status, result), reason);
  const { createdAt, modifiedAt, completedAt = "", nextRemovalAt = "", size } = columns;
  const texts = `${id}\0${status}\0${service}\0${handler}\0${key}\0${deployment}`;
  const numbers = `${createdAt},${modifiedAt},${completedAt},${nextRemovalAt},${size}`;
  return checksum(`invocations\0${texts}\0${numbers}\0`, value);
}

function joinNonEmpty(a: string, b: string): string {
  return a === "" || b === "" ? a + b : `${a}/${b}`;
}

/** Computes a checksum. A lone surrogate is hashed as U+FFFD, because that is how SQLite returns it. */
function checksum(head: string, value: Uint8Array): number {
  return crc32(value, crc32(head)) | 0;
}
