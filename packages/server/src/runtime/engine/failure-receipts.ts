/** Records that the original request has received a failure, so that the failure sends no alert. */

import { isUnreceivedFailure, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

/** Returns false while the cluster writes a format without receipts. A webhook's provider does not count as a caller. */
export function needsFailureReceipt(tables: Tables, id: string): boolean {
  const row = tables.invocations.get(id);
  // Without retention, the invocation is removed before its response is sent. See `ExpiredFailureTracker`.
  if (row === undefined) return tables.hasBehavior("failureReceipts");
  if (row.source.kind !== "ingress" || !isUnreceivedFailure(row)) return false;
  return tables.invocationSettings(row).manifest?.verifies !== true;
}

/** Does not wait. If the engine rejects the record, the failure stays unreceived. */
export function submitFailureReceipt(engine: Pick<EngineAccess, "submit" | "tables">, id: string): void {
  if (!needsFailureReceipt(engine.tables, id)) return;
  try {
    engine.submit({ kind: "failure-receipt", id }, () => {});
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
  }
}
