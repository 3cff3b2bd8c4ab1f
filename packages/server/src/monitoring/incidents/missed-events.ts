/** Finds the events that started no handler because a release had removed their last subscriber. */

import type { OrphanedEventName, Tables } from "@holdfast/engine";
import { countNoun, formatIncidentTime } from "@holdfast/protocol";

import { consoleHref, shortenText, type Finding } from "./finding.ts";
import { suggestPage } from "./suggested-actions.ts";

const SUBSCRIBERS_MAX = 3;

export function findUnsubscribedEvents(tables: Tables): Finding[] {
  // After partitions are added, each has a copy of the counts, which only the coordinator updates.
  const lost = tables.partitions.isCoordinator ? tables.events.log.lostSubscriptions : undefined;
  return (lost ?? []).filter(({ missed }) => missed > 0).map((each) => findingOf(tables, each));
}

function findingOf(tables: Tables, { name, subscribers, missed, since }: OrphanedEventName): Finding {
  const current = (tables.subscribers.get(name) ?? []).map(({ service, handler }) => `${service}/${handler}`);
  const page = consoleHref(["events"], { name, missed: "true" });
  const redeliveries = current.slice(0, SUBSCRIBERS_MAX).map((subscriber) => ({
    ...suggestPage(
      `Deliver the events to ${subscriber}`,
      page,
      "events",
      "redeliver",
      name,
      subscriber,
      "--missed",
    ),
    caution: "The handler runs for each event. Check that the work was not done in another way.",
  }));
  return {
    identity: `missed-events ${name}`,
    kind: "missed-events",
    severity: "ticket",
    since,
    title:
      current.length === 0
        ? `The event ${name} has been arriving without a subscriber since ${formatIncidentTime(since)}`
        : `Events named ${name} arrived without a subscriber, and have not been redelivered`,
    impact: `${countNoun(missed, "event")} started no handler`,
    cause: shortenText(
      `A release removed the ${subscribers.length === 1 ? "subscription" : "subscriptions"} of ${subscribers.join(", ")}`,
    ),
    outlook:
      current.length === 0
        ? "The senders received no error. Register a subscriber, and redeliver the events before they expire. If the removal was intended, acknowledge this incident"
        : "New events are delivered again. Redeliver the missed events before they expire",
    calls: missed,
    tags: [],
    page,
    actions: [...redeliveries, suggestPage("List the events", page, "events", "list", name, "--missed")],
  };
}
