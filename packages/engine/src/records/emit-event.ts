/**
 * Accepts an event. One record stores the event and fixes its recipients: the subscribed handlers, and the invocations that
 * are waiting. Delivery may continue in slices, and nothing that happens later can reject it.
 */
import {
  eventValidationError,
  pickFlowControl,
  scopeLimitKeyProblem,
  hasRenamedSubscriber,
} from "@holdfast/protocol";

import type { ApplyOutcome } from "../effect.ts";
import type { EventRowStatus, EventInput, EventRecipient, SubscriberCall } from "../event-rows.ts";
import type { EmitEventRecord } from "../log-record.ts";
import { COORDINATOR_ID } from "../partition-placement.ts";
import type { ApplyContext, Rejection } from "../rules/core/apply-context.ts";
import { rejectRecord } from "../rules/core/rejections.ts";
import { broadcastEvent, rejectEventIfOutboxFull } from "../rules/events/event-broadcast.ts";
import { storeEvent } from "../rules/events/event-topics.ts";
import { countMissedEvent, eventRecipientName } from "../rules/events/events-without-subscribers.ts";
import { latestWorkflowRun } from "../rules/journal/durable-promises.ts";
import { wakeEventWaiters } from "../rules/journal/event-waits.ts";
import { startCancelOnEventSweep } from "../rules/lifecycle/cancel-on-event.ts";
import { cancelBatchedEvents, queueSubscriberStarts } from "../rules/lifecycle/start-subscribers.ts";
import { isRejection, rejectFullInbox, resolveTarget } from "../rules/lifecycle/submit.ts";
import { PENDING_EVENTS_MAX } from "../settings.ts";
import { eventIdKey, topicKey } from "../tables/event-tables.ts";

type Plan = { readonly isDuplicate: boolean; readonly starts: readonly SubscriberCall[] };

export function applyEmitRecord(context: ApplyContext, { event, recipients }: EmitEventRecord): ApplyOutcome {
  // The server forwards such requests, so this is a safeguard.
  if (!context.tables.partitions.isCoordinator)
    return rejectRecord("internal-error", `Only partition ${COORDINATOR_ID} accepts events`);
  const plan = planEventDelivery(context, event, recipients);
  if ("code" in plan) return { ok: false, ...plan };
  if (plan.isDuplicate) return { ok: true, detail: { id: event.id ?? "", existed: true } };
  const id = acceptEvent(context, event, plan.starts);
  const started = plan.starts.map(({ id: planned, target, batch }) => ({
    service: target.service,
    handler: target.handler,
    id:
      batch === undefined
        ? ((target.kind === "run" ? latestWorkflowRun(context.tables, target)?.id : undefined) ?? planned)
        : "",
  }));
  return { ok: true, detail: { id, existed: false, started } };
}

/** Validates an event and resolves its subscribers. Changes nothing. `sender` is the id of the sending invocation, if any. */
export function planEventDelivery(
  context: ApplyContext,
  event: EventInput,
  recipients: readonly EventRecipient[],
  sender?: string,
): Plan | Rejection {
  const { ids, log } = context.tables.events;
  const problem =
    eventValidationError(event, event.value.length) ?? scopeLimitKeyProblem(pickFlowControl(event));
  if (problem !== undefined) return { code: "event-invalid", message: problem };
  if (event.id !== undefined && ids.get(eventIdKey(event, event.id)) !== undefined)
    return { isDuplicate: true, starts: [] };
  if (recipients.length > 0 && log.tail - log.head >= PENDING_EVENTS_MAX)
    return {
      code: "overloaded",
      message: `${PENDING_EVENTS_MAX} events are waiting to start their handlers`,
    };
  const busy = context.tables.partitions.placement && rejectEventIfOutboxFull(context.tables);
  if (busy !== undefined) return busy;
  const source = { kind: sender === undefined ? "event" : "invocation", id: sender ?? "" } as const;
  const starts: SubscriberCall[] = [];
  for (const { service, handler, id } of recipients) {
    // A deployment may have been registered since the proposer listed the recipients.
    // A trigger that has stopped since then still takes the event, because the list lacks the handler that replaces it.
    const route = context.tables.service(service);
    const manifest = route?.handlers.get(handler);
    if (manifest === undefined || route?.retiredAt !== undefined) continue;
    if (manifest.on?.includes(event.name) !== true && !wasRenamed(context, { service, handler }, event.name))
      continue;
    const isKeyed = manifest.kind !== "plain";
    if (isKeyed && event.key === "") {
      const message = `The event "${event.name}" needs a key, because ${service}/${handler} subscribes to it`;
      return { code: "event-invalid", message };
    }
    const target = resolveTarget(context, service, handler, isKeyed ? event.key : "", pickFlowControl(event));
    if (isRejection(target)) return target;
    const rejection = rejectFullInbox(context, { target, source });
    if (rejection !== undefined) return rejection;
    starts.push(manifest.batch === undefined ? { id, target } : { id, target, batch: manifest.batch });
  }
  return { isDuplicate: false, starts };
}

/** The former name of a subscriber runs the same code, so it takes an event whose recipients were listed before the rename. */
function wasRenamed({ tables }: ApplyContext, recipient: Omit<EventRecipient, "id">, event: string): boolean {
  return hasRenamedSubscriber(
    Array.from(tables.services.values(), ({ manifest }) => manifest),
    recipient,
    event,
  );
}

/** Stores an event that `planEventDelivery` has accepted, and begins to deliver it. Returns the event's ID. */
export function acceptEvent(
  context: ApplyContext,
  event: EventInput,
  starts: readonly SubscriberCall[],
): string {
  const stored = storeEvent(context, event, undefined, eventStatus(context, event, starts));
  if (context.tables.partitions.placement !== undefined) broadcastEvent(context, event, stored.position);
  context.watcher?.eventAccepted?.(event);
  cancelBatchedEvents(context, event);
  startCancelOnEventSweep(context, event);
  queueSubscriberStarts(context, {
    ...stored,
    name: event.name,
    key: event.key,
    starts: starts.toReversed(),
  });
  wakeEventWaiters(context, topicKey(event));
  return stored.id;
}

function eventStatus(
  context: ApplyContext,
  { name }: EventInput,
  starts: readonly SubscriberCall[],
): EventRowStatus {
  if (!context.tables.hasBehavior("missedEventTracking")) return {};
  const recipients = starts.map(({ target }) => eventRecipientName(target));
  return { recipients, ...countMissedEvent(context, name, recipients) };
}
