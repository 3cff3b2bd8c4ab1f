/** Deletes events on an operator's request, and the markers of expired events. */
import type { Outcome } from "../effect.ts";
import type { DeleteEventsRecord, ForgetEventsRecord } from "../record.ts";
import { removeFromBatch } from "../rules/event-starts.ts";
import { deleteEvent } from "../rules/event-topics.ts";
import type { Fold } from "../rules/fold.ts";
import { sendMessage } from "../rules/partition-outbox.ts";
import { refuseBusyPartitions } from "../rules/shared-events.ts";
import { EXPIRED_EVENTS } from "../tables/event-tables.ts";

/** The coordinator sends the deletion after the events, so every partition applies it. */
export function deleteEvents(fold: Fold, record: DeleteEventsRecord): Outcome {
  const { tables } = fold;
  const busy = tables.partitions.placement && refuseBusyPartitions(tables);
  if (busy !== undefined) return { ok: false, ...busy };
  const events = record.events.filter((event) => deleteEvent(tables, event));
  if (events.length > 0)
    for (const to of tables.partitions.others) sendMessage(fold, to, { kind: "delete-events", events });
  let removed = events.length;
  for (const [batch, pointers] of Map.groupBy(record.batched, ([row]) => row)) {
    const positions = new Set(pointers.map(([, position]) => position));
    removed += removeFromBatch(fold, batch, ({ position }) => positions.has(position));
  }
  return { ok: true, detail: { removed, unchanged: removed === 0 } };
}

export function forgetEvents({ tables }: Fold, { events }: ForgetEventsRecord): Outcome {
  const { expired } = tables.events;
  for (const [topic, position] of events)
    if (expired.get(EXPIRED_EVENTS + topic)?.position === position) expired.delete(EXPIRED_EVENTS + topic);
  return { ok: true };
}
