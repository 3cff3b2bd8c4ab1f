/**
 * Starts the handlers that subscribe to events. Events wait in one queue, so every handler and key receives them in the order
 * in which they were accepted. A start leaves the queue in the record that creates its invocation or adds it to a batch.
 */
import {
  encodeMessage,
  EVENTS_HEADER,
  encodeEventBatch,
  MessageType,
  type EventMetadata,
} from "@holdfast/protocol";

import { must } from "../../assert.ts";
import type { CancelOnFilter } from "../../cancel-on-key.ts";
import type { SubscriberEvent, PendingEventRow, SubscriberCall, EventTopicId } from "../../event-rows.ts";
import { hashText } from "../../hash.ts";
import type { HandlerTarget, InvocationOrigin } from "../../rows.ts";
import { EVENT_BATCH_BYTES_MAX } from "../../settings.ts";
import { eventBatchKey, pendingEventKey } from "../../tables/event-tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { causedBy, rootOrigin, withOrigin } from "../core/origins.ts";
import { clearTimer, setTimer, recordTimePlus } from "../core/timers.ts";
import { scheduleWorkSlice, spendWorkBudget, chargeCopyCost } from "../core/work-budget.ts";
import { cancelOnFilterFor, cancellingEvent, cancelOnEventNames } from "../events/cancel-on-filters.ts";
import { reportEventBackpressure } from "../events/event-broadcast.ts";
import { defaultEventId, handlersCancelledBy } from "../events/event-topics.ts";
import { forwardSubmission } from "./new-invocation.ts";
import { submitInvocation, type NewInvocation } from "./submit.ts";

export function queueSubscriberStarts(context: ApplyContext, event: PendingEventRow): void {
  if (event.starts.length === 0) return;
  const { events } = context.tables;
  const log = events.editLog();
  events.pending.insert(pendingEventKey(log.tail), event, true);
  log.tail += 1;
  runStarts(context);
}

/** Runs the timer of the next slice. */
export function continueSubscriberStarts(context: ApplyContext): void {
  context.tables.events.editLog().isStarting = false;
  runStarts(context);
  if (context.tables.events.log.isBusy === true) reportEventBackpressure(context);
}

/** Every record that accepts an event spends its budget here, so the queue also advances between slices. */
function runStarts(context: ApplyContext): void {
  const { events } = context.tables;
  const log = events.editLog();
  while (log.head < log.tail && spendWorkBudget(context)) {
    const key = pendingEventKey(log.head);
    const { starts, ...event } = events.pending.edit(key);
    const start = must(starts.pop(), "start of a pending event");
    if (starts.length === 0) {
      events.pending.delete(key);
      log.head += 1;
    }
    const cancelKey = cancelKeyOfStart(context, start, event);
    if (start.batch === undefined) startHandler(context, start, [event], false, cancelKey);
    else if (
      cancelKey === undefined ||
      cancellingEvent(context.tables, start.target, cancelKey) === undefined
    )
      addToBatch(context, start, event);
  }
  if (log.head === log.tail || log.isStarting) return;
  log.isStarting = true;
  scheduleWorkSlice(context, "event-starts", "");
}

function cancelKeyOfStart(
  { tables }: ApplyContext,
  { target, predecessor, clock }: SubscriberCall,
  event: SubscriberEvent,
): CancelOnFilter | undefined {
  if (cancelOnEventNames(tables, target) === undefined) return undefined;
  // With an inherited cutoff for its own name, the event would cancel the invocation that it starts.
  const inherited = predecessor && {
    ...predecessor,
    events: predecessor.events.filter(({ name }) => name !== event.name),
  };
  const cutoff = { after: event.position, ...(clock && { clock }) };
  return cancelOnFilterFor(tables, target, event.key, cutoff, inherited);
}

/** Removes the events that a `cancelOn` event cancels from the batches that have not started. */
export function cancelBatchedEvents(context: ApplyContext, { name, key, scope }: EventTopicId): void {
  if (key === "") return;
  for (const handler of handlersCancelledBy(context.tables, name) ?? []) {
    const rowKey = eventBatchKey({
      ...handler,
      key: handler.kind === "plain" ? "" : key,
      scope: scope ?? "",
    });
    removeFromEventBatch(context, rowKey, (event) => event.key === key);
  }
}

/** Removes events from an open batch, if it exists, and returns their number. */
export function removeFromEventBatch(
  context: ApplyContext,
  key: string,
  isRemoved: (event: SubscriberEvent) => boolean,
): number {
  const { batches } = context.tables.events;
  const removed = batches.get(key)?.events.filter(isRemoved).length ?? 0;
  if (removed === 0) return 0;
  const batch = batches.edit(key);
  batch.events = batch.events.filter((event) => !isRemoved(event));
  batch.bytes = batch.events.reduce((sum, event) => sum + eventBytes(event), 0);
  if (batch.events.length === 0) {
    clearTimer(context, batch.timer);
    batches.delete(key);
  }
  return removed;
}

function eventBytes({ value, key, id }: SubscriberEvent): number {
  return value.length + key.length + id.length;
}

function addToBatch(
  context: ApplyContext,
  { id, target, batch: rule }: SubscriberCall,
  event: SubscriberEvent,
): void {
  const { batches } = context.tables.events;
  const { size, withinMs } = must(rule, "batch rule");
  const key = eventBatchKey(target);
  const bytes = eventBytes(event);
  // A release may have lowered the size since the batch was opened.
  const open = batches.get(key);
  if (open !== undefined && (open.bytes + bytes > EVENT_BATCH_BYTES_MAX || open.events.length >= size))
    startEventBatch(context, key);
  if (batches.get(key) === undefined) {
    const timer = setTimer(context, recordTimePlus(context, withinMs), "batch", key);
    batches.insert(key, { id, target, timer, bytes: 0, events: [] });
  }
  const batch = batches.edit(key);
  batch.events.push(event);
  batch.bytes += bytes;
  if (batch.events.length >= size) startEventBatch(context, key);
}

export function startEventBatch(context: ApplyContext, key: string): void {
  const { batches } = context.tables.events;
  const batch = must(batches.get(key), key);
  batches.delete(key);
  if (context.tables.timers.get(batch.timer) !== undefined) clearTimer(context, batch.timer);
  // A batch with several keys has no cancel key, because its cancellation would lose the events of the other keys.
  const first = batch.events[0]?.key;
  const common = batch.events.every((event) => event.key === first) ? first : undefined;
  // The clock is omitted, because it can cover an event that was sent after those of the batch.
  const cutoff = { after: context.tables.events.log.position };
  const cancelKey = cancelOnFilterFor(context.tables, batch.target, common, cutoff);
  startHandler(context, batch, batch.events, true, cancelKey);
}

function startHandler(
  context: ApplyContext,
  { id, target, origin }: SubscriberCall,
  events: readonly SubscriberEvent[],
  isBatch: boolean,
  cancelKey: CancelOnFilter | undefined,
): void {
  const last = must(events.at(-1), "event to deliver");
  const input = encodeSubscriberInput(events, isBatch, (value) => chargeCopyCost(context, value));
  const submission: NewInvocation = {
    id,
    target,
    input,
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "event", id: `${last.name} ${last.id}` },
    extras: withOrigin(context.tables, { eventsAfter: last.position, ...(cancelKey && { cancelKey }) }, () =>
      isBatch ? batchOrigin(context, id, target, events) : eventOrigin(id, target, last, origin),
    ),
  };
  if (!forwardSubmission(context, submission)) submitInvocation(context, submission);
}

function hasOwnId({ id, position }: SubscriberEvent): boolean {
  return id !== defaultEventId(position);
}

function eventOrigin(
  subscriberId: string,
  { scope = "" }: HandlerTarget,
  event: SubscriberEvent,
  sender: InvocationOrigin | undefined,
): InvocationOrigin {
  return hasOwnId(event)
    ? causedBy(sender, rootOrigin("event", scope, event.name, event.key, event.id))
    : (sender ?? { id: subscriberId, context: "" });
}

/**
 * After a restore, an event can be in another batch, so all batches of a handler have one origin. Equal payloads do not make two
 * batches equal, so the context names their events. If one of them has no ID of its own, the context is unique.
 */
function batchOrigin(
  { at }: ApplyContext,
  batchId: string,
  target: HandlerTarget,
  events: readonly SubscriberEvent[],
): InvocationOrigin {
  const context = events.every(hasOwnId)
    ? String(hashText(JSON.stringify(events.map(({ name, key, id }) => [name, key, id]))))
    : `${batchId} ${at}`;
  return { ...rootOrigin("batch", eventBatchKey(target)), context };
}

/** Encodes the input of the invocation that the events start. `onValue` receives the payload that is copied into it. */
export function encodeSubscriberInput(
  events: readonly SubscriberEvent[],
  isBatch: boolean,
  onValue?: (value: Uint8Array) => void,
): Uint8Array {
  const described = events.map(({ name, key, id, value }): EventMetadata =>
    isBatch ? [name, key, id, value.length] : [name, key, id],
  );
  const value = isBatch
    ? encodeEventBatch(events.map((event) => event.value))
    : must(events.at(-1), "event").value;
  onValue?.(value);
  return encodeEventInputCommand(described, value);
}

export function encodeEventInputCommand(events: readonly unknown[], value: Uint8Array): Uint8Array {
  const headers = [[EVENTS_HEADER, JSON.stringify(events)] as const];
  return encodeMessage({ type: MessageType.Input, headers, value });
}
