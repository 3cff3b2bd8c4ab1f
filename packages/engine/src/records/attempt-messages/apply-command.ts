/** Dispatches each command to its own function. */
import { isInheritedAsApplied, MessageType, type ProtocolMessage } from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { applyAttachCommand, applyGetOutputCommand } from "./attach.ts";
import { applyCall, applySend, takePreassignedId } from "./call.ts";
import { applyCancelCallsCommand } from "./cancel-calls.ts";
import { type CommandContext, appendCommandToJournal } from "./command-context.ts";
import { applyEmitCommand, applyAwaitEvent } from "./event.ts";
import { applyAppendList, applyReadList } from "./list.ts";
import { applyCompletePromiseCommand, applyGetPromise, applyPeekPromiseCommand } from "./promise.ts";
import { applyReschedule } from "./reschedule.ts";
import { applyRun, applySleep, applyOutputCommand } from "./run-sleep-output.ts";
import { applyCompleteAwakeableCommand, applySendSignal } from "./signal.ts";
import {
  clearAllState,
  applyClearState,
  applyGetLazyState,
  applyGetLazyStateKeysCommand,
  applyGetEagerStateCommand,
  applySetState,
} from "./state.ts";
import { applyWriteStream } from "./stream.ts";

/**
 * Applies a command. Each command's function calls `appendCommandToJournal` after validating the command and before appending any other
 * entry. A command's entry therefore always precedes its completion, and a rejected command adds nothing to the journal.
 */
export function applyCommand(attempt: CommandContext, message: ProtocolMessage): Rejection | undefined {
  if (isInheritedAsApplied(message)) return recordKept(attempt, message);
  switch (message.type) {
    case MessageType.Output:
      return applyOutputCommand(attempt, message);
    case MessageType.Run:
      return applyRun(attempt, message);
    case MessageType.Sleep:
      return applySleep(attempt, message);
    case MessageType.SetState:
      return applySetState(attempt, message);
    case MessageType.ClearState:
      return applyClearState(attempt, message);
    case MessageType.ClearAllState:
      return clearAllState(attempt);
    case MessageType.GetLazyState:
      return applyGetLazyState(attempt, message);
    case MessageType.GetLazyStateKeys:
      return applyGetLazyStateKeysCommand(attempt, message);
    case MessageType.GetEagerState:
    case MessageType.GetEagerStateKeys:
      return applyGetEagerStateCommand(attempt);
    case MessageType.Call:
      return applyCall(attempt, message);
    case MessageType.OneWayCall:
      return applySend(attempt, message);
    case MessageType.GetPromise:
      return applyGetPromise(attempt, message);
    case MessageType.PeekPromise:
      return applyPeekPromiseCommand(attempt, message);
    case MessageType.CompletePromise:
      return applyCompletePromiseCommand(attempt, message);
    case MessageType.SendSignal:
      return applySendSignal(attempt, message);
    case MessageType.CompleteAwakeable:
      return applyCompleteAwakeableCommand(attempt, message);
    case MessageType.AttachInvocation:
      return applyAttachCommand(attempt, message);
    case MessageType.GetInvocationOutput:
      return applyGetOutputCommand(attempt, message);
    case MessageType.Reschedule:
      return applyReschedule(attempt, message);
    case MessageType.WriteStream:
      return applyWriteStream(attempt, message);
    case MessageType.AppendList:
      return applyAppendList(attempt, message);
    case MessageType.ReadList:
      return applyReadList(attempt, message);
    case MessageType.EmitEvent:
      return applyEmitCommand(attempt, message);
    case MessageType.RequestEvent:
      return applyAwaitEvent(attempt, message);
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return applyCancelCallsCommand(attempt, message);
    default:
      return {
        code: "protocol-violation",
        message: `A handler cannot send message type 0x${message.type.toString(16)}`,
      };
  }
}

function recordKept(attempt: CommandContext, { type }: ProtocolMessage): undefined {
  // The proposer has provided an entry for every event.
  if (type === MessageType.EmitEvent) takePreassignedId(attempt);
  appendCommandToJournal(attempt);
}
