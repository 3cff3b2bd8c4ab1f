/**
 * Keeps a failure restartable for `FAILURE_RETENTION_MS`, unless a retention period that applies to it is set explicitly.
 *
 * An idempotency key or workflow key still expires at `keptUntil`. From then on, the failure is kept only until its key is used
 * again.
 */

import type { HandlerSettings, Invocation } from "../../rows.ts";
import { FAILURE_RETENTION_MS } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import { invocationCancelReason, hasFailedPermanently } from "../core/termination-reason.ts";
import { currentRestartOrSelf } from "./restart-keys-and-lineage.ts";

/** Returns how long the journal of an invocation that has just completed is kept, if its row is kept that long. */
export function journalRetention(
  tables: Tables,
  row: Readonly<Invocation>,
  settings: HandlerSettings,
): number {
  const isExtended =
    isNeededForRestart(row) &&
    settings.defaultRetentions.includes("journalRetentionMs") &&
    tables.hasBehavior("longerFailureRetention");
  return isExtended ? FAILURE_RETENTION_MS : settings.journalRetentionMs;
}

function isNeededForRestart(row: Readonly<Invocation>): boolean {
  // A restart must outlive its original, to show that the work is done. A workflow's runs are removed together.
  if (row.source.kind === "restart" && row.target.kind !== "run") return true;
  // A restart of a failed caller continues the callees that the failure cancelled.
  return (
    row.result?.kind === "failure" && (hasFailedPermanently(row) || invocationCancelReason(row) === "caller")
  );
}

/** Returns true if a new call may replace this failure. A restart that still depends on the failure prevents that. */
export function isFailureReplaceable(tables: Tables, row: Readonly<Invocation>): boolean {
  return (
    row.extras?.isKeyReleased === true &&
    currentRestartOrSelf(tables, row) === undefined &&
    !tables.restarts.isCopying(row.id)
  );
}
