/**
 * Models the commands of an attempt. Rules:
 *
 * - A command is recorded before it takes effect.
 * - A command's completion id must not be in use.
 * - A full journal accepts no further command except the output (docs/errors.md#journal-too-long).
 * - If a command can never be allowed, the invocation pauses. If it might be allowed later, the attempt is retried.
 *
 * The engine's tests are in `records/attempt-messages/`.
 */

import {
  FIRST_AWAKEABLE_INDEX,
  isCommandType,
  isInheritedAsApplied,
  MessageType,
  parseAwakeableId,
  type Command,
  type InputCommand,
  type ProtocolMessage,
  readsState,
} from "@holdfast/protocol";

import { modeOf } from "./call-state.ts";
import { beginEnding, cancelCalls } from "./callees.ts";
import { attach, call, isBadKey, moveStart } from "./calls.ts";
import { emitCommand, requestEvent } from "./events.ts";
import { hasOpenStep, remainingCapacity } from "./journal-limits.ts";
import { ENTRY_OVERHEAD_BYTES, entryOf, claimedIds, pendingCommands } from "./journal.ts";
import { appendList, readList } from "./lists.ts";
import {
  clampDueTime,
  Refused,
  Unacceptable,
  violation,
  type ModelInvocation,
  type ModelState,
} from "./model-state.ts";
import { accessState, requireState } from "./object-state.ts";
import { noteStateRead } from "./origins.ts";
import { accessPromise } from "./promises.ts";
import { madeProgress } from "./retry.ts";
import { sendSignal } from "./signals.ts";
import { write } from "./streams.ts";

type HandlerCommand = Exclude<Command, InputCommand>;

export type RecordContext = {
  /** Returns the next of the invocation ids that the record carries. */
  readonly takeId: () => string;
  readonly hasStep: boolean;
  /** True if a result in the record pushed the journal over its limits. The invocation pauses once no step is in flight. */
  hasOverfilled: boolean;
};

/** Applies a command atomically. It either takes full effect or throws without any effect. */
export function applyCommand(
  state: ModelState,
  invocation: ModelInvocation,
  message: ProtocolMessage,
  { takeId, hasStep }: RecordContext,
): void {
  if (!isHandlerCommand(message)) throw violation();
  const entry = entryOf(message, invocation.attempt, { deployment: invocation.deployment ?? "" });
  const capacity = remainingCapacity(state, invocation, {
    next: message,
    hasMargin: hasStep || hasOpenStep(invocation),
  });
  const isFull = capacity.entries <= 0 || capacity.bytes < entry.bytes - ENTRY_OVERHEAD_BYTES;
  if (isFull && message.type !== MessageType.Output) throw new Unacceptable("journal-too-long", true);
  if (!isInheritedAsApplied(message)) requireState(invocation, message);
  const ids = claimedIds(message);
  const open = pendingCommands(invocation);
  if (ids.some((id) => id === 0 || open.has(id)) || new Set(ids).size < ids.length) throw violation();
  const changesCalls = message.type === MessageType.Call || message.type === MessageType.EndCalls;
  const isEarlyUndo =
    message.type === MessageType.Call && message.undoes !== undefined && state.settings.edition >= 10;
  if (changesCalls && !isEarlyUndo && invocation.ending?.isWaiting === true) throw violation();
  const record = (): void => {
    invocation.journal.push(entry);
    if (readsState(message.type)) noteStateRead(state, invocation);
    madeProgress(invocation);
    invocation.failuresSinceCommand = 0;
  };
  try {
    perform(state, invocation, message, record, takeId);
  } catch (error) {
    if (error instanceof Refused)
      throw new Unacceptable(error.code, error.code === "event-invalid" || isBadKey(error));
    throw error;
  }
}

function isHandlerCommand(message: ProtocolMessage): message is HandlerCommand {
  return isCommandType(message.type) && message.type !== MessageType.Input;
}

function perform(
  state: ModelState,
  invocation: ModelInvocation,
  command: HandlerCommand,
  record: () => void,
  takeId: () => string,
): void {
  if (isInheritedAsApplied(command) && command.type === MessageType.EmitEvent) takeId();
  if (isInheritedAsApplied(command)) return record();
  switch (command.type) {
    case MessageType.Output:
    case MessageType.Run:
      return record();
    case MessageType.Sleep: {
      record();
      const due = clampDueTime(command.wakeUpAt);
      const { completionId } = command;
      return state.setTimer({ kind: "sleep", id: invocation.id, completionId, due: [due, due] });
    }
    case MessageType.Call:
    case MessageType.OneWayCall:
      return call(state, invocation, command, takeId(), record);
    case MessageType.AttachInvocation:
    case MessageType.GetInvocationOutput:
      record();
      return attach(state, invocation, command, takeId());
    case MessageType.Reschedule:
      record();
      return moveStart(state, invocation, command);
    case MessageType.SendSignal:
      record();
      return sendSignal(state, invocation, command);
    case MessageType.CompleteAwakeable: {
      const awakeable = parseAwakeableId(command.awakeableId);
      if (awakeable === undefined || awakeable.signalIndex < FIRST_AWAKEABLE_INDEX)
        throw new Unacceptable("awakeable-id-invalid", false);
      record();
      const { invocationId: target, signalIndex: index } = awakeable;
      return sendSignal(state, invocation, { target, index, result: command.result });
    }
    case MessageType.GetPromise:
    case MessageType.PeekPromise:
    case MessageType.CompletePromise:
      return accessPromise(state, invocation, command, record);
    case MessageType.WriteStream:
      return write(state, invocation, command, 0, record);
    case MessageType.AppendList:
      return appendList(state, invocation, command, record);
    case MessageType.ReadList:
      record();
      return readList(state, invocation, command);
    case MessageType.EmitEvent:
      return emitCommand(state, command, takeId(), { invocation, record });
    case MessageType.RequestEvent:
      return requestEvent(state, invocation, command, record);
    case MessageType.CancelCalls:
      record();
      return cancelCalls(state, invocation, (id) =>
        command.call === 0 ? modeOf(invocation, id) !== "cleanup" : id === command.call,
      );
    case MessageType.EndCalls:
      record();
      return beginEnding(state, invocation, command.completionId);
    default:
      return accessState(state, invocation, command, record);
  }
}
