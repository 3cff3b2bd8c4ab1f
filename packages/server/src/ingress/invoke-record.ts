/** Validates a call and builds its record. The ingress, operators, the outbox, Kafka and in-process clients all use it. */

import { setInputDigest, hashBytes, hashJson, type RecordBody } from "@holdfast/engine";
import {
  HoldfastError,
  parseDuration,
  type FlowControl,
  type HandlerKind,
  type Queueing,
} from "@holdfast/protocol";

import { type PreparedCallInput, type TaskBody, EPOCH_MS_MAX } from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import { requireValidKey } from "./call-target.ts";
import { requireScopeAndLimitKey } from "./scopes.ts";

export type InvokeRecord = Extract<RecordBody, { readonly kind: "invoke" }>;

/** A call as its transport has parsed it. */
export type ParsedCall = {
  readonly service: string;
  readonly handler: string;
  readonly kind: HandlerKind;
  readonly key: string;
  readonly mode: "call" | "send";
  readonly flow: FlowControl;
  readonly idempotencyKey?: string | undefined;
  readonly delay?: string | undefined;
  /** The result of `parseQueueConfig` or `parseQueueOptions`, in which a string is an error message. */
  readonly queueing?: Queueing | string | undefined;
};

export type ValidCall = {
  readonly target: InvokeRecord["target"];
  readonly idempotencyKey: string | undefined;
  /** 0 means now. */
  readonly startAt: number;
  readonly queueing: Queueing | undefined;
};

type KeyLimits = { readonly keyBytesMax: number; readonly idempotencyKeyBytesMax: number };

/** Throws if no engine can run the call as the caller intends. */
export function validateCall(call: ParsedCall, now: number): ValidCall {
  const { service, handler, kind, key, idempotencyKey, delay, queueing } = call;
  if (kind !== "plain") requireValidKey(service, key, Infinity);
  const target = { service, handler, key, kind, ...requireScopeAndLimitKey(call.flow) };
  if (idempotencyKey !== undefined && kind !== "run") validateIdempotencyKey(idempotencyKey, Infinity);
  const startAt = delay === undefined ? 0 : startAfter(delay, now);
  if (typeof queueing === "string") throw new HoldfastError("queue-options-invalid", { reason: queueing });
  return { target, idempotencyKey, startAt, queueing };
}

/** Throws if a server does not accept the call, although an engine could run it. In-process clients only warn about it. */
export function requireIngressCallable(
  { service, kind, key, mode, idempotencyKey, delay }: ParsedCall,
  limits: KeyLimits,
): void {
  if (kind !== "plain") requireValidKey(service, key, limits.keyBytesMax);
  if (idempotencyKey !== undefined) {
    // A workflow already runs once per key.
    if (kind === "run") throw new HoldfastError("idempotency-key-not-allowed", { service });
    validateIdempotencyKey(idempotencyKey, limits.idempotencyKeyBytesMax);
  }
  if (delay !== undefined && mode === "call") {
    throw new HoldfastError("delay-not-allowed", {
      reason: "only sends support a delay, because a call waits for its result",
    });
  }
}

export function validateIdempotencyKey(key: string, bytesMax: number): void {
  if (key === "") throw new HoldfastError("idempotency-key-invalid", { reason: "it is empty" });
  if (Buffer.byteLength(key) <= bytesMax) return;
  const name = "ingress.idempotencyKeyBytesMax";
  const reason = `it exceeds the limit ${name} of ${bytesMax} bytes`;
  throw new HoldfastError("idempotency-key-invalid", { reason, name, limit: bytesMax });
}

function startAfter(delay: string, now: number): number {
  const ms = parseDuration(delay);
  if (ms === undefined || now + ms > EPOCH_MS_MAX)
    throw new HoldfastError("delay-invalid", { delay: delay.slice(0, 100) });
  return ms === 0 ? 0 : now + ms;
}

export type Caller = {
  readonly principal?: string | undefined;
  /** Set if another server forwarded the request, which may therefore arrive again. */
  readonly forwarded?: { readonly requestId?: string | undefined } | undefined;
};

/** Propose the record in the same tick, because its ID can depend on the tables. */
export function toInvokeRecord(
  engine: EngineAccess,
  { target, idempotencyKey, startAt, queueing }: ValidCall,
  body: TaskBody,
  { input, digest }: PreparedCallInput,
  { principal, forwarded }: Caller = {},
): InvokeRecord {
  const { service, handler, key, scope, kind } = target;
  if (digest !== undefined) setInputDigest(input, digest);
  const record: InvokeRecord = {
    kind: "invoke",
    id: engine.invocationIdFor({
      service,
      handler,
      key,
      idempotencyKey,
      principal,
      scope,
      isRun: kind === "run",
      queueing,
      request: forwarded?.requestId,
    }),
    target,
    input,
    // Also hash the body of a request that another server forwarded, because it may arrive again with the same ID.
    inputHash:
      idempotencyKey !== undefined
        ? (digest?.jsonHash ?? hashJson(requireBytes(body)))
        : forwarded === undefined
          ? 0
          : (digest?.bytesHash ?? hashBytes(requireBytes(body))),
    idempotencyKey,
    startAt,
    source: { kind: "ingress", id: principal ?? "" },
  };
  return queueing === undefined ? record : { ...record, extras: { queueing } };
}

function requireBytes(body: TaskBody): Uint8Array {
  if ("chunks" in body) throw new Error("Cannot hash a body whose chunks were consumed");
  return body;
}
