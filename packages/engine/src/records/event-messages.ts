/** Applies the messages that carry events between partitions. See `events/event-broadcast.ts`. */
import type { EmitMessage, EventMessage } from "../event-rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { reportEventPressure } from "../rules/events/event-broadcast.ts";
import { deleteEvent, storeEvent } from "../rules/events/event-topics.ts";
import { wakeEventWaiters } from "../rules/journal/event-waits.ts";
import { startCancelSweep } from "../rules/lifecycle/cancel-on-event.ts";
import { advanceCancelClock } from "../rules/partitions/cancel-clock.ts";
import { eventIdKey, topicKey } from "../tables/event-tables.ts";
import { acceptEvent } from "./emit-event.ts";

/** `reservedIds` is a JSON array with the ID that replaces that of each start, or null. */
export function applyEventMessage(context: ApplyContext, message: EventMessage, reservedIds?: string): void {
  const { events } = context.tables;
  if (message.kind === "event-pressure") events.editLog().isBusy = message.isBusy;
  else if (message.kind === "cancel-clock") advanceCancelClock(context.tables, message.clock);
  else if (message.kind === "emit") acceptRemote(context, message, reservedIds);
  else if (message.kind === "delete-events")
    for (const event of message.events) deleteEvent(context.tables, event);
  else {
    const { event, bytes: value, position } = message;
    // The retention of an earlier event with this ID can end later here than in the coordinator.
    if (event.id !== undefined) events.ids.delete(eventIdKey(event, event.id));
    storeEvent(context, { ...event, value }, position);
    startCancelSweep(context, event);
    wakeEventWaiters(context, topicKey(event));
  }
}

function acceptRemote(
  context: ApplyContext,
  { event, bytes: value, starts }: EmitMessage,
  reservedIds = "[]",
): void {
  if (event.id !== undefined && context.tables.events.ids.get(eventIdKey(event, event.id)) !== undefined)
    return;
  const ids = JSON.parse(reservedIds) as ReadonlyArray<string | null>;
  const resolved = starts.map((start, index) => ({ ...start, id: ids[index] ?? start.id }));
  acceptEvent(context, { ...event, value }, resolved);
  reportEventPressure(context);
}
