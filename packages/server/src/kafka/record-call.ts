/** Converts a Kafka record to the log record that invokes the subscription's handler. */

import { isUtf8 } from "node:buffer";

import { hasBegun, runOf, type Tables } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { findHandler, findService, requireKey, type CallAddress } from "../ingress/addressing.ts";
import { prepareCall } from "../ingress/call.ts";
import type { IngressSettings } from "../ingress/ingress-settings.ts";
import { invokeRecord, validateCall, type InvokeRecord } from "../ingress/invoke-record.ts";
import type { StoredSubscription } from "./stored.ts";
import type { KafkaRecord } from "./topic-client.ts";

export type RecordLimits = Pick<IngressSettings, "bodyBytesMax" | "keyBytesMax" | "jsonDepthMax">;

/** The codes of errors that the record did not cause. The record is retried until they are resolved. */
export const TEMPORARY_CODES: ReadonlySet<string> = new Set([
  "service-not-found",
  "handler-not-found",
  "overloaded",
  "disk-full",
  "not-ready",
  "shutting-down",
  "partition-unavailable",
]);

const EMPTY = new Uint8Array(0);

/** Throws if the handler is not registered. A handler with `verify` counts as missing, because records have no signature. */
export function findSink(
  tables: Tables,
  service: string,
  name: string,
): Pick<CallAddress, "row" | "handler"> {
  const row = findService(tables, service);
  const handler = findHandler(row, name);
  if (handler.verifies !== true) return { row, handler };
  const message = `"${service}/${name}" accepts only signed webhooks, so it cannot receive Kafka records`;
  throw new HoldfastError(
    "handler-not-found",
    { service, handler: name },
    { message, hint: "Subscribe a handler without verify." },
  );
}

/**
 * Validates the record, and resolves with a function that creates the log record. Propose its result in the same tick. Both
 * steps throw a `HoldfastError` if the record cannot start an invocation.
 */
export async function prepareRecord(
  engine: EngineAccess,
  limits: RecordLimits,
  { id, topic, service, handler: name }: StoredSubscription & { readonly id: string },
  record: KafkaRecord,
): Promise<() => InvokeRecord> {
  const { row, handler } = findSink(engine.tables, service, name);
  const key = handler.kind === "plain" ? "" : keyOf(record, service, limits.keyBytesMax);
  const body = record.value ?? EMPTY;
  if (body.length > limits.bodyBytesMax)
    throw unreadable(
      `Its value has ${body.length} bytes, which exceeds the limit ingress.bodyBytesMax of ${limits.bodyBytesMax}`,
    );
  const headers: Array<[string, string]> = [
    ["restate.subscription.id", id],
    ["kafka.topic", topic],
    ["kafka.partition", String(record.partition)],
    ["kafka.offset", String(record.offset)],
    ["kafka.timestamp", String(record.timestamp)],
  ];
  if (record.key !== null && record.key.length <= limits.keyBytesMax)
    headers.push(["kafka.key", Buffer.from(record.key).toString("base64url")]);
  const context = { engine, principal: undefined, storedHeaders: () => headers };
  const address = { service, row, handler, key, mode: "send" as const };
  const request = {
    idempotencyKey: undefined,
    isRaw: handler.isRaw === true,
    body,
    depthMax: limits.jsonDepthMax,
  };
  const call = validateCall({ ...address, handler: name, kind: handler.kind, flow: {} }, engine.now());
  // A record has no content type, so the content type rules of Restate's SDKs do not apply to it.
  const prepared = await (row.usesRestateSdk
    ? engine.bodies.runOrReject("prepareInput", body, { check: undefined, headers, digest: undefined })
    : prepareCall(context, { headers: {} }, address, request));
  return () => {
    const run = handler.kind === "run" ? runOf(engine.tables, { service, key }) : undefined;
    if (run !== undefined && (run.status !== "completed" || hasBegun(engine.tables, run)))
      throw new HoldfastError("workflow-already-started", { service, key, invocationId: run.id });
    const source = {
      kind: "subscription",
      id: `${id}/${topic}/${record.partition}/${record.offset}`,
    } as const;
    return { ...invokeRecord(engine, call, body, prepared), source };
  };
}

function keyOf({ key: bytes }: KafkaRecord, service: string, bytesMax: number): string {
  if (bytes === null || bytes.length === 0) throw unreadable(`It has no key, and "${service}" requires one`);
  if (!isUtf8(bytes)) throw unreadable("Its key is not valid UTF-8");
  const key = Buffer.from(bytes).toString();
  requireKey(service, key, bytesMax);
  return key;
}

function unreadable(message: string): HoldfastError {
  return new HoldfastError("request-invalid", {}, { message });
}
