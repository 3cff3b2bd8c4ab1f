/** Holds the response to an event until every partition has the event, so that the sender's next call cannot overtake it. */
import type { NewEvent } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";

/** How long a response waits for the partitions if their confirmation is required, and if it is not, in ms. */
const REQUIRED_MS = 5_000;
const OPTIONAL_MS = 2_000;

/** Only a `cancelOn` event requires the confirmation. A duplicate of the event waits for it again. */
export async function confirmEvents(engine: EngineAccess, events: readonly NewEvent[]): Promise<void> {
  if (engine.partitions === undefined) return;
  const problem = "has not confirmed the event yet, so the event can still cancel new calls there";
  if (events.some(({ name, key }) => key !== "" && engine.tables.cancelledHandlers.has(name)))
    await confirmMessages(engine, problem, "Send the event again with the same ID.");
  else await engine.links?.whenFlushed(OPTIONAL_MS);
}

/** Waits until every partition has applied the coordinator's messages. Otherwise throws `outcome-unknown` with the texts. */
export async function confirmMessages({ links }: EngineAccess, problem: string, hint: string): Promise<void> {
  if (links === undefined || (await links.whenFlushed(REQUIRED_MS))) return;
  const [slowest] = links
    .outboxes()
    .toSorted((a, b) => (a.oldestSentAt || Infinity) - (b.oldestSentAt || Infinity));
  throw new HoldfastError("outcome-unknown", {}, { message: `Partition ${slowest?.to} ${problem}`, hint });
}
