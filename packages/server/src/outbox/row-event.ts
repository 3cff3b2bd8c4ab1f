/** Sends the event that an outbox row requests. Such a row has "event:NAME" in its `handler` column. */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError, requireValidEvent } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { sendEvent } from "../engine/send-events.ts";
import type { OutboxRow } from "./outbox-table.ts";

/** Resolves when the event and `receipt` are durable. The record is proposed synchronously unless the payload is large. */
export async function sendRowEvent(
  engine: EngineAccess,
  row: OutboxRow,
  { name, value, depthMax }: { readonly name: string; readonly value: Uint8Array; readonly depthMax: number },
  receipt: DocumentChange,
): Promise<void> {
  if ((row.delay ?? row.limitKey ?? row.queue) !== undefined)
    throw new HoldfastError("event-invalid", { reason: "delay, limit_key and queue must be NULL" });
  const event = requireValidEvent({
    name,
    key: row.key ?? "",
    id: row.idempotencyKey,
    scope: row.scope,
    value,
  });
  const check = {
    what: { service: "events", handler: name },
    certain: undefined,
    contentType: undefined,
    depthMax,
  };
  const checked = engine.bodies.runOrReject("checkValue", value, check);
  if (checked instanceof Promise) await checked;
  await sendEvent(engine, event, [receipt]);
}
