/**
 * The limits of a journal.
 *
 * An SDK begins the function of a step before the fold has seen its command. If the fold refused the command, or one before it,
 * the function would be executed again after every resume. So a full journal still takes the steps under way and their results,
 * and the invocation pauses after them. A clean-up has higher limits, so that it can run to its end.
 */
import { isUndoName } from "@holdfast/protocol";

import { isFifthEdition, type FoldSettings } from "../limits.ts";
import type { Invocation } from "../rows.ts";
import type { Refusal } from "./fold.ts";

export type JournalLimits = { readonly entries: number; readonly bytes: number };

/** What steps under way may add to a full journal. */
const MARGIN: JournalLimits = { entries: 1_000, bytes: 64 * 1024 * 1024 };

/** False for most journals, whichever limits apply to them. `bytes`: of the entry to add. */
export function mayBeFull(settings: FoldSettings, row: Readonly<Invocation>, bytes = 0): boolean {
  return (
    row.journalLength >= settings.journalEntriesMax || row.journalBytes + bytes >= settings.journalBytesMax
  );
}

/** `step`: the name of a step that is about to begin. Undoing takes as many entries as doing, hence twice the limits. */
export function limitsOf(settings: FoldSettings, row: Readonly<Invocation>, step = ""): JournalLimits {
  const limits = { entries: settings.journalEntriesMax, bytes: settings.journalBytesMax };
  const cleansUp = row.cancelledInAttempt > 0 || isUndoName(step) || openSteps(row).some(isUndoName);
  if (!cleansUp || !isFifthEdition(settings)) return limits;
  const { entries, bytes } = withMargin(limits);
  return { entries: 2 * entries, bytes: 2 * bytes };
}

export function withMargin({ entries, bytes }: JournalLimits): JournalLimits {
  return { entries: entries + MARGIN.entries, bytes: bytes + MARGIN.bytes };
}

/** Names of the steps without a result. */
export function openSteps(row: Readonly<Invocation>): string[] {
  return [...row.open.values()].flatMap(({ kind, detail }) => (kind === "run" ? [detail] : []));
}

/** True if the journal has more than its limits allow. */
export function isOverfull(settings: FoldSettings, row: Readonly<Invocation>): boolean {
  if (!mayBeFull(settings, row) || !isFifthEdition(settings)) return false;
  const { entries, bytes } = limitsOf(settings, row);
  return row.journalLength > entries || row.journalBytes > bytes;
}

/** `bytes`: of the entry that is refused. */
export function journalTooLong(settings: FoldSettings, row: Readonly<Invocation>, bytes = 0): Refusal {
  const { journalEntriesMax, journalBytesMax } = settings;
  const message =
    row.journalLength >= journalEntriesMax
      ? `The journal has ${row.journalLength} entries; the limit journalEntriesMax is ${journalEntriesMax}`
      : `The journal ${bytes > 0 || !isFifthEdition(settings) ? "would have" : "has"} ${row.journalBytes + bytes} bytes; the limit journalBytesMax is ${journalBytesMax}`;
  return { code: "journal-too-long", message };
}
