/** Describes the journal entries of streams, lists and events. */
import {
  decodeListRange,
  decodeReceivedEvent,
  joinBatch,
  MessageType,
  type CompletionNotification,
  type ExtensionCommand,
  type ValuePreview,
} from "@holdfast/protocol";

import { previewOf } from "../value-preview.ts";

type Shown = { readonly name?: string; readonly detail: string; readonly value?: ValuePreview };

export function describeExtension(command: ExtensionCommand): Shown {
  const { key } = command;
  switch (command.type) {
    case MessageType.WriteStream:
      return { name: key, detail: `write to stream "${key}"`, value: previewOfItems(command.items) };
    case MessageType.AppendList:
      return { name: key, detail: `append to list "${key}"`, value: previewOfItems(command.items) };
    case MessageType.ReadList:
      return { name: key, detail: `read ${command.limit === 0 ? "the length of " : ""}list "${key}"` };
    default: {
      const event = `event "${command.event}"${key === "" ? "" : ` with the key "${key}"`}`;
      if (command.type === MessageType.RequestEvent)
        return { name: command.event, detail: `wait for ${event}` };
      return { name: command.event, detail: `send ${event}`, value: previewOf(command.value) };
    }
  }
}

/** Describes a completion whose value is not a user's value. Returns undefined for all other completions. */
export function showExtensionResult({ type, result }: CompletionNotification): Shown | undefined {
  if (result.kind !== "value") return undefined;
  if (type === MessageType.RequestEventCompletion) {
    const { id, value } = decodeReceivedEvent(result.value);
    return { detail: `event ${id}`, value: previewOf(value) };
  }
  if (type !== MessageType.ReadListCompletion) return undefined;
  const { from, to, length } = decodeListRange(result.value);
  return { detail: from === to ? `no items of ${length}` : `items ${from + 1} to ${to} of ${length}` };
}

function previewOfItems(items: readonly Uint8Array[]): ValuePreview {
  return previewOf(items.length === 1 && items[0] !== undefined ? items[0] : joinBatch(items));
}
