/** Proposes events that come from outside a handler: from the ingress, the embedded engine and the outbox. */
import type { ApplyOutcome, DocumentChange, EmitEventRecord, EventInput } from "@holdfast/engine";
import { type EmitResponse, type EmitResult, HoldfastError, isErrorCode } from "@holdfast/protocol";

import { eventRecipients } from "../processor/event-recipients.ts";
import type { EngineAccess } from "./engine-access.ts";

type EventEngine = Pick<EngineAccess, "tables" | "invocationIdFor" | "propose">;

/**
 * Proposes the event synchronously, and resolves once it is durable. Rejects with a HoldfastError. The IDs of the subscribers are
 * derived from `request`, if it is given.
 */
export async function sendEvent(
  engine: EventEngine,
  event: EventInput,
  documents?: readonly DocumentChange[],
  request?: string,
): Promise<EmitResponse> {
  const result = resultOf(await engine.propose(buildEmitEventRecord(engine, event, request), documents));
  if (result.status !== "Rejected") return result;
  const { error, message } = result;
  throw new HoldfastError(isErrorCode(error) ? error : "internal-error", { name: event.name }, { message });
}

/**
 * Proposes the events in order. Each is accepted or rejected independently. If the call rejects, no event was accepted,
 * unless the code is `outcome-unknown`. `isRepeated` is true if an earlier leader may have accepted some of the events.
 */
export async function proposeEvents(
  engine: EventEngine,
  events: readonly EventInput[],
  isRepeated = false,
): Promise<EmitResult[]> {
  const settled = await Promise.allSettled(
    events.map(async (event) => resultOf(await engine.propose(buildEmitEventRecord(engine, event)))),
  );
  const results = settled.map((one): EmitResult => {
    if (one.status === "fulfilled") return one.value;
    const error: unknown = one.reason;
    if (!(error instanceof HoldfastError) || error.code === "outcome-unknown") throw error;
    // The engine has not checked the ID of this event, so it may be one of those that were accepted earlier.
    if (isRepeated) throw new HoldfastError("outcome-unknown");
    return { status: "Rejected", error: error.code, message: error.message };
  });
  const [first] = settled;
  if (first?.status === "rejected" && settled.every(({ status }) => status === "rejected"))
    throw first.reason;
  return results;
}

function resultOf(outcome: ApplyOutcome): EmitResult {
  if (!outcome.ok) return { status: "Rejected", error: outcome.code, message: outcome.message };
  const { id = "", existed = false, started = [] } = outcome.detail ?? {};
  return {
    status: existed ? "PreviouslyAccepted" : "Accepted",
    id,
    started: started.map(({ id: invocationId, ...rest }) =>
      invocationId === "" ? rest : { ...rest, invocationId },
    ),
  };
}

/** Builds the record for an event. Propose it in the same tick, because it lists the current subscribers. */
export function buildEmitEventRecord(
  engine: Pick<EngineAccess, "tables" | "invocationIdFor">,
  event: EventInput,
  request?: string,
): EmitEventRecord {
  const recipients = eventRecipients(engine.tables, event, (address) =>
    engine.invocationIdFor({
      ...address,
      isSpread: true,
      request: request && `${request} ${address.service}/${address.handler}`,
    }),
  );
  return { kind: "emit-event", event, recipients };
}

// Holds the response to an event until every partition has the event, so that the sender's next call cannot overtake it.

/** How long a response waits for the partitions if their confirmation is required, and if it is not, in ms. */
const REQUIRED_MS = 5_000;
const OPTIONAL_MS = 2_000;

/** Only a `cancelOn` event requires the confirmation. A duplicate of the event waits for it again. */
export async function awaitCancelOnDelivery(
  engine: EngineAccess,
  events: readonly EventInput[],
): Promise<void> {
  if (engine.partitions === undefined) return;
  const problem = "has not confirmed the event yet, so the event can still cancel new calls there";
  if (events.some(({ name, key }) => key !== "" && engine.tables.cancelledHandlers.has(name)))
    await syncPartitions(engine, problem, "Send the event again with the same ID.");
  else await engine.links?.whenFlushed(OPTIONAL_MS);
}

/** Waits until every partition has applied the coordinator's messages. Otherwise throws `outcome-unknown` with the texts. */
export async function syncPartitions({ links }: EngineAccess, problem: string, hint: string): Promise<void> {
  if (links === undefined || (await links.whenFlushed(REQUIRED_MS))) return;
  const [slowest] = links
    .outboxes()
    .toSorted((a, b) => (a.oldestSentAt || Infinity) - (b.oldestSentAt || Infinity));
  throw new HoldfastError("outcome-unknown", {}, { message: `Partition ${slowest?.to} ${problem}`, hint });
}
