/** Dispatches each command to its own function. */
import { isInheritedEffect, MessageType, type Message } from "@holdfast/protocol";

import type { Rejection } from "../../rules/core/apply-context.ts";
import { attachInvocation, getInvocationOutput } from "./attach.ts";
import { callHandler, sendToHandler, takePreassignedId } from "./call.ts";
import { type CommandContext, recordCommand } from "./command-context.ts";
import { emitEventCommand, awaitEvent } from "./event.ts";
import { appendList, readList } from "./list.ts";
import { completePromise, getPromise, peekPromiseCommand } from "./promise.ts";
import { applyReschedule } from "./reschedule.ts";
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
 * Applies a command. Each command's function calls `recordCommand` after validating the command and before appending any other
 * entry. A command's entry therefore always precedes its completion, and a rejected command adds nothing to the journal.
 */
export function applyCommand(attempt: CommandContext, message: Message): Rejection | undefined {
  if (isInheritedEffect(message)) return recordKept(attempt, message);
  switch (message.type) {
    case MessageType.Output:
      return applyOutput(attempt, message);
    case MessageType.Run:
      return applyRun(attempt, message);
    case MessageType.Sleep:
      return applySleep(attempt, message);
    case MessageType.SetState:
      return setState(attempt, message);
    case MessageType.ClearState:
      return clearState(attempt, message);
    case MessageType.ClearAllState:
      return clearAllState(attempt);
    case MessageType.GetLazyState:
      return getLazyState(attempt, message);
    case MessageType.GetLazyStateKeys:
      return getLazyStateKeys(attempt, message);
    case MessageType.GetEagerState:
    case MessageType.GetEagerStateKeys:
      return readEagerState(attempt);
    case MessageType.Call:
      return callHandler(attempt, message);
    case MessageType.OneWayCall:
      return sendToHandler(attempt, message);
    case MessageType.GetPromise:
      return getPromise(attempt, message);
    case MessageType.PeekPromise:
      return peekPromiseCommand(attempt, message);
    case MessageType.CompletePromise:
      return completePromise(attempt, message);
    case MessageType.SendSignal:
      return sendSignalCommand(attempt, message);
    case MessageType.CompleteAwakeable:
      return completeAwakeable(attempt, message);
    case MessageType.AttachInvocation:
      return attachInvocation(attempt, message);
    case MessageType.GetInvocationOutput:
      return getInvocationOutput(attempt, message);
    case MessageType.Reschedule:
      return applyReschedule(attempt, message);
    case MessageType.WriteStream:
      return writeStream(attempt, message);
    case MessageType.AppendList:
      return appendList(attempt, message);
    case MessageType.ReadList:
      return readList(attempt, message);
    case MessageType.EmitEvent:
      return emitEventCommand(attempt, message);
    case MessageType.RequestEvent:
      return awaitEvent(attempt, message);
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return stopCalls(attempt, message);
    default:
      return {
        code: "protocol-violation",
        message: `A handler cannot send message type 0x${message.type.toString(16)}`,
      };
  }
}

function recordKept(attempt: CommandContext, { type }: Message): undefined {
  // The proposer has provided an entry for every event.
  if (type === MessageType.EmitEvent) takePreassignedId(attempt);
  recordCommand(attempt);
}
