/**
 * Accepts an event. One record stores the event and fixes its recipients: the subscribed handlers, and the invocations that
 * are waiting. Delivery may continue in slices, and nothing that happens later can reject it.
 */
import { eventProblem, flowOf, flowProblem, hasRenamedSubscriber } from "@holdfast/protocol";

import type { Outcome } from "../effect.ts";
import type { EventStatus, NewEvent, Recipient, Start } from "../event-rows.ts";
import { PENDING_EVENTS_MAX } from "../limits.ts";
import { COORDINATOR } from "../placement.ts";
import type { EmitEventRecord } from "../record.ts";
import { startCancelSweep } from "../rules/cancel-on.ts";
import { cancelBatchedEvents, queueStarts } from "../rules/event-starts.ts";
import { storeEvent } from "../rules/event-topics.ts";
import { wakeWaiters } from "../rules/event-waits.ts";
import type { Fold, Refusal } from "../rules/fold.ts";
import { countMissed, recipientName } from "../rules/lost-subscriptions.ts";
import { runOf } from "../rules/promises.ts";
import { broadcastEvent, refuseBusyPartitions } from "../rules/shared-events.ts";
import { isRefusal, refuseFullInbox, resolveTarget } from "../rules/submit.ts";
import { eventIdKey, topicKey } from "../tables/event-tables.ts";

type Plan = { readonly isDuplicate: boolean; readonly starts: readonly Start[] };

export function emitEvent(fold: Fold, { event, recipients }: EmitEventRecord): Outcome {
  // The server forwards such requests, so this is a safeguard.
  if (!fold.tables.partitions.isCoordinator)
    return { ok: false, code: "internal-error", message: `Only partition ${COORDINATOR} accepts events` };
  const plan = planEvent(fold, event, recipients);
  if ("code" in plan) return { ok: false, ...plan };
  if (plan.isDuplicate) return { ok: true, detail: { id: event.id ?? "", existed: true } };
  const id = acceptEvent(fold, event, plan.starts);
  const started = plan.starts.map(({ id: planned, target, batch }) => ({
    service: target.service,
    handler: target.handler,
    id:
      batch === undefined
        ? ((target.kind === "run" ? runOf(fold.tables, target)?.id : undefined) ?? planned)
        : "",
  }));
  return { ok: true, detail: { id, existed: false, started } };
}

/** Validates an event and resolves its subscribers. Changes nothing. `sender` is the id of the sending invocation, if any. */
export function planEvent(
  fold: Fold,
  event: NewEvent,
  recipients: readonly Recipient[],
  sender?: string,
): Plan | Refusal {
  const { ids, log } = fold.tables.events;
  const problem = eventProblem(event, event.value.length) ?? flowProblem(flowOf(event));
  if (problem !== undefined) return { code: "event-invalid", message: problem };
  if (event.id !== undefined && ids.get(eventIdKey(event, event.id)) !== undefined)
    return { isDuplicate: true, starts: [] };
  if (recipients.length > 0 && log.tail - log.head >= PENDING_EVENTS_MAX)
    return {
      code: "overloaded",
      message: `${PENDING_EVENTS_MAX} events are waiting to start their handlers`,
    };
  const busy = fold.tables.partitions.placement && refuseBusyPartitions(fold.tables);
  if (busy !== undefined) return busy;
  const source = { kind: sender === undefined ? "event" : "invocation", id: sender ?? "" } as const;
  const starts: Start[] = [];
  for (const { service, handler, id } of recipients) {
    // A deployment may have been registered since the proposer listed the recipients.
    const manifest = fold.tables.service(service)?.handlers.get(handler);
    if (manifest === undefined) continue;
    if (manifest.on?.includes(event.name) !== true && !wasRenamed(fold, { service, handler }, event.name))
      continue;
    const isKeyed = manifest.kind !== "plain";
    if (isKeyed && event.key === "") {
      const message = `The event "${event.name}" needs a key, because ${service}/${handler} subscribes to it`;
      return { code: "event-invalid", message };
    }
    const target = resolveTarget(fold, service, handler, isKeyed ? event.key : "", flowOf(event));
    if (isRefusal(target)) return target;
    const refusal = refuseFullInbox(fold, { target, source });
    if (refusal !== undefined) return refusal;
    starts.push(manifest.batch === undefined ? { id, target } : { id, target, batch: manifest.batch });
  }
  return { isDuplicate: false, starts };
}

/** The former name of a subscriber runs the same code, so it takes an event whose recipients were listed before the rename. */
function wasRenamed({ tables }: Fold, recipient: Omit<Recipient, "id">, event: string): boolean {
  return hasRenamedSubscriber(
    Array.from(tables.services.values(), ({ manifest }) => manifest),
    recipient,
    event,
  );
}

/** Stores an event that `planEvent` has accepted, and begins to deliver it. Returns the event's ID. */
export function acceptEvent(fold: Fold, event: NewEvent, starts: readonly Start[]): string {
  const stored = storeEvent(fold, event, undefined, statusOf(fold, event, starts));
  if (fold.tables.partitions.placement !== undefined) broadcastEvent(fold, event, stored.position);
  fold.watcher?.eventAccepted?.(event);
  cancelBatchedEvents(fold, event);
  startCancelSweep(fold, event);
  queueStarts(fold, { ...stored, name: event.name, key: event.key, starts: starts.toReversed() });
  wakeWaiters(fold, topicKey(event));
  return stored.id;
}

function statusOf(fold: Fold, { name }: NewEvent, starts: readonly Start[]): EventStatus {
  if (!fold.tables.hasBehavior("missedEventTracking")) return {};
  const recipients = starts.map(({ target }) => recipientName(target));
  return starts.length === 0 && countMissed(fold, name) ? { recipients, isMissed: true } : { recipients };
}
