import type { EmitEventRecord, NewEvent } from "@holdfast/engine";

import { eventRecipients } from "../processor/event-recipients.ts";
import type { EngineAccess } from "./engine-access.ts";

/** Builds the record for an event. Propose it in the same tick, because it lists the current subscribers. */
export function eventRecord(
  engine: Pick<EngineAccess, "tables" | "invocationIdFor">,
  event: NewEvent,
): EmitEventRecord {
  const recipients = eventRecipients(engine.tables, event, (address) =>
    engine.invocationIdFor({ ...address, isSpread: true }),
  );
  return { kind: "emit-event", event, recipients };
}
