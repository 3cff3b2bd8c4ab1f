/** Holds the response to a `cancelOn` event until every partition has the event, so that it cannot cancel the sender's next call. */
import type { NewEvent } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import type { Procedure } from "./partition-calls.ts";
import { awaitCoordinator } from "./remote-subscribers.ts";

const TIMEOUT_MS = 5_000;

/** Takes the number of a message from the coordinator, and returns true if the partition has durably applied it. */
export const CONFIRM_RECEIPT: Procedure<number, boolean> = { name: "confirm-receipt" };

export async function confirmReceipt(engine: EngineAccess, last: number): Promise<boolean> {
  const isReceived = await awaitCoordinator(engine, last);
  await new Promise<void>((resolve, reject) => engine.whenDurable(resolve, reject));
  return isReceived;
}

/** Throws `outcome-unknown` if a partition does not confirm. A duplicate of the event waits for the confirmation again. */
export async function confirmCancellations(engine: EngineAccess, events: readonly NewEvent[]): Promise<void> {
  if (!events.some(({ name, key }) => key !== "" && engine.tables.cancelledHandlers.has(name))) return;
  const problem = "has not confirmed the event yet, so the event can still cancel new calls there";
  await confirmMessages(engine, problem, "Send the event again with the same ID.");
}

/** Waits until every partition has applied the coordinator's messages. Otherwise throws `outcome-unknown` with the texts. */
export async function confirmMessages(
  { tables, partitions }: EngineAccess,
  problem: string,
  hint: string,
): Promise<void> {
  if (partitions === undefined) return;
  const confirm = async (to: number): Promise<void> => {
    const last = tables.partitions.link(to).tail - 1;
    if (await partitions.call(to, CONFIRM_RECEIPT, last, { timeoutMs: TIMEOUT_MS }).catch(() => false))
      return;
    throw new HoldfastError("outcome-unknown", {}, { message: `Partition ${to} ${problem}`, hint });
  };
  await Promise.all(tables.partitions.others.map(confirm));
}
