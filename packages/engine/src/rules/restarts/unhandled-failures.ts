/**
 * Marks the permanent failures that no calling handler received, so that the server can list them for operators. Among an
 * invocation and its restarts, only the one that failed last has the mark. A successful restart removes it.
 */
import type { Invocation } from "../../rows.ts";
import { setExtras, type ApplyContext } from "../core/apply-context.ts";
import { hasFailedPermanently } from "../core/termination-reason.ts";
import { latestRestartId } from "./restart-keys-and-lineage.ts";

/** Call when the invocation has its result. `hasCaller` is true if a handler's call receives that result. */
export function markUnhandledFailure({ tables }: ApplyContext, row: Invocation, hasCaller: boolean): void {
  const isFailure = row.result?.kind === "failure";
  if ((!isFailure && row.source.kind !== "restart") || !tables.hasBehavior("unhandledFailureMarkers")) return;
  if (isFailure && !hasFailedPermanently(row)) return;
  if (isFailure && !hasCaller) setExtras(row, { isUnhandledFailure: true });
  // A restart that was cancelled has left the mark on its original.
  for (let original: Readonly<Invocation> | undefined = row; original?.source.kind === "restart";) {
    original = tables.invocations.get(original.source.id);
    if (original?.extras?.isUnhandledFailure === true)
      return setExtras(tables.invocations.edit(original.id), { isUnhandledFailure: undefined });
    if (original !== undefined && hasFailedPermanently(original)) return;
  }
}

/** Call before `original` is restarted. The new restart replaces an outdated one, whose mark returns to the original. */
export function unmarkOutdatedRestart({ tables }: ApplyContext, original: Readonly<Invocation>): void {
  const restart = tables.invocations.get(latestRestartId(original) ?? "");
  if (restart?.extras?.isOutdated !== true || restart.extras.isUnhandledFailure !== true) return;
  setExtras(tables.invocations.edit(restart.id), { isUnhandledFailure: undefined });
  if (hasFailedPermanently(original))
    setExtras(tables.invocations.edit(original.id), { isUnhandledFailure: true });
}
