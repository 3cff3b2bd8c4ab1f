/** Proposes events that come from outside a handler: from the ingress, the embedded engine and the outbox. */
import type { DocumentChange, NewEvent, ApplyOutcome } from "@holdfast/engine";
import { HoldfastError, isErrorCode, type EmitResponse, type EmitResult } from "@holdfast/protocol";

import type { EngineAccess } from "./engine-access.ts";
import { eventRecord } from "./event-record.ts";

/** Proposes the event synchronously, and resolves once it is durable. Rejects with a HoldfastError. */
export async function sendEvent(
  engine: EngineAccess,
  event: NewEvent,
  documents?: readonly DocumentChange[],
): Promise<EmitResponse> {
  const result = resultOf(await engine.propose(eventRecord(engine, event), documents));
  if (result.status !== "Rejected") return result;
  const { error, message } = result;
  throw new HoldfastError(isErrorCode(error) ? error : "internal-error", { name: event.name }, { message });
}

/**
 * Proposes the events in order. Each is accepted or rejected independently. If the call rejects, no event was accepted,
 * unless the code is `outcome-unknown`. `isRepeated` is true if an earlier leader may have accepted some of the events.
 */
export async function sendEvents(
  engine: EngineAccess,
  events: readonly NewEvent[],
  isRepeated = false,
): Promise<EmitResult[]> {
  const settled = await Promise.allSettled(
    events.map(async (event) => resultOf(await engine.propose(eventRecord(engine, event)))),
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
