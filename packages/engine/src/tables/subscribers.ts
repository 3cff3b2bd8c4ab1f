/** Indexes the handlers that subscribe to events. */
import { dedupeRenamed, type ServiceManifest } from "@holdfast/protocol";

import type { HandlerTarget } from "../rows.ts";
import { compareCodeUnits } from "./key-order.ts";

export type Subscriber = Pick<HandlerTarget, "service" | "handler" | "kind">;

/** Returns the handlers that have the option, by event name. The order does not depend on how the deployments were loaded. */
export function indexSubscribers(
  services: readonly ServiceManifest[],
  option: "on" | "cancelOn",
): Map<string, Subscriber[]> {
  const byEvent = new Map<string, Subscriber[]>();
  for (const { name: service, handlers } of services.toSorted((a, b) => compareCodeUnits(a.name, b.name))) {
    for (const { name: handler, kind, [option]: events = [] } of handlers) {
      for (const event of new Set(events)) {
        if (!byEvent.has(event)) byEvent.set(event, []);
        byEvent.get(event)?.push({ service, handler, kind });
      }
    }
  }
  return option === "on" ? withoutRenamedTwice(byEvent, services) : byEvent;
}

/** After a rollback, a handler can subscribe under both its former and its new name. Only the former name is kept. */
function withoutRenamedTwice(
  byEvent: Map<string, Subscriber[]>,
  services: readonly ServiceManifest[],
): Map<string, Subscriber[]> {
  const formerNames = new Map<string, readonly string[]>();
  for (const { name: service, handlers } of services)
    for (const { name, renamedFrom } of handlers)
      if (renamedFrom !== undefined) formerNames.set(`${service}/${name}`, renamedFrom);
  if (formerNames.size === 0) return byEvent;
  for (const [event, subscribers] of byEvent) {
    const named = subscribers.map((subscriber) => {
      const name = `${subscriber.service}/${subscriber.handler}`;
      return { subscriber, name, formerNames: formerNames.get(name) ?? [] };
    });
    const kept = new Set(dedupeRenamed(named).map(({ subscriber }) => subscriber));
    byEvent.set(
      event,
      subscribers.filter((subscriber) => kept.has(subscriber)),
    );
  }
  return byEvent;
}
