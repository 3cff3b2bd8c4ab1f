/**
 * Converts journal entries to the JSON that Restate's tools and tests read. The JSON states whether the entry is a command
 * or a notification, and contains its kind and fields. The lite form omits payloads.
 *
 * Restate has no schema for this JSON, so the format is inferred from the output of Restate's server. Entry kinds that were
 * never observed in that output use the fields of Holdfast's messages.
 */

import type { Tables } from "@holdfast/engine";
import {
  type CallCommand,
  type Command,
  decodeListSlice,
  decodeReceivedEvent,
  type Failure,
  type HandlerKind,
  type HeaderPair,
  type AttachTarget,
  isCommandType,
  MessageType,
  messageTypeName,
  type NotificationResult,
  type OneWayCallCommand,
} from "@holdfast/protocol";

import type { DecodedEntry, LazyJournal } from "./journal-reader.ts";
import { truncatedJson } from "./sqlite-cell.ts";

export type EntryJsonFormat = "whole" | "lite";
type Fields = Readonly<Record<string, unknown>>;

type Entry = DecodedEntry & { readonly journal: LazyJournal; readonly tables: Tables };

/** Returns the kind of an entry, such as "Run". A command and its completion have the same kind. */
export function journalEntryKind(type: number): string {
  const name = messageTypeName(type);
  return isCommandType(type) ? name : name.replace(/Completion$/, "");
}

export function journalEntryJson(row: Entry, form: EntryJsonFormat): string | undefined {
  const { message, entry } = row;
  if (message === undefined) return undefined;
  const kind = journalEntryKind(entry.type);
  const json: (value: unknown) => string = form === "whole" ? JSON.stringify : truncatedJson;
  if (isCommandType(message.type)) {
    const { name = "", isCleanup } = message as Command;
    const isNamed = form === "whole" || name !== "";
    const fields = {
      ...commandFields(row, message as Command, form),
      ...(isNamed ? { name } : {}),
      ...(isCleanup && { is_cleanup: true }),
    };
    return json({ Command: { [kind]: fields } });
  }
  if (message.type === MessageType.Signal) {
    const signalId =
      message.signalName === undefined ? { Index: message.index } : { Name: message.signalName };
    if (form === "whole")
      return json({ Notification: { Signal: { id: signalId, result: resultOf(message.result) } } });
    const id =
      message.signalName === undefined ? { SignalIndex: message.index } : { SignalName: message.signalName };
    return json({ Notification: { ty: "Signal", id, result: resultName(message.result) } });
  }
  if (!("completionId" in message) || !("result" in message)) return undefined;
  const { completionId, result } = message as { completionId: number; result: NotificationResult };
  if (form === "lite") {
    const lite = {
      ty: { Completion: kind },
      id: { CompletionId: completionId },
      result: resultName(result),
    };
    return json({ Notification: lite });
  }
  const fields = { completion_id: completionId, ...completionFields(message.type, result) };
  return json({ Notification: { Completion: { [kind]: fields } } });
}

function commandFields(row: Entry, message: Command, form: EntryJsonFormat): Fields {
  switch (message.type) {
    case MessageType.Input:
      return form === "lite" ? {} : { headers: headersOf(message.headers), payload: bytesOf(message.value) };
    case MessageType.Output:
      return { result: resultJson(message.result, form) };
    case MessageType.Sleep:
      return { wake_up_time: message.wakeUpAt, completion_id: message.completionId };
    case MessageType.Call:
      return {
        ...calleeFields(row, message, form),
        invocation_id_completion_id: message.invocationIdCompletionId,
        result_completion_id: message.completionId,
      };
    case MessageType.OneWayCall:
      return {
        ...calleeFields(row, message, form),
        invoke_time: message.invokeAt,
        invocation_id_completion_id: message.invocationIdCompletionId,
      };
    case MessageType.SetState:
      return { key: message.key, ...payload("value", message.value, form) };
    case MessageType.CompletePromise:
      return {
        key: message.key,
        ...(form === "whole" ? { value: resultOf(message.result) } : {}),
        completion_id: message.completionId,
      };
    case MessageType.GetEagerState:
      return { key: message.key, ...eagerResult(message.value, form) };
    case MessageType.GetEagerStateKeys:
      return form === "whole" ? { state_keys: message.keys } : {};
    default:
      return plainFields(message, form);
  }
}

/** Returns the fields of a command that has only ids, names and possibly a result. */
function plainFields(message: Command, form: EntryJsonFormat): Fields {
  return {
    ...("key" in message ? { key: message.key } : {}),
    ...("event" in message ? { event: message.event } : {}),
    ...("scope" in message && message.scope !== "" ? { scope: message.scope } : {}),
    ...("items" in message && form === "whole" ? { items: message.items.map(bytesOf) } : {}),
    ...(message.type === MessageType.EmitEvent
      ? { event_id: message.id || null, ...payload("payload", message.value, form) }
      : {}),
    ...("awakeableId" in message ? { id: message.awakeableId } : {}),
    ...("target" in message ? targetFields(message.target) : {}),
    ...("call" in message ? { result_completion_id: message.call || null } : {}),
    ...("invokeAt" in message ? { invoke_time: message.invokeAt } : {}),
    ...(message.type === MessageType.SendSignal
      ? {
          signal_id:
            message.signalName === undefined ? { Index: message.index } : { Name: message.signalName },
        }
      : {}),
    ...("result" in message ? { result: resultJson(message.result, form) } : {}),
    ...("completionId" in message ? { completion_id: message.completionId } : {}),
  };
}

function targetFields(target: string | AttachTarget): Fields {
  if (typeof target === "string") return { target_invocation_id: target };
  switch (target.kind) {
    case "invocation":
      return { target: { InvocationId: target.id } };
    case "workflow":
      return { target: { Workflow: { service_name: target.service, key: target.key } } };
    case "idempotent": {
      const { service, key, handler, idempotencyKey } = target;
      const keyed = key === "" ? {} : { service_key: key };
      return {
        target: {
          IdempotentRequest: {
            service_name: service,
            ...keyed,
            service_handler: handler,
            idempotency_key: idempotencyKey,
          },
        },
      };
    }
  }
}

function calleeFields({ journal, tables }: Entry, message: CallOrSendCommand, form: EntryJsonFormat): Fields {
  const invocationId = journal.invocationId(message.invocationIdCompletionId);
  const callee = {
    ...(invocationId === undefined ? {} : { invocation_id: invocationId }),
    invocation_target: calledTarget(tables, message),
  };
  if (form === "lite") return callee;
  const request = {
    ...callee,
    parameter: bytesOf(message.parameter),
    headers: headersOf(message.headers),
    idempotency_key: message.idempotencyKey ?? null,
    span_context: NO_SPAN,
    ...calleeRetention(tables, message),
  };
  return { request };
}

/** Returns the fields of a notification other than its id. */
function completionFields(type: number, result: NotificationResult): Fields {
  if (result.kind === "invocation-id") return { invocation_id: result.id };
  if (result.kind === "state-keys") return { state_keys: result.keys };
  if (result.kind === "value" && type === MessageType.RequestEventCompletion) {
    const { id, value } = decodeReceivedEvent(result.value);
    return { event_id: id, result: { Success: bytesOf(value) } };
  }
  if (result.kind === "value" && type === MessageType.ReadListCompletion) {
    const { from, to, length } = decodeListSlice(result.value);
    return { from, to, length };
  }
  return type === MessageType.SleepCompletion ? {} : { result: resultOf(result) };
}

function resultJson(result: NotificationResult, form: EntryJsonFormat): unknown {
  return form === "whole" ? resultOf(result) : resultName(result);
}

function resultOf(result: NotificationResult): unknown {
  switch (result.kind) {
    case "value":
      return { Success: bytesOf(result.value) };
    case "failure":
      return { Failure: failureOf(result.failure) };
    case "void":
      return "Void";
    case "invocation-id":
      return { InvocationId: result.id };
    case "state-keys":
      return { StateKeys: result.keys };
  }
}

function resultName({ kind }: NotificationResult): string {
  return {
    value: "Success",
    failure: "Failure",
    void: "Void",
    "invocation-id": "InvocationId",
    "state-keys": "StateKeys",
  }[kind];
}

function failureOf({ code, message, metadata = [] }: Failure): Fields {
  const attached = metadata.map(([key, value]) => ({ key, value }));
  return { code, message, ...(attached.length === 0 ? {} : { metadata: attached }) };
}

function eagerResult(value: Uint8Array | undefined, form: EntryJsonFormat): Fields {
  const result: NotificationResult = value === undefined ? { kind: "void" } : { kind: "value", value };
  return { result: resultJson(result, form) };
}

function payload(name: string, value: Uint8Array, form: EntryJsonFormat): Fields {
  return form === "whole" ? { [name]: bytesOf(value) } : {};
}

function bytesOf(bytes: Uint8Array): readonly number[] {
  return Array.from(bytes);
}

function headersOf(headers: readonly HeaderPair[]): ReadonlyArray<Fields> {
  return headers.map(([name, value]) => ({ name, value }));
}

// Supplies the call fields that Restate's journals record but the handler does not send. Restate's tools need all of them.
// If one is missing, they show the call without its callee.

export type CallTargetJson =
  | { readonly Service: Address }
  | { readonly VirtualObject: KeyedAddress }
  | { readonly Workflow: KeyedAddress };

export type CallOrSendCommand = CallCommand | OneWayCallCommand;
type Duration = { readonly secs: number; readonly nanos: number };
type Retention = {
  readonly completion_retention_duration: Duration;
  readonly journal_retention_duration: Duration;
};
type Address = { readonly name: string; readonly handler: string; readonly scope: string | null };
type KeyedAddress = Address & { readonly key: string; readonly handler_ty: string };

/**
 * Describes a call's target using the service's current registration. If the service is no longer registered, a keyed call
 * is assumed to target a virtual object.
 */
function calledTarget(tables: Tables, message: CallOrSendCommand): CallTargetJson {
  const { service: name, key, handler, scope = null } = message;
  if (key === "") return { Service: { name, handler, scope } };
  const address = { name, key, handler, scope };
  const kind = kindOf(tables, name, handler);
  if (tables.service(name)?.manifest.kind === "workflow")
    return { Workflow: { ...address, handler_ty: kind === "run" ? "Workflow" : "Shared" } };
  return { VirtualObject: { ...address, handler_ty: kind === "shared" ? "Shared" : "Exclusive" } };
}

function kindOf(tables: Tables, service: string, handler: string): HandlerKind | undefined {
  return tables.service(service)?.handlers.get(handler)?.kind;
}

/** An empty span, because the journal stores no trace context for calls. */
const NO_SPAN = {
  span_context: {
    trace_id: Array.from({ length: 16 }, () => 0),
    span_id: Array.from({ length: 8 }, () => 0),
    trace_flags: 0,
    is_remote: false,
    trace_state: "",
  },
  cause: null,
};

/** Returns the callee's current retention settings. */
function calleeRetention(tables: Tables, { service, handler, idempotencyKey }: CallOrSendCommand): Retention {
  const settings = tables.handlerSettings(undefined, service, handler);
  const completion =
    kindOf(tables, service, handler) === "run"
      ? settings.workflowRetentionMs
      : idempotencyKey === undefined
        ? 0
        : settings.idempotencyRetentionMs;
  return {
    completion_retention_duration: duration(completion),
    journal_retention_duration: duration(settings.journalRetentionMs),
  };
}

function duration(ms: number): Duration {
  return { secs: Math.floor(ms / 1_000), nanos: (ms % 1_000) * 1_000_000 };
}
