/** Dispatches each command to its own function. */
import { isInheritedEffect, MessageType, type Message } from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { attachInvocation, getInvocationOutput } from "./attach.ts";
import { callHandler, sendToHandler, takeProposedId } from "./call.ts";
import type { CommandContext } from "./command-context.ts";
import { emitEventCommand, requestEventCommand } from "./event.ts";
import { appendList, readList } from "./list.ts";
import { completePromise, getPromise, peekPromiseCommand } from "./promise.ts";
import { rescheduleCommand } from "./reschedule.ts";
import { completeAwakeable, sendSignalCommand } from "./signal.ts";
import {
  clearAllState,
  clearState,
  getLazyState,
  getLazyStateKeys,
  readEagerState,
  setState,
} from "./state.ts";
import { applyRun, applySleep, applyOutput } from "./steps.ts";
import { stopCalls } from "./stop-calls.ts";
import { writeStream } from "./stream.ts";

/**
 * Applies a command. Each command's function calls `record` after validating the command and before appending any other
 * entry. A command's entry therefore always precedes its completion, and a rejected command adds nothing to the journal.
 */
export function applyCommand(
  attempt: CommandContext,
  message: Message,
  record: () => void,
): Rejection | undefined {
  if (isInheritedEffect(message)) return recordKept(attempt, message, record);
  switch (message.type) {
    case MessageType.Output:
      return applyOutput(attempt, message, record);
    case MessageType.Run:
      return applyRun(attempt, message, record);
    case MessageType.Sleep:
      return applySleep(attempt, message, record);
    case MessageType.SetState:
      return setState(attempt, message, record);
    case MessageType.ClearState:
      return clearState(attempt, message, record);
    case MessageType.ClearAllState:
      return clearAllState(attempt, message, record);
    case MessageType.GetLazyState:
      return getLazyState(attempt, message, record);
    case MessageType.GetLazyStateKeys:
      return getLazyStateKeys(attempt, message, record);
    case MessageType.GetEagerState:
    case MessageType.GetEagerStateKeys:
      return readEagerState(attempt, record);
    case MessageType.Call:
      return callHandler(attempt, message, record);
    case MessageType.OneWayCall:
      return sendToHandler(attempt, message, record);
    case MessageType.GetPromise:
      return getPromise(attempt, message, record);
    case MessageType.PeekPromise:
      return peekPromiseCommand(attempt, message, record);
    case MessageType.CompletePromise:
      return completePromise(attempt, message, record);
    case MessageType.SendSignal:
      return sendSignalCommand(attempt, message, record);
    case MessageType.CompleteAwakeable:
      return completeAwakeable(attempt, message, record);
    case MessageType.AttachInvocation:
      return attachInvocation(attempt, message, record);
    case MessageType.GetInvocationOutput:
      return getInvocationOutput(attempt, message, record);
    case MessageType.Reschedule:
      return rescheduleCommand(attempt, message, record);
    case MessageType.WriteStream:
      return writeStream(attempt, message, record);
    case MessageType.AppendList:
      return appendList(attempt, message, record);
    case MessageType.ReadList:
      return readList(attempt, message, record);
    case MessageType.EmitEvent:
      return emitEventCommand(attempt, message, record);
    case MessageType.RequestEvent:
      return requestEventCommand(attempt, message, record);
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return stopCalls(attempt, message, record);
    default:
      return {
        code: "protocol-violation",
        message: `A handler cannot send message type 0x${message.type.toString(16)}`,
      };
  }
}

function recordKept(attempt: CommandContext, { type }: Message, record: () => void): undefined {
  // The proposer has provided an entry for every event.
  if (type === MessageType.EmitEvent) takeProposedId(attempt);
  record();
}
