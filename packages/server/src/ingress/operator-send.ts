/**
 * Handles a send from an outbox row or from an operator. Operators send through the admin API, because the console can reach
 * only the admin port. The checks are the same as in the ingress, except that private handlers are allowed. No headers are
 * stored with the call, because one of them contains the operator's token.
 */

import type { DocumentChange, InvocationSource } from "@holdfast/engine";
import { IngressHeader, type FlowControl, type SendResponse } from "@holdfast/protocol";

import type { EngineAccess } from "../engine/engine-access.ts";
import { findHandler, findService, requireKey } from "./addressing.ts";
import {
  invokeRecord,
  prepareCall,
  refusalFor,
  refuseKeyOfRun,
  requireIdempotencyKey,
  sendResponse,
  startAfter,
} from "./call.ts";
import { refuseUnsigned } from "./deliveries.ts";
import type { IngressSettings } from "./ingress-settings.ts";
import { requireFlow } from "./scopes.ts";

export type OperatorSend = FlowControl & {
  readonly service: string;
  readonly handler: string;
  readonly key: string | undefined;
  readonly idempotencyKey: string | undefined;
  readonly delay: string | undefined;
  readonly body: Uint8Array;
  readonly contentType: string | undefined;
  /** The queue options, in the format of the `x-holdfast-queue` header. */
  readonly queue?: string | undefined;
};

export async function operatorSend(
  engine: EngineAccess,
  settings: Pick<IngressSettings, "keyBytesMax" | "jsonDepthMax" | "idempotencyKeyBytesMax">,
  { service, handler: name, key, idempotencyKey, delay, body, contentType, queue, ...flow }: OperatorSend,
  ofRow?: { readonly source: InvocationSource; readonly documents: readonly DocumentChange[] },
): Promise<SendResponse> {
  const row = findService(engine.tables, service);
  const handler = findHandler(row, name);
  refuseUnsigned(handler);
  const isKeyed = handler.kind !== "plain";
  if (isKeyed) requireKey(service, key ?? "", settings.keyBytesMax);
  if (idempotencyKey !== undefined) {
    refuseKeyOfRun(service, handler);
    requireIdempotencyKey(idempotencyKey, settings.idempotencyKeyBytesMax);
  }
  const address = { service, row, handler, key: isKeyed ? (key ?? "") : "", mode: "send" as const };
  const startAt = delay === undefined ? 0 : startAfter(delay, engine.now());
  const segments = [service, ...(isKeyed ? [address.key] : []), name, "send"];
  const context = { engine, principal: undefined, storedHeaders: () => [] };
  const headers = { [IngressHeader.queue]: queue, "content-type": contentType };
  const req = { headers, url: `/${segments.map(encodeURIComponent).join("/")}` };
  const request = { idempotencyKey, startAt, body, flow: requireFlow(flow), depthMax: settings.jsonDepthMax };
  const prepared = prepareCall(context, req, address, request);
  const record = invokeRecord(
    context,
    req,
    address,
    request,
    prepared instanceof Promise ? await prepared : prepared,
  );
  const outcome = await engine.propose(
    { ...record, source: ofRow?.source ?? record.source },
    ofRow?.documents,
  );
  if (!outcome.ok) throw refusalFor(outcome, record);
  return sendResponse(engine, record, outcome.detail);
}
