/** Views of journal entries, with one entry per row, and of other invocation events. */

import type { Invocation, InvocationEvent } from "@holdfast/engine";
import { isCommandType, MessageType } from "@holdfast/protocol";

import { instantCell } from "../cell.ts";
import { entryJson, entryKind } from "../entry-json.ts";
import type { DecodedEntry, LazyJournal } from "../journal-reader.ts";
import { defineView } from "../view.ts";
import { eventJson, eventType } from "./event-json.ts";
import { partitionKeyOfInvocation } from "./partition-key.ts";

type EntryRow = DecodedEntry & { readonly journal: LazyJournal; readonly index: number };
type EventRow = {
  readonly event: InvocationEvent;
  readonly invocation: Readonly<Invocation>;
  readonly number: number;
};

/** The version of Restate's journal format. Restate's tools use it to interpret `entry_json`. */
const JOURNAL_VERSION = 2;

export const journalView = defineView<EntryRow>({
  name: "sys_journal",
  meaning: "Journal entries, with one row per entry.",
  columns: [
    {
      name: "partition_key",
      type: "unsigned",
      meaning: "First part of the invocation ID. Provided for Restate's tools",
      read: ({ journal }) => partitionKeyOfInvocation(journal.invocation.id),
    },
    { name: "id", type: "text", meaning: "ID of the invocation", sql: "i.id" },
    { name: "index", type: "integer", meaning: "Position in the journal, starting at 0", sql: "e.value" },
    {
      name: "entry_type",
      type: "text",
      meaning: 'Type of the entry, such as "Command: Run" or "Notification: Run"',
      read: ({ entry }) =>
        `${isCommandType(entry.type) ? "Command" : "Notification"}: ${entryKind(entry.type)}`,
    },
    { name: "name", type: "text", meaning: "Name that the handler gave the command", read: nameOf },
    {
      name: "completed",
      type: "boolean",
      meaning: "Whether the command has received its result. NULL for entries that expect no result",
      read: ({ message, entry, journal }) =>
        isCommandType(entry.type) && message !== undefined && "completionId" in message
          ? journal.isCompleted(message.completionId)
          : undefined,
    },
    {
      name: "invoked_id",
      type: "text",
      meaning: "ID of the invocation that a call or send created",
      read: ({ message, journal }) =>
        message !== undefined && "invocationIdCompletionId" in message
          ? journal.invocationId(message.invocationIdCompletionId)
          : undefined,
    },
    {
      name: "invoked_target",
      type: "text",
      meaning: "Target of a call or send",
      read: ({ message }) =>
        message?.type === MessageType.Call || message?.type === MessageType.OneWayCall
          ? [message.service, message.key, message.handler].filter((part) => part !== "").join("/")
          : undefined,
    },
    {
      name: "sleep_wakeup_at",
      type: "instant",
      meaning: "Time at which a sleep ends",
      read: ({ message }) =>
        message?.type === MessageType.Sleep ? instantCell(message.wakeUpAt) : undefined,
    },
    {
      name: "promise_name",
      type: "text",
      meaning: "Name of the promise that the command refers to",
      read: promiseOf,
    },
    {
      name: "raw",
      type: "binary",
      meaning: "Stored bytes of the entry",
      isPayload: true,
      read: ({ entry }) => entry.body,
    },
    {
      name: "raw_length",
      type: "integer",
      meaning: "Length of the stored entry in bytes",
      read: ({ entry }) => entry.body.length,
    },
    {
      name: "version",
      type: "integer",
      meaning: "Journal format version, which is always 2",
      sql: String(JOURNAL_VERSION),
    },
    {
      name: "entry_json",
      type: "text",
      meaning: "The entry as JSON, with bytes as arrays of numbers",
      isPayload: true,
      read: (row, { tables }) => entryJson({ ...row, tables }, "whole"),
    },
    {
      name: "entry_lite_json",
      type: "text",
      meaning: "The entry as JSON, without payloads",
      read: (row, { tables }) => entryJson({ ...row, tables }, "lite"),
    },
    {
      name: "appended_at",
      type: "instant",
      meaning: "Time at which the entry was recorded",
      read: ({ entry }) => instantCell(entry.at),
    },
  ],
  branches: { whole: { from: "main.invocations AS i, json_each(holdfast_entries(i.number)) AS e" } },
  row: ["i.number", "e.value"],
  find: (snapshot, number, at) => {
    const journal = snapshot.journal(Number(number));
    const index = Number(at);
    return { ...journal.at(index), journal, index };
  },
});

export const journalEventView = defineView<EventRow>({
  name: "sys_journal_events",
  meaning: "Invocation events that are not journal entries. Consecutive identical events share one row.",
  columns: [
    {
      name: "partition_key",
      type: "unsigned",
      meaning: "First part of the invocation ID. Provided for Restate's tools",
      read: ({ invocation }) => partitionKeyOfInvocation(invocation.id),
    },
    { name: "id", type: "text", meaning: "ID of the invocation", sql: "i.id" },
    {
      name: "after_journal_entry_index",
      type: "integer",
      meaning: "Index of the last journal entry at the time of the event",
      read: ({ event }) => Math.max(0, event.afterEntry - 1),
    },
    {
      name: "appended_at",
      type: "instant",
      meaning: "Time of the most recent occurrence of the event",
      read: ({ event }) => instantCell(event.at),
    },
    {
      name: "event_type",
      type: "text",
      meaning: "One of TransientError (a failed attempt), Paused, Resumed, CancelRequested or Restarted",
      read: ({ event }) => eventType(event),
    },
    {
      name: "event_json",
      type: "text",
      meaning: "Details of the event as JSON",
      read: ({ event, invocation, number }, snapshot) =>
        eventJson(event, invocation, (commandIndex) => snapshot.journal(number).command(commandIndex)),
    },
  ],
  branches: { whole: { from: "main.invocations AS i, json_each(holdfast_events(i.number)) AS e" } },
  row: ["i.number", "e.value"],
  find: (snapshot, number, at) => {
    const invocation = snapshot.invocation(Number(number));
    const event = invocation.events[Number(at)];
    if (event === undefined) throw new Error(`${invocation.id} has no event ${at}`);
    return { event, invocation, number: Number(number) };
  },
});

function nameOf({ message }: EntryRow): string | undefined {
  if (message === undefined) return undefined;
  if (message.type === MessageType.Signal) return message.signalName;
  return "name" in message ? message.name : undefined;
}

function promiseOf({ message }: EntryRow): string | undefined {
  switch (message?.type) {
    case MessageType.GetPromise:
    case MessageType.PeekPromise:
    case MessageType.CompletePromise:
      return message.key;
    default:
      return undefined;
  }
}

/** Returns the integers below `count` as a JSON array, which `json_each` expands into rows. */
export function numbersBelow(count: number): string {
  return JSON.stringify(Array.from({ length: count }, (_, index) => index));
}
