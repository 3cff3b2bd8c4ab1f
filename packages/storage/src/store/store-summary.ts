/**
 * Reads a store's summary: the log position that its rows reflect, the total size of completed invocations, and the
 * invocation groups with their counts. One checksum covers all of it. Recovery uses the counts to determine how many running
 * invocations it must find, so no count may be missing.
 */

import { crc32 } from "node:zlib";

import type { InvocationCount } from "./checkpoint-store.ts";
import type { SqlRow } from "./stored-key.ts";

/** A stored group. Invocation rows refer to it by `id`. */
export type InvocationGroupRow = InvocationCount & { readonly id: number };

export type StoreSummary = {
  readonly appliedPosition: number;
  readonly completedBytes: number;
  /** The groups, in ascending order of id. */
  readonly groups: readonly InvocationGroupRow[];
};

/** Selects the summary in a single statement, so that another process cannot commit between two reads. */
export const SELECT_STORE_SUMMARY = `
  SELECT applied_position, completed_bytes, checksum, g.id AS group_id, service, handler, status, deployment, result, reason, count
  FROM store LEFT JOIN invocation_groups AS g ON TRUE ORDER BY g.id`;

export function summaryChecksum({ appliedPosition, completedBytes, groups }: StoreSummary): number {
  const rows = groups.map(({ id, service, handler, status, deployment, result, reason, count }) => [
    id,
    service,
    handler,
    status,
    deployment,
    result,
    reason,
    count,
  ]);
  return crc32(JSON.stringify([appliedPosition, completedBytes, rows])) | 0;
}

/** Parses the rows of `SELECT_STORE_SUMMARY`. Returns undefined if they are damaged. */
export function parseStoreSummary(rows: readonly SqlRow[]): StoreSummary | undefined {
  const [first] = rows;
  if (first === undefined) return undefined;
  const state: StoreSummary = {
    appliedPosition: Number(first["applied_position"]),
    completedBytes: Number(first["completed_bytes"]),
    groups: rows.flatMap((row) => (row["group_id"] === null ? [] : [parseGroup(row)])),
  };
  return first["checksum"] === summaryChecksum(state) ? state : undefined;
}

export function parseGroup(row: SqlRow): InvocationGroupRow {
  return {
    id: Number(row["group_id"]),
    service: String(row["service"]),
    handler: String(row["handler"]),
    status: String(row["status"]),
    deployment: String(row["deployment"]),
    result: String(row["result"]),
    reason: String(row["reason"]),
    count: Number(row["count"]),
  };
}
