import type { NewEvent, Recipient, Tables } from "@holdfast/engine";

import type { InvocationAddress } from "./invocation-ids.ts";

/** Returns the handlers that subscribe to an event, each with an ID for its invocation. */
export function recipientsOf(
  tables: Tables,
  { name, key, scope }: Omit<NewEvent, "value">,
  idFor: (address: InvocationAddress) => string,
): Recipient[] {
  return (tables.subscribers.get(name) ?? []).map(({ service, handler, kind }) => {
    const address = { service, handler, key: kind === "plain" ? "" : key, scope, isRun: kind === "run" };
    return { service, handler, id: idFor(address) };
  });
}
