/**
 * Models the state of objects and workflows as the result of the recorded writes. Exclusive handlers and workflow runs can
 * write, shared handlers can only read, and plain services have no state. The corresponding
 * engine test is `records/attempt-messages/state.test.ts`.
 */

import type { RecordBody } from "@holdfast/engine";
import { MessageType, type Command } from "@holdfast/protocol";

import { completeCommand } from "./lifecycle.ts";
import {
  Refused,
  Unacceptable,
  type ModelInvocation,
  type ModelObject,
  type ModelState,
} from "./model-state.ts";
import { serviceOf } from "./services.ts";
import { recordWrite, stateFor } from "./state-validation.ts";
import { countStateChange } from "./state-versions.ts";

type PatchState = Extract<RecordBody, { readonly kind: "patch-state" }>;
type StateCommand = Extract<
  Command,
  {
    type:
      | typeof MessageType.GetLazyState
      | typeof MessageType.GetLazyStateKeys
      | typeof MessageType.GetEagerState
      | typeof MessageType.GetEagerStateKeys
      | typeof MessageType.SetState
      | typeof MessageType.ClearState
      | typeof MessageType.ClearAllState;
  }
>;

const READS: ReadonlySet<number> = new Set([
  MessageType.GetLazyState,
  MessageType.GetLazyStateKeys,
  MessageType.GetEagerState,
  MessageType.GetEagerStateKeys,
  MessageType.ReadList,
]);
const WRITES: ReadonlySet<number> = new Set([
  MessageType.SetState,
  MessageType.ClearState,
  MessageType.ClearAllState,
  MessageType.AppendList,
]);

/** Rejects a state command that the handler's kind does not allow. */
export function requireState({ target: { kind } }: ModelInvocation, { type }: Command): void {
  const isRejected = (WRITES.has(type) && kind === "shared") || kind === "plain";
  if (isRejected && (WRITES.has(type) || READS.has(type))) throw new Unacceptable("state-not-allowed", true);
}

export function accessState(
  state: ModelState,
  invocation: ModelInvocation,
  command: StateCommand,
  record: () => void,
): void {
  const object = state.object(invocation.target);
  switch (command.type) {
    case MessageType.GetEagerState:
    case MessageType.GetEagerStateKeys:
      return record();
    case MessageType.GetLazyState: {
      record();
      const value = stateFor(state, invocation).get(command.key);
      const result = value === undefined ? ({ kind: "void" } as const) : ({ kind: "value", value } as const);
      return completeCommand(state, invocation, command.completionId, result);
    }
    case MessageType.GetLazyStateKeys: {
      record();
      const keys = [...stateFor(state, invocation).keys()].sort();
      return completeCommand(state, invocation, command.completionId, { kind: "state-keys", keys });
    }
    default:
      write(state, object, command, record);
      return recordWrite(invocation, "key" in command ? command.key : undefined);
  }
}

function write(
  state: ModelState,
  object: ModelObject,
  command: Extract<StateCommand, { type: 0x0403 | 0x0404 | 0x0405 }>,
  record: () => void,
): void {
  const after = new Map(object.state);
  if (command.type === MessageType.SetState) after.set(command.key, command.value);
  else if (command.type === MessageType.ClearState) after.delete(command.key);
  else after.clear();
  const isSet = command.type === MessageType.SetState;
  if (isSet && isTooLarge(state, command.value, after)) throw new Unacceptable("message-too-large", true);
  record();
  const hasChanged = isSet || after.size !== object.state.size;
  const clearsLists = command.type === MessageType.ClearAllState && object.lists.size > 0;
  if (clearsLists) object.lists.clear();
  // A list and a value can have the same name. Clearing both counts as two changes.
  if (command.type === MessageType.ClearState && object.lists.delete(command.key))
    countStateChange(state, object);
  object.state = after;
  if (hasChanged || clearsLists) countStateChange(state, object);
}

function isTooLarge({ settings }: ModelState, value: Uint8Array, after: ReadonlyMap<string, Uint8Array>) {
  return value.length > settings.stateValueBytesMax || sizeOf(after) > settings.stateBytesMax;
}

function sizeOf(entries: ReadonlyMap<string, Uint8Array>): number {
  return [...entries].reduce((sum, [name, value]) => sum + name.length + value.length, 0);
}

/** Replaces the entire state, unless an attempt with write access is running. */
export function patchState(state: ModelState, record: PatchState) {
  const { service, expectedVersion } = record;
  const kind = serviceOf(state, service)?.manifest.kind;
  const object = state.object(record);
  const hadState = state.settings.edition >= 8 && (object.version > 0 || state.clearedServices.has(service));
  if (kind === undefined && !hadState) throw new Refused("service-not-found");
  if (kind === "service" && !hadState) throw new Refused("state-not-allowed");
  const writer = state.invocations.get(object.holder ?? object.runId ?? "");
  if (writer?.status === "running") throw new Refused("state-in-use");
  if (expectedVersion !== -1 && expectedVersion !== object.version)
    throw new Refused("state-version-conflict");
  const after = new Map(record.entries);
  if (record.entries.some(([, value]) => isTooLarge(state, value, after)))
    throw new Refused("limit-exceeded");
  if (record.clearsLists === true) object.lists.clear();
  for (const name of record.removedLists ?? []) object.lists.delete(name);
  object.state = after;
  countStateChange(state, object);
  return { version: object.version };
}
