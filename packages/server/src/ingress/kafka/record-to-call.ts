/** Converts a Kafka record to the log record that invokes the subscription's handler. */

import { isUtf8 } from "node:buffer";

import {
  hasWorkflowStarted,
  canNewCallReplaceFailure,
  latestWorkflowRun,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";

import type { PreparedCallInput } from "../../base/index.ts";
import type { EngineAccess } from "../../runtime/index.ts";
import { requireHandler, requireActiveService, requireValidKey, type ResolvedCall } from "../call-target.ts";
import { prepareCall } from "../call.ts";
import type { IngressSettings } from "../ingress-settings.ts";
import { toInvokeRecord, validateCall, type InvokeRecord } from "../invoke-record.ts";
import type { StoredSubscription } from "./stored-documents.ts";

export type KafkaRecord = {
  readonly partition: number;
  readonly offset: bigint;
  /** In epoch milliseconds. */
  readonly timestamp: bigint;
  readonly key: Uint8Array | null;
  /** Null for a tombstone. */
  readonly value: Uint8Array | null;
  readonly headers: ReadonlyArray<readonly [name: Uint8Array | null, value: Uint8Array | null]>;
};

export type FetchedKafkaPartition = {
  readonly partition: number;
  readonly records: readonly KafkaRecord[];
  /** The offset after the last readable batch. It also skips transaction markers, aborted records and compacted records. */
  readonly next: bigint;
  /** The reason why the partition cannot be read at `next`. */
  readonly error?: Error;
};

// Selects the headers of a Kafka record that are stored in the journal and passed to the handler.

const TRACE_HEADERS = new Set(["traceparent", "tracestate"]);
/** A longer trace header is invalid, and is omitted. */
const TRACE_BYTES_MAX = 1_024;

/**
 * `selected` has lowercase header names, or "*". Selected headers get a prefix, so that a producer cannot set a header that the handler
 * expects from the server. If a name is repeated, its last value applies.
 */
function recordHeaders({ headers }: KafkaRecord, selected: readonly string[]): Array<[string, string]> {
  const latest = new Map(
    headers.map(([name, value]) => [
      Buffer.from(name ?? [])
        .toString()
        .toLowerCase(),
      value,
    ]),
  );
  const passed: Array<[string, string]> = [];
  for (const [name, value] of latest) {
    const isTrace = TRACE_HEADERS.has(name);
    const isSelected = selected.includes("*") || selected.includes(name);
    if (!isTrace && !isSelected) continue;
    const bytes = Buffer.from(value ?? []);
    const isText = isUtf8(bytes);
    if (isTrace && isText && bytes.length <= TRACE_BYTES_MAX) passed.push([name, bytes.toString()]);
    if (!isSelected) continue;
    passed.push(
      isText
        ? [`kafka.header.${name}`, bytes.toString()]
        : [`kafka.binary-header.${name}`, bytes.toString("base64url")],
    );
  }
  return passed;
}

export type KafkaRecordLimits = Pick<IngressSettings, "bodyBytesMax" | "keyBytesMax" | "jsonDepthMax">;

/** The codes of errors that the record did not cause. The record is retried until they are resolved. */
export const KAFKA_RETRYABLE_ERROR_CODES: ReadonlySet<string> = new Set([
  "service-not-found",
  "handler-not-found",
  "overloaded",
  "disk-full",
  "not-ready",
  "shutting-down",
  "partition-unavailable",
]);

const EMPTY = new Uint8Array(0);
const HEADER_BYTES_MAX = 64 * 1024;

/** Throws if the handler is not registered. A handler with `verify` counts as missing, because records have no signature. */
export function kafkaSinkHandler(
  tables: Tables,
  service: string,
  name: string,
): Pick<ResolvedCall, "row" | "handler"> {
  const row = requireActiveService(tables, service);
  const handler = requireHandler(row, name);
  if (handler.verifies !== true) return { row, handler };
  const message = `"${service}/${name}" accepts only signed webhooks, so it cannot receive Kafka records`;
  throw new HoldfastError(
    "handler-not-found",
    { service, handler: name },
    { message, hint: "Subscribe a handler without verify." },
  );
}

export type KafkaRecordCall = {
  /** Creates the log record. Propose it in the same tick. Throws a `HoldfastError` if the record cannot start an invocation. */
  readonly create: () => InvokeRecord;
  /**
   * Set if the value is not JSON or does not match the handler's schema. The invocation starts anyway, so that the SDK fails
   * it, and an operator can restart it after correcting the schema or the input.
   */
  readonly invalidReason: string | undefined;
};

/** Throws a `HoldfastError` if the record cannot start an invocation. */
export async function toKafkaCall(
  engine: EngineAccess,
  limits: KafkaRecordLimits,
  { id, topic, service, handler: name }: StoredSubscription & { readonly id: string },
  record: KafkaRecord,
  headerNames: readonly string[],
): Promise<KafkaRecordCall> {
  const { row, handler } = kafkaSinkHandler(engine.tables, service, name);
  const key = handler.kind === "plain" ? "" : keyOf(record, service, limits.keyBytesMax);
  const body = record.value ?? EMPTY;
  if (body.length > limits.bodyBytesMax)
    throw unreadable(
      `Its value has ${body.length} bytes, which exceeds the limit ingress.bodyBytesMax of ${limits.bodyBytesMax}`,
    );
  const headers = headersOf({ id, topic }, record, headerNames, limits);
  const context = { engine, principal: undefined, storedHeaders: () => headers };
  const address = { service, row, handler, key, mode: "send" as const };
  const request = {
    idempotencyKey: undefined,
    isRaw: handler.isRaw === true,
    isRelayed: true,
    body,
    depthMax: limits.jsonDepthMax,
  };
  const call = validateCall({ ...address, handler: name, kind: handler.kind, flow: {} }, engine.now());
  // A record has no content type, so the content type rules of Restate's SDKs do not apply to it.
  const unchecked = () =>
    engine.bodies.runOrReject("prepareInput", body, { check: undefined, headers, digest: undefined });
  let invalidReason: string | undefined;
  let prepared: PreparedCallInput;
  try {
    prepared = await (row.usesRestateSdk
      ? unchecked()
      : prepareCall(context, { headers: {} }, address, request));
  } catch (error) {
    if (!isInvalidValue(error)) throw error;
    invalidReason = error.redactedMessage;
    prepared = await unchecked();
  }
  const create = (): InvokeRecord => {
    const run = handler.kind === "run" ? latestWorkflowRun(engine.tables, { service, key }) : undefined;
    if (
      run !== undefined &&
      !canNewCallReplaceFailure(engine.tables, run) &&
      (run.status !== "completed" || hasWorkflowStarted(engine.tables, run))
    )
      throw new HoldfastError("workflow-already-started", { service, key, invocationId: run.id });
    const source = {
      kind: "subscription",
      id: `${id}/${topic}/${record.partition}/${record.offset}`,
    } as const;
    return { ...toInvokeRecord(engine, call, body, prepared), source };
  };
  return { create, invalidReason };
}

function headersOf(
  { id, topic }: { readonly id: string; readonly topic: string },
  record: KafkaRecord,
  headerNames: readonly string[],
  limits: KafkaRecordLimits,
): Array<[string, string]> {
  const headers: Array<[string, string]> = [
    ["restate.subscription.id", id],
    ["kafka.topic", topic],
    ["kafka.partition", String(record.partition)],
    ["kafka.offset", String(record.offset)],
    ["kafka.timestamp", String(record.timestamp)],
  ];
  if (record.key !== null && record.key.length <= limits.keyBytesMax)
    headers.push(["kafka.key", Buffer.from(record.key).toString("base64url")]);
  if (record.value === null) headers.push(["kafka.tombstone", "true"]);
  const own = recordHeaders(record, headerNames);
  const bytes = own.reduce(
    (sum, [name, value]) => sum + Buffer.byteLength(name) + Buffer.byteLength(value),
    0,
  );
  if (bytes > HEADER_BYTES_MAX)
    throw unreadable(
      `The headers that holdfast.headers selects have ${bytes} bytes, which exceeds the limit of ${HEADER_BYTES_MAX}`,
    );
  return [...headers, ...own];
}

/** A value that exceeds a limit does not count, because the limits protect the handler's process from parsing it. */
function isInvalidValue(error: unknown): error is HoldfastError {
  if (!(error instanceof HoldfastError)) return false;
  return (
    error.code === "input-invalid" || (error.code === "body-invalid-json" && !("limit" in error.details))
  );
}

function keyOf({ key: bytes }: KafkaRecord, service: string, bytesMax: number): string {
  if (bytes === null || bytes.length === 0) throw unreadable(`It has no key, and "${service}" requires one`);
  if (!isUtf8(bytes)) throw unreadable("Its key is not valid UTF-8");
  const key = Buffer.from(bytes).toString();
  requireValidKey(service, key, bytesMax);
  return key;
}

function unreadable(message: string): HoldfastError {
  return new HoldfastError("request-invalid", {}, { message });
}
