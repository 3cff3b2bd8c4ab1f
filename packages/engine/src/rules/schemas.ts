/** Records the results of applying handlers' schemas to values. The schemas themselves run in the SDK. */
import { MessageType, SCHEMA_SIGNAL, type ProposeSchemaNoteMessage } from "@holdfast/protocol";

import type { Invocation } from "../rows.ts";
import type { Fold, Refusal } from "./fold.ts";
import { cleanupLimits, journalTooLong, withMargin } from "./journal-limits.ts";
import { noteSignal, notify } from "./journal.ts";

/**
 * Records a schema note as a signal. The signal also confirms to the running attempt that the note is durable. A handler
 * that suspends to wait for that confirmation resumes immediately. A note is checked against the higher journal limits that
 * apply to undo steps, because an undo step may follow it.
 */
export function recordSchemaNote(
  fold: Fold,
  row: Invocation,
  { note, result }: ProposeSchemaNoteMessage,
): Refusal | undefined {
  const { settings } = fold.tables;
  const { entries, bytes } = withMargin(cleanupLimits(settings));
  if (row.journalLength >= entries || row.journalBytes >= bytes) return journalTooLong(settings, row);
  const signal = { type: MessageType.Signal, index: SCHEMA_SIGNAL, note, result } as const;
  noteSignal(row, signal);
  notify(fold, row, signal, "handler");
  return undefined;
}
