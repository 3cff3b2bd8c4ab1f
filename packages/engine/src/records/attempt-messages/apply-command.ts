/** Dispatches each command to its own function. */
import { isKeptEffect, MessageType, type Message } from "@holdfast/protocol";

import type { Refusal } from "../../rules/fold.ts";
import { attachInvocation, getInvocationOutput } from "./attach.ts";
import { callHandler, sendToHandler, takeId } from "./call.ts";
import type { CommandContext } from "./context.ts";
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
import { run, sleep, output } from "./steps.ts";
import { stopCalls } from "./stop-calls.ts";
import { writeStream } from "./stream.ts";

/**
 * Applies a command. Each command's function calls `record` after validating the command and before appending any other
 * entry. A command's entry therefore always precedes its completion, and a rejected command adds nothing to the journal.
 */
export function applyCommand(
  context: CommandContext,
  message: Message,
  record: () => void,
): Refusal | undefined {
  if (isKeptEffect(message)) return recordKept(context, message, record);
  switch (message.type) {
    case MessageType.Output:
      return output(context, message, record);
    case MessageType.Run:
      return run(context, message, record);
    case MessageType.Sleep:
      return sleep(context, message, record);
    case MessageType.SetState:
      return setState(context, message, record);
    case MessageType.ClearState:
      return clearState(context, message, record);
    case MessageType.ClearAllState:
      return clearAllState(context, message, record);
    case MessageType.GetLazyState:
      return getLazyState(context, message, record);
    case MessageType.GetLazyStateKeys:
      return getLazyStateKeys(context, message, record);
    case MessageType.GetEagerState:
    case MessageType.GetEagerStateKeys:
      return readEagerState(context, record);
    case MessageType.Call:
      return callHandler(context, message, record);
    case MessageType.OneWayCall:
      return sendToHandler(context, message, record);
    case MessageType.GetPromise:
      return getPromise(context, message, record);
    case MessageType.PeekPromise:
      return peekPromiseCommand(context, message, record);
    case MessageType.CompletePromise:
      return completePromise(context, message, record);
    case MessageType.SendSignal:
      return sendSignalCommand(context, message, record);
    case MessageType.CompleteAwakeable:
      return completeAwakeable(context, message, record);
    case MessageType.AttachInvocation:
      return attachInvocation(context, message, record);
    case MessageType.GetInvocationOutput:
      return getInvocationOutput(context, message, record);
    case MessageType.Reschedule:
      return rescheduleCommand(context, message, record);
    case MessageType.WriteStream:
      return writeStream(context, message, record);
    case MessageType.AppendList:
      return appendList(context, message, record);
    case MessageType.ReadList:
      return readList(context, message, record);
    case MessageType.EmitEvent:
      return emitEventCommand(context, message, record);
    case MessageType.RequestEvent:
      return requestEventCommand(context, message, record);
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return stopCalls(context, message, record);
    default:
      return {
        code: "protocol-violation",
        message: `A handler cannot send message type 0x${message.type.toString(16)}`,
      };
  }
}

function recordKept(context: CommandContext, { type }: Message, record: () => void): undefined {
  // The proposer has provided an entry for every event.
  if (type === MessageType.EmitEvent) takeId(context);
  record();
}
