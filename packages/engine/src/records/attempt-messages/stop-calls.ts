/** The commands with which a handler cancels its pending calls. */
import { MessageType, type CancelCallsCommand, type EndCallsCommand } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { isPendingCall, pendingCalls } from "../../rules/calls/call-ownership.ts";
import { isWaitingForCallees } from "../../rules/calls/callee-wait-state.ts";
import type { Rejection } from "../../rules/core/apply-context.ts";
import { beginCalleeWait, cancelCalls } from "../../rules/lifecycle/callee-wait.ts";
import { type CommandContext, recordCommand } from "./command-context.ts";
import { openOperation, rejectReusedId } from "./steps.ts";

export function stopCalls(
  attempt: CommandContext,
  command: CancelCallsCommand | EndCallsCommand,
): Rejection | undefined {
  if (command.type === MessageType.EndCalls) return endCalls(attempt, command);
  const { context, row } = attempt;
  recordCommand(attempt);
  const calls =
    command.call === 0
      ? pendingCalls(context.tables, row).filter((id) => row.open.get(id)?.mode !== "cleanup")
      : [command.call].filter((id) => isPendingCall(context.tables, row, id));
  cancelCalls(context, row, calls);
  return undefined;
}

function endCalls(attempt: CommandContext, { completionId }: EndCallsCommand): Rejection | undefined {
  const { context, row } = attempt;
  const rejection = rejectReusedId(row, completionId) ?? rejectDuringCalleeWait(row);
  if (rejection !== undefined) return rejection;
  recordCommand(attempt);
  openOperation(row, completionId, { kind: "end-calls", detail: "", since: context.at, timer: "" });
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
