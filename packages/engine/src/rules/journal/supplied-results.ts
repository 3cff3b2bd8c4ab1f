/**
 * Records the value that an operator supplies for a step whose result the SDK has omitted. The step's completion keeps its position,
 * because the handler has already continued after it. The value follows as a note, which the SDK loads before the handler starts.
 */
import {
  decodeMessage,
  MessageType,
  OMITTED_RESULT_NOTE_PREFIX,
  omittedResultIds,
  type Result,
  SCHEMA_SIGNAL_INDEX,
  type SignalNotification,
  suppliedResult,
} from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { appendNotification, markSignalInRow } from "./journal.ts";

/** Returns true if the step's result is omitted, and has not been supplied. It scans the journal, but only operators cause that. */
export function lacksOmittedResult(tables: Tables, row: Readonly<Invocation>, completionId: number): boolean {
  if (!tables.hasBehavior("omittedResults")) return false;
  const journal = tables.journal(row);
  const isSupplied = journal.some(
    ({ type, body }) =>
      type === MessageType.Signal &&
      suppliedResult(decodeMessage(type, body) as SignalNotification)?.completionId === completionId,
  );
  return !isSupplied && omittedResultIds(journal).includes(completionId);
}

export function supplyOmittedResult(
  context: ApplyContext,
  row: Invocation,
  completionId: number,
  result: Result,
): void {
  const note = { subject: OMITTED_RESULT_NOTE_PREFIX + completionId, schema: "supplied by an operator" };
  const signal = { type: MessageType.Signal, index: SCHEMA_SIGNAL_INDEX, note, result } as const;
  markSignalInRow(row, signal);
  appendNotification(context, row, signal, "admin");
}
