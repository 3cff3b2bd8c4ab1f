/** Helpers for reading journal entries. */

import type { JournalEntry, RecordBody } from "@holdfast/engine";
import {
  decodeListSlice,
  decodeMessage,
  isNotificationType,
  MessageType,
  type ProtocolMessage,
  type Notification,
} from "@holdfast/protocol";

export function isSameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a === b || (a.length === b.length && a.every((byte, index) => byte === b[index]));
}

export function isSameEntry(a: JournalEntry, b: JournalEntry): boolean {
  if (a === b || a.type !== b.type) return a === b;
  return a.type === MessageType.ReadListCompletion ? rangeOf(a) === rangeOf(b) : isSameBytes(a.body, b.body);
}

/** Describes the completion of a list read without its items, which the journal does not store. LST-1 checks them. */
function rangeOf(entry: JournalEntry): string {
  const message = messageOf(entry);
  if (!("result" in message) || message.result.kind !== "value") return JSON.stringify(message);
  return JSON.stringify({
    ...message,
    result: { ...decodeListSlice(message.result.value), items: [], hash: 0 },
  });
}

export function messageOf(entry: JournalEntry): ProtocolMessage {
  return decodeMessage(entry.type, entry.body);
}

/** Returns the notification in an entry, or `undefined` if the entry is a command. */
export function notificationOf(entry: JournalEntry): Notification | undefined {
  return isNotificationType(entry.type) ? (messageOf(entry) as Notification) : undefined;
}

/** Returns a short name that distinguishes the notifications of a journal. */
export function notificationName(notification: Notification): string {
  if (notification.type !== MessageType.Signal) return `completion ${notification.completionId}`;
  return `signal ${notification.index ?? notification.signalName ?? ""}`;
}

/** Returns the names of the notifications among the entries, in order. */
export function notificationNames(entries: readonly JournalEntry[]): string[] {
  const notifications = entries.map(notificationOf).filter((each) => each !== undefined);
  return notifications.map(notificationName);
}

const ENDS: ReadonlySet<number> = new Set([MessageType.Suspension, MessageType.Error, MessageType.End]);

/** Returns the message that ended the attempt in this record, if any. Anything after the first such message is ignored. */
export function findEndMessage({
  messages,
}: RecordBody & { readonly kind: "attempt-messages" }): ProtocolMessage | undefined {
  const end = messages.find(({ type }) => ENDS.has(type));
  return end === undefined ? undefined : (end.message ?? decodeMessage(end.type, end.body));
}
