/**
 * Keeps a failure restartable for `FAILURE_RETENTION_MS`, unless a retention period that applies to it is set explicitly.
 *
 * An idempotency key or workflow key still expires at `keptUntil`. From then on, the failure is kept only until its key is used
 * again.
 */

import type { HandlerSettings, Invocation } from "../../rows.ts";
import { FAILURE_RETENTION_MS } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "../core/apply-context.ts";
import { invocationCancelReason, hasFailedPermanently } from "../core/endings.ts";
import { inFlightContinuation, latestRestartId } from "./restart-chain.ts";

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
  if (row.extras?.hasFailedCleanup === true) return true;
  // A restart of a failed caller continues the callees that the failure cancelled.
  return (
    row.result?.kind === "failure" && (hasFailedPermanently(row) || invocationCancelReason(row) === "caller")
  );
}

/** Returns true if a new call may replace this failure. A restart that still depends on the failure prevents that. */
export function canNewCallReplaceFailure(tables: Tables, row: Readonly<Invocation>): boolean {
  return (
    row.extras?.isKeyReleased === true &&
    inFlightContinuation(tables, row) === undefined &&
    !tables.restarts.isCopying(row.id)
  );
}

export function holdsIdempotencyKey({ idempotencyKey, extras }: Readonly<Invocation>): boolean {
  return idempotencyKey !== undefined || extras?.inheritsKey === true;
}

/** An idempotency key reaches a completed restart through its originals, so they are kept as long as the restart's outcome. */
export function extendInheritedKey({ invocations }: Tables, restart: Readonly<Invocation>): void {
  for (let current = restart; current.extras?.inheritsKey === true;) {
    const known = invocations.get(current.source.id);
    if (known === undefined || latestRestartId(known) !== current.id) return;
    const original = invocations.edit(known.id);
    original.keptUntil = restart.keptUntil;
    const hasOwnJournalPeriod = original.extras?.restartableUntil === undefined && original.journalLength > 0;
    original.nextRemovalAt = Math.min(
      restart.keptUntil,
      hasOwnJournalPeriod ? original.nextRemovalAt : Infinity,
    );
    setExtras(original, { isKeyReleased: undefined });
    current = original;
  }
}

export function setRestartableUntil(row: Invocation, restartableUntil: number | undefined): void {
  if (row.extras?.restartableUntil !== restartableUntil) setExtras(row, { restartableUntil });
}

export function releaseFailureKey(row: Invocation): void {
  setExtras(row, { isKeyReleased: true });
}
