/** Starts the invocation that a row of an outbox asks for. The row gets the checks of a send over HTTP. */

import type { DocumentChange } from "@holdfast/engine";
import {
  HoldfastError,
  flowOf,
  parseDuration,
  roundedInteger,
  roundedIntegerMessage,
} from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import type { IngressSettings } from "../ingress/ingress-settings.ts";
import { operatorSend } from "../ingress/operator-send.ts";
import type { OutboxRow } from "./outbox-table.ts";
import { handlerOf, missingHandler, type Rejection } from "./rejection.ts";

export type RowLimits = Pick<
  IngressSettings,
  "bodyBytesMax" | "keyBytesMax" | "idempotencyKeyBytesMax" | "jsonDepthMax"
> & {
  /** Start a row even if a handler of Holdfast's SDK would round an integer in its input. */
  readonly acceptsLargeIntegers?: boolean;
};

/**
 * Resolves when the invocation and `receipt` are durable, or with the reason if the row cannot be started. Proposes before it
 * returns, so rows start in the order of the calls. Rejects if the engine takes no work at all.
 */
export async function startRow(
  engine: EngineAccess,
  limits: RowLimits,
  row: OutboxRow,
  receipt: DocumentChange,
): Promise<Rejection | undefined> {
  const missing = missingHandler(engine.tables, row);
  if (missing !== undefined) return missing;
  const { service, handler } = handlerOf(row);
  const known = engine.tables.service(service);
  if (row.inputBytes > limits.bodyBytesMax)
    return {
      message: `input has ${row.inputBytes} bytes, and the limit ingress.bodyBytesMax is ${limits.bodyBytesMax}`,
    };
  if (known?.manifest.kind === "service" && (row.key ?? "").trim() !== "")
    return { message: `"${service}" is a plain service, so object_key has to be NULL` };
  const { key, idempotencyKey, queue } = row;
  const body = Buffer.from(row.input ?? "");
  // The SDKs of other languages read 64-bit integers exactly.
  const rounded =
    limits.acceptsLargeIntegers === true || known?.usesRestateSdk === true ? undefined : roundedInteger(body);
  if (rounded !== undefined)
    return {
      message: `${roundedIntegerMessage("input", rounded)} To start the row as it is, set outbox.largeIntegers to accept.`,
    };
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
    return { code: error.code, message: error.message };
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
