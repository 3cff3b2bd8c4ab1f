/** Starts the invocation that an outbox row requests. The row is validated like a send over HTTP. */

import { hash } from "node:crypto";

import { activeRestoreWindowMs, type DocumentChange } from "@holdfast/engine";
import {
  findLossyInteger,
  HoldfastError,
  parseDuration,
  pickFlowControl,
  requireValidEvent,
  precisionLossMessage,
} from "@holdfast/protocol";

import {
  BODY_QUEUE_SETTING_NAME,
  SCHEMA_VALIDATION_COST_FACTOR,
  recipientsTakeLargeNumbers,
  sdkTakesLargeNumbers,
} from "../../base/index.ts";
import { type EngineAccess, sendEvent } from "../../runtime/index.ts";
import type { IngressSettings } from "../ingress-settings.ts";
import { sendAsOperator } from "../operator-send.ts";
import { outboxReplyDocKey } from "./cross-partition-rows.ts";
import type { OutboxRow } from "./outbox-table.ts";
import {
  outboxEventName,
  parseOutboxHandler,
  noHandlerRejection,
  type OutboxRejection,
} from "./row-rejection.ts";

/** The maximum total size of the inputs that one round reads. A single larger input is read on its own. */
const BYTES_PER_ROUND = 8 * 1024 * 1024;

export type OutboxRowLimits = Pick<
  IngressSettings,
  "bodyBytesMax" | "keyBytesMax" | "idempotencyKeyBytesMax" | "jsonDepthMax"
> & {
  /** If true, a row is started even if its input contains an integer that Holdfast's SDK would round. */
  readonly acceptsLargeIntegers?: boolean;
};

/**
 * Resolves when the invocation and `receipt` are durable, or resolves with the reason if the row cannot be started. The
 * partition of a remote call can still reject the row (see `awaitSqlOutboxReplies`). The record is proposed synchronously, so rows start in call order. Rejects if the engine is not accepting any work.
 */
export async function startOutboxRow(
  engine: EngineAccess,
  limits: OutboxRowLimits,
  row: OutboxRow,
  receipt: DocumentChange,
): Promise<OutboxRejection | undefined> {
  const missing = noHandlerRejection(engine.tables, row);
  if (missing !== undefined) return missing;
  const { service, handler } = parseOutboxHandler(row);
  const known = engine.tables.service(service);
  if (row.inputBytes > limits.bodyBytesMax)
    return {
      message: `input has ${row.inputBytes} bytes, which exceeds the limit ingress.bodyBytesMax of ${limits.bodyBytesMax}`,
    };
  if (known?.manifest.kind === "service" && (row.key ?? "").trim() !== "")
    return { message: `"${service}" is a plain service, so object_key must be NULL` };
  const { key, idempotencyKey, queue } = row;
  const body = Buffer.from(row.input ?? "");
  const name = outboxEventName(row);
  const rounded =
    limits.acceptsLargeIntegers === true || known?.usesRestateSdk === true
      ? undefined
      : findLossyInteger(body);
  if (
    rounded !== undefined &&
    !(name === undefined
      ? sdkTakesLargeNumbers(engine.tables, service, handler)
      : recipientsTakeLargeNumbers(engine.tables, name))
  )
    return { message: roundingMessage(rounded), redactedMessage: roundingMessage(undefined) };
  const contentType = body.length === 0 ? undefined : "application/json";
  const send = {
    service,
    handler,
    key,
    idempotencyKey,
    queue,
    delay: remainingDelay(row),
    body,
    contentType,
    ...pickFlowControl(row),
  };
  try {
    await (name === undefined
      ? sendAsOperator(engine, limits, send, {
          source: { kind: "outbox", id: row.id },
          documents: [receipt],
          replyTo: outboxReplyDocKey(receipt.key),
          requestId: repeatableRowId(engine, row),
        })
      : sendRowEvent(engine, row, { name, value: body, depthMax: limits.jsonDepthMax }, receipt));
    return undefined;
  } catch (error) {
    if (!(error instanceof HoldfastError) || affectsEngine(engine, error)) throw error;
    return { code: error.code, message: error.message, redactedMessage: error.redactedMessage };
  }
}

function roundingMessage(integer: string | undefined): string {
  return `${precisionLossMessage("input", integer)} To start the row as it is, set outbox.largeIntegers to accept.`;
}

/** With a restore window, returns a text that identifies the row, also when it is started again from the history. */
function repeatableRowId({ tables }: EngineAccess, { id, claim }: OutboxRow): string | undefined {
  return activeRestoreWindowMs(tables) === 0 ? undefined : `outbox ${id} ${claim}`;
}

/**
 * Starts the rows in order, and returns the promise of each start. A large input is validated in another thread, and the
 * engine can start or stop accepting work in the meantime. A large row therefore waits for the earlier rows, and the later
 * rows wait for it. If an awaited start fails, the remaining rows are not started.
 */
export async function startOutboxRows<Row extends OutboxRow, T>(
  { bodies }: EngineAccess,
  rows: readonly Row[],
  start: (row: Row) => Promise<T>,
): Promise<Array<Promise<T>>> {
  const starts: Array<Promise<T>> = [];
  let settled = 0;
  let followsLarge = false;
  for (const row of rows) {
    const isLarge = bodies.isLarge(SCHEMA_VALIDATION_COST_FACTOR * row.inputBytes);
    if (isLarge || followsLarge) {
      const outcomes = await Promise.allSettled(starts.slice(settled));
      if (outcomes.some(({ status }) => status === "rejected")) break;
      settled = starts.length;
    }
    starts.push(start(row));
    followsLarge = isLarge;
  }
  return starts;
}

/** Returns the first rows, up to `BYTES_PER_ROUND`. */
export function limitRowsByBytes<Row extends { readonly inputBytes: number }>(
  rows: readonly Row[],
  limits: OutboxRowLimits,
): readonly Row[] {
  let bytes = 0;
  const excess = rows.findIndex(({ inputBytes }, at) => {
    bytes += inputBytes > limits.bodyBytesMax ? 0 : inputBytes;
    return bytes > BYTES_PER_ROUND && at > 0;
  });
  return excess < 0 ? rows : rows.slice(0, excess);
}

/**
 * Returns the remaining delay. A row's delay is measured from the time of its insert. An unparsable delay is passed on and
 * rejected later.
 */
function remainingDelay({ delay, ageMs }: OutboxRow): string | undefined {
  const ms = delay === undefined ? undefined : parseDuration(delay);
  return ms === undefined ? delay : `${Math.max(0, Math.ceil(ms - ageMs))}ms`;
}

/**
 * Returns true if the error affects the whole engine. The code "overloaded" alone is not enough, because it is also used
 * when a single object's queue is full, and that must not block other rows.
 */
function affectsEngine(engine: EngineAccess, { code, details }: HoldfastError): boolean {
  return (
    code === "shutting-down" ||
    code === "disk-full" ||
    (code === "overloaded" &&
      (details["name"] === BODY_QUEUE_SETTING_NAME || engine.health().refusal !== undefined))
  );
}

// Sends the event that an outbox row requests. Such a row has "event:NAME" in its `handler` column.

/** Resolves when the event and `receipt` are durable. The record is proposed synchronously unless the payload is large. */
async function sendRowEvent(
  engine: EngineAccess,
  row: OutboxRow,
  { name, value, depthMax }: { readonly name: string; readonly value: Uint8Array; readonly depthMax: number },
  receipt: DocumentChange,
): Promise<void> {
  if ((row.delay ?? row.limitKey ?? row.queue) !== undefined)
    throw new HoldfastError("event-invalid", { reason: "delay, limit_key and queue must be NULL" });
  const { key = "", idempotencyKey, scope } = row;
  const request = repeatableRowId(engine, row);
  // The event's ID is the origin of its subscribers. It is visible to them, so it must not reveal their IDs.
  const id = idempotencyKey ?? (request && `outbox-${hash("sha256", request).slice(0, 32)}`);
  const event = requireValidEvent({ name, key, id, scope, value });
  const check = {
    what: { service: "events", handler: name },
    certain: undefined,
    contentType: undefined,
    depthMax,
  };
  const checked = engine.bodies.runOrReject("checkValue", value, check);
  if (checked instanceof Promise) await checked;
  await sendEvent(engine, event, [receipt], idempotencyKey === undefined ? request : undefined);
}
