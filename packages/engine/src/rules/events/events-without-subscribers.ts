/**
 * Counts the events that a handler misses because a release removed its subscription. An event name that never had a subscriber is
 * not counted, because it may be meant only for waits. Only a declared rename makes a new subscriber a replacement.
 *
 * An event that started no handler is safe to deliver to any subscriber. Other events are missed only by the removed subscriber,
 * because any other handler may have received them under an undeclared former name.
 */
import { hasRenamedSubscriber } from "@holdfast/protocol";

import type {
  EventCountersRow,
  EventRowStatus,
  OrphanedEventName,
  RetainedEventRow,
} from "../../event-rows.ts";
import type { TriggerStop } from "../../routing-rows.ts";
import type { EventSubscriber } from "../../tables/configuration-indexes.ts";
import { isSameHandler, otherHandlerNames } from "../../tables/service-routing.ts";
import type { Tables } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";

/** The number of event names that are remembered although no event was missed. */
const IDLE_NAMES_MAX = 1_000;
const ADDED_SUBSCRIBERS_MAX = 3;

/** Returns the name under which an event records a recipient. */
export function eventRecipientName({ service, handler }: { service: string; handler: string }): string {
  return `${service}/${handler}`;
}

/** Call after the registered services have changed. */
export function trackLostSubscriptions(tables: Tables, before: Tables["subscribers"]): void {
  if (!tables.hasBehavior("missedEventTracking") || !tables.partitions.isCoordinator) return;
  const gained = (name: string): string[] =>
    difference(tables, tables.subscribers, before, name).map(eventRecipientName);
  const countsDespiteGain = tables.hasBehavior("missedDespiteNewSubscriber");
  const lost = [...before.keys()]
    .map((name) => {
      const removed =
        countsDespiteGain || gained(name).length === 0 ? removedSubscribers(tables, before, name) : [];
      // A stopped subscriber may be independent of the restored one.
      const stopped = difference(tables, before, tables.subscribers, name).filter(
        (each) => findSubscriberStop(tables, name, eventRecipientName(each)) !== undefined,
      );
      return [name, [...removed, ...stopped]] as const;
    })
    .filter(([, handlers]) => handlers.length > 0);
  if (lost.length === 0 && tables.events.log.lostSubscriptions === undefined) return;
  const log = tables.events.editLog();
  const all = (log.lostSubscriptions ??= []);
  const startCounting = (name: string, subscribers: string[], isPartial?: true): void => {
    const known = find(log, name, isPartial && subscribers[0]);
    const fields = { subscribers, isCounting: true, ...(isPartial && { isPartial }) };
    if (known === undefined) all.push({ name, missed: 0, since: 0, ...fields });
    else {
      if (!known.isCounting) delete known.addedSubscribers;
      Object.assign(known, fields);
    }
  };
  const earlier = Map.groupBy(all, (each) => each.name);
  for (const [name, entries] of earlier)
    if (!countsDespiteGain) stopAtAnyGain(entries, gained(name));
    else if (tables.subscribers.has(name))
      for (const each of entries.filter(({ isCounting }) => isCounting)) {
        const absent = each.subscribers.filter((subscriber) => !isSubscribed(tables, name, subscriber));
        each.isCounting = each.isPartial === true && absent.length > 0;
        if (each.isPartial !== true) for (const subscriber of absent) startCounting(name, [subscriber], true);
      }
  for (const [name, handlers] of lost) {
    const removed = handlers.map(eventRecipientName);
    if (tables.subscribers.has(name)) for (const each of removed) startCounting(name, [each], true);
    else startCounting(name, removed);
  }
  if (countsDespiteGain)
    for (const each of all.filter(
      ({ isPartial, isCounting, missed }) => isPartial && isCounting && missed === 0,
    )) {
      // The return of one subscriber does not replace another.
      const returned = new Set(earlier.get(each.name)?.flatMap(({ subscribers }) => subscribers));
      const added = gained(each.name).filter((subscriber) => !returned.has(subscriber));
      if (added.length > 0) each.addedSubscribers = added.slice(0, ADDED_SUBSCRIBERS_MAX);
    }
  for (const each of all.filter(({ missed }) => missed === 0).slice(0, -IDLE_NAMES_MAX))
    each.isCounting = false;
  prune(log);
}

/** The rule before `missedDespiteNewSubscriber`, under which any new subscriber counts as a replacement. */
function stopAtAnyGain(entries: readonly OrphanedEventName[], gained: readonly string[]): void {
  for (const added of gained) {
    const own = entries.filter(({ subscribers }) => subscribers.includes(added));
    for (const each of entries)
      if (each.isPartial !== true || own.length === 0 || own.includes(each)) each.isCounting = false;
  }
}

/** Returns true if the handler subscribes to the event under any of its names. */
function isSubscribed(tables: Tables, name: string, subscriber: string): boolean {
  const [service = "", handler = ""] = subscriber.split("/");
  const isSame = (each: EventSubscriber): boolean =>
    isSameHandler(tables.routingFacts.renames, subscriber, eventRecipientName(each));
  return (
    tables.subscribers.get(name)?.some(isSame) === true || isAbsorbed(tables, { service, handler }, name)
  );
}

function isAbsorbed(
  tables: Tables,
  subscriber: Pick<EventSubscriber, "service" | "handler">,
  name: string,
): boolean {
  const manifests = Array.from(tables.services.values(), ({ manifest }) => manifest);
  return hasRenamedSubscriber(manifests, subscriber, name);
}

/** Returns the stop of a subscription, unless it ended before the event position `since`. */
export function findSubscriberStop(
  tables: Tables,
  name: string,
  subscriber: string,
  since = Infinity,
): TriggerStop | undefined {
  return tables.routingFacts.stopped.find(
    (stop) =>
      (stop.until ?? Infinity) >= since &&
      stop.kind === "event" &&
      stop.name === name &&
      eventRecipientName(stop) === subscriber,
  );
}

/**
 * Omits a handler that still declares the event, because an operator has retired or stopped it. Also omits one that a remaining
 * subscriber has absorbed with `renamedFrom`.
 */
function removedSubscribers(tables: Tables, before: Tables["subscribers"], name: string): EventSubscriber[] {
  const removed = difference(tables, before, tables.subscribers, name);
  if (!tables.hasBehavior("partlyMissedEvents")) return tables.subscribers.has(name) ? [] : removed;
  return removed.filter((each) => {
    if (tables.service(each.service)?.handlers.get(each.handler)?.on?.includes(name) === true) return false;
    return !isAbsorbed(tables, each, name);
  });
}

/** Returns the subscribers of an event name that are in `a` but not in `b`, under any of their names. */
function difference(
  tables: Tables,
  a: Tables["subscribers"],
  b: Tables["subscribers"],
  name: string,
): EventSubscriber[] {
  const others = new Set(b.get(name)?.map(eventRecipientName));
  const renames = tables.hasBehavior("routingFacts") ? tables.routingFacts.renames : [];
  const isInOthers = (subscriber: string): boolean =>
    others.has(subscriber) || otherHandlerNames(renames, subscriber).some((each) => others.has(each));
  return (a.get(name) ?? []).filter((each) => !isInOthers(eventRecipientName(each)));
}

/** Call for each new event. Returns the fields that mark it as missed. */
export function countMissedEvent(
  { tables, at }: ApplyContext,
  name: string,
  recipients: readonly string[],
): EventRowStatus {
  const applies = (lost: OrphanedEventName): boolean =>
    lost.name === name &&
    lost.isCounting &&
    // Another partition may have resolved the recipients before the removal.
    !recipients.some((each) => lost.isPartial !== true || lost.subscribers.includes(each));
  const status: EventRowStatus = {};
  if (tables.events.log.lostSubscriptions?.some(applies) !== true) return status;
  for (const lost of tables.events.editLog().lostSubscriptions?.filter(applies) ?? []) {
    if (lost.missed === 0) lost.since = at;
    lost.missed += 1;
    if (lost.isPartial === true) status.missedBy = [...(status.missedBy ?? []), ...lost.subscribers];
    else status.isMissed = true;
  }
  return status;
}

/** Returns true if a redelivery of missed events to `subscriber` includes this event. */
export function isEventMissedBy(
  tables: Tables,
  event: Readonly<RetainedEventRow>,
  subscriber: string,
): boolean {
  return event.isMissed === true || missedNames(tables, event, subscriber).length > 0;
}

/** Returns the names under which a subscriber is listed in `missedBy`. */
function missedNames(tables: Tables, { missedBy = [] }: EventRowStatus, subscriber: string): string[] {
  return missedBy.filter((each) => isSameHandler(tables.routingFacts.renames, each, subscriber));
}

/** Call after a redelivery. `isComplete` is true if all current subscribers have received the event. */
export function uncountRedeliveredEvent(
  tables: Tables,
  name: string,
  event: RetainedEventRow,
  { subscriber, isComplete }: { readonly subscriber: string; readonly isComplete: boolean },
): void {
  for (const each of missedNames(tables, event, subscriber)) uncount(tables, name, event, each);
  if (isComplete && event.isMissed === true) uncount(tables, name, event, undefined);
}

/**
 * Call when an event is deleted or expires. If a missed event expires, the removal has lasted for a whole retention period, so
 * later events are not counted.
 */
export function uncountMissedEvent(
  tables: Tables,
  name: string,
  event: RetainedEventRow,
  hasExpired = false,
): void {
  for (const each of event.missedBy ?? []) uncount(tables, name, event, each, hasExpired);
  if (event.isMissed === true) uncount(tables, name, event, undefined, hasExpired);
}

function uncount(
  tables: Tables,
  name: string,
  event: RetainedEventRow,
  subscriber: string | undefined,
  hasExpired = false,
): void {
  const others = event.missedBy?.filter((each) => each !== subscriber) ?? [];
  if (subscriber === undefined) delete event.isMissed;
  else if (others.length > 0) event.missedBy = others;
  else delete event.missedBy;
  const log = tables.events.editLog();
  const lost = find(log, name, subscriber);
  if (lost === undefined) return;
  lost.missed -= 1;
  if (hasExpired) lost.isCounting = false;
  prune(log);
}

/** Returns the partial entry of `subscriber`. Without one, returns the entry for the events that started no handler. */
function find(
  log: EventCountersRow,
  name: string,
  subscriber: string | undefined,
): OrphanedEventName | undefined {
  return log.lostSubscriptions?.find(
    (each) => each.name === name && (each.isPartial && each.subscribers[0]) === subscriber,
  );
}

function prune(log: EventCountersRow): void {
  const needed = log.lostSubscriptions?.filter(({ missed, isCounting }) => missed > 0 || isCounting) ?? [];
  if (needed.length > 0) log.lostSubscriptions = needed;
  else delete log.lostSubscriptions;
}
