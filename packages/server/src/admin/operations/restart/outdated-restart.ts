/** Rules for an invocation whose latest restart did not run, because its state had changed. */
import { latestRestartId, lastOutdatedRestart, type Invocation } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

export type StaleStateRestart = { readonly id: string; readonly isEdited: boolean };

/** Returns the latest restart if it was outdated, even if it is no longer retained. */
export function outdatedRestartOf(row: Readonly<Invocation>): StaleStateRestart | undefined {
  const outdated = lastOutdatedRestart(row);
  return outdated?.id === latestRestartId(row) ? outdated : undefined;
}

export function lostInputEditReason({ id }: StaleStateRestart): string {
  return `its edited restart ${id} did not run, and this restart would lose the edit`;
}

/** Call before an invocation continues without an edit. */
export function throwIfInputEditLost(row: Readonly<Invocation>): void {
  const outdated = outdatedRestartOf(row);
  if (outdated?.isEdited !== true) return;
  throw new HoldfastError(
    "restart-unsupported",
    { invocationId: row.id, reason: lostInputEditReason(outdated) },
    { hint: `Restart ${row.id} with the same edit. To continue without the edit, restart it with --repeat.` },
  );
}
