/**
 * Row checksums. SQLite does not detect a flipped bit in a value, so every row carries the CRC-32 of its table, key, columns
 * and value. Each read by key verifies the checksum using the requested key. This detects both a changed row and a row that
 * is returned for the wrong key.
 *
 * The checksum is signed, because SQLite stores numbers near zero in fewer bytes.
 */

import { crc32 } from "node:zlib";

import type { InvocationSearchRow, KeyValueTable } from "./checkpoint-store.ts";

const SEPARATOR = "\0";

export function rowChecksum(table: KeyValueTable, key: string, value: Uint8Array): number {
  return checksum(table + SEPARATOR + key, value);
}

export function journalChunkChecksum(id: string, first: number, value: Uint8Array): number {
  return checksum(`journal${SEPARATOR}${id}/${first}`, value);
}

export function invocationChecksum(id: string, columns: InvocationSearchRow, value: Uint8Array): number {
  const { service, handler, key, deployment, result, reason } = columns;
  // A row in an older format has neither a result nor a reason, so it keeps its original checksum.
  const status = [columns.status, result, reason].filter((text) => text !== "").join("/");
  const { createdAt, modifiedAt, completedAt = "", nextRemovalAt = "", size } = columns;
  const texts = [id, status, service, handler, key, deployment].join(SEPARATOR);
  const numbers = `${createdAt},${modifiedAt},${completedAt},${nextRemovalAt},${size}`;
  return checksum(`invocations${SEPARATOR}${texts}${SEPARATOR}${numbers}`, value);
}

/** Computes a checksum. A lone surrogate is hashed as U+FFFD, because that is how SQLite returns it. */
function checksum(head: string, value: Uint8Array): number {
  return crc32(value, crc32(head + SEPARATOR)) | 0;
}
