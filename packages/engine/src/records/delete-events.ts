/** Deletes events on an operator's request, and the markers of expired events. */
import type { ApplyOutcome } from "../effect.ts";
import type { DeleteEventsRecord, ForgetEventsRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectBusyPartitions } from "../rules/events/event-broadcast.ts";
import { deleteEvent } from "../rules/events/event-topics.ts";
import { removeFromBatch } from "../rules/lifecycle/start-subscribers.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { EXPIRED_EVENT_PREFIX } from "../tables/event-tables.ts";

/** The coordinator sends the deletion after the events, so every partition applies it. */
export function deleteEvents(context: ApplyContext, record: DeleteEventsRecord): ApplyOutcome {
  const { tables } = context;
  const busy = tables.partitions.placement && rejectBusyPartitions(tables);
  if (busy !== undefined) return { ok: false, ...busy };
  const events = record.events.filter((event) => deleteEvent(tables, event));
  if (events.length > 0)
    for (const to of tables.partitions.others)
      sendToPartition(context, to, { kind: "delete-events", events });
  let removed = events.length;
  for (const [batch, pointers] of Map.groupBy(record.batched, ([row]) => row)) {
    const positions = new Set(pointers.map(([, position]) => position));
    removed += removeFromBatch(context, batch, ({ position }) => positions.has(position));
  }
  return { ok: true, detail: { removed, unchanged: removed === 0 } };
}

export function removeExpiryMarkers({ tables }: ApplyContext, { events }: ForgetEventsRecord): ApplyOutcome {
  const { expired } = tables.events;
  for (const [topic, position] of events)
    if (expired.get(EXPIRED_EVENT_PREFIX + topic)?.position === position)
      expired.delete(EXPIRED_EVENT_PREFIX + topic);
  return { ok: true };
}
