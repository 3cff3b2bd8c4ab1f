/**
 * Counts the events that start no handler because a release removed the last subscriber of their name. An event name that never
 * had a subscriber is not counted, because it may be meant only for waits.
 */
import type { EventCountersRow, OrphanedEventName, RetainedEventRow } from "../../event-rows.ts";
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
  const lost = [...before].filter(([name]) => !tables.subscribers.has(name));
  if (lost.length === 0 && tables.events.log.lostSubscriptions === undefined) return;
  const log = tables.events.editLog();
  const all = (log.lostSubscriptions ??= []);
  for (const each of all) if (tables.subscribers.has(each.name)) each.isCounting = false;
  for (const [name, handlers] of lost) {
    const fields = { subscribers: handlers.map(eventRecipientName), isCounting: true };
    const known = find(log, name);
    if (known === undefined) all.push({ name, missed: 0, since: 0, ...fields });
    else Object.assign(known, fields);
  }
  for (const each of all.filter(({ missed }) => missed === 0).slice(0, -IDLE_NAMES_MAX))
    each.isCounting = false;
  prune(log);
}

/** Call for a new event without recipients. Returns true if it counts as missed. */
export function countMissedEvent({ tables, at }: ApplyContext, name: string): boolean {
  const lost = find(tables.events.log, name)?.isCounting === true && find(tables.events.editLog(), name);
  if (!lost) return false;
  if (lost.missed === 0) lost.since = at;
  lost.missed += 1;
  return true;
}

/**
 * Call when an event has been redelivered to all subscribers, is deleted or expires. If a missed event expires, its name has had no
 * subscriber for a whole retention period, so later events are not counted.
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
