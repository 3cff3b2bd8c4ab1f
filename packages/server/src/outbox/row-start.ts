/** Starts the invocation that a row of an outbox asks for. The row gets the checks of a send over HTTP. */

import type { DocumentChange } from "@holdfast/engine";
import { HoldfastError, flowOf, parseDuration } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import type { IngressSettings } from "../ingress/ingress-settings.ts";
import { operatorSend } from "../ingress/operator-send.ts";
import type { OutboxRow } from "./outbox-table.ts";

export type RowLimits = Pick<
  IngressSettings,
  "bodyBytesMax" | "keyBytesMax" | "idempotencyKeyBytesMax" | "jsonDepthMax"
>;

/**
 * Resolves when the invocation and `receipt` are durable, or with the reason if the row cannot be started. Proposes before it
 * returns, so rows start in the order of the calls. Rejects if the engine takes no work at all.
 */
export async function startRow(
  engine: EngineAccess,
  limits: RowLimits,
  row: OutboxRow,
  receipt: DocumentChange,
): Promise<string | undefined> {
  const [service = "", handler = "", ...more] = row.handler.split("/");
  if (service === "" || handler === "" || more.length > 0)
    return 'handler has to be "SERVICE/HANDLER". The key of an object or workflow goes into object_key';
  if (row.inputBytes > limits.bodyBytesMax)
    return `input has ${row.inputBytes} bytes, and the limit ingress.bodyBytesMax is ${limits.bodyBytesMax}`;
  if (row.key !== undefined && engine.tables.service(service)?.manifest.kind === "service")
    return `"${service}" is a plain service, so object_key has to be NULL`;
  const { key, idempotencyKey, queue } = row;
  const body = Buffer.from(row.input ?? "");
  const contentType = body.length === 0 ? undefined : "application/json";
  const send = {
    service,
    handler,
    key,
    idempotencyKey,
    queue,
    delay: restOfDelay(row),
    body,
    contentType,
    ...flowOf(row),
  };
  try {
    await operatorSend(engine, limits, send, {
      source: { kind: "outbox", id: row.id },
      documents: [receipt],
    });
    return undefined;
  } catch (error) {
    if (!(error instanceof HoldfastError) || isEnginesFault(engine, error)) throw error;
    return `${error.code}: ${error.message}`;
  }
}

/** A delay counts from the insert, however long the row has waited. One that cannot be read is passed on, and refused. */
function restOfDelay({ delay, ageMs }: OutboxRow): string | undefined {
  const ms = delay === undefined ? undefined : parseDuration(delay);
  return ms === undefined ? delay : `${Math.max(0, Math.ceil(ms - ageMs))}ms`;
}

/** "overloaded" is also the answer for one object whose queue is full. That must not hold up the rows of others. */
function isEnginesFault(engine: EngineAccess, { code }: HoldfastError): boolean {
  return (
    code === "shutting-down" ||
    code === "disk-full" ||
    (code === "overloaded" && engine.health().refusal !== undefined)
  );
}
