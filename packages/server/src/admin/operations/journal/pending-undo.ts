/** Finds the undo step that an in-flight invocation is running or retrying. */
import type { Invocation, Tables } from "@holdfast/engine";
import { isCommandType, MessageType, tryDecodeJournalEntry, type InvocationDetail } from "@holdfast/protocol";

import { truncateForList } from "../../../base/index.ts";

/** Limits the search, because any number of signals can follow the last command. */
const ENTRIES_MAX = 1_000;

/** Undos run one at a time, after the handler has ended, so only the last command can be a pending undo. */
export function pendingUndoField(
  tables: Tables,
  row: Readonly<Invocation>,
): Pick<InvocationDetail, "pendingUndo"> {
  if (row.status === "completed" || row.open.size === 0) return {};
  let left = ENTRIES_MAX;
  for (const entry of tables.journalFromEnd(row)) {
    if (left-- === 0) break;
    if (!isCommandType(entry.type)) continue;
    const command = entry.type === MessageType.Run ? tryDecodeJournalEntry(entry) : undefined;
    if (command?.type !== MessageType.Run || command.undoes === undefined) break;
    const { name = "", completionId } = command;
    const failures = row.open.get(completionId)?.failures;
    if (failures === undefined) break;
    return { pendingUndo: { commandIndex: row.commandCount - 1, name: truncateForList(name), failures } };
  }
  return {};
}
