/**
 * Handles commands that a restart keeps even though they have no result, such as a sleep that lost a race or a step that was
 * interrupted. The new invocation waits for these commands, as the original invocation did.
 */
import { MessageType, type Command } from "@holdfast/protocol";

import { must } from "../assert.ts";
import type { Invocation } from "../rows.ts";
import { callModeOf, setCallMode } from "../rules/call-ownership.ts";
import { setCallDeadline } from "../rules/deadlines.ts";
import type { Fold } from "../rules/fold.ts";
import type { Tables } from "../tables/tables.ts";
import { waitForCallee } from "./attempt-messages/call.ts";
import { requestEventCommand } from "./attempt-messages/event.ts";
import { waitForPromise } from "./attempt-messages/promise.ts";
import { joinRemoteCallee } from "./attempt-messages/remote.ts";
import { run, sleep } from "./attempt-messages/steps.ts";

export type Unanswered = {
  /** Index of the command. */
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
export function canWaitAgain(tables: Tables, { command, callee }: Unanswered): boolean {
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
export function waitAgain(
  fold: Fold,
  row: Invocation,
  { command, callee }: Pick<Unanswered, "command" | "callee">,
): void {
  const context = { fold, row, ids: [], nextId: 0 };
  const record = (): void => {};
  if (command.type === MessageType.Run) run(context, command, record);
  else if (command.type === MessageType.Sleep) sleep(context, command, record);
  else if (command.type === MessageType.GetPromise) waitForPromise(context, command);
  else if (command.type === MessageType.RequestEvent) requestEventCommand(context, command, record);
  else if (
    command.type === MessageType.Call &&
    !joinRemoteCallee(fold, row, command.completionId, callee ?? "")
  ) {
    const called = must(fold.tables.invocations.get(callee ?? ""), "callee");
    waitForCallee(context, command.completionId, called);
  }
  if (command.type !== MessageType.Call) return;
  setCallMode(row, command.completionId, callModeOf(fold.tables, command));
  setCallDeadline(fold, row, command);
}
