/**
 * Handles commands that a restart keeps even though they have no result, such as a sleep that lost a race or a step that was
 * interrupted. The new invocation waits for these commands, as the original invocation did.
 */
import { MessageType, type Command } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Invocation } from "../rows.ts";
import { getCallCancelMode, setCallOwnershipMode } from "../rules/calls/call-cancellation-modes.ts";
import { setCallDeadline } from "../rules/calls/deadlines.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import type { Tables } from "../tables/tables.ts";
import { waitForCallee } from "./attempt-messages/call.ts";
import { joinCrossPartitionCallee } from "./attempt-messages/cross-partition-call.ts";
import { applyAwaitEvent } from "./attempt-messages/event.ts";
import { completeCommandOnPromise } from "./attempt-messages/promise.ts";
import { applyRun, applySleep } from "./attempt-messages/run-sleep-output.ts";

export type RestartPendingCommand = {
  readonly index: number;
  readonly completionId: number;
  readonly command: Command;
  /** For a call: the invocation that it created or joined. */
  readonly callee: string | undefined;
};

/**
 * Returns true if the new invocation can wait for the command. It cannot if whatever would produce the result no longer
 * exists or cannot be identified from the journal.
 */
export function canRestartReopenWait(tables: Tables, { command, callee }: RestartPendingCommand): boolean {
  switch (command.type) {
    case MessageType.Run:
    case MessageType.Sleep:
    case MessageType.GetPromise:
    case MessageType.RequestEvent:
      return true;
    case MessageType.Call:
      // Only the server can check that a callee exists in another partition.
      return (
        callee !== undefined &&
        (tables.invocations.get(callee) ?? tables.partitions.remoteOwnerOf(callee)) !== undefined
      );
    default:
      return false;
  }
}

/** Reapplies a command whose entry is already in the new journal. */
export function reopenWaitForRestart(
  context: ApplyContext,
  row: Invocation,
  { command, callee }: Pick<RestartPendingCommand, "command" | "callee">,
): void {
  const attempt = { context, row, ids: [], nextId: 0, entry: undefined };
  if (command.type === MessageType.Run) applyRun(attempt, command);
  else if (command.type === MessageType.Sleep) applySleep(attempt, command);
  else if (command.type === MessageType.GetPromise) completeCommandOnPromise(attempt, command);
  else if (command.type === MessageType.RequestEvent) applyAwaitEvent(attempt, command);
  else if (
    command.type === MessageType.Call &&
    !joinCrossPartitionCallee(context, row, command.completionId, callee ?? "")
  ) {
    const called = must(context.tables.invocations.get(callee ?? ""), "callee");
    waitForCallee(attempt, command.completionId, called);
  }
  if (command.type !== MessageType.Call) return;
  setCallOwnershipMode(row, command.completionId, getCallCancelMode(context.tables, command));
  setCallDeadline(context, row, command);
}
