/** Finds the events that a handler missed because a release had removed its subscription. */

import {
  EVENT_POSITIONS_PER_MS,
  findSubscriberStop,
  isSameHandler,
  type OrphanedEventName,
  type Tables,
  type TriggerStop,
} from "@holdfast/engine";
import { countNoun, formatIncidentTime } from "@holdfast/protocol";

import { consoleHref, formatHandler, shortenText, type Finding } from "./finding.ts";
import { suggestPage } from "./suggested-actions.ts";

const SUBSCRIBERS_MAX = 3;

export function findUnsubscribedEvents(tables: Tables): Finding[] {
  // After partitions are added, each has a copy of the counts, which only the coordinator updates.
  const lost = tables.partitions.isCoordinator ? tables.events.log.lostSubscriptions : undefined;
  const isRetired = (subscriber: string): boolean =>
    tables.retirement(subscriber.split("/")[0] ?? "") !== undefined;
  return (lost ?? [])
    .filter(({ missed, subscribers }) => missed > 0 && !subscribers.every(isRetired))
    .filter((each) => !wasRenamed(tables, each))
    .map((each) => findingOf(tables, each));
}

/** Returns true if a later release has declared that a subscriber which received the events is the removed one. */
function wasRenamed(
  tables: Tables,
  { subscribers: [removed = ""], addedSubscribers = [] }: OrphanedEventName,
): boolean {
  return addedSubscribers.some((added) => isSameHandler(tables.routingFacts.renames, removed, added));
}

/** A single stopped subscriber has probably replaced the restored one. Of several, some probably do other work. */
function isOnlyStop(tables: Tables, stop: TriggerStop): boolean {
  return !tables.routingFacts.stopped.some(
    (other) =>
      other !== stop &&
      other.name === stop.name &&
      formatHandler(other.duplicateOf) === formatHandler(stop.duplicateOf),
  );
}

function findingOf(tables: Tables, lost: OrphanedEventName): Finding {
  const { name, subscribers, missed, since, isPartial, addedSubscribers = [] } = lost;
  const removed = isPartial && subscribers[0];
  const current = (tables.subscribers.get(name) ?? []).map(formatHandler);
  const recipients = current.filter(
    (each) => removed === undefined || isSameHandler(tables.routingFacts.renames, removed, each),
  );
  const stop =
    removed === undefined
      ? undefined
      : findSubscriberStop(tables, name, removed, since * EVENT_POSITIONS_PER_MS);
  // The removal of one of several subscribers is presumed to be intended until it returns. If the added subscribers have
  // left by then, the rollback of an undeclared rename looks the same, so the events may have been handled.
  const mayBeRename = addedSubscribers.length > 0 && !addedSubscribers.some((each) => current.includes(each));
  const isIntended =
    (isPartial === true && recipients.length === 0) ||
    mayBeRename ||
    (stop !== undefined && isOnlyStop(tables, stop));
  const added = shortenText(addedSubscribers.join(", "));
  const substitute = stop && formatHandler(stop.duplicateOf);
  const absent = isPartial ? `the subscriber ${removed}` : "a subscriber";
  const page = consoleHref(["events"], { name, missed: "true" });
  const redeliveries = recipients.slice(0, SUBSCRIBERS_MAX).map((subscriber) => ({
    ...suggestPage(
      `Deliver the events to ${subscriber}`,
      page,
      "events",
      "redeliver",
      name,
      subscriber,
      "--missed",
      ...(stop === undefined ? [] : ["--again"]),
    ),
    caution:
      substitute !== undefined
        ? `${substitute} received these events. If ${subscriber} replaces it, acknowledge this incident instead.`
        : added !== ""
          ? `The handler runs for each event. If ${added} did its work in the meantime, acknowledge this incident instead.`
          : "The handler runs for each event. Check that the work was not done in another way.",
  }));
  return {
    identity: isPartial ? `missed-subscriber ${removed} ${name}` : `missed-events ${name}`,
    kind: "missed-events",
    severity: isIntended ? "note" : "ticket",
    since,
    title:
      recipients.length === 0
        ? `The event ${name} has been arriving without ${absent} since ${formatIncidentTime(since)}`
        : `Events named ${name} arrived without ${absent}, and have not been redelivered`,
    impact: `${countNoun(missed, "event")} ${isPartial ? "did not start that handler" : "started no handler"}`,
    cause: shortenText(
      substitute !== undefined
        ? `${removed} was stopped, because it may duplicate ${substitute}`
        : `A release removed the ${subscribers.length === 1 ? "subscription" : "subscriptions"} of ${subscribers.join(", ")}${added && `, and ${added} subscribed`}`,
    ),
    outlook:
      substitute !== undefined
        ? `If both handlers do the same work, acknowledge this incident. Otherwise, redeliver the events when ${removed} runs again`
        : added !== ""
          ? `If ${added} did the same work, acknowledge this incident. Otherwise, redeliver the events to ${removed} before they expire`
          : recipients.length === 0
            ? "The senders received no error. Register a subscriber, and redeliver the events before they expire. If the removal was intended, acknowledge this incident"
            : "New events are delivered again. Redeliver the missed events before they expire",
    calls: missed,
    tags: [],
    page,
    actions: [...redeliveries, suggestPage("List the events", page, "events", "list", name, "--missed")],
  };
}
