/** Searches the retained events and the open batches. The searches pause between rows, so records are applied while they run. */

import {
  eventRowKey,
  eventOffsetAfter,
  EVENT_POSITIONS_PER_MS,
  splitTopicKey,
  topicKey,
  type EventPointer,
  type RetainedEventRow,
  type EventTopicId,
} from "@holdfast/engine";
import type { EventFilter } from "@holdfast/protocol";

import type { EngineAccess } from "../../../runtime/index.ts";

/** `after` and `before` are epoch milliseconds. */
export type ParsedEventFilter = Omit<EventFilter, "after" | "before"> & {
  readonly after?: number | undefined;
  readonly before?: number | undefined;
};

export type FoundEvent = {
  readonly pointer: EventPointer;
  readonly topic: EventTopicId;
  readonly row: Readonly<RetainedEventRow>;
};

/** "0" is the character after "/". */
const [FIRST_TOPIC, TOPICS_END] = ["topics/", "topics0"];

/** Yields the matching events that exist when the search starts, by topic and position. `cursor` is the last one to skip. */
export async function* findEvents(
  engine: EngineAccess,
  query: ParsedEventFilter,
  cursor: EventPointer = [FIRST_TOPIC, 0],
): AsyncGenerator<FoundEvent, void, void> {
  const { tables } = engine;
  const { first, last } = positionRange(engine, query);
  for await (const key of findTopics(engine, query, cursor[0])) {
    let after = Math.max(key === cursor[0] ? cursor[1] : 0, first - 1);
    for (let next: string | undefined; ;) {
      await engine.pause();
      const topic = tables.events.topics.get(key);
      if (topic === undefined) break;
      // The next row is known, unless it has expired or the topic was replaced during the pause.
      const isKnown = next !== undefined && tables.events.events.get(next) !== undefined;
      const offset = isKnown ? offsetOf(next) : eventOffsetAfter(tables, topic, after);
      const row = tables.events.events.get(eventRowKey(topic, offset));
      if (row === undefined || row.position > last) break;
      [after, next] = [row.position, eventRowKey(topic, offset + 1)];
      if (matchesEventRow(query, row)) yield { pointer: [key, after], topic: splitTopicKey(key), row };
    }
  }
}

/** Returns the inclusive range of positions that the filter selects among the events that exist now. */
export function positionRange(
  { tables }: EngineAccess,
  { after = 0, before = Infinity }: ParsedEventFilter,
): { readonly first: number; readonly last: number } {
  const last = Math.min(tables.events.log.position, before * EVENT_POSITIONS_PER_MS - 1);
  return { first: after * EVENT_POSITIONS_PER_MS, last };
}

export function matchesEventRow({ id, missed }: ParsedEventFilter, row: Readonly<RetainedEventRow>): boolean {
  return (
    row.isDeleted !== true &&
    (id ?? row.id) === row.id &&
    (missed !== true || row.isMissed === true || row.missedBy !== undefined)
  );
}

function offsetOf(rowKey = ""): number {
  return Number(rowKey.slice(rowKey.lastIndexOf("/") + 1));
}

/** Reads one row for each scope and name, and then only the matching topics, so a search for a key skips all other keys. */
export async function* findTopics(
  engine: EngineAccess,
  query: ParsedEventFilter,
  start: string = FIRST_TOPIC,
): AsyncGenerator<string, void, void> {
  const { topics } = engine.tables.events;
  for (let from = start; ;) {
    await engine.pause();
    const [first] = topics.scan(from, TOPICS_END, 1);
    if (first === undefined) return;
    const group = splitTopicKey(first[0]);
    // The prefix ends with a space, and "!" is the next character.
    const end = `${topicKey({ ...group, key: "" }).slice(0, -1)}!`;
    if (matchesEventTopic(query, { ...group, key: query.key ?? "" })) {
      if (query.key === undefined) for (const [key] of topics.each(first[0], end)) yield key;
      else yield* [topicKey({ ...group, key: query.key })].filter((key) => key >= start);
    }
    from = end;
  }
}

export function matchesEventTopic(
  query: ParsedEventFilter,
  { name, key, scope = "" }: EventTopicId,
): boolean {
  return (query.name ?? name) === name && (query.key ?? key) === key && (query.scope ?? scope) === scope;
}

/** Yields the matching events of each open batch. A batch can outlast the retention of its events. */
export async function* findBatchedEvents(
  engine: EngineAccess,
  query: ParsedEventFilter,
): AsyncGenerator<readonly EventPointer[], void, void> {
  const end = (query.before ?? Infinity) * EVENT_POSITIONS_PER_MS;
  for (const [key, { target, events }] of engine.tables.events.batches.each("batches/", "batches0")) {
    const found = events.filter(
      (event) =>
        matchesEventTopic(query, { ...event, scope: target.scope }) &&
        (query.id ?? event.id) === event.id &&
        event.position < end,
    );
    if (found.length > 0) yield found.map(({ position }) => [key, position]);
    await engine.pause();
  }
}
