/** Reads invocation rows, joined with the text columns of their groups. */

import type { InvocationSearchRow } from "./checkpoint-store.ts";
import { journalChunkKeySql, OUTLINE_INDEX } from "./journal-chunk-key.ts";
import { UnreadableValueError } from "./store-damage.ts";
import { readStoreRowKey, keyAsBlobSql, type SqlRow } from "./stored-key.ts";
import { decompressValue } from "./value-compression.ts";

/**
 * Selects the columns that `readStoreSearchColumns` reads, plus id, number, value and checksum. Callers append a condition on `i`. A row
 * whose group is missing is also returned, and its checksum then reveals the damage.
 */
export const SELECT_INVOCATIONS = `
  SELECT i.number, i.id, service, handler, status, deployment, result, reason, ${keyAsBlobSql()}, created_at, modified_at, duration, expires_at, size,
    value, checksum
  FROM main.invocations AS i LEFT JOIN main.invocation_groups AS g ON g.id = i.group_id`;

/** Like `SELECT_INVOCATIONS`, but for a row that has an `outline`, it reads neither the value nor the checksum that follows it. */
export const SELECT_OUTLINES = `
  SELECT service, handler, status, deployment, result, reason, ${keyAsBlobSql()}, created_at, modified_at, duration, expires_at, size,
    o.value AS outline, iif(o.place IS NULL, i.value, NULL) AS value, iif(o.place IS NULL, i.checksum, NULL) AS checksum
  FROM main.invocations AS i LEFT JOIN main.invocation_groups AS g ON g.id = i.group_id
    LEFT JOIN main.journal AS o ON o.place = ${journalChunkKeySql("i.number", String(OUTLINE_INDEX))}`;

export function readStoreSearchColumns(row: SqlRow): InvocationSearchRow {
  const createdAt = Number(row["created_at"]);
  return {
    status: String(row["status"]),
    service: String(row["service"]),
    handler: String(row["handler"]),
    key: readStoreRowKey(row),
    deployment: String(row["deployment"]),
    result: String(row["result"]),
    reason: String(row["reason"]),
    createdAt,
    modifiedAt: Number(row["modified_at"]),
    completedAt: row["duration"] === null ? undefined : createdAt + Number(row["duration"]),
    nextRemovalAt: row["expires_at"] === null ? undefined : Number(row["expires_at"]),
    size: Number(row["size"]),
  };
}

/** Returns a stored value in the form in which it was written. node:sqlite gives every blob its own buffer. */
export function decompressBlob(value: unknown): Uint8Array {
  if (value instanceof Uint8Array) return decompressValue(value);
  throw new UnreadableValueError(`its value is ${value === null ? "missing" : `of type ${typeof value}`}`);
}
