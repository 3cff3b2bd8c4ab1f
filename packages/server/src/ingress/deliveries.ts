/**
 * Admits deliveries, which are requests to handlers that have a verifier. Verification precedes the record. A forged request
 * therefore never reaches the log or a key, and an accepted delivery is never verified again.
 */

import { createHash } from "node:crypto";

import { hashBytes, runOf, type Tables } from "@holdfast/engine";
import {
  HoldfastError,
  IngressHeader,
  isDeliveryId,
  VERIFIED_HEADER,
  type HandlerManifest,
  type Header,
} from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import type { HttpRequest } from "../http/exchange.ts";
import { readPath } from "../http/request-path.ts";
import { headerFilter, type HeaderFilter } from "../http/stored-headers.ts";
import { isPublic, type CallAddress } from "./addressing.ts";
import type { InvokeRecord, ValidCall } from "./invoke-record.ts";

/** The keys under which a genuine delivery is recorded. */
export type Delivery = { readonly key: string; readonly idempotencyKey: string | undefined };

const ID_LENGTH_MAX = 256;

export const VERIFIED: Header = [VERIFIED_HEADER, "true"];

/** Selects all headers except credentials and the headers that are reserved for the server. */
export const deliveryHeaders: HeaderFilter = headerFilter(["*"]);

/**
 * Returns the address if the request needs no token, because it is a POST to a public handler that has a verifier. Never
 * throws, so that an unauthenticated caller gets the same response for every other path.
 */
export function exemptAddress(
  tables: Tables,
  req: HttpRequest,
): (CallAddress & { query: string }) | undefined {
  if (req.method !== "POST" || /^bearer /i.test(req.headers.authorization ?? "")) return undefined;
  let path: ReturnType<typeof readPath>;
  try {
    path = readPath(req.url ?? "/");
  } catch {
    return undefined; // The path is invalid.
  }
  const [service = "", ...rest] = path.segments;
  const row = tables.service(service);
  if (row === undefined) return undefined;
  const key = row.manifest.kind === "service" ? "" : (rest.shift() ?? "");
  const handler = row.handlers.get(rest.shift() ?? "");
  if (handler?.verifies !== true || !isPublic(row, handler)) return undefined;
  if (rest.length > 0 && (rest.length > 1 || rest[0] !== "send")) return undefined;
  return { service, row, handler, key, mode: rest.length > 0 ? "send" : "call", query: path.query };
}

/** Rejects call options. No signature covers them, so they would let anyone alter a captured delivery. */
export function refuseCallOptions({ headers }: HttpRequest, { scope }: CallAddress, query: string): void {
  const parameters = new URLSearchParams(query);
  const inQuery = parameters.has("delay") || parameters.has("limit-key");
  const inHeaders = (headers[IngressHeader.queue] ?? headers[IngressHeader.limitKey]) !== undefined;
  if (scope === undefined && !inQuery && !inHeaders) return;
  const reason = "a handler that verifies signatures accepts no delay, scope, limit key or queue options";
  const hint = "Remove the option. The handler can pass the delivery to another handler with ctx.send.";
  throw new HoldfastError("request-invalid", { reason }, { hint });
}

/** Rejects a call from an operator, a schedule or the outbox to a handler that has a verifier. */
export function refuseUnsigned({ verifies }: HandlerManifest): void {
  if (verifies !== true) return;
  const reason = "this handler accepts only signed requests to the ingress";
  const hint = "Ask the provider to redeliver the request, or restart an earlier invocation.";
  throw new HoldfastError("request-invalid", { reason }, { hint });
}

/** Runs the handler's verifier. Rejects with `signature-invalid` if the request is not genuine. */
export async function verifyDelivery(
  engine: EngineAccess,
  { service, handler, key }: Pick<CallAddress, "service" | "handler" | "key">,
  { headers, forwarded }: Pick<HttpRequest, "headers" | "forwarded">,
  body: Uint8Array,
): Promise<Delivery> {
  if (forwarded?.delivery !== undefined) return forwarded.delivery;
  const request = { service, handler: handler.name, key, headers: deliveryHeaders(headers), body };
  const verification = await engine.verifications.run(request);
  if (!verification.ok) throw new HoldfastError("signature-invalid", { reason: verification.reason });
  const name = handler.idempotencyHeader;
  const sent = name === undefined ? verification.id : headers[name];
  const id = isDeliveryId(sent) ? shortened(sent) : undefined;
  if (name !== undefined && id === undefined) throw missingKeyHeader(name);
  if (handler.kind !== "run") return { key, idempotencyKey: id };
  // A provider posts to a fixed URL, so each delivery needs its own workflow key, even if it has no ID. The encoded key
  // contains no colon, so a delivery to one URL cannot take the workflow key of a delivery to another.
  const address = { service, handler: handler.name, key, isRun: false, request: forwarded?.requestId };
  const runKey = `${encodeURIComponent(key)}:${id ?? engine.invocationIdFor(address)}`;
  return { key: runKey, idempotencyKey: undefined };
}

export function withDeliveryKeys(call: ValidCall, { key, idempotencyKey }: Delivery): ValidCall {
  return { ...call, target: { ...call.target, key }, idempotencyKey };
}

/** The ID becomes part of a key, so a long ID is replaced by its hash. */
function shortened(id: string): string {
  return id.length <= ID_LENGTH_MAX ? id : `sha256-${createHash("sha256").update(id).digest("hex")}`;
}

export function missingKeyHeader(name: string): HoldfastError {
  const reason = `the header ${name} is missing or invalid`;
  return new HoldfastError("idempotency-key-invalid", { reason }, { hint: `Send a unique ID in ${name}.` });
}

/**
 * Makes the record of a redelivery join the first delivery instead of conflicting with it. The body of a redelivery can
 * differ, as Stripe's `pending_webhooks` does, so the input hash covers only the ID.
 */
export function joinRedelivery(tables: Tables, record: InvokeRecord): InvokeRecord {
  const { target, idempotencyKey } = record;
  if (target.kind === "run") return { ...record, id: runOf(tables, target)?.id ?? record.id };
  return idempotencyKey === undefined
    ? record
    : { ...record, inputHash: hashBytes(Buffer.from(idempotencyKey)) };
}
