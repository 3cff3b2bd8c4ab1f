/**
 * The checksum of a row. SQLite does not notice a flipped bit in a value. So every row carries the CRC-32 of its table, key,
 * columns and value, and each read by key checks it with the requested key. A changed row is noticed, and so is a row returned
 * for the wrong key.
 *
 * The number is signed, because SQLite stores numbers near zero in fewer bytes.
 */

import { crc32 } from "node:zlib";

import type { InvocationColumns, StoreTable } from "./store.ts";

const SEPARATOR = "\0";

export function rowChecksum(
  table: Exclude<StoreTable, "invocations" | "journal">,
  key: string,
  value: Uint8Array,
): number {
  return checksum(table + SEPARATOR + key, value);
}

export function chunkChecksum(id: string, first: number, value: Uint8Array): number {
  return checksum(`journal${SEPARATOR}${id}/${first}`, value);
}

export function invocationChecksum(id: string, columns: InvocationColumns, value: Uint8Array): number {
  const { service, handler, key, deployment, result, reason } = columns;
  // A row of an older format has neither, and keeps the checksum that it had there.
  const status = [columns.status, result, reason].filter((text) => text !== "").join("/");
  const { createdAt, modifiedAt, completedAt = "", nextRemovalAt = "", size } = columns;
  const texts = [id, status, service, handler, key, deployment].join(SEPARATOR);
  const numbers = `${createdAt},${modifiedAt},${completedAt},${nextRemovalAt},${size}`;
  return checksum(`invocations${SEPARATOR}${texts}${SEPARATOR}${numbers}`, value);
}

/** Half of a surrogate pair counts as U+FFFD, which is what the file gives back. */
function checksum(head: string, value: Uint8Array): number {
  return crc32(value, crc32(head + SEPARATOR)) | 0;
}
