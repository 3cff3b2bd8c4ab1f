/** Checks that every accepted event will reach its waiters and subscribers, and will be removed when its retention ends. */
import type { EventWaiterRow, TopicRow } from "../event-rows.ts";
import {
  CANCEL_ON_LINK_PREFIX,
  cancelOnLinkKey,
  cancelOnTopics,
  splitCancelOnLinkKey,
} from "../tables/cancel-on-index.ts";
import { eventIdKey, eventRowKey, pendingEventKey, splitTopicKey } from "../tables/event-tables.ts";
import { scanPrefix } from "../tables/table.ts";
import type { Tables } from "../tables/tables.ts";
import type { RowTimerCountChecker } from "./check-continuation-timers.ts";

type Report = (subject: string, problem: string | undefined) => void;

const LOG = "the event log";

export function checkEventTables(tables: Tables, timers: RowTimerCountChecker, report: Report): void {
  const { events } = tables;
  const waiters = new Map<string, number>();
  for (const [key, waiter] of scanPrefix(events.waiters, "event-waiters")) {
    waiters.set(waiter.topic, (waiters.get(waiter.topic) ?? 0) + 1);
    report(key, checkWaiter(tables, key, waiter));
  }
  const found = { delivering: 0, events: 0, ids: 0 };
  for (const [key, topic] of scanPrefix(events.topics, "topics")) {
    report(key, timers.claim("event", key, topic.next - topic.first));
    report(key, timers.claim("event-waiters", key, topic.isDelivering ? 1 : 0));
    report(key, checkTopic(topic, waiters.get(key) ?? 0));
    if (topic.isDelivering) found.delivering += 1;
    for (let offset = topic.first; offset < topic.next; offset++) {
      const event = events.events.get(eventRowKey(topic, offset));
      if (event === undefined) report(key, `has no event at offset ${offset}`);
      else found.events += 1;
      if (event !== undefined && events.ids.get(eventIdKey(splitTopicKey(key), event.id)) === event.position)
        found.ids += 1;
    }
  }
  report(LOG, mismatch("topics with pending deliveries", found.delivering, events.log.delivering));
  report(LOG, mismatch("events", count(scanPrefix(events.events, "events")), found.events));
  report(LOG, mismatch("event IDs", count(scanPrefix(events.ids, "event-ids")), found.ids));
  checkStarts(tables, timers, report);
  checkCancelLists(tables, timers, report);
}

function checkCancelLists(
  { events, invocations }: Tables,
  timers: RowTimerCountChecker,
  report: Report,
): void {
  let sweeps = 0;
  for (const [key, { next, sweep }] of scanPrefix(events.cancelLinks, CANCEL_ON_LINK_PREFIX)) {
    const { topic, id } = splitCancelOnLinkKey(key);
    if (events.cancelLinks.get(cancelOnLinkKey(topic, next))?.previous !== id)
      report(key, "is not linked to the next entry of its list");
    if (id !== "") {
      const row = invocations.get(id);
      if (row === undefined || row.status === "completed" || !cancelOnTopics(row).includes(topic))
        report(key, "belongs to no in-flight invocation with that key");
    } else if (sweep !== undefined) {
      sweeps += 1;
      report(key, timers.claim("event-cancels", topic, 1));
    } else if (next === "") report(key, "is empty, so it would never be removed");
  }
  report(LOG, mismatch("cancellation sweeps", sweeps, events.log.cancelSweeps ?? 0));
}

function checkTopic(
  { first, next, waiters, isDelivering }: Readonly<TopicRow>,
  stored: number,
): string | undefined {
  if (first === next && waiters === 0 && !isDelivering)
    return "has no events and no waiters, so it would never be removed";
  return mismatch("waiters", stored, waiters);
}

function checkWaiter(tables: Tables, key: string, waiter: EventWaiterRow): string | undefined {
  const topic = tables.events.topics.get(waiter.topic);
  if (topic === undefined) return `belongs to ${waiter.topic}, which does not exist`;
  const seq = Number(key.slice(key.lastIndexOf("/") + 1));
  if (seq < topic.head || seq >= topic.tail) return "is outside the queue of its topic";
  if (waiter.offset < topic.first) return "is waiting for an event that was removed";
  if (waiter.offset < topic.next && !(topic.isDelivering && seq < topic.due))
    return "is waiting for an event that has arrived, but no slice would deliver it";
  // A later slice removes the waiters of a completed invocation.
  if (tables.tasks.of(key).length > 0) return undefined;
  const isOpen = tables.invocations.get(waiter.id)?.open.get(waiter.completionId)?.timer === key;
  return isOpen ? undefined : `belongs to a wait of ${waiter.id} that has ended`;
}

function checkStarts(tables: Tables, timers: RowTimerCountChecker, report: Report): void {
  const { log, pending, batches } = tables.events;
  report(LOG, timers.claim("event-starts", "", log.isStarting ? 1 : 0));
  if (log.head < log.tail && !log.isStarting)
    report(LOG, "has pending events, but no slice would start them");
  report(LOG, mismatch("pending events", count(scanPrefix(pending, "pending-events")), log.tail - log.head));
  for (let seq = log.head; seq < log.tail; seq++)
    if ((pending.get(pendingEventKey(seq))?.starts.length ?? 0) === 0)
      report(pendingEventKey(seq), "has no subscriber to start");
  for (const [key, batch] of scanPrefix(batches, "batches")) {
    report(key, timers.claim("batch", key, 1));
    if (tables.timers.get(batch.timer)?.id !== key) report(key, "does not refer to its timer");
    if (batch.events.length === 0) report(key, "has no events");
  }
}

function mismatch(what: string, found: number, expected: number): string | undefined {
  return found === expected ? undefined : `has ${found} ${what}, expected ${expected}`;
}

function count(rows: Iterable<unknown>): number {
  let total = 0;
  for (const _ of rows) total += 1;
  return total;
}
