/** Describes the journal entries of streams, lists and events. */
import {
  decodeListSlice,
  decodeReceivedEvent,
  encodeEventBatch,
  MessageType,
  type CompletionNotification,
  type ExtensionCommand,
  type JournalMessage,
  type ValuePreview,
} from "@holdfast/protocol";

import { previewValue } from "../values/value-preview.ts";

type EntryFields = { readonly name?: string; readonly detail: string; readonly value?: ValuePreview };

export function describeExtensionCommand(command: ExtensionCommand): EntryFields {
  if (command.type === MessageType.EndCalls) return { detail: "cancel the pending calls and wait for them" };
  if (command.type === MessageType.CancelCalls)
    return { detail: command.call === 0 ? "cancel the pending calls" : "cancel a call that lost a race" };
  const { key } = command;
  switch (command.type) {
    case MessageType.WriteStream:
      return {
        name: key,
        detail: `write to stream "${key}"`,
        value: previewValue(joinedItems(command.items)),
      };
    case MessageType.AppendList:
      return {
        name: key,
        detail: `append to list "${key}"`,
        value: previewValue(joinedItems(command.items)),
      };
    case MessageType.ReadList:
      return { name: key, detail: `read ${command.limit === 0 ? "the length of " : ""}list "${key}"` };
    default: {
      const event = `event "${command.event}"${key === "" ? "" : ` with the key "${key}"`}`;
      if (command.type === MessageType.RequestEvent)
        return { name: command.event, detail: `wait for ${event}` };
      return { name: command.event, detail: `send ${event}`, value: previewValue(command.value) };
    }
  }
}

/** Describes a completion whose value is not a user's value. Returns undefined for all other completions. */
export function extensionResultView({ type, result }: CompletionNotification): EntryFields | undefined {
  if (result.kind !== "value") return undefined;
  if (type === MessageType.RequestEventCompletion) {
    const { id, value } = decodeReceivedEvent(result.value);
    return { detail: `event ${id}`, value: previewValue(value) };
  }
  if (type !== MessageType.ReadListCompletion) return undefined;
  const { from, to, length } = decodeListSlice(result.value);
  return { detail: from === to ? `no items of ${length}` : `items ${from + 1} to ${to} of ${length}` };
}

/** Returns the user's value in an entry that does not store it as a plain value. A list read must include its items. */
export function extensionEntryPayload(message: JournalMessage): Uint8Array | undefined {
  if ("items" in message) return joinedItems(message.items);
  if (!("result" in message) || message.result.kind !== "value") return undefined;
  const { value } = message.result;
  if (message.type === MessageType.RequestEventCompletion) return decodeReceivedEvent(value).value;
  if (message.type !== MessageType.ReadListCompletion) return undefined;
  const { items } = decodeListSlice(value);
  return items.length === 0 ? Buffer.from("[]") : encodeEventBatch(items);
}

function joinedItems(items: readonly Uint8Array[]): Uint8Array {
  return items.length > 1 ? encodeEventBatch(items) : (items[0] ?? new Uint8Array(0));
}
