/** Views of journal entries, with one entry per row, and of other invocation events. */

import type { Invocation, CallHistoryEvent } from "@holdfast/engine";
import { isCommandType, MessageType } from "@holdfast/protocol";

import { journalEntryJson, journalEntryKind } from "../journal-entry-json.ts";
import type { DecodedEntry, LazyJournal } from "../journal-reader.ts";
import { toSqlTime, truncatedJson } from "../sqlite-cell.ts";
import { column, defineView, sqlColumn, type SnapshotRows } from "../view.ts";
import { restateDocErrorCode, eventHttpStatus, eventMessage, eventStackTrace } from "./failure-columns.ts";
import { partitionKeyColumnFromId } from "./partition-key.ts";

type EntryRow = DecodedEntry & { readonly journal: LazyJournal; readonly index: number };
type EventRow = {
  readonly event: CallHistoryEvent;
  readonly invocation: Readonly<Invocation>;
  readonly number: number;
};

/** The version of Restate's journal format. Restate's tools use it to interpret `entry_json`. */
const JOURNAL_VERSION = 2;

export const journalView = defineView<EntryRow>({
  name: "sys_journal",
  meaning: "Journal entries, with one row per entry.",
  columns: [
    partitionKeyColumnFromId(({ journal }) => journal.invocation.id),
    sqlColumn("id", "text", "ID of the invocation", "i.id"),
    sqlColumn("index", "integer", "Position in the journal, starting at 0", "e.value"),
    column(
      "entry_type",
      "text",
      'Type of the entry, such as "Command: Run" or "Notification: Run"',
      ({ entry }) =>
        `${isCommandType(entry.type) ? "Command" : "Notification"}: ${journalEntryKind(entry.type)}`,
    ),
    column("name", "text", "Name that the handler gave the command", nameOf),
    column(
      "completed",
      "boolean",
      "Whether the command has received its result. NULL for entries that expect no result",
      ({ message, entry, journal }) =>
        isCommandType(entry.type) && message !== undefined && "completionId" in message
          ? journal.isCompleted(message.completionId)
          : undefined,
    ),
    column("invoked_id", "text", "ID of the invocation that a call or send created", ({ message, journal }) =>
      message !== undefined && "invocationIdCompletionId" in message
        ? journal.invocationId(message.invocationIdCompletionId)
        : undefined,
    ),
    column("invoked_target", "text", "Target of a call or send", ({ message }) =>
      message?.type === MessageType.Call || message?.type === MessageType.OneWayCall
        ? [message.service, message.key, message.handler].filter((part) => part !== "").join("/")
        : undefined,
    ),
    column("sleep_wakeup_at", "instant", "Time at which a sleep ends", ({ message }) =>
      message?.type === MessageType.Sleep ? toSqlTime(message.wakeUpAt) : undefined,
    ),
    column("promise_name", "text", "Name of the promise that the command refers to", promiseOf),
    {
      name: "raw",
      type: "binary",
      meaning: "Stored bytes of the entry",
      isPayload: true,
      read: ({ entry }) => entry.body,
    },
    column("raw_length", "integer", "Length of the stored entry in bytes", ({ entry }) => entry.body.length),
    sqlColumn("version", "integer", "Journal format version, which is always 2", String(JOURNAL_VERSION)),
    {
      name: "entry_json",
      type: "text",
      meaning: "The entry as JSON, with bytes as arrays of numbers",
      isPayload: true,
      read: (row, { tables }) => journalEntryJson({ ...row, tables }, "whole"),
    },
    column("entry_lite_json", "text", "The entry as JSON, without payloads", (row, { tables }) =>
      journalEntryJson({ ...row, tables }, "lite"),
    ),
    column("appended_at", "instant", "Time at which the entry was recorded", ({ entry }) =>
      toSqlTime(entry.at),
    ),
  ],
  branches: { whole: { from: "main.invocations AS i, json_each(holdfast_entries(i.number)) AS e" } },
  row: ["i.number", "e.value"],
  find: (snapshot, number, at) => {
    const journal = snapshot.journal(Number(number));
    const index = Number(at);
    return { ...journal.at(index), journal, index };
  },
});

export const sysJournalEventsSqlView = defineView<EventRow>({
  name: "sys_journal_events",
  meaning: "Invocation events that are not journal entries. Consecutive identical events share one row.",
  columns: [
    partitionKeyColumnFromId(({ invocation }) => invocation.id),
    sqlColumn("id", "text", "ID of the invocation", "i.id"),
    column(
      "after_journal_entry_index",
      "integer",
      "Index of the last journal entry at the time of the event",
      ({ event }) => Math.max(0, event.afterEntry - 1),
    ),
    column("appended_at", "instant", "Time of the most recent occurrence of the event", ({ event }) =>
      toSqlTime(event.at),
    ),
    column(
      "event_type",
      "text",
      "One of TransientError (a failed attempt), Paused, Resumed, CancelRequested or Restarted",
      ({ event }) => eventType(event),
    ),
    column("event_json", "text", "Details of the event as JSON", ({ event, invocation, number }, snapshot) =>
      eventJson(event, invocation, snapshot, (commandIndex) =>
        snapshot.journal(number).command(commandIndex),
      ),
    ),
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
export function integerSequenceJsonArray(count: number): string {
  return JSON.stringify(Array.from({ length: count }, (_, index) => index));
}

// Converts invocation events to the JSON that Restate's tools and tests read.

type Fields = Readonly<Record<string, unknown>>;
type FindCommand = (commandIndex: number) => DecodedEntry | undefined;

const TYPES: Readonly<Record<CallHistoryEvent["kind"], string>> = {
  "attempt-failed": "TransientError",
  paused: "Paused",
  resumed: "Resumed",
  suspended: "Suspended",
  "cancel-requested": "CancelRequested",
  restarted: "Restarted",
};

function eventType({ kind }: CallHistoryEvent): string {
  return TYPES[kind];
}

function eventJson(
  event: CallHistoryEvent,
  { events, lastFailure }: Readonly<Invocation>,
  snapshot: SnapshotRows,
  findCommand: FindCommand,
): string {
  const ty = eventType(event);
  switch (event.kind) {
    case "attempt-failed":
      return truncatedJson({ ty, ...failureFields(event, snapshot, findCommand) });
    case "paused": {
      const last = events.slice(0, events.indexOf(event)).findLast(({ kind }) => kind === "attempt-failed");
      const failure = last ?? lastFailure;
      return truncatedJson({
        ty,
        ...(failure === undefined ? {} : { last_failure: failureFields(failure, snapshot, findCommand) }),
      });
    }
    case "suspended":
    case "resumed":
    case "cancel-requested":
    case "restarted":
      return truncatedJson({ ty, ...(event.message === "" ? {} : { message: event.message }) });
  }
}

function failureFields(event: CallHistoryEvent, snapshot: SnapshotRows, findCommand: FindCommand): Fields {
  const { relatedCommandIndex, relatedCommandName } = event;
  const stacktrace = eventStackTrace(event, snapshot);
  const code = restateDocErrorCode(event);
  const isRelated = relatedCommandIndex >= 0;
  const command = isRelated ? findCommand(relatedCommandIndex) : undefined;
  return {
    error_code: eventHttpStatus(event),
    error_message: eventMessage(event, snapshot),
    ...(stacktrace === "" ? {} : { error_stacktrace: stacktrace }),
    ...(code === undefined ? {} : { restate_doc_error_code: code }),
    ...(isRelated ? { related_command_index: relatedCommandIndex } : {}),
    ...(isRelated && relatedCommandName !== "" ? { related_command_name: relatedCommandName } : {}),
    ...(command === undefined ? {} : { related_command_type: journalEntryKind(command.entry.type) }),
  };
}
