/**
 * Handles calls and sends, which are the hot path. Each proposes one record. A send gets its response once the record is
 * durable, and a call once the invocation has completed.
 */

import assert from "node:assert/strict";

import {
  type ApplyOutcome,
  type ApplyOutcomeDetail,
  type Invocation,
  invocationSerial,
} from "@holdfast/engine";
import {
  HoldfastError,
  IngressHeader,
  parseQueueOptions,
  type Result,
  type SendResponse,
} from "@holdfast/protocol";

import {
  andThen,
  catchErrors,
  validationCost,
  tryDecodeUtf8,
  inputDigestOptions,
  type HeaderFilter,
  type HttpRequest,
  type HttpResponse,
  type MaybePromise,
  type PreparedCallInput,
  type RawHeaders,
  readBody,
  sendError,
  sendJson,
  splitAbsoluteTarget,
  type TaskBody,
  toIso,
} from "../base/index.ts";
import { type EngineAccess, rejectIfPaused, submitFailureReceipt } from "../runtime/index.ts";
import { requirePublicHandler, type ResolvedCall } from "./call-target.ts";
import { bodyLimit, type IngressSettings } from "./ingress-settings.ts";
import {
  toInvokeRecord,
  requireIngressCallable,
  validateCall,
  type InvokeRecord,
  type ValidCall,
} from "./invoke-record.ts";
import { rejectionToError, respondResult } from "./outcome-response.ts";
import { proxyToPartition } from "./partition-routing.ts";
import { saveShortRetention } from "./past-retention-periods.ts";
import {
  checkInputContentType,
  outputContentTypeOf,
  type OutputContentType,
} from "./restate-content-types.ts";
import {
  callRetention,
  findRetriedInvocation,
  detectForwardRetry,
  sendUnknownOutcome,
  type ForwardRetryInfo,
} from "./retried-requests.ts";
import { readFlowKeys } from "./scopes.ts";
import type { StreamReaders } from "./stream-readers.ts";
import { allowUnknownFields } from "./unknown-fields.ts";
import type { WaitingRequestLimiter } from "./waiting-requests.ts";
import { admitWebhook, countAcceptedWebhook, countRejectedWebhook } from "./webhook-admission.ts";
import {
  missingKeyHeaderError,
  rejectWebhookCallOptions,
  toDeliveryRecord,
  WEBHOOK_VERIFIED_HEADER_PAIR,
  withoutSecretHeaders,
  withRedeliveryHint,
  type WebhookDeliveryKeys,
} from "./webhook-deliveries.ts";

export type IngressContext = {
  readonly engine: EngineAccess;
  readonly settings: IngressSettings;
  readonly waiting: WaitingRequestLimiter;
  readonly streamReaders: StreamReaders;
  readonly storedHeaders: HeaderFilter;
  readonly onInternalError: (error: unknown) => void;
  /** The caller's name. Undefined if authentication is disabled. */
  readonly principal: string | undefined;
};

/** Returns true if private handlers are hidden. Authenticated callers must not learn which private handlers exist. */
export function hidesPrivate({ principal }: IngressContext): boolean {
  return principal !== undefined;
}

/**
 * Throws `backend-required` unless the caller is trusted with all streams and events. Streams have no owner, and events reach
 * private handlers, so an end user's credentials are not enough. Without authentication, every caller is a backend.
 */
export function requireBackendCaller({ principal, settings }: IngressContext, action: string): void {
  if (principal === undefined || settings.isBackend?.(principal) === true) return;
  throw new HoldfastError("backend-required", { principal, action });
}

/** The header that passes the caller's name to the handler. */
const PRINCIPAL_HEADER = "x-holdfast-principal";

/** Handles a call or a send. All checks that do not need the body run before the body is read. */
export function handleCall(
  context: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  address: ResolvedCall,
  query: string,
): void {
  const { engine, settings, principal } = context;
  const { handler, mode } = address;
  requirePublicHandler(address.row, handler);
  if (handler.verifies === true) return handleWebhook(context, req, res, address, query);
  const idempotencyKey = idempotencyKeyOf(req, address);
  const valid = parseCall(context, req, address, query, idempotencyKey);
  // Compute this before routing, so that a rule change that keeps the request in this partition also counts in `propose`.
  const repetition = detectForwardRetry(engine, req);
  if (proxyToPartition({ context, req, res }, address, { idempotencyKey })) return;
  if (mode === "call") context.waiting.requireCapacity();
  const reject = (error: unknown): void => sendError(res, error, "ingress", context.onInternalError);
  const start = countingRejections(engine, req, reject, (body: TaskBody) => {
    const request = { idempotencyKey, body, depthMax: settings.jsonDepthMax, isRaw: handler.isRaw === true };
    return andThen(prepareCall(context, req, address, request), (prepared) => {
      const record = toInvokeRecord(engine, valid, body, prepared, { principal, forwarded: req.forwarded });
      propose(context, req, res, address, record, repetition);
    });
  });
  readBody(req, bodyLimit(settings), start, reject, start);
}

/** Handles a request to a handler that has a verifier. The verifier supplies the keys, so routing follows verification. */
function handleWebhook(
  context: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  address: ResolvedCall,
  query: string,
): void {
  const { engine, settings } = context;
  rejectWebhookCallOptions(req, address, query);
  const valid = parseCall(context, req, address, query, undefined);
  const repetition = detectForwardRetry(engine, req);
  if (address.mode === "call") context.waiting.requireCapacity();
  const reject = (error: unknown): void => {
    countRejectedWebhook(engine, address, req.headers, error);
    sendError(res, error, "ingress", context.onInternalError);
  };
  const start = (body: Uint8Array, delivery: WebhookDeliveryKeys): MaybePromise<void> => {
    const { key, idempotencyKey } = delivery;
    if (proxyToPartition({ context, req, res, body }, { ...address, key }, { idempotencyKey, delivery }))
      return countAcceptedWebhook(engine, address, req.headers);
    const isRaw = address.handler.isRaw === true;
    const request = { idempotencyKey, body, depthMax: settings.jsonDepthMax, isRaw, isVerified: true };
    return andThen(prepareCall(context, req, address, request), (prepared) => {
      countAcceptedWebhook(engine, address, req.headers);
      const record = toDeliveryRecord(engine, valid, delivery, body, prepared, req.forwarded);
      propose(context, req, res, address, record, repetition);
    });
  };
  const admit = (body: Uint8Array): Promise<void> =>
    admitWebhook(context, { req, res, address, body }, start);
  readBody(req, bodyLimit(settings), countingRejections(engine, req, reject, admit), reject);
}

/** Wraps `use` so that its errors are counted, with the body that caused them, and passed to `reject`. */
function countingRejections<Body extends TaskBody>(
  engine: EngineAccess,
  req: HttpRequest,
  reject: (error: unknown) => void,
  use: (body: Body) => MaybePromise<void>,
): (body: Body) => void {
  return (body) =>
    catchErrors(
      () => use(body),
      (error) => {
        const contentType = req.headers["content-type"];
        engine.meters.rejected.record(error, body instanceof Uint8Array ? { body, contentType } : undefined);
        reject(error);
      },
    );
}

function parseCall(
  { engine, settings }: IngressContext,
  req: HttpRequest,
  { service, handler, key, mode, scope }: ResolvedCall,
  query: string,
  idempotencyKey: string | undefined,
): ValidCall {
  const queue = req.headers[IngressHeader.queue];
  const parsed = {
    service,
    handler: handler.name,
    kind: handler.kind,
    key,
    mode,
    flow: readFlowKeys(req, scope, query),
    idempotencyKey,
    delay: query === "" ? undefined : (new URLSearchParams(query).get("delay") ?? undefined),
    queueing: typeof queue === "string" ? parseQueueOptions(queue) : undefined,
  };
  requireIngressCallable(parsed, settings);
  return validateCall(parsed, engine.now());
}

function propose(
  context: IngressContext,
  req: HttpRequest,
  res: HttpResponse,
  address: ResolvedCall,
  record: InvokeRecord,
  repetition: ForwardRetryInfo | undefined,
): void {
  if (req.forwarded !== undefined)
    saveShortRetention(context.engine, callRetention(context.engine.tables, record));
  if (repetition !== undefined && respondToRepeated(context, repetition, res, address, record)) return;
  rejectIfPaused(context.engine.tables, record);
  const { handler, mode } = address;
  if (mode === "send") return send(context, res, record, handler.verifies === true);
  const isRepeated = repetition !== undefined || handler.verifies === true;
  call(context, res, record, { ...outputOf(address), isRepeated });
}

function outputOf({ row, handler }: ResolvedCall): OutputContentType {
  const output = outputContentTypeOf(row, handler.name);
  return handler.responseType === undefined ? output : { ...output, textType: handler.responseType };
}

type CallRequest = {
  readonly idempotencyKey: string | undefined;
  readonly body: TaskBody;
  readonly depthMax: number;
  /** If true, the body is opaque bytes. Otherwise it is an encoded value, even for a raw handler. */
  readonly isRaw?: boolean;
  readonly isVerified?: boolean;
  /** True for an outbox row or a Kafka record. */
  readonly isRelayed?: boolean;
};

/** Validates and encodes the input of a call. */
export function prepareCall(
  { engine, principal, storedHeaders }: Pick<IngressContext, "engine" | "principal" | "storedHeaders">,
  req: Pick<HttpRequest, "headers" | "url">,
  { row, service, handler }: ResolvedCall,
  { body, idempotencyKey, depthMax, isRaw = false, isVerified, isRelayed }: CallRequest,
): MaybePromise<PreparedCallInput> {
  const what = { service, handler: handler.name };
  const contentType = req.headers["content-type"];
  const selected = storedHeaders(req.headers);
  const headers =
    isVerified === true ? withoutSecretHeaders(engine.tables, { service, handler }, selected) : selected;
  if (row.usesRestateSdk) {
    checkInputContentType(body, contentType, { what, rule: handler.inputRule });
    headers.unshift([IngressHeader.ingressPath, splitAbsoluteTarget(req.url ?? "").url]);
  }
  if (isVerified === true) headers.push(WEBHOOK_VERIFIED_HEADER_PAIR);
  else if (principal !== undefined) headers.push([PRINCIPAL_HEADER, principal]);
  // The handler applies its schema to a verified delivery, so that a mismatch leaves a failed invocation to restart.
  const strict = isVerified === true ? undefined : handler.certain?.input;
  const certain = isRelayed === true ? allowUnknownFields(engine.tables, row.deployment, strict) : strict;
  const check = row.usesRestateSdk || isRaw ? undefined : { what, certain, contentType, depthMax };
  const cost = validationCost(body, check);
  // The stored value of a raw body differs from the body, and chunks are consumed, so their hashes must come from the digest.
  const digest =
    isRaw || "chunks" in body || engine.bodies.isLarge(cost)
      ? inputDigestOptions(engine.tables, what, idempotencyKey)
      : undefined;
  return engine.bodies.runOrReject("prepareInput", body, { check, isRaw, headers, digest }, cost);
}

function call(
  context: IngressContext,
  res: HttpResponse,
  record: InvokeRecord,
  output: OutputContentType & { readonly isRepeated: boolean },
): void {
  const waiting = context.waiting.add(res);
  const onOutcome = (outcome: ApplyOutcome): void => {
    const rejection = callRejection(outcome, record, output.isRepeated);
    if (rejection !== undefined) {
      waiting.end();
      sendError(res, rejection, "ingress", context.onInternalError, rejectionHeaders(outcome, record.id));
      return;
    }
    // An idempotency key can refer to a restart, which has another ID.
    const { id, serial, result } = (outcome.ok ? outcome.detail : undefined) ?? {};
    assert(id !== undefined && serial !== undefined, "an accepted call has no invocation");
    if (result === undefined)
      waiting.waitFor(id, serial, (later) => respondToCall(context, res, id, later, output));
    else {
      waiting.end();
      respondToCall(context, res, id, result, output, idempotencyExpiryHeader(context.engine, id));
    }
  };
  // The record is deferrable, because the caller waits for the result and not for the invocation to become durable.
  context.engine.submit(record, onOutcome, "deferrable");
}

/** Unlike an attach, a call receives its failure, unless its client has disconnected. */
function respondToCall(
  context: IngressContext,
  res: HttpResponse,
  id: string,
  result: Result,
  output: OutputContentType,
  headers?: RawHeaders,
): void {
  const isReceived = result.kind === "failure" && !res.headersSent && !res.destroyed;
  respondResult(context, res, id, result, output, headers);
  if (isReceived) submitFailureReceipt(context.engine, id);
}

function send(context: IngressContext, res: HttpResponse, record: InvokeRecord, isDelivery: boolean): void {
  const { id } = record;
  context.engine.submit(record, (outcome) => {
    if (!outcome.ok) {
      sendError(
        res,
        invokeRejectionError(outcome, record),
        "ingress",
        context.onInternalError,
        rejectionHeaders(outcome, id),
      );
      return;
    }
    const response = toSendResponse(context.engine, record, outcome.detail);
    const body = isDelivery ? withRedeliveryHint(context.engine.tables, response) : response;
    sendJson(res, 202, body, [IngressHeader.invocationId, response.invocationId]);
  });
}

/** Returns false if the record must be proposed. */
function respondToRepeated(
  context: IngressContext,
  repetition: ForwardRetryInfo,
  res: HttpResponse,
  address: ResolvedCall,
  record: InvokeRecord,
): boolean {
  const earlier = findRetriedInvocation(context.engine, repetition, record);
  if (earlier === undefined) return false;
  if (earlier === "unknown") sendUnknownOutcome(res, context.onInternalError);
  else join(context, res, address, record, earlier);
  return true;
}

/**
 * Responds to a repeated request from the invocation that it has already created. A second record would create the
 * invocation again if it has been removed by then, or if it was superseded, dropped or cancelled before it started.
 */
function join(
  context: IngressContext,
  res: HttpResponse,
  address: ResolvedCall,
  record: InvokeRecord,
  row: Readonly<Invocation>,
): void {
  const { engine } = context;
  const { id, result } = row;
  const fail = errorSender(context, res);
  const output = outputOf(address);
  if (address.mode === "send") {
    const response = toSendResponse(engine, record, { id, existed: true });
    engine.whenDurable(() => sendJson(res, 202, response, [IngressHeader.invocationId, id]), fail);
  } else if (result === undefined)
    context.waiting
      .add(res)
      .waitFor(id, invocationSerial(row), (later) => respondToCall(context, res, id, later, output));
  else
    engine.whenDurable(
      () => respondToCall(context, res, id, result, output, idempotencyExpiryHeader(engine, id)),
      fail,
    );
}

export function toSendResponse(
  engine: EngineAccess,
  record: InvokeRecord,
  detail: ApplyOutcomeDetail | undefined,
): SendResponse {
  const existed = detail?.existed === true;
  const invocationId = detail?.id ?? record.id;
  const known = existed ? engine.tables.invocations.get(invocationId) : undefined;
  const startAt = known === undefined ? record.startAt : known.status === "scheduled" ? known.scheduledAt : 0;
  return {
    invocationId,
    status: existed ? "PreviouslyAccepted" : "Accepted",
    ...(startAt === 0 ? {} : { executionTime: new Date(startAt).toISOString() }),
  };
}

/**
 * Returns the error for a rejected call, or undefined if the call was accepted. A second call to a workflow's `run` is
 * rejected, and its caller can attach to get the result of the first.
 *
 * `isRepeated` is true if this request was already sent to a server that has since died, or may be a redelivery. In that
 * case, an existing run that has the record's ID belongs to this call and is not a conflict.
 */
function callRejection(
  outcome: ApplyOutcome,
  record: InvokeRecord,
  isRepeated: boolean,
): HoldfastError | undefined {
  if (!outcome.ok) return invokeRejectionError(outcome, record);
  const { existed = false, id: invocationId = record.id } = outcome.detail ?? {};
  if (record.target.kind !== "run" || !existed || (isRepeated && invocationId === record.id))
    return undefined;
  const { service, key } = record.target;
  return new HoldfastError("workflow-already-started", { service, key, invocationId });
}

export function invokeRejectionError(
  outcome: ApplyOutcome & { readonly ok: false },
  record: InvokeRecord,
): HoldfastError {
  const { service, handler, key } = record.target;
  if (outcome.code !== "idempotency-conflict") return rejectionToError(outcome, { service, handler, key });
  return new HoldfastError("idempotency-conflict", {
    idempotencyKey: record.idempotencyKey,
    invocationId: record.id,
  });
}

/**
 * Returns the invocation ID header for an error response, if an invocation exists. That is the case if the engine accepted
 * the record, or if the idempotency key belongs to another call.
 */
function rejectionHeaders(outcome: ApplyOutcome, id: string): string[] {
  if (outcome.ok) return [IngressHeader.invocationId, outcome.detail?.id ?? id];
  return outcome.code === "idempotency-conflict" ? [IngressHeader.invocationId, id] : [];
}

export function idempotencyExpiryHeader(engine: EngineAccess, id: string): string[] {
  const keptUntil = engine.tables.invocations.get(id)?.keptUntil ?? 0;
  if (keptUntil === 0) return [];
  return [IngressHeader.idempotencyExpires, toIso(keptUntil)];
}

function idempotencyKeyOf(req: HttpRequest, address: ResolvedCall): string | undefined {
  const { idempotencyHeader: named } = address.handler;
  const sent =
    (named === undefined ? undefined : req.headers[named]) ?? req.headers[IngressHeader.idempotencyKey];
  if (typeof sent !== "string" && named !== undefined) throw missingKeyHeaderError(named);
  if (typeof sent !== "string") return undefined;
  // Node decodes header bytes as Latin-1, but the same key in a path is UTF-8.
  const key = tryDecodeUtf8(Buffer.from(sent, "latin1"));
  if (key === undefined)
    throw new HoldfastError("idempotency-key-invalid", { reason: "it is not valid UTF-8" });
  return key;
}

export function errorSender(context: IngressContext, res: HttpResponse): (error: unknown) => void {
  return (error) => sendError(res, error, "ingress", context.onInternalError);
}
