import type { ProtobufReader } from "../protobuf-reader.ts";
import { ProtocolError } from "../protocol-error.ts";
import { parseQueueOptions, type Queueing } from "../queue-options.ts";
import {
  DELAY_PROTO_FIELD,
  FETCHED_PROTO_FIELD,
  QUEUE_OPTIONS_PROTO_FIELD,
  PROMISE_PROTO_FIELDS,
  OUTPUT_PROTO_FIELDS,
  SIGNAL_PROTO_FIELDS,
} from "./command-encoder.ts";
import { readExtensionMessage } from "./extension-message-codec.ts";
import { MessageType, type Command, type HeaderPair, type AttachTarget } from "./message.ts";
import {
  EMPTY_BYTES,
  VOID_RESULT,
  readCommandMeta,
  readProtoKeyValue,
  readProtoResult,
  requireCompletionId,
  type Decoded,
  type ResultProtoFields,
} from "./result-codec.ts";

/** Decodes a command of the given type. Returns undefined if the type is not a command. */
export function decodeProtoCommand(reader: ProtobufReader, type: number): Command | undefined {
  switch (type) {
    case MessageType.Run:
    case MessageType.GetLazyStateKeys:
      return readPlain(reader, { type, completionId: 0 });
    case MessageType.Call:
      return readCall(reader);
    case MessageType.OneWayCall:
      return readOneWayCall(reader);
    case MessageType.Sleep:
      return readSleep(reader);
    case MessageType.Input:
      return readInput(reader);
    case MessageType.Output:
      return readOutput(reader);
    case MessageType.GetLazyState:
    case MessageType.GetPromise:
    case MessageType.PeekPromise:
      return readKeyed(reader, { type, key: "", completionId: 0 });
    case MessageType.SetState:
      return readSetState(reader);
    case MessageType.ClearState:
      return readClearState(reader);
    case MessageType.ClearAllState:
      return readClearAllState(reader);
    case MessageType.GetEagerState:
      return readGetEagerState(reader);
    case MessageType.GetEagerStateKeys:
      return readGetEagerStateKeys(reader);
    case MessageType.CompletePromise:
      return readCompletePromise(reader);
    case MessageType.SendSignal:
      return readSendSignal(reader);
    case MessageType.AttachInvocation:
    case MessageType.GetInvocationOutput:
      return readTargeted(reader, type);
    case MessageType.CompleteAwakeable:
      return readCompleteAwakeable(reader);
    case MessageType.WriteStream:
    case MessageType.AppendList:
    case MessageType.ReadList:
    case MessageType.EmitEvent:
    case MessageType.RequestEvent:
    case MessageType.CancelCalls:
    case MessageType.EndCalls:
      return readExtensionMessage(reader, type);
    case MessageType.Reschedule:
      return readReschedule(reader);
    default:
      return undefined;
  }
}

/** A sub-message `{1: repeated bytes}`. */
export function readProtoStateKeys(reader: ProtobufReader): string[] {
  const keys: string[] = [];
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) keys.push(reader.string());
    else reader.skip();
  }
  reader.leave(outer);
  return keys;
}

function readPlain(reader: ProtobufReader, command: Decoded<"Run" | "GetLazyStateKeys">): Command {
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 11) command.completionId = reader.uint32();
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.completionId, "The command");
  return command;
}

function readKeyed(
  reader: ProtobufReader,
  command: Decoded<"GetLazyState" | "GetPromise" | "PeekPromise">,
): Command {
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.key = reader.string();
    else if (field === 11) command.completionId = reader.uint32();
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.completionId, "The command");
  return command;
}

function readCall(reader: ProtobufReader): Decoded<"Call"> {
  const headers: HeaderPair[] = [];
  const command: Decoded<"Call"> = {
    type: MessageType.Call,
    service: "",
    handler: "",
    key: "",
    parameter: EMPTY_BYTES,
    headers,
    invocationIdCompletionId: 0,
    completionId: 0,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.service = reader.string();
    else if (field === 2) command.handler = reader.string();
    else if (field === 3) command.parameter = reader.bytes();
    else if (field === 4) headers.push(readProtoKeyValue(reader));
    else if (field === 5) command.key = reader.string();
    else if (field === 6) command.idempotencyKey = reader.string();
    else if (field === 7) command.scope = reader.string();
    else if (field === 8) command.limitKey = reader.string();
    else if (field === 10) command.invocationIdCompletionId = reader.uint32();
    else if (field === 11) command.completionId = reader.uint32();
    else if (field === QUEUE_OPTIONS_PROTO_FIELD) command.queueing = readQueueing(reader);
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.invocationIdCompletionId, "Call (invocation id)");
  requireCompletionId(command.completionId, "Call");
  return command;
}

function readOneWayCall(reader: ProtobufReader): Decoded<"OneWayCall"> {
  const headers: HeaderPair[] = [];
  const command: Decoded<"OneWayCall"> = {
    type: MessageType.OneWayCall,
    service: "",
    handler: "",
    key: "",
    parameter: EMPTY_BYTES,
    invokeAt: 0,
    headers,
    invocationIdCompletionId: 0,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.service = reader.string();
    else if (field === 2) command.handler = reader.string();
    else if (field === 3) command.parameter = reader.bytes();
    else if (field === 4) command.invokeAt = reader.uint64();
    else if (field === 5) headers.push(readProtoKeyValue(reader));
    else if (field === 6) command.key = reader.string();
    else if (field === 7) command.idempotencyKey = reader.string();
    else if (field === 8) command.scope = reader.string();
    else if (field === 9) command.limitKey = reader.string();
    else if (field === 10) command.invocationIdCompletionId = reader.uint32();
    else if (field === DELAY_PROTO_FIELD) command.afterMs = reader.uint64();
    else if (field === QUEUE_OPTIONS_PROTO_FIELD) command.queueing = readQueueing(reader);
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.invocationIdCompletionId, "OneWayCall");
  return command;
}

function readQueueing(reader: ProtobufReader): Queueing {
  const queueing = parseQueueOptions(reader.string());
  if (typeof queueing === "object") return queueing;
  throw new ProtocolError(
    "value-invalid",
    `The queue options of a call are invalid: ${queueing ?? "the field is empty"}`,
  );
}

function readSleep(reader: ProtobufReader): Decoded<"Sleep"> {
  const command: Decoded<"Sleep"> = { type: MessageType.Sleep, wakeUpAt: 0, completionId: 0 };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.wakeUpAt = reader.uint64();
    else if (field === DELAY_PROTO_FIELD) command.afterMs = reader.uint64();
    else if (field === 11) command.completionId = reader.uint32();
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.completionId, "Sleep");
  return command;
}

function readInput(reader: ProtobufReader): Decoded<"Input"> {
  const headers: HeaderPair[] = [];
  const command: Decoded<"Input"> = { type: MessageType.Input, headers, value: EMPTY_BYTES };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) headers.push(readProtoKeyValue(reader));
    else if (field === 14) command.value = reader.wrappedBytes();
    else readCommandMeta(reader, field, command);
  }
  return command;
}

function readOutput(reader: ProtobufReader): Decoded<"Output"> {
  const command: Decoded<"Output"> = { type: MessageType.Output, result: VOID_RESULT };
  for (let field = reader.next(); field !== 0; field = reader.next())
    readResultOrMeta(reader, OUTPUT_PROTO_FIELDS, field, command);
  return command;
}

function readSetState(reader: ProtobufReader): Decoded<"SetState"> {
  const command: Decoded<"SetState"> = { type: MessageType.SetState, key: "", value: EMPTY_BYTES };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.key = reader.string();
    else if (field === 3) command.value = reader.wrappedBytes();
    else readCommandMeta(reader, field, command);
  }
  return command;
}

function readClearState(reader: ProtobufReader): Decoded<"ClearState"> {
  const command: Decoded<"ClearState"> = { type: MessageType.ClearState, key: "" };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.key = reader.string();
    else readCommandMeta(reader, field, command);
  }
  return command;
}

function readClearAllState(reader: ProtobufReader): Decoded<"ClearAllState"> {
  const command: Decoded<"ClearAllState"> = { type: MessageType.ClearAllState };
  for (let field = reader.next(); field !== 0; field = reader.next()) readCommandMeta(reader, field, command);
  return command;
}

function readGetEagerState(reader: ProtobufReader): Decoded<"GetEagerState"> {
  const command: Decoded<"GetEagerState"> = {
    type: MessageType.GetEagerState,
    key: "",
    value: undefined,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.key = reader.string();
    else if (field === 14) command.value = reader.wrappedBytes();
    else if (field !== FETCHED_PROTO_FIELD) readCommandMeta(reader, field, command);
    else if (reader.bool()) command.isFetched = true;
  }
  return command;
}

function readGetEagerStateKeys(reader: ProtobufReader): Decoded<"GetEagerStateKeys"> {
  const command: Decoded<"GetEagerStateKeys"> = { type: MessageType.GetEagerStateKeys, keys: [] };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 14) command.keys = readProtoStateKeys(reader);
    else if (field !== FETCHED_PROTO_FIELD) readCommandMeta(reader, field, command);
    else if (reader.bool()) command.isFetched = true;
  }
  return command;
}

function readCompletePromise(reader: ProtobufReader): Decoded<"CompletePromise"> {
  const command: Decoded<"CompletePromise"> = {
    type: MessageType.CompletePromise,
    key: "",
    result: VOID_RESULT,
    completionId: 0,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.key = reader.string();
    else if (field === 11) command.completionId = reader.uint32();
    else readResultOrMeta(reader, PROMISE_PROTO_FIELDS, field, command);
  }
  requireCompletionId(command.completionId, "CompletePromise");
  return command;
}

function readSendSignal(reader: ProtobufReader): Decoded<"SendSignal"> {
  const command: Decoded<"SendSignal"> = {
    type: MessageType.SendSignal,
    target: "",
    result: VOID_RESULT,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.target = reader.string();
    else if (field === 2) {
      command.index = reader.uint32();
      delete command.signalName;
    } else if (field === 3) {
      command.signalName = reader.string();
      delete command.index;
    } else readResultOrMeta(reader, SIGNAL_PROTO_FIELDS, field, command);
  }
  if (command.index === undefined && command.signalName === undefined) {
    throw new ProtocolError("field-missing", "SendSignal does not specify a signal");
  }
  return command;
}

function readTargeted(
  reader: ProtobufReader,
  type: typeof MessageType.AttachInvocation | typeof MessageType.GetInvocationOutput,
): Decoded<"AttachInvocation" | "GetInvocationOutput"> {
  const command: Decoded<"AttachInvocation" | "GetInvocationOutput"> = {
    type,
    target: { kind: "invocation", id: "" },
    completionId: 0,
  };
  let found = false;
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 11) command.completionId = reader.uint32();
    else if (field === 1 || field === 3 || field === 4) {
      command.target = readTarget(reader, field);
      found = true;
    } else readCommandMeta(reader, field, command);
  }
  if (!found) throw new ProtocolError("field-missing", "The command does not specify an invocation");
  requireCompletionId(command.completionId, "The command");
  return command;
}

function readTarget(reader: ProtobufReader, variant: number): AttachTarget {
  if (variant === 1) return { kind: "invocation", id: reader.string() };
  const texts = ["", "", "", ""];
  const scopeField = variant === 3 ? 5 : 3;
  let scope: { readonly scope?: string } = {};
  const outer = reader.enter();
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === scopeField) scope = { scope: reader.string() };
    else if (field < scopeField) texts[field - 1] = reader.string();
    else reader.skip();
  }
  reader.leave(outer);
  const [service = "", key = "", handler = "", idempotencyKey = ""] = texts;
  return variant === 3
    ? { kind: "idempotent", service, key, handler, idempotencyKey, ...scope }
    : { kind: "workflow", service, key, ...scope };
}

function readCompleteAwakeable(reader: ProtobufReader): Decoded<"CompleteAwakeable"> {
  const command: Decoded<"CompleteAwakeable"> = {
    type: MessageType.CompleteAwakeable,
    awakeableId: "",
    result: VOID_RESULT,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.awakeableId = reader.string();
    else readResultOrMeta(reader, PROMISE_PROTO_FIELDS, field, command);
  }
  return command;
}

function readReschedule(reader: ProtobufReader): Decoded<"Reschedule"> {
  const command: Decoded<"Reschedule"> = {
    type: MessageType.Reschedule,
    target: "",
    invokeAt: 0,
    completionId: 0,
  };
  for (let field = reader.next(); field !== 0; field = reader.next()) {
    if (field === 1) command.target = reader.string();
    else if (field === 2) command.invokeAt = reader.uint64();
    else if (field === DELAY_PROTO_FIELD) command.afterMs = reader.uint64();
    else if (field === 11) command.completionId = reader.uint32();
    else readCommandMeta(reader, field, command);
  }
  requireCompletionId(command.completionId, "Reschedule");
  return command;
}

function readResultOrMeta(
  reader: ProtobufReader,
  fields: ResultProtoFields,
  field: number,
  command: Decoded<"Output" | "CompletePromise" | "SendSignal" | "CompleteAwakeable">,
): void {
  const result = readProtoResult(reader, fields, field);
  if (result === undefined) readCommandMeta(reader, field, command);
  else command.result = result;
}
