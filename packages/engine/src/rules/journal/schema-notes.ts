/** Records the results of applying handlers' schemas to values. The schemas themselves run in the SDK. */
import { MessageType, SCHEMA_SIGNAL, type ProposeSchemaNoteMessage } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { ApplyContext, Rejection } from "../core/apply-context.ts";
import { cleanupLimits, journalTooLong, withLimitMargin } from "./journal-limits.ts";
import { recordSignal, appendNotification } from "./journal.ts";

/**
 * Records a schema note as a signal. The signal also confirms to the running attempt that the note is durable. A handler
 * that suspends to wait for that confirmation resumes immediately. A note is checked against the higher journal limits that
 * apply to undo steps, because an undo step may follow it.
 */
export function recordSchemaNote(
  context: ApplyContext,
  row: Invocation,
  { note, result }: ProposeSchemaNoteMessage,
): Rejection | undefined {
  const { settings } = context.tables;
  const { entries, bytes } = withLimitMargin(cleanupLimits(settings));
  if (row.journalLength >= entries || row.journalBytes >= bytes) return journalTooLong(settings, row);
  const signal = { type: MessageType.Signal, index: SCHEMA_SIGNAL, note, result } as const;
  recordSignal(row, signal);
  appendNotification(context, row, signal, "handler");
  return undefined;
}
