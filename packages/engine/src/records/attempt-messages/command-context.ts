/** The context in which a command is applied. */
import { type Command, getCompletionType, type NotificationResult, readsState } from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { Invocation, JournalEntry } from "../../rows.ts";
import type { ApplyContext } from "../../rules/core/apply-context.ts";
import { recordStateRead } from "../../rules/core/origins.ts";
import { uncountStalledOnRelease } from "../../rules/deployments/release-outcomes.ts";
import { addToJournal, completeCommand } from "../../rules/journal/journal.ts";
import { resetFailureCounts } from "../../rules/lifecycle/attempt-end.ts";

export type CommandContext = {
  readonly context: ApplyContext;
  readonly row: Invocation;
  /** Invocation ids that the proposer found or created for the commands that need one, in order. */
  readonly ids: readonly string[];
  nextId: number;
  /** The entry of the current command. Undefined if a restart has already copied it into the journal. */
  entry: JournalEntry | undefined;
};

/** Appends the current command to the journal. */
export function appendCommandToJournal({ context, row, entry }: CommandContext): void {
  if (entry === undefined) return;
  addToJournal(row, entry);
  if (readsState(entry.type)) recordStateRead(context.tables, row);
  row.commandCount += 1;
  resetFailureCounts(row);
  row.failuresSinceCommand = 0;
  uncountStalledOnRelease(context, row);
  // Empty if the handler is no longer served by any deployment.
  if (entry.deployment !== "") row.recordedOn = entry.deployment;
}

/** Completes a command whose result is already known. */
export function completeCommandNow(
  { context, row }: CommandContext,
  { type, completionId }: Extract<Command, { completionId: number }>,
  result: NotificationResult,
): void {
  completeCommand(context, row, must(getCompletionType(type), "completion type"), completionId, result);
}
