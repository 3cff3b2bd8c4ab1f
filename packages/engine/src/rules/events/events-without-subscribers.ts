/**
 * Counts the events that a handler misses because a release removed its subscription. An event name that never had a subscriber is
 * not counted, because it may be meant only for waits. Counting stops when the name gains a subscriber, which may be a replacement.
 */
import { hasRenamedSubscriber } from "@holdfast/protocol";

import type { EventCountersRow, OrphanedEventName, RetainedEventRow } from "../../event-rows.ts";
import type { EventSubscriber } from "../../tables/configuration-indexes.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";

/** The number of event names that are remembered although no event was missed. */
const IDLE_NAMES_MAX = 1_000;

/** Returns the name under which an event records a recipient. */
export function eventRecipientName({ service, handler }: { service: string; handler: string }): string {
  return `${service}/${handler}`;
}

/** Call after the registered services have changed. */
export function trackLostSubscriptions(tables: Tables, before: Tables["subscribers"]): void {
  if (!tables.hasBehavior("missedEventTracking") || !tables.partitions.isCoordinator) return;
  const hasGained = (name: string): boolean => difference(tables.subscribers, before, name).length > 0;
  const lost = [...before.keys()]
    .map((name) => [name, removedSubscribers(tables, before, name)] as const)
    .filter(([name, removed]) => removed.length > 0 && !hasGained(name));
  if (lost.length === 0 && tables.events.log.lostSubscriptions === undefined) return;
  const log = tables.events.editLog();
  const all = (log.lostSubscriptions ??= []);
  for (const each of all) if (hasGained(each.name)) each.isCounting = false;
  for (const [name, handlers] of lost) {
    const known = find(log, name);
    const earlier = known?.isCounting === true ? known.subscribers : [];
    const fields = { subscribers: [...earlier, ...handlers.map(eventRecipientName)], isCounting: true };
    if (known === undefined) all.push({ name, missed: 0, since: 0, ...fields });
    else Object.assign(known, fields);
  }
  for (const each of all.filter(({ missed }) => missed === 0).slice(0, -IDLE_NAMES_MAX))
    each.isCounting = false;
  prune(log);
}

/**
 * Omits a handler that still declares the event, because an operator has retired or stopped it. Also omits one that a remaining
 * subscriber has absorbed with `renamedFrom`.
 */
function removedSubscribers(tables: Tables, before: Tables["subscribers"], name: string): EventSubscriber[] {
  const removed = difference(before, tables.subscribers, name);
  if (!tables.hasBehavior("partlyMissedEvents")) return tables.subscribers.has(name) ? [] : removed;
  return removed.filter((each) => {
    if (tables.service(each.service)?.handlers.get(each.handler)?.on?.includes(name) === true) return false;
    const manifests = Array.from(tables.services.values(), ({ manifest }) => manifest);
    return !hasRenamedSubscriber(manifests, each, name);
  });
}

/** Returns the subscribers of an event name that are in `a` but not in `b`. */
function difference(a: Tables["subscribers"], b: Tables["subscribers"], name: string): EventSubscriber[] {
  const others = new Set(b.get(name)?.map(eventRecipientName));
  return (a.get(name) ?? []).filter((each) => !others.has(eventRecipientName(each)));
}

/** Call for each new event. Returns true if it counts as missed. */
export function countMissedEvent(
  { tables, at }: ApplyContext,
  name: string,
  recipients: readonly string[],
): boolean {
  if (recipients.length > 0 && !tables.hasBehavior("partlyMissedEvents")) return false;
  const known = find(tables.events.log, name);
  // Another partition may have resolved the recipients before the removal.
  const isMissed = known?.isCounting === true && known.subscribers.some((each) => !recipients.includes(each));
  const lost = isMissed && find(tables.events.editLog(), name);
  if (!lost) return false;
  const receivedBy = recipients.filter((each) => lost.missed === 0 || lost.receivedBy?.includes(each));
  if (receivedBy.length > 0) lost.receivedBy = receivedBy;
  else delete lost.receivedBy;
  if (lost.missed === 0) lost.since = at;
  lost.missed += 1;
  return true;
}

/**
 * Call when an event has been redelivered to all subscribers, is deleted or expires. If a missed event expires, the removal has
 * lasted for a whole retention period, so later events are not counted.
 */
export function uncountMissedEvent(
  tables: Tables,
  name: string,
  event: RetainedEventRow,
  hasExpired = false,
): void {
  if (event.isMissed !== true) return;
  delete event.isMissed;
  const log = tables.events.editLog();
  const lost = find(log, name);
  if (lost === undefined) return;
  lost.missed -= 1;
  if (hasExpired) lost.isCounting = false;
  prune(log);
}

function find(log: Readonly<EventCountersRow>, name: string): OrphanedEventName | undefined {
  return log.lostSubscriptions?.find((each) => each.name === name);
}

function prune(log: EventCountersRow): void {
  const needed = log.lostSubscriptions?.filter(({ missed, isCounting }) => missed > 0 || isCounting) ?? [];
  if (needed.length > 0) log.lostSubscriptions = needed;
  else delete log.lostSubscriptions;
}
