/** Seeded bugs in streams, lists and events. */

import type { Mutant } from "./mutant.ts";

const ENGINE = "packages/engine/src/";
const FEED = "packages/server/src/runtime/engine/stream-feed.ts";

const MUTANTS: ReadonlyArray<Omit<Mutant, "theme">> = [
  {
    name: "streams-keep-a-failed-attempt",
    breaks: "The output of a step is not withdrawn when its attempt fails, so readers keep it twice.",
    file: `${ENGINE}rules/lifecycle/attempt-end.ts`,
    find: 'closeStepOutput(context, row, "withdrawn");\n  const event',
    replace: "const event",
  },
  {
    name: "streams-adopt-without-resending",
    breaks: "An adopted execution does not repeat its withdrawn items, so readers lose them.",
    file: "packages/sdk/src/replay/pending-steps.ts",
    find: "for (const batch of this.#sent?.batches(BATCH_BYTES) ?? []) this.#sendBatch(batch);",
    replace: "",
  },
  {
    name: "streams-read-past-the-durable-offset",
    breaks: "A reader receives items that a crash can undo.",
    file: FEED,
    find: "sequences.read(stream, this.#offset, this.#durableOffset)",
    replace: "sequences.read(stream, this.#offset, stream.next)",
  },
  {
    name: "streams-trimmed-by-a-replaced-leader",
    breaks: "A replaced leader tells a reader that the position it received from the new leader was trimmed.",
    file: FEED,
    find: "if (!isStarted) await durable(engine);",
    replace: "",
  },
  {
    name: "streams-do-not-wake-readers",
    breaks: "A reader that has caught up receives nothing until it reconnects.",
    file: FEED,
    find: "Math.max(this.#durableOffset, next);\n        wake();",
    replace: "Math.max(this.#durableOffset, next);",
  },
  {
    name: "lists-are-released-too-early",
    breaks: "A list is removed when it is cleared, although a journal still contains a read of it.",
    file: `${ENGINE}records/attempt-messages/list.ts`,
    find: "retainListForJournal(attempt.context, attempt.row, list.id);",
    replace: "",
  },
  {
    name: "lists-trust-the-cache",
    breaks: "A read returns cached items of a list that was cleared in the meantime.",
    file: `${ENGINE}rules/streams/state-lists.ts`,
    find: " && readListItems(tables, list, cachedTo - 1, cachedTo).hash === cachedHash",
    replace: "",
  },
  {
    name: "events-are-not-deduplicated",
    breaks: "An event that is sent again with the same ID starts its subscribers again.",
    file: `${ENGINE}rules/events/event-topics.ts`,
    find: "if (event.id !== undefined) tables.events.ids.insert(eventIdKey(event, event.id), position);",
    replace: "",
  },
  {
    name: "events-before-the-wait-are-lost",
    breaks: "A wait does not see an event that arrived between the creation of its invocation and the wait.",
    file: `${ENGINE}rules/journal/event-waits.ts`,
    find: "const since = callEventsStartPosition(row) -",
    replace: "const since = tables.events.log.position -",
  },
  {
    name: "events-are-received-twice",
    breaks: "Every wait of an invocation receives the first event again.",
    file: "packages/sdk/src/context/events.ts",
    find: "topic.after = received.position;",
    replace: "",
  },
  {
    name: "events-lose-a-slice-of-starts",
    breaks: "The subscribers that do not fit in one record are not started until another event arrives.",
    file: `${ENGINE}rules/lifecycle/start-subscribers.ts`,
    find: "context.tables.events.editLog().isStarting = false;",
    replace: "",
  },
  {
    name: "events-skip-to-the-newest",
    breaks: "A waiter that a later slice reaches receives a newer event, and misses its own.",
    file: `${ENGINE}rules/journal/event-waits.ts`,
    find: "eventAtOffset(tables, tables.events.topics.edit(topic), offset);",
    replace:
      "eventAtOffset(tables, tables.events.topics.edit(topic), tables.events.topics.edit(topic).next - 1);",
  },
  {
    name: "events-ignore-the-budget",
    breaks: "The record that accepts an event wakes all of its waiters.",
    file: `${ENGINE}rules/journal/event-waits.ts`,
    find: " && context.budget > 0",
    replace: "",
  },
];

export const STREAM_MUTANTS: readonly Mutant[] = MUTANTS.map((mutant) => ({ ...mutant, theme: "streams" }));
