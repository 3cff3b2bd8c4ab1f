/**
 * Handles a send from an outbox row or from an operator. Operators send through the admin API, because the console can reach
 * only the admin port. The checks are the same as in the ingress, except that private handlers are allowed. No headers are
 * stored with the call, because one of them contains the operator's token.
 */

import type { DocumentChange, InvocationSource, ApplyOutcome } from "@holdfast/engine";
import { parseQueueOptions, type FlowControl, type SendResponse } from "@holdfast/protocol";

import { assignCallPartition, type EngineAccess } from "../runtime/index.ts";
import { requireHandler, requireActiveService } from "./call-target.ts";
import { prepareCall, invokeRejectionError, toSendResponse } from "./call.ts";
import type { IngressSettings } from "./ingress-settings.ts";
import { toInvokeRecord, requireIngressCallable, validateCall, type InvokeRecord } from "./invoke-record.ts";
import { rejectIfHasVerifier } from "./webhook-deliveries.ts";

export type AdminSendInput = FlowControl & {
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

/** If the row's call belongs to another partition, the document `replyTo` is empty until that partition has replied. */
type RowSend = {
  readonly source: InvocationSource;
  readonly documents: readonly DocumentChange[];
  readonly replyTo: string;
  /** If set, the ID of the invocation is derived from this text. */
  readonly requestId: string | undefined;
};

export async function sendAsOperator(
  engine: EngineAccess,
  settings: Pick<IngressSettings, "keyBytesMax" | "jsonDepthMax" | "idempotencyKeyBytesMax">,
  { service, handler: name, key, idempotencyKey, delay, body, contentType, queue, ...flow }: AdminSendInput,
  ofRow?: RowSend,
): Promise<SendResponse> {
  const row = requireActiveService(engine.tables, service);
  const handler = requireHandler(row, name);
  rejectIfHasVerifier(handler);
  const isKeyed = handler.kind !== "plain";
  const address = { service, row, handler, key: isKeyed ? (key ?? "") : "", mode: "send" as const };
  const queueing = queue === undefined ? undefined : parseQueueOptions(queue);
  const parsed = { ...address, handler: name, kind: handler.kind, flow, idempotencyKey, delay, queueing };
  requireIngressCallable(parsed, settings);
  const call = validateCall(parsed, engine.now());
  const segments = [service, ...(isKeyed ? [address.key] : []), name, "send"];
  const context = { engine, principal: undefined, storedHeaders: () => [] };
  const headers = { "content-type": contentType };
  const req = { headers, url: `/${segments.map(encodeURIComponent).join("/")}` };
  const request = { idempotencyKey, body, depthMax: settings.jsonDepthMax, isRelayed: ofRow !== undefined };
  const prepared = prepareCall(context, req, address, request);
  const input = prepared instanceof Promise ? await prepared : prepared;
  const forwarded = ofRow?.requestId === undefined ? undefined : { requestId: ofRow.requestId };
  const record = toInvokeRecord(engine, call, body, input, { forwarded });
  const outcome = await (ofRow === undefined ? engine.propose(record) : proposeRow(engine, record, ofRow));
  if (!outcome.ok) throw invokeRejectionError(outcome, record);
  return toSendResponse(engine, record, outcome.detail);
}

function proposeRow(
  engine: EngineAccess,
  invoke: InvokeRecord,
  { source, documents, replyTo }: RowSend,
): Promise<ApplyOutcome> {
  const record = assignCallPartition(engine.tables, { ...invoke, source }, { replyTo });
  const pending = record.extras?.replyTo === undefined ? [] : [{ key: replyTo, text: "" }];
  return engine.propose(record, [...documents, ...pending]);
}
