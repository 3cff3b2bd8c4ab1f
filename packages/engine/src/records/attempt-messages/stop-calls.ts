/** The commands with which a handler cancels its pending calls. */
import { MessageType, type CancelCallsCommand, type EndCallsCommand } from "@holdfast/protocol";

import type { Invocation } from "../../rows.ts";
import { isPendingCall, pendingCalls } from "../../rules/call-ownership.ts";
import { isWaitingForCallees } from "../../rules/ending-state.ts";
import { beginEnding, cancelCalls } from "../../rules/ending.ts";
import type { Refusal } from "../../rules/fold.ts";
import type { CommandContext } from "./context.ts";
import { openOperation, refuseReusedId } from "./steps.ts";

export function stopCalls(
  context: CommandContext,
  command: CancelCallsCommand | EndCallsCommand,
  record: () => void,
): Refusal | undefined {
  if (command.type === MessageType.EndCalls) return endCalls(context, command, record);
  const { fold, row } = context;
  record();
  const calls =
    command.call === 0
      ? pendingCalls(fold.tables, row).filter((id) => row.open.get(id)?.mode !== "cleanup")
      : [command.call].filter((id) => isPendingCall(fold.tables, row, id));
  cancelCalls(fold, row, calls);
  return undefined;
}

function endCalls(
  { fold, row }: CommandContext,
  { completionId }: EndCallsCommand,
  record: () => void,
): Refusal | undefined {
  const refusal = refuseReusedId(row, completionId) ?? refuseWhileEnding(row);
  if (refusal !== undefined) return refusal;
  record();
  openOperation(row, completionId, { kind: "end-calls", detail: "", since: fold.at, timer: "" });
  beginEnding(fold, row, { completionId });
  return undefined;
}

export function refuseWhileEnding(row: Readonly<Invocation>): Refusal | undefined {
  if (!isWaitingForCallees(row)) return undefined;
  return {
    code: "protocol-violation",
    message: "A handler cannot start or end calls before EndCalls has completed",
  };
}
