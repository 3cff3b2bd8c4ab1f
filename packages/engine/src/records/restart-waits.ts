/**
 * Handles commands that a restart keeps even though they have no result, such as a sleep that lost a race or a step that was
 * interrupted. The new invocation waits for these commands, as the original invocation did.
 */
import { MessageType, type Command } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Invocation } from "../rows.ts";
import { getCallOwnership, setCallOwnership } from "../rules/calls/call-ownership.ts";
import { setCallDeadline } from "../rules/calls/deadlines.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import type { Tables } from "../tables/tables.ts";
import { waitForCallee } from "./attempt-messages/call.ts";
import { awaitEvent } from "./attempt-messages/event.ts";
import { waitForPromise } from "./attempt-messages/promise.ts";
import { joinRemoteCallee } from "./attempt-messages/remote-call.ts";
import { applyRun, applySleep } from "./attempt-messages/steps.ts";

export type PendingCommand = {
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
export function canReopenWait(tables: Tables, { command, callee }: PendingCommand): boolean {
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
export function reopenWait(
  context: ApplyContext,
  row: Invocation,
  { command, callee }: Pick<PendingCommand, "command" | "callee">,
): void {
  const attempt = { context, row, ids: [], nextId: 0, entry: undefined };
  if (command.type === MessageType.Run) applyRun(attempt, command);
  else if (command.type === MessageType.Sleep) applySleep(attempt, command);
  else if (command.type === MessageType.GetPromise) waitForPromise(attempt, command);
  else if (command.type === MessageType.RequestEvent) awaitEvent(attempt, command);
  else if (
    command.type === MessageType.Call &&
    !joinRemoteCallee(context, row, command.completionId, callee ?? "")
  ) {
    const called = must(context.tables.invocations.get(callee ?? ""), "callee");
    waitForCallee(attempt, command.completionId, called);
  }
  if (command.type !== MessageType.Call) return;
  setCallOwnership(row, command.completionId, getCallOwnership(context.tables, command));
  setCallDeadline(context, row, command);
}
