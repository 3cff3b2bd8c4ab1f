/** Stores events in their topics, and removes them when their retention ends. */
import { must } from "../assert.ts";
import type { EventRow, NewEvent, TopicRow } from "../event-rows.ts";
import { defaultFoldSettings, isEighthEdition } from "../limits.ts";
import { COORDINATOR } from "../placement.ts";
import { cancelListOf } from "../tables/cancel-lists.ts";
import { eventIdKey, eventKey, POSITIONS_PER_MS, splitTopicKey, topicKey } from "../tables/event-tables.ts";
import type { Subscriber } from "../tables/subscribers.ts";
import type { Tables } from "../tables/tables.ts";
import { advanceCancelClock } from "./cancel-clock.ts";
import type { Fold } from "./fold.ts";
import { setTimer, timeAfter } from "./timers.ts";

/** How long the removal of an event is postponed while its topic has undelivered waiters, in milliseconds. */
const POSTPONED_MS = 1_000;
/** The shortest retention of a `cancelOn` event, in milliseconds. Successors that arrive after the event must still find it. */
const CANCEL_RETENTION_MS = 24 * 3_600_000;

export function handlersCancelledBy(tables: Tables, event: string): readonly Subscriber[] | undefined {
  return isEighthEdition(tables.settings) ? tables.cancelledHandlers.get(event) : undefined;
}

export function editTopic(tables: Tables, key: string): TopicRow {
  const { topics } = tables.events;
  if (topics.get(key) === undefined) {
    const waiters = { head: 0, due: 0, tail: 0, waiters: 0, isDelivering: false };
    topics.insert(key, { id: tables.takeNumber(), first: 0, next: 0, ...waiters });
  }
  return topics.edit(key);
}

export function dropEmptyTopic(tables: Tables, key: string, topic: TopicRow): void {
  if (topic.first === topic.next && topic.waiters === 0 && !topic.isDelivering)
    tables.events.topics.delete(key);
}

/** `given` is the position that the coordinator has assigned, if this is another partition. */
export function storeEvent(fold: Fold, event: NewEvent, given?: number): EventRow {
  const { tables } = fold;
  const log = tables.events.editLog();
  const position = given ?? Math.max(log.position + 1, fold.at * POSITIONS_PER_MS);
  log.position = position;
  if (tables.partitions.placement !== undefined) {
    log.sharedAfter ??= position - 1;
    if (handlersCancelledBy(tables, event.name) !== undefined)
      advanceCancelClock(tables, { [COORDINATOR]: position });
  }
  const key = topicKey(event);
  const topic = editTopic(tables, key);
  const row = { position, id: event.id ?? `evt_${position.toString(36)}`, value: event.value };
  tables.events.events.insert(
    eventKey(topic, topic.next),
    event.origin === undefined ? row : { ...row, origin: event.origin },
    true,
  );
  topic.next += 1;
  if (event.id !== undefined) tables.events.ids.insert(eventIdKey(event, event.id), position);
  startEventRetention(fold, key, handlersCancelledBy(tables, event.name) && CANCEL_RETENTION_MS);
  return row;
}

export function startEventRetention(fold: Fold, topic: string, minMs = 0): void {
  const { eventRetentionMs = defaultFoldSettings.eventRetentionMs } = fold.tables.settings;
  expireAfter(fold, topic, Math.max(minMs, eventRetentionMs));
}

export function eventAt(tables: Tables, topic: Readonly<TopicRow>, offset: number): Readonly<EventRow> {
  const key = eventKey(topic, offset);
  return must(tables.events.events.get(key), key);
}

/** Returns the oldest retained event of a topic whose position is greater than `after`. */
export function eventAfter(
  tables: Tables,
  topic: Readonly<TopicRow>,
  after: number,
): Readonly<EventRow> | undefined {
  let [low, high] = [topic.first, topic.next - 1];
  if (high < low || eventAt(tables, topic, high).position <= after) return undefined;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (eventAt(tables, topic, middle).position > after) high = middle;
    else low = middle + 1;
  }
  return eventAt(tables, topic, low);
}

/** Runs an event's timer. A topic has one timer for each of its events, and each timer removes the oldest event. */
export function expireEvent(fold: Fold, key: string): void {
  const { tables } = fold;
  const topic = tables.events.topics.edit(key);
  if (topic.isDelivering || cancelListOf(tables.events, key)?.sweep !== undefined)
    return expireAfter(fold, key, POSTPONED_MS);
  const { id, position } = eventAt(tables, topic, topic.first);
  const idKey = eventIdKey(splitTopicKey(key), id);
  if (tables.events.ids.get(idKey) === position) tables.events.ids.delete(idKey);
  tables.events.events.delete(eventKey(topic, topic.first));
  topic.first += 1;
  dropEmptyTopic(tables, key, topic);
}

function expireAfter(fold: Fold, topic: string, ms: number): void {
  setTimer(fold, timeAfter(fold, ms), { kind: "event", id: topic, completionId: 0 });
}
