/** Finds the undo step that an in-flight invocation is running or retrying. */
import type { Invocation, Tables } from "@holdfast/engine";
import { isCommandType, MessageType, tryDecodeJournalEntry, type InvocationDetail } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";

/** Limits the search, because any number of signals can follow the last command. */
const ENTRIES_MAX = 1_000;

/**
 * Undos follow all commands of the handler. If several are pending, returns the one that the last attempt failed for, or else
 * the one with the most failures.
 */
export function pendingUndoField(
  tables: Tables,
  row: Readonly<Invocation>,
): Pick<InvocationDetail, "pendingUndo"> {
  if (row.status === "completed" || row.open.size === 0) return {};
  let pendingUndo: InvocationDetail["pendingUndo"];
  let [left, commandIndex] = [ENTRIES_MAX, row.commandCount];
  for (const entry of tables.journalFromEnd(row)) {
    if (left-- === 0) break;
    if (!isCommandType(entry.type)) continue;
    commandIndex -= 1;
    const command = tryDecodeJournalEntry(entry);
    if (command === undefined || !("undoes" in command)) break;
    if (command.type !== MessageType.Run) continue;
    const failures = row.open.get(command.completionId)?.failures;
    if (failures === undefined) continue;
    const undo = { commandIndex, name: truncateForList(command.name ?? ""), failures };
    if (commandIndex === row.lastFailure?.relatedCommandIndex) return { pendingUndo: undo };
    if (failures > (pendingUndo?.failures ?? -1)) pendingUndo = undo;
  }
  return pendingUndo === undefined ? {} : { pendingUndo };
}
