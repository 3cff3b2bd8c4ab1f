/** The commands with which a handler cancels its pending calls. */
import { MessageType, type CancelCallsCommand, type CancelAllCallsCommand } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { isPendingCall, pendingCallCompletionIds } from "../../rules/calls/call-cancellation-modes.ts";
import { isWaitingForCallees } from "../../rules/calls/callee-wait-state.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { beginCalleeWait, cancelPendingCallees } from "../../rules/lifecycle/wait-for-callees-on-failure.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";
import { addOpenOperation, rejectReusedOpId } from "./run-sleep-output.ts";

export function applyCancelCallsCommand(
  attempt: CommandContext,
  command: CancelCallsCommand | CancelAllCallsCommand,
): Rejection | undefined {
  if (command.type === MessageType.EndCalls) return endCalls(attempt, command);
  const { context, row } = attempt;
  appendCommandToJournal(attempt);
  const calls =
    command.call === 0
      ? pendingCallCompletionIds(context.tables, row).filter((id) => row.open.get(id)?.mode !== "cleanup")
      : [command.call].filter((id) => isPendingCall(context.tables, row, id));
  cancelPendingCallees(context, row, calls);
  return undefined;
}

function endCalls(attempt: CommandContext, { completionId }: CancelAllCallsCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedOpId(row, completionId) ?? rejectDuringCalleeWait(row);
  if (rejection !== undefined) return rejection;
  appendCommandToJournal(attempt);
  addOpenOperation(row, completionId, { kind: "end-calls", detail: "", since: context.at, timer: "" });
  beginCalleeWait(context, row, { completionId });
  return undefined;
}

export function rejectDuringCalleeWait(row: Readonly<Invocation>): Rejection | undefined {
  if (!isWaitingForCallees(row)) return undefined;
  return {
    code: "protocol-violation",
    message: "A handler cannot start or end calls before EndCalls has completed",
  };
}
