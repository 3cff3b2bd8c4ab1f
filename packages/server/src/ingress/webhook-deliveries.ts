/**
 * Admits deliveries, which are requests to handlers that have a verifier. Verification precedes the record. A forged request
 * therefore never holds a key, and an invocation is never verified again. Only `webhook-queue.ts` stores unverified requests.
 */

import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";

import {
  hashBytes,
  canNewCallReplaceFailure,
  latestRestartId,
  latestWorkflowRun,
  type Tables,
  otherHandlerNames,
} from "@holdfast/engine";
import {
  HoldfastError,
  IngressHeader,
  isWebhookDeliveryId,
  SECOND,
  WEBHOOK_VERIFIED_HEADER,
  type HandlerManifest,
  type HeaderPair,
  type SendResponse,
} from "@holdfast/protocol";

import { type HttpRequest, isReservedHeader, parseUrlPath, type PreparedCallInput } from "../base/index.ts";
import {
  type EngineAccess,
  type UnverifiedWebhook,
  WEBHOOK_VERIFY_TIMEOUT_MS,
  type WebhookVerifyLimits,
} from "../runtime/index.ts";
import { isPublicHandler, type ResolvedCall } from "./call-target.ts";
import { type Caller, type InvokeRecord, toInvokeRecord, type ValidCall } from "./invoke-record.ts";

// Finds a delivery under the other names of a renamed handler, because a provider can send it to each of their URLs.

/** Each name has the form "service/handler". */
type OtherNames = ReadonlyMap<string, readonly string[]>;

/** A change of the routing replaces `Tables.services`, so an entry is never stale. */
const cache = new WeakMap<Tables["services"], OtherNames>();

function findOtherNames(services: Tables["services"]): OtherNames {
  const cached = cache.get(services);
  if (cached !== undefined) return cached;
  const others = new Map<string, readonly string[]>();
  for (const [service, { manifest }] of services) {
    for (const { name: handler, renamedFrom = [] } of manifest.handlers) {
      const names = [`${service}/${handler}`, ...renamedFrom];
      for (const name of names)
        others.set(name, [...(others.get(name) ?? []), ...names.filter((each) => each !== name)]);
    }
  }
  cache.set(services, others);
  return others;
}

/**
 * Gives the record the ID under which another name accepted the delivery, so that the state machine treats it as a
 * redelivery. Finds only the invocations of this partition. Propose the result in the same tick.
 */
function withAcceptedName(engine: EngineAccess, record: InvokeRecord): InvokeRecord {
  const { tables } = engine;
  const { target, idempotencyKey, inputHash } = record;
  const own = `${target.service}/${target.handler}`;
  // A cluster that still runs an earlier edition stores no renames.
  const names = [
    ...(findOtherNames(tables.services).get(own) ?? []),
    ...otherHandlerNames(tables.routingFacts.renames, own),
  ];
  if (names.length === 0 || tables.invocations.get(record.id) !== undefined) return record;
  for (const name of names) {
    const [service = "", handler = ""] = name.split("/");
    const other = { ...target, service, handler };
    const id = engine.invocationIdFor({ ...other, idempotencyKey, isRun: false });
    // An invocation with another hash was not a delivery: it was accepted before the handler had a verifier.
    if (tables.invocations.get(id)?.inputHash === inputHash) return { ...record, id };
  }
  return record;
}

/** The keys under which a genuine delivery is recorded. */
export type WebhookDeliveryKeys = { readonly key: string; readonly idempotencyKey: string | undefined };

const ID_LENGTH_MAX = 256;

export const WEBHOOK_VERIFIED_HEADER_PAIR: HeaderPair = [WEBHOOK_VERIFIED_HEADER, "true"];

/** The time that remains for a verifier whose replica appears at the end of the wait. */
const VERIFIER_MS_MIN = 2 * SECOND;

export function webhookVerifyLimits(waitMs: number): WebhookVerifyLimits {
  return { waitMs, timeoutMs: Math.max(WEBHOOK_VERIFY_TIMEOUT_MS, waitMs + VERIFIER_MS_MIN) };
}

/** Selects all headers except those that are reserved for the server. */
export function webhookVerifierHeaders(headers: IncomingHttpHeaders): HeaderPair[] {
  return Object.entries(headers).flatMap(([name, value]): HeaderPair[] =>
    value === undefined || isReservedHeader(name) ? [] : [[name, [value].flat().join(", ")]],
  );
}

/**
 * Removes the headers that a verifier has declared as secret. `handler` is the manifest at the request's arrival. A release
 * may have replaced it while the request was waiting, so both declarations apply.
 */
export function withoutSecretHeaders(
  tables: Tables,
  {
    service,
    handler,
  }: { readonly service: string; readonly handler: Pick<HandlerManifest, "name" | "secretHeaders"> },
  headers: readonly HeaderPair[],
): HeaderPair[] {
  const current = tables.service(service)?.handlers.get(handler.name);
  const secret = new Set([...(handler.secretHeaders ?? []), ...(current?.secretHeaders ?? [])]);
  return headers.filter(([name]) => !secret.has(name));
}

/**
 * Returns the address if the request needs no token, because it is a POST to a public handler that has a verifier. Never
 * throws, so that an unauthenticated caller gets the same response for every other path.
 */
export function tokenExemptWebhookTarget(
  tables: Tables,
  req: HttpRequest,
): (ResolvedCall & { query: string }) | undefined {
  if (req.method !== "POST") return undefined;
  let path: ReturnType<typeof parseUrlPath>;
  try {
    path = parseUrlPath(req.url ?? "/");
  } catch {
    return undefined; // The path is invalid.
  }
  const [service = "", ...rest] = path.segments;
  const row = tables.service(service);
  if (row === undefined || row.retiredAt !== undefined) return undefined;
  const key = row.manifest.kind === "service" ? "" : (rest.shift() ?? "");
  const handler = row.handlers.get(rest.shift() ?? "");
  if (handler?.verifies !== true || !isPublicHandler(row, handler)) return undefined;
  // A bearer token is an ingress token, unless the verifier expects the provider's token in that header.
  const hasBearer = /^bearer /i.test(req.headers.authorization ?? "");
  if (hasBearer && handler.secretHeaders?.includes("authorization") !== true) return undefined;
  if (rest.length > 0 && (rest.length > 1 || rest[0] !== "send")) return undefined;
  return { service, row, handler, key, mode: rest.length > 0 ? "send" : "call", query: path.query };
}

/** Rejects call options. No signature covers them, so they would let anyone alter a captured delivery. */
export function rejectWebhookCallOptions(
  { headers }: HttpRequest,
  { scope }: ResolvedCall,
  query: string,
): void {
  const parameters = new URLSearchParams(query);
  const inQuery = parameters.has("delay") || parameters.has("limit-key");
  const inHeaders = (headers[IngressHeader.queue] ?? headers[IngressHeader.limitKey]) !== undefined;
  if (scope === undefined && !inQuery && !inHeaders) return;
  const reason = "a handler that verifies signatures accepts no delay, scope, limit key or queue options";
  const hint = "Remove the option. The handler can pass the delivery to another handler with a one-way send.";
  throw new HoldfastError("request-invalid", { reason }, { hint });
}

/** Rejects a call from an operator, a schedule or the outbox to a handler that has a verifier. */
export function rejectIfHasVerifier({ verifies }: HandlerManifest): void {
  if (verifies !== true) return;
  const reason = "this handler accepts only signed requests to the ingress";
  const hint = "Ask the provider to redeliver the request, or restart an earlier invocation.";
  throw new HoldfastError("request-invalid", { reason }, { hint });
}

/** `requestId` is set if another server forwarded the request, which may therefore arrive again. */
export type WebhookDelivery = UnverifiedWebhook & { readonly requestId?: string | undefined };

/** Runs the handler's verifier. Rejects with `signature-invalid` if the request is not genuine. */
export async function verifyWebhook(
  engine: EngineAccess,
  handler: HandlerManifest,
  request: WebhookDelivery,
  limits: WebhookVerifyLimits,
): Promise<WebhookDeliveryKeys> {
  const { service, key, headers, requestId } = request;
  const verification = await engine.verifications.run(request, limits);
  if (!verification.ok) throw new HoldfastError("signature-invalid", { reason: verification.reason });
  const name = handler.idempotencyHeader;
  const sent = name === undefined ? verification.id : new Map(headers).get(name);
  const id = isWebhookDeliveryId(sent) ? shortened(sent) : undefined;
  if (name !== undefined && id === undefined) throw missingKeyHeaderError(name);
  if (handler.kind !== "run") return { key, idempotencyKey: id };
  // A provider posts to a fixed URL, so each delivery needs its own workflow key, even if it has no ID. The encoded key
  // contains no colon, so a delivery to one URL cannot take the workflow key of a delivery to another.
  const address = { service, handler: handler.name, key, isRun: false, request: requestId };
  const runKey = `${encodeURIComponent(key)}:${id ?? engine.invocationIdFor(address)}`;
  return { key: runKey, idempotencyKey: undefined };
}

/** The ID becomes part of a key, so a long ID is replaced by its hash. */
function shortened(id: string): string {
  return id.length <= ID_LENGTH_MAX ? id : `sha256-${createHash("sha256").update(id).digest("hex")}`;
}

export function missingKeyHeaderError(name: string): HoldfastError {
  const reason = `the header ${name} is missing or invalid`;
  return new HoldfastError("idempotency-key-invalid", { reason }, { hint: `Send a unique ID in ${name}.` });
}

/**
 * Builds the record of a genuine delivery. Propose it in the same tick. A redelivery joins the first delivery instead of
 * conflicting with it: its body can differ, as Stripe's `pending_webhooks` does, so the input hash covers only the ID. The
 * record has no principal, so that a token cannot change which deliveries are duplicates.
 */
export function toDeliveryRecord(
  engine: EngineAccess,
  call: ValidCall,
  { key, idempotencyKey }: WebhookDeliveryKeys,
  body: Uint8Array,
  input: PreparedCallInput,
  forwarded?: Caller["forwarded"],
): InvokeRecord {
  const { tables } = engine;
  const target = { ...call.target, key };
  const record = toInvokeRecord(engine, { ...call, target, idempotencyKey }, body, input, { forwarded });
  if (target.kind === "run") {
    const run = latestWorkflowRun(tables, target);
    // A run that replaces a failed one needs its own ID, because the keys of its steps are derived from the ID.
    return run === undefined || canNewCallReplaceFailure(tables, run) ? record : { ...record, id: run.id };
  }
  return idempotencyKey === undefined
    ? record
    : withAcceptedName(engine, { ...record, inputHash: hashBytes(Buffer.from(idempotencyKey)) });
}

/**
 * Explains why the redelivery of a failed delivery runs nothing. Providers show the response to the person who asked for the
 * redelivery. Running it again would repeat the steps that succeeded.
 */
export function withRedeliveryHint(
  tables: Tables,
  response: SendResponse,
): SendResponse & { readonly hint?: string } {
  const { status, invocationId } = response;
  const row = status === "PreviouslyAccepted" ? tables.invocations.get(invocationId) : undefined;
  if (row?.result?.kind !== "failure" || latestRestartId(row) !== undefined) return response;
  const hint = `This delivery failed earlier, and a redelivery does not run it again. Run: holdfast invocations restart ${invocationId}`;
  return { ...response, hint };
}
