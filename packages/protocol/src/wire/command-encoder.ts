/**
 * Encodes the bodies of commands. Field numbers follow the Restate service protocol. Numbers from 100 upward are Holdfast
 * extensions.
 */

import type { ProtobufWriter } from "../protobuf-writer.ts";
import { formatQueueConfig } from "../queue-options.ts";
import { writeExtensionMessage } from "./extension-message-codec.ts";
import {
  MessageType,
  type CallCommand,
  type Command,
  type AttachTarget,
  type OneWayCallCommand,
  type SendSignalCommand,
} from "./message.ts";
import {
  EMPTY_BYTES,
  writeCommandMeta,
  writeProtoPairs,
  writeProtoResult,
  type ResultProtoFields,
} from "./result-codec.ts";

/**
 * The number of the field that holds a command's time as a relative duration. It is the same in every command that specifies
 * a time.
 */
export const DELAY_PROTO_FIELD = 100;
/** A Holdfast extension: the queueing options of a call, as a string. */
export const QUEUE_OPTIONS_PROTO_FIELD = 130;
/** The field that holds `isFetched` of an eager read. */
export const FETCHED_PROTO_FIELD = 100;

export const OUTPUT_PROTO_FIELDS: ResultProtoFields = { void: 0, value: 14, failure: 15 };
export const PROMISE_PROTO_FIELDS: ResultProtoFields = { void: 0, value: 2, failure: 3 };
export const SIGNAL_PROTO_FIELDS: ResultProtoFields = { void: 4, value: 5, failure: 6 };

export function writeJournalCommand(writer: ProtobufWriter, command: Command): void {
  writeFields(writer, command);
  writeCommandMeta(writer, command);
}

function writeFields(writer: ProtobufWriter, command: Command): void {
  switch (command.type) {
    case MessageType.Run:
    case MessageType.GetLazyStateKeys:
      return writer.uint32(11, command.completionId);
    case MessageType.Call:
      return writeCall(writer, command);
    case MessageType.OneWayCall:
      return writeOneWayCall(writer, command);
    case MessageType.Sleep:
      writer.uint64(1, command.wakeUpAt);
      writeAfter(writer, command);
      return writer.uint32(11, command.completionId);
    case MessageType.Input:
      writeProtoPairs(writer, 1, command.headers);
      return writer.wrappedBytes(14, command.value);
    case MessageType.Output:
      return writeProtoResult(writer, OUTPUT_PROTO_FIELDS, command.result);
    case MessageType.GetLazyState:
    case MessageType.GetPromise:
    case MessageType.PeekPromise:
      writer.string(1, command.key);
      return writer.uint32(11, command.completionId);
    case MessageType.SetState:
      writer.string(1, command.key);
      return writer.wrappedBytes(3, command.value);
    case MessageType.ClearState:
      return writer.string(1, command.key);
    case MessageType.ClearAllState:
      return;
    case MessageType.GetEagerState:
      writer.string(1, command.key);
      if (command.isFetched === true) writer.bool(FETCHED_PROTO_FIELD, true);
      if (command.value === undefined) return writer.presentBytes(13, EMPTY_BYTES);
      return writer.wrappedBytes(14, command.value);
    case MessageType.GetEagerStateKeys:
      if (command.isFetched === true) writer.bool(FETCHED_PROTO_FIELD, true);
      return writeProtoStateKeys(writer, 14, command.keys);
    case MessageType.CompletePromise:
      writer.string(1, command.key);
      writeProtoResult(writer, PROMISE_PROTO_FIELDS, command.result);
      return writer.uint32(11, command.completionId);
    case MessageType.SendSignal:
      return writeSendSignal(writer, command);
    case MessageType.AttachInvocation:
    case MessageType.GetInvocationOutput:
      writeTarget(writer, command.target);
      return writer.uint32(11, command.completionId);
    case MessageType.CompleteAwakeable:
      writer.string(1, command.awakeableId);
      return writeProtoResult(writer, PROMISE_PROTO_FIELDS, command.result);
    case MessageType.WriteStream:
    case MessageType.AppendList:
    case MessageType.ReadList:
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return writeExtensionMessage(writer, command);
    case MessageType.Reschedule:
      writer.string(1, command.target);
      writer.uint64(2, command.invokeAt);
      writeAfter(writer, command);
      return writer.uint32(11, command.completionId);
  }
}

/** Writes the field even if it is 0, which is a valid duration. */
function writeAfter(writer: ProtobufWriter, { afterMs }: { readonly afterMs?: number }): void {
  if (afterMs !== undefined) writer.presentUint64(DELAY_PROTO_FIELD, afterMs);
}

/** State keys: a sub-message `{1: repeated bytes}`. */
export function writeProtoStateKeys(writer: ProtobufWriter, field: number, keys: readonly string[]): void {
  const mark = writer.begin(field);
  for (const key of keys) writer.presentString(1, key);
  writer.end(mark);
}

function writeCall(writer: ProtobufWriter, command: CallCommand): void {
  writer.string(1, command.service);
  writer.string(2, command.handler);
  writer.bytes(3, command.parameter);
  writeProtoPairs(writer, 4, command.headers);
  writer.string(5, command.key);
  if (command.idempotencyKey !== undefined) writer.presentString(6, command.idempotencyKey);
  if (command.scope !== undefined) writer.presentString(7, command.scope);
  if (command.limitKey !== undefined) writer.presentString(8, command.limitKey);
  writer.uint32(10, command.invocationIdCompletionId);
  writer.uint32(11, command.completionId);
  if (command.queueing !== undefined)
    writer.string(QUEUE_OPTIONS_PROTO_FIELD, formatQueueConfig(command.queueing));
}

function writeOneWayCall(writer: ProtobufWriter, command: OneWayCallCommand): void {
  writer.string(1, command.service);
  writer.string(2, command.handler);
  writer.bytes(3, command.parameter);
  writer.uint64(4, command.invokeAt);
  writeAfter(writer, command);
  writeProtoPairs(writer, 5, command.headers);
  writer.string(6, command.key);
  if (command.idempotencyKey !== undefined) writer.presentString(7, command.idempotencyKey);
  if (command.scope !== undefined) writer.presentString(8, command.scope);
  if (command.limitKey !== undefined) writer.presentString(9, command.limitKey);
  writer.uint32(10, command.invocationIdCompletionId);
  if (command.queueing !== undefined)
    writer.string(QUEUE_OPTIONS_PROTO_FIELD, formatQueueConfig(command.queueing));
}

function writeSendSignal(writer: ProtobufWriter, command: SendSignalCommand): void {
  writer.string(1, command.target);
  if (command.index !== undefined) writer.presentUint32(2, command.index);
  if (command.signalName !== undefined) writer.presentString(3, command.signalName);
  writeProtoResult(writer, SIGNAL_PROTO_FIELDS, command.result);
}

function writeTarget(writer: ProtobufWriter, target: AttachTarget): void {
  switch (target.kind) {
    case "invocation":
      return writer.presentString(1, target.id);
    case "idempotent": {
      const mark = writer.begin(3);
      writer.string(1, target.service);
      writer.string(2, target.key);
      writer.string(3, target.handler);
      writer.string(4, target.idempotencyKey);
      if (target.scope !== undefined) writer.presentString(5, target.scope);
      return writer.end(mark);
    }
    case "workflow": {
      const mark = writer.begin(4);
      writer.string(1, target.service);
      writer.string(2, target.key);
      if (target.scope !== undefined) writer.presentString(3, target.scope);
      return writer.end(mark);
    }
  }
}
