/**
 * Marks the permanent failures that no calling handler received, so that the server can list them for operators. Among an
 * invocation and its restarts, only the one that failed last has the mark. A successful restart removes it. Stopped work
 * has the mark if its cleanup failed. `repair-need.ts` adds what happened after the failure.
 *
 * Such a failure also starts as unreceived, and the server records a receipt after it has responded to the original request. A
 * crash in between can therefore cause an unnecessary alert, but cannot hide a failure.
 */
import type { ApplyOutcome } from "../../effect.ts";
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { hasFailedPermanently, listsFailedUndos } from "../core/endings.ts";
import { firstOfRestarts, latestRestartId, originalOfRestart } from "./restart-chain.ts";

/** Call when the invocation has its result. `caller` is a handler whose call receives that result. */
export function markUnhandledFailure(
  { tables }: ApplyContext,
  row: Invocation,
  caller: string | undefined,
): void {
  const isFailure = row.result?.kind === "failure";
  if ((!isFailure && row.source.kind !== "restart") || !tables.hasBehavior("unhandledFailureMarkers")) return;
  if (row.extras?.endedAs !== undefined) setExtras(row, { handledBy: caller });
  const hasFailed = hasFailedPermanently(row);
  if ((hasFailed && caller === undefined) || hasUnreportedCleanupFailure(row))
    setExtras(row, {
      isUnhandledFailure: true,
      isUnreceivedFailure: (caller === undefined && tables.hasBehavior("failureReceipts")) || undefined,
    });
  // Stopping a restart stops the original's work only if the restart continues that work.
  if (isFailure && !hasFailed && (row.extras?.isContinuation !== true || row.extras.partial !== undefined))
    return;
  for (
    let original = originalOfRestart(tables, row);
    original;
    original = originalOfRestart(tables, original)
  ) {
    // Beyond a point of no return, a restart that is stopped before it runs leaves the work half done.
    if (!hasFailed && row.attempt === 0 && original.extras?.hasDiscardedUndos === true) return;
    if (original.extras?.isUnhandledFailure === true)
      return setExtras(tables.invocations.edit(original.id), { isUnhandledFailure: undefined });
    if (hasFailedPermanently(original)) return;
  }
}

/** Returns false for a failure from before the tenth edition, because its receipt is unknown. */
export function isUnreceivedFailure({ extras }: Readonly<Invocation>): boolean {
  return extras?.isUnreceivedFailure === true && extras.failureHandler === undefined;
}

export function applyFailureReceipt({ tables, watcher }: ApplyContext, id: string): ApplyOutcome {
  watcher?.failureReceived?.(id);
  if (tables.invocations.get(id)?.extras?.isUnreceivedFailure === true) withFailureReceived(tables, id);
  return { ok: true };
}

export function withFailureReceived({ invocations }: Tables, id: string): Readonly<Invocation> {
  const row = invocations.edit(id);
  setExtras(row, { isUnreceivedFailure: undefined });
  return row;
}

/** Call before a journal is removed. `row` can be an outline. */
export function reportExpiringFailure(
  { tables, watcher, newCall }: ApplyContext,
  row: Readonly<Invocation>,
): void {
  // The caller of a new call is about to receive the failure. See `markHandledAtCreation`.
  if (row.extras?.isUnhandledFailure === true && isUnreceivedFailure(row) && newCall?.callee !== row.id)
    watcher?.failureExpiring?.(tables, row.id);
}

/** A failure that lists its failed undo steps has an incident of its own. */
export function hasUnreportedCleanupFailure(row: Readonly<Invocation>): boolean {
  return row.extras?.hasFailedCleanup === true && !listsFailedUndos(row);
}

/** A callee can fail in the record that creates it, before its caller has become a waiter. */
export function markHandledAtCreation(
  { invocations }: Tables,
  callee: Readonly<Invocation>,
  caller: string,
): void {
  if (callee.extras?.endedAs !== undefined && invocations.get(callee.id) !== undefined)
    setExtras(invocations.edit(callee.id), {
      handledBy: caller,
      isUnhandledFailure: undefined,
      isUnreceivedFailure: undefined,
    });
}

/** Call when an attach of `reader` receives the outcome of `row`. The reader of a failed send may use a fallback. */
export function markAttachedSend(
  tables: Tables,
  row: Readonly<Invocation> | undefined,
  reader: string,
): void {
  if (row?.extras?.endedAs === undefined || row.extras.failureHandler === reader) return;
  if (firstOfRestarts(tables, row).source.kind === "invocation")
    setExtras(tables.invocations.edit(row.id), { attachedBy: reader });
}

/** Call before `original` is restarted. The new restart replaces an outdated one, whose mark returns to the original. */
export function unmarkOutdatedRestart({ tables }: ApplyContext, original: Readonly<Invocation>): void {
  const restart = tables.invocations.get(latestRestartId(original) ?? "");
  if (restart?.extras?.isOutdated !== true || restart.extras.isUnhandledFailure !== true) return;
  setExtras(tables.invocations.edit(restart.id), { isUnhandledFailure: undefined });
  if (hasFailedPermanently(original))
    setExtras(tables.invocations.edit(original.id), { isUnhandledFailure: true });
}

/** Call when the journal is removed. An operator can then no longer restart the failure. */
export function unmarkUnhandledFailure(row: Invocation): void {
  if (row.extras?.isUnhandledFailure === true) setExtras(row, { isUnhandledFailure: undefined });
}
