/** Records the kind of a restart, the progress of its journal copy, and whether it was outdated. */
import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import { setExtras } from "../core/apply-context.ts";

export function markContinuation(row: Invocation, inheritsKey: boolean): void {
  setExtras(row, { isContinuation: true, inheritsKey: inheritsKey || undefined });
}

export function markEditedRestart(row: Invocation): void {
  setExtras(row, { isEdited: true });
}

export function markJournalPartial(row: Invocation, isEdited: boolean): void {
  setExtras(row, { partial: isEdited ? "edited" : "copy" });
}

export function unmarkJournalPartial(row: Invocation): void {
  setExtras(row, { partial: undefined });
}

/** An outdated restart counts as aborted. Its original records that too, because the restart can be removed first. */
export function markOutdated({ invocations }: Tables, row: Invocation, isEdited: boolean): void {
  const { id, source } = row;
  setExtras(row, { isOutdated: true });
  if (source.kind !== "restart") return;
  markJournalPartial(row, isEdited);
  const events = invocations.get(source.id)?.events ?? [];
  if (events.some(({ kind, code }) => kind === "restarted" && code === id))
    setExtras(invocations.edit(source.id), { outdatedRestart: { id, isEdited } });
}

/** Call after the last copied entry, if the restart can still be aborted or already has been. */
export function markJournalCopied(row: Invocation): void {
  if (row.extras?.ownSignalsFrom === undefined) setExtras(row, { ownSignalsFrom: row.journalLength });
}
