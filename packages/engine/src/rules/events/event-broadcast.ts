/**
 * Shares events among partitions. The coordinator accepts every event and sends it to all other partitions, so all of them
 * store the same events at the same positions.
 */
import type { EventInput } from "../../event-rows.ts";
import { COORDINATOR_ID } from "../../partition-placement.ts";
import type { InvocationExtras } from "../../rows.ts";
import { PENDING_EVENTS_MAX } from "../../settings.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext, Rejection } from "../core/apply-context.ts";
import { chargeCopyCost } from "../core/work-budget.ts";
import { rejectFullOutbox, sendToPartition } from "../partitions/partition-outbox.ts";

/** Call before the subscribers are started, so that no subscriber arrives before its event. */
export function broadcastEvent(
  context: ApplyContext,
  { value: bytes, ...event }: EventInput,
  position: number,
): void {
  for (const to of context.tables.partitions.others) {
    chargeCopyCost(context, bytes);
    sendToPartition(context, to, { kind: "event", event, position, bytes });
  }
}

/** Rejects a new event while an outbox that it would pass through is full. */
export function rejectEventIfOutboxFull(tables: Tables): Rejection | undefined {
  const { partitions, events } = tables;
  if (partitions.isCoordinator) {
    for (const to of partitions.others) {
      const rejection = rejectFullOutbox(tables, to);
      if (rejection !== undefined) return rejection;
    }
    return undefined;
  }
  if (events.log.isBusy !== true) return rejectFullOutbox(tables, COORDINATOR_ID);
  return { code: "overloaded", message: `Partition ${COORDINATOR_ID} has too many undelivered events` };
}

/** The coordinator cannot reject the events of other partitions, so it tells them when to stop sending and when to resume. */
export function reportEventBackpressure(context: ApplyContext): void {
  const { events, partitions } = context.tables;
  if (!partitions.isCoordinator) return;
  const { head, tail, isBusy: wasBusy = false } = events.log;
  const isBusy = tail - head >= PENDING_EVENTS_MAX || rejectEventIfOutboxFull(context.tables) !== undefined;
  if (isBusy === wasBusy) return;
  events.editLog().isBusy = isBusy;
  for (const to of partitions.others) sendToPartition(context, to, { kind: "event-pressure", isBusy });
}

/**
 * Sets `eventsSeen` for a new invocation. The clocks of two partitions can differ, so the creation time does not show which
 * events were sent later. An installation that has never shared an event does not need the field.
 */
export function withSeenEventPosition(
  { events: { log }, partitions }: Tables,
  extras: InvocationExtras | undefined,
): InvocationExtras | undefined {
  if (partitions.placement === undefined) return extras;
  const { eventsSeen = extras?.eventsAfter ?? log.position, ...rest } = extras ?? {};
  if (log.sharedAfter === undefined) return Object.keys(rest).length === 0 ? undefined : rest;
  return { ...rest, eventsSeen: Math.max(log.sharedAfter, Math.min(eventsSeen, log.position)) };
}
