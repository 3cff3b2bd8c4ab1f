/** Deletes and redelivers retained events at an operator's request, and removes the markers of expired events. */
import type { ApplyOutcome } from "../effect.ts";
import type { RetainedEventRow } from "../event-rows.ts";
import type { DeleteEventsRecord, DropEventMarkersRecord, RedeliverEventRecord } from "../log-record.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rejectRecord, NO_OP_RESULT } from "../rules/core/rejections.ts";
import { rejectEventIfOutboxFull } from "../rules/events/event-broadcast.ts";
import { deleteEvent, editEvent } from "../rules/events/event-topics.ts";
import { eventRecipientName, uncountRedeliveredEvent } from "../rules/events/events-without-subscribers.ts";
import { queueSubscriberStarts, removeFromEventBatch } from "../rules/lifecycle/start-subscribers.ts";
import { sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { EXPIRED_EVENT_PREFIX, splitTopicKey } from "../tables/event-tables.ts";
import { otherHandlerNames } from "../tables/service-routing.ts";
import type { Tables } from "../tables/tables.ts";
import { planEventDelivery } from "./emit-event.ts";

/** The coordinator sends the deletion after the events, so every partition applies it. */
export function applyDeleteEvents(context: ApplyContext, record: DeleteEventsRecord): ApplyOutcome {
  const { tables } = context;
  const busy = tables.partitions.placement && rejectEventIfOutboxFull(tables);
  if (busy !== undefined) return { ok: false, ...busy };
  const events = record.events.filter((event) => deleteEvent(tables, event));
  if (events.length > 0)
    for (const to of tables.partitions.others)
      sendToPartition(context, to, { kind: "delete-events", events });
  let removed = events.length;
  for (const [batch, pointers] of Map.groupBy(record.batched, ([row]) => row)) {
    const positions = new Set(pointers.map(([, position]) => position));
    removed += removeFromEventBatch(context, batch, ({ position }) => positions.has(position));
  }
  return { ok: true, detail: { removed, unchanged: removed === 0 } };
}

export function dropExpiredEventMarkers(
  { tables }: ApplyContext,
  { events }: DropEventMarkersRecord,
): ApplyOutcome {
  const { expired } = tables.events;
  for (const [topic, position] of events)
    if (expired.get(EXPIRED_EVENT_PREFIX + topic)?.position === position)
      expired.delete(EXPIRED_EVENT_PREFIX + topic);
  return { ok: true };
}

/** Delivers a retained event to one subscriber. The event records the delivery, so a repeated request starts nothing. */
export function redeliverEvent(
  context: ApplyContext,
  { event, recipient, again }: RedeliverEventRecord,
): ApplyOutcome {
  const { tables } = context;
  const row = editEvent(tables, event);
  const topic = splitTopicKey(event[0]);
  const subscriber = eventRecipientName(recipient);
  if (row === undefined || (!again && hasReceivedEvent(tables, topic.name, row, subscriber) !== false))
    return NO_OP_RESULT;
  const { position, id, value } = row;
  const plan = planEventDelivery(context, { ...topic, value }, [recipient]);
  if ("code" in plan) return { ok: false, ...plan };
  if (plan.starts.length === 0)
    return rejectRecord("request-invalid", `${subscriber} does not subscribe to ${topic.name}`);
  if (hasReceivedEvent(tables, topic.name, row, subscriber) !== true)
    row.recipients = [...(row.recipients ?? [UNKNOWN]), subscriber];
  const isComplete = (tables.subscribers.get(topic.name) ?? [])
    .filter(({ kind }) => kind === "plain" || topic.key !== "")
    .every((each) => hasReceivedEvent(tables, topic.name, row, eventRecipientName(each)) === true);
  uncountRedeliveredEvent(tables, topic.name, row, { subscriber, isComplete });
  queueSubscriberStarts(context, {
    position,
    id,
    value,
    name: topic.name,
    key: topic.key,
    starts: [...plan.starts],
  });
  return { ok: true };
}

/** Stands for the original recipients of an event that an earlier edition accepted. */
const UNKNOWN = "?";

/** Returns undefined if the event was accepted before its recipients were recorded. */
export function hasReceivedEvent(
  tables: Tables,
  eventName: string,
  { recipients = [UNKNOWN], position }: Readonly<RetainedEventRow>,
  subscriber: string,
): boolean | undefined {
  // Earlier editions store no renames, and know only those that the current code declares.
  const otherNames = [
    ...otherHandlerNames(tables.routingFacts.renames, subscriber, position),
    ...findFormerNames(tables, subscriber),
    ...findSubstitutes(tables, eventName, subscriber, position),
  ];
  // After a rollback, the subscriber is a former name of the recipient.
  const isSubscriber = (name: string): boolean =>
    name === subscriber || otherNames.includes(name) || findFormerNames(tables, name).includes(subscriber);
  return recipients.some(isSubscriber) || (recipients.includes(UNKNOWN) ? undefined : false);
}

/** Returns the handlers that may have done the subscriber's work for the event at `position`, according to a stop. */
function findSubstitutes(
  tables: Tables,
  eventName: string,
  subscriber: string,
  position: number,
): readonly string[] {
  return tables.routingFacts.stopped
    .filter(({ kind, name, until = Infinity }) => kind === "event" && name === eventName && position <= until)
    .map((stop) => [stop, stop.duplicateOf].map(eventRecipientName))
    .filter((pair) => pair.includes(subscriber))
    .flat();
}

function findFormerNames(tables: Tables, name: string): readonly string[] {
  const [service = "", handler = ""] = name.split("/");
  return tables.service(service)?.handlers.get(handler)?.renamedFrom ?? [];
}

/** Returns the handlers that an event was delivered to, or undefined if they are not all known. */
export function knownEventRecipients({
  recipients,
}: Readonly<RetainedEventRow>): readonly string[] | undefined {
  return recipients?.includes(UNKNOWN) === false ? recipients : undefined;
}
