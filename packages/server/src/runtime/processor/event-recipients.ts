import type { EventInput, EventRecipient, Tables } from "@holdfast/engine";

import type { InvocationIdInputs } from "./invocation-ids.ts";

/** Returns the handlers that subscribe to an event, each with an ID for its invocation. */
export function eventRecipients(
  tables: Tables,
  { name, key, scope }: Omit<EventInput, "value">,
  idFor: (address: InvocationIdInputs) => string,
): EventRecipient[] {
  return (tables.subscribers.get(name) ?? []).map(({ service, handler, kind }) => {
    const address = { service, handler, key: kind === "plain" ? "" : key, scope, isRun: kind === "run" };
    return { service, handler, id: idFor(address) };
  });
}
