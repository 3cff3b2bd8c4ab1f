/**
 * Delivers events to the invocations that are waiting for them.
 *
 * Invariant: a waiter is registered only if its topic has no event for it, and it stores the offset of the next event. Its
 * delivery removes the waiter and completes the operation in the same record, so each waiter receives exactly that event.
 */
import {
  encodeReceivedEvent,
  expiredEventFailure,
  MessageType,
  type WaitForEventCommand,
} from "@holdfast/protocol";

import type { EventRow, EventWaiterRow, EventTopicId } from "../../event-rows.ts";
import type { UndoneEventPeriod } from "../../restart-inheritance.ts";
import type { Invocation } from "../../rows.ts";
import { BUCKET_SKIPS_PER_WORK_UNIT } from "../../settings.ts";
import {
  EXPIRED_EVENT_PREFIX,
  EVENT_POSITIONS_PER_MS,
  splitTopicKey,
  topicKey,
  eventWaiterKey,
} from "../../tables/event-tables.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { scheduleWorkSlice, spendWorkBudget, chargeCopyCost } from "../core/work-budget.ts";
import { dropEmptyTopic, editTopic, firstEventAfter, eventAtOffset } from "../events/event-topics.ts";
import { skippedPeriod, unansweredPeriod, type UnconfirmedEvent } from "../events/undone-events.ts";
import { completeCommand } from "./journal.ts";

const NO_PERIODS: readonly UndoneEventPeriod[] = [];

/** The fields of an invocation that determine which events its waits can receive. */
export type EventWaiterFields = Pick<Readonly<Invocation>, "extras" | "createdAt"> &
  Partial<Pick<Readonly<Invocation>, "inherited">>;

type Cursor = Pick<WaitForEventCommand, "after" | "lookBackMs">;

/** Returns the position after which the events of an invocation's lifetime begin. */
export function callEventsStartPosition({ extras, inherited, createdAt }: EventWaiterFields): number {
  return extras?.eventsAfter ?? inherited?.eventsAfter ?? createdAt * EVENT_POSITIONS_PER_MS - 1;
}

/** Returns the position after which a wait without a cursor and without `lookBack` finds events. */
export function firstVisibleEventPosition(tables: Tables, row: EventWaiterFields): number {
  return requestPosition(tables, row, { after: 0, lookBackMs: 0 });
}

/** Returns the position after which a request looks for an event. */
function requestPosition(tables: Tables, row: EventWaiterFields, { after, lookBackMs }: Cursor): number {
  const since = callEventsStartPosition(row) - lookBackMs * EVENT_POSITIONS_PER_MS;
  return after || Math.min(since, row.extras?.eventsSeen ?? tables.events.log.sharedAfter ?? since);
}

/** Returns the retained event that would complete a request, if there is one. */
export function findRetainedEvent(
  tables: Tables,
  row: EventWaiterFields,
  name: EventTopicId,
  request: Cursor,
): Readonly<EventRow> | undefined {
  return nextEvent(tables, periodsOf(row), topicKey(name), requestPosition(tables, row, request));
}

/** If the request would receive an event that may belong to undone work, and that has no answer, describes it. */
export function findUnconfirmedEvent(
  tables: Tables,
  row: EventWaiterFields,
  periods: readonly UndoneEventPeriod[],
  request: WaitForEventCommand,
): UnconfirmedEvent | undefined {
  const key = topicKey({ name: request.event, key: request.key, scope: request.scope });
  const event = nextEvent(tables, periods, key, requestPosition(tables, row, request));
  if (event === undefined) return undefined;
  const period = unansweredPeriod(periods, request.event, event.position);
  return period && { labels: period.labels, arrivedAt: Math.floor(event.position / EVENT_POSITIONS_PER_MS) };
}

/**
 * Returns a position that precedes every event that arrived at or after a time of this invocation. The clock of another partition
 * can differ from the one that positions follow, so only the invocation's creation is a certain bound there.
 */
export function earliestEventPosition(tables: Tables, row: EventWaiterFields, time: number): number {
  const position = time * EVENT_POSITIONS_PER_MS - 1;
  return Math.min(position, row.extras?.eventsSeen ?? tables.events.log.sharedAfter ?? position);
}

function periodsOf({ extras }: EventWaiterFields): readonly UndoneEventPeriod[] {
  return extras?.undoneEvents?.periods ?? NO_PERIODS;
}

/** Each iteration passes one period, so the number of periods bounds the work. */
function nextEvent(
  tables: Tables,
  periods: readonly UndoneEventPeriod[],
  key: string,
  after: number,
): Readonly<EventRow> | undefined {
  const topic = tables.events.topics.get(key);
  const event = topic && firstEventAfter(tables, topic, after);
  if (event === undefined || periods.length === 0) return event;
  const skipped = skippedPeriod(periods, splitTopicKey(key).name, event.position);
  return skipped === undefined ? event : nextEvent(tables, periods, key, skipped.until);
}

/** Completes a request with the next event, either immediately or when that event arrives. */
export function waitForNextEvent(
  context: ApplyContext,
  row: Invocation,
  name: EventTopicId,
  request: WaitForEventCommand,
): void {
  const { tables } = context;
  const { completionId } = request;
  const key = topicKey(name);
  const expired =
    request.reportsExpiry === true ? tables.events.expired.get(EXPIRED_EVENT_PREFIX + key) : undefined;
  // An expired event from before the invocation is ignored, because its marker may or may not have been removed.
  if (
    expired === undefined ||
    expired.position <= Math.max(request.after, callEventsStartPosition(row)) ||
    skippedPeriod(periodsOf(row), name.name, expired.position) !== undefined
  )
    return waitAfter(context, row, key, completionId, requestPosition(tables, row, request));
  const failure = expiredEventFailure(name.name, expired.position);
  completeCommand(context, row, MessageType.RequestEventCompletion, completionId, {
    kind: "failure",
    failure,
  });
}

function waitAfter(
  context: ApplyContext,
  row: Invocation,
  key: string,
  completionId: number,
  after: number,
): void {
  const { tables } = context;
  const event = nextEvent(tables, periodsOf(row), key, after);
  if (event !== undefined) return complete(context, row, completionId, event);
  const topic = editTopic(tables, key);
  const waiter = eventWaiterKey(topic, topic.tail);
  tables.events.waiters.insert(waiter, { topic: key, id: row.id, completionId, offset: topic.next }, true);
  topic.tail += 1;
  topic.waiters += 1;
  const operation = { kind: "event", detail: key, since: context.at, timer: waiter } as const;
  row.open.set(completionId, { ...operation, failures: 0, lastFailure: "", nextTryAt: 0 });
}

/** Call after an event was stored. All current waiters of the topic become its recipients. */
export function wakeEventWaiters(context: ApplyContext, key: string): void {
  const topic = context.tables.events.topics.edit(key);
  topic.due = topic.tail;
  if (!topic.isDelivering) deliverDueEvents(context, key);
}

/** Runs one slice of the deliveries of a topic. */
export function deliverDueEvents(context: ApplyContext, key: string): void {
  const { tables } = context;
  const topic = tables.events.topics.edit(key);
  for (let skipped = 0; topic.head < topic.due && topic.waiters > 0 && context.budget > 0; topic.head++) {
    const waiter = eventWaiterKey(topic, topic.head);
    const row = tables.events.waiters.get(waiter);
    if (row !== undefined || ++skipped % BUCKET_SKIPS_PER_WORK_UNIT === 0) spendWorkBudget(context);
    if (row !== undefined) deliver(context, waiter, row);
  }
  if (topic.waiters === 0) topic.head = topic.due = topic.tail;
  const isDelivering = topic.head < topic.due;
  if (isDelivering !== topic.isDelivering) tables.events.editLog().delivering += isDelivering ? 1 : -1;
  topic.isDelivering = isDelivering;
  if (isDelivering) scheduleWorkSlice(context, "event-waiters", key);
}

/** Delivers the accepted events that no slice has brought to an invocation yet, so that its timeout does not overtake them. */
export function deliverAcceptedEvents(context: ApplyContext, id: string): void {
  const { events, invocations } = context.tables;
  if (events.log.delivering === 0) return;
  for (const { kind, timer } of invocations.get(id)?.open.values() ?? []) {
    const waiter = kind === "event" ? events.waiters.get(timer) : undefined;
    if (waiter !== undefined && waiter.offset < (events.topics.get(waiter.topic)?.next ?? 0))
      deliver(context, timer, waiter);
  }
}

/** Removes a waiter, unless it has been delivered. */
export function removeEventWaiter(tables: Tables, key: string): void {
  const waiter = tables.events.waiters.get(key);
  if (waiter === undefined) return;
  tables.events.waiters.delete(key);
  const topic = tables.events.topics.edit(waiter.topic);
  topic.waiters -= 1;
  dropEmptyTopic(tables, waiter.topic, topic);
}

function deliver(
  context: ApplyContext,
  key: string,
  { topic, id, completionId, offset }: EventWaiterRow,
): void {
  const { tables } = context;
  const event = eventAtOffset(tables, tables.events.topics.edit(topic), offset);
  removeEventWaiter(tables, key);
  // The invocation may have completed, with the removal of its waiter left to a later slice.
  if (tables.invocations.get(id)?.open.get(completionId)?.timer !== key) return;
  const row = tables.invocations.edit(id);
  row.open.delete(completionId);
  if (event.isDeleted === true) waitAfter(context, row, topic, completionId, event.position);
  else complete(context, row, completionId, event);
}

function complete(context: ApplyContext, row: Invocation, completionId: number, event: EventRow): void {
  chargeCopyCost(context, event.value);
  const result = { kind: "value", value: encodeReceivedEvent(event) } as const;
  completeCommand(context, row, MessageType.RequestEventCompletion, completionId, result);
}
