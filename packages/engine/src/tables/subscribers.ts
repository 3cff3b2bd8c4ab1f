/** Indexes the handlers that subscribe to events. */
import type { ServiceManifest } from "@holdfast/protocol";

import type { Target } from "../rows.ts";
import { byCodeUnit } from "./key-order.ts";

export type Subscriber = Pick<Target, "service" | "handler" | "kind">;

/** Returns the handlers that have the option, by event name. The order does not depend on how the deployments were loaded. */
export function subscribersOf(
  services: readonly ServiceManifest[],
  option: "on" | "cancelOn",
): Map<string, Subscriber[]> {
  const byEvent = new Map<string, Subscriber[]>();
  for (const { name: service, handlers } of services.toSorted((a, b) => byCodeUnit(a.name, b.name))) {
    for (const { name: handler, kind, [option]: events = [] } of handlers) {
      for (const event of new Set(events)) {
        if (!byEvent.has(event)) byEvent.set(event, []);
        byEvent.get(event)?.push({ service, handler, kind });
      }
    }
  }
  return byEvent;
}
