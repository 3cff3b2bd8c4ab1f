/**
 * Warns of a replica's subscribers that the leader lacks. The log cannot distinguish an old replica from the rollback of a release
 * that both added and removed something, whose author expects these subscribers to run.
 */

import { isSameHandler, type Tables } from "@holdfast/engine";

import { toIso } from "../../../base/index.ts";
import type { Definitions } from "./definition-history.ts";

export function skippedSubscriberWarnings(tables: Tables, own: Definitions, now: number): string[] {
  const isSubscribed = (subscriber: string, event: string): boolean =>
    (tables.subscribers.get(event) ?? []).some(({ service, handler }) =>
      isSameHandler(tables.routingFacts.renames, subscriber, `${service}/${handler}`),
    );
  return own
    .filter(({ name }) => tables.retirement(name) === undefined)
    .flatMap(({ name: service, handlers }) =>
      handlers.flatMap(({ name, on = [] }) =>
        on.map((event) => ({ subscriber: `${service}/${name}`, event })),
      ),
    )
    .filter(({ subscriber, event }) => !isSubscribed(subscriber, event))
    .map(
      ({ subscriber, event }) =>
        `The event "${event}" does not start this replica's subscriber ${subscriber}, because the leader has other definitions without it. ` +
        `To restore it, stop the replicas of the other release, and run: holdfast events redeliver ${event} ${subscriber} --after ${toIso(now)}`,
    );
}
