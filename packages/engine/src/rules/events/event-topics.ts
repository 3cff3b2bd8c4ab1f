/** Stores events in their topics, and removes them when their retention ends. */
import { must } from "../../assert.ts";
import type {
  EventPointer,
  EventRow,
  EventRowStatus,
  EventInput,
  RetainedEventRow,
  TopicRow,
} from "../../event-rows.ts";
import { COORDINATOR_ID } from "../../partition-placement.ts";
import { defaultApplySettings } from "../../settings.ts";
import { cancelOnListHead } from "../../tables/cancel-on-index.ts";
import type { EventSubscriber } from "../../tables/configuration-indexes.ts";
import {
  eventIdKey,
  eventRowKey,
  EXPIRED_EVENT_PREFIX,
  EVENT_POSITIONS_PER_MS,
  splitTopicKey,
  topicKey,
} from "../../tables/event-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { setTimer, recordTimePlus } from "../core/timers.ts";
import { advanceCancelClock } from "../partitions/cancel-event-vector-clock.ts";
import { uncountMissedEvent } from "./events-without-subscribers.ts";

/** How long the removal of an event is postponed while its topic has undelivered waiters, in milliseconds. */
const POSTPONED_MS = 1_000;
/** The shortest retention of a `cancelOn` event, in milliseconds. Successors that arrive after the event must still find it. */
const CANCEL_RETENTION_MS = 24 * 3_600_000;

export function handlersCancelledBy(tables: Tables, event: string): readonly EventSubscriber[] | undefined {
  return tables.hasBehavior("cancelOnEvents") ? tables.cancelledHandlers.get(event) : undefined;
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

/** `assigned` is the position that the coordinator has assigned, if this is another partition. */
export function storeEvent(
  context: ApplyContext,
  event: EventInput,
  assigned?: number,
  status: EventRowStatus = {},
): EventRow {
  const { tables } = context;
  const log = tables.events.editLog();
  const position = assigned ?? Math.max(log.position + 1, context.at * EVENT_POSITIONS_PER_MS);
  log.position = position;
  if (tables.partitions.placement !== undefined) {
    log.sharedAfter ??= position - 1;
    if (handlersCancelledBy(tables, event.name) !== undefined)
      advanceCancelClock(tables, { [COORDINATOR_ID]: position });
  }
  const key = topicKey(event);
  const topic = editTopic(tables, key);
  const row = { position, id: event.id ?? defaultEventId(position), value: event.value };
  tables.events.events.insert(
    eventRowKey(topic, topic.next),
    { ...row, ...(event.origin && { origin: event.origin }), ...status },
    true,
  );
  topic.next += 1;
  if (event.id !== undefined) tables.events.ids.insert(eventIdKey(event, event.id), position);
  startEventRetention(context, key, handlersCancelledBy(tables, event.name) && CANCEL_RETENTION_MS);
  return row;
}

export function startEventRetention(context: ApplyContext, topic: string, minMs = 0): void {
  const { eventRetentionMs = defaultApplySettings.eventRetentionMs } = context.tables.settings;
  expireAfter(context, topic, Math.max(minMs, eventRetentionMs));
}

export function eventAtOffset(
  tables: Tables,
  topic: Readonly<TopicRow>,
  offset: number,
): Readonly<RetainedEventRow> {
  const key = eventRowKey(topic, offset);
  return must(tables.events.events.get(key), key);
}

/** Returns the offset of the first event whose position is greater than `after`, or `next`. Skips the deleted prefix. */
export function eventOffsetAfter(tables: Tables, topic: Readonly<TopicRow>, after: number): number {
  let [low, high] = [Math.max(topic.first, topic.deletedBefore ?? 0), topic.next - 1];
  if (high < low || eventAtOffset(tables, topic, high).position <= after) return topic.next;
  if (eventAtOffset(tables, topic, low).position > after) return low;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (eventAtOffset(tables, topic, middle).position > after) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Skips deleted events. Beyond the deleted prefix, an operator has deleted each of them by its ID, so they are few. */
function skipDeleted(tables: Tables, topic: Readonly<TopicRow>, from: number): number {
  let offset = from;
  while (offset < topic.next && eventAtOffset(tables, topic, offset).isDeleted === true) offset += 1;
  return offset;
}

/** Returns the oldest retained event of a topic whose position is greater than `after`. */
export function firstEventAfter(
  tables: Tables,
  topic: Readonly<TopicRow>,
  after: number,
): Readonly<EventRow> | undefined {
  const offset = skipDeleted(tables, topic, eventOffsetAfter(tables, topic, after));
  return offset < topic.next ? eventAtOffset(tables, topic, offset) : undefined;
}

/** Returns an event for modification, unless it was deleted or has expired. */
export function editEvent(tables: Tables, [key, position]: EventPointer): RetainedEventRow | undefined {
  const topic = tables.events.topics.get(key);
  if (topic === undefined) return undefined;
  const rowKey = eventRowKey(topic, eventOffsetAfter(tables, topic, position - 1));
  const event = tables.events.events.get(rowKey);
  return event?.position === position && event.isDeleted !== true
    ? tables.events.events.edit(rowKey)
    : undefined;
}

/** Erases the payload of an event. The row stays until its timer removes it. Returns false if there is no such event. */
export function deleteEvent(tables: Tables, pointer: EventPointer): boolean {
  const event = editEvent(tables, pointer);
  if (event === undefined) return false;
  uncountMissedEvent(tables, splitTopicKey(pointer[0]).name, event);
  Object.assign(event, { value: new Uint8Array(0), isDeleted: true });
  const topic = tables.events.topics.edit(pointer[0]);
  topic.deletedBefore = skipDeleted(tables, topic, Math.max(topic.first, topic.deletedBefore ?? 0));
  return true;
}

/** Runs an event's timer. A topic has one timer for each of its events, and each timer removes the oldest event. */
export function expireEvent(context: ApplyContext, key: string): void {
  const { tables } = context;
  const topic = tables.events.topics.edit(key);
  if (topic.isDelivering || cancelOnListHead(tables.events, key)?.sweep !== undefined)
    return expireAfter(context, key, POSTPONED_MS);
  const event = eventAtOffset(tables, topic, topic.first);
  const { id, position } = event;
  const name = splitTopicKey(key);
  uncountMissedEvent(tables, name.name, { ...event }, true);
  if (event.isDeleted !== true && tables.hasBehavior("expiredEventMarkers"))
    markExpired(context, key, position);
  const idKey = eventIdKey(name, id);
  if (tables.events.ids.get(idKey) === position) tables.events.ids.delete(idKey);
  tables.events.events.delete(eventRowKey(topic, topic.first));
  topic.first += 1;
  dropEmptyTopic(tables, key, topic);
}

function markExpired({ tables, at }: ApplyContext, topic: string, position: number): void {
  const { expired } = tables.events;
  const [key, row] = [EXPIRED_EVENT_PREFIX + topic, { position, expiredAt: at }];
  if (expired.get(key) === undefined) expired.insert(key, row, true);
  else Object.assign(expired.edit(key), row);
}

function expireAfter(context: ApplyContext, topic: string, ms: number): void {
  setTimer(context, recordTimePlus(context, ms), "event", topic);
}

/** Returns the ID of an event that was sent without one. After a restore, another event gets the same position. */
export function defaultEventId(position: number): string {
  return `evt_${position.toString(36)}`;
}
