/** Decides whether the ingress accepts a request to a handler that has a verifier. */

import { HoldfastError, SECOND, truncateText, type WebhookQueuedResponse } from "@holdfast/protocol";

import {
  type HeaderFilter,
  type HttpRequest,
  type HttpResponse,
  isCredentialHeader,
  isReservedHeader,
  type MaybePromise,
  sendJson,
  splitAbsoluteTarget,
} from "../base/index.ts";
import { type EngineAccess, WEBHOOK_VERIFY_WAIT_MS } from "../runtime/index.ts";
import type { ResolvedCall } from "./call-target.ts";
import type { IngressSettings } from "./ingress-settings.ts";
import {
  webhookVerifyLimits,
  webhookVerifierHeaders,
  verifyWebhook,
  withoutSecretHeaders,
  type WebhookDeliveryKeys,
  type WebhookDelivery,
} from "./webhook-deliveries.ts";
import { WEBHOOK_ERROR_CHARS, type QueuedWebhook, type WebhookQueue } from "./webhook-queue.ts";

type Context = {
  readonly engine: EngineAccess;
  readonly settings: IngressSettings;
  readonly storedHeaders: HeaderFilter;
  readonly principal: string | undefined;
};

type Incoming = {
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  readonly address: ResolvedCall;
  readonly body: Uint8Array;
};

/**
 * How long a delivery that can be queued waits for its verifier. The wait is short, because the delivery is not durable during
 * it, but it lets a forged request receive 401 instead of 202.
 */
const BEFORE_QUEUE_MS = 2 * SECOND;
/** These errors say nothing about whether the request is genuine. */
const UNDECIDED: ReadonlySet<string> = new Set(["verification-unavailable", "overloaded"]);

/** Verifies the request, and calls `start` if it is genuine. Responds itself if it queues the request. */
export async function admitWebhook(
  context: Context,
  incoming: Incoming,
  start: (body: Uint8Array, delivery: WebhookDeliveryKeys) => MaybePromise<void>,
): Promise<void> {
  const { engine, settings } = context;
  const { req, address, body } = incoming;
  if (req.forwarded?.delivery !== undefined) return start(body, req.forwarded.delivery);
  const { handler } = address;
  const request = requestOf(context, incoming);
  const waitMs = settings.verificationWaitMs ?? WEBHOOK_VERIFY_WAIT_MS;
  const queue = usesQueue(address) ? settings.webhookQueue : undefined;
  if (queue === undefined)
    return start(body, await verifyWebhook(engine, handler, request, webhookVerifyLimits(waitMs)));
  let delivery: WebhookDeliveryKeys;
  try {
    const limits = { waitMs: Math.min(waitMs, BEFORE_QUEUE_MS), timeoutMs: BEFORE_QUEUE_MS };
    delivery = await verifyWebhook(engine, handler, request, limits);
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    if (error.code === "signature-invalid")
      await retainRejected(engine, queue, queuedRequestOf(context, incoming, request), error);
    if (!UNDECIDED.has(error.code)) throw error;
    const deliveryId = await queue.add(queuedRequestOf(context, incoming, request));
    if (deliveryId === undefined) throw queueFull();
    return sendJson(incoming.res, 202, { status: "Queued", deliveryId } satisfies WebhookQueuedResponse);
  }
  return start(body, delivery);
}

/** The sender of a call needs the handler's result, which the queue cannot provide. */
function usesQueue({ handler, mode }: ResolvedCall): boolean {
  return handler.queuesUnverified === true && mode === "send";
}

/** Retains a rejected delivery if there is space, because the handler may have the wrong secret and the provider may not retry. */
async function retainRejected(
  engine: EngineAccess,
  queue: WebhookQueue,
  request: QueuedWebhook,
  { redactedMessage: message }: HoldfastError,
): Promise<void> {
  try {
    await queue.add(request, { at: engine.now(), message: truncateText(message, WEBHOOK_ERROR_CHARS) });
  } catch (error) {
    // The sender receives 401 even if the server cannot store the delivery, for example because the disk is full.
    if (!(error instanceof HoldfastError)) throw error;
  }
}

function queuedRequestOf(
  { engine, storedHeaders }: Context,
  { req, address }: Incoming,
  request: WebhookDelivery,
): QueuedWebhook {
  const stored = withoutSecretHeaders(engine.tables, address, storedHeaders(req.headers));
  const credentialNames = request.headers.flatMap(([name]) => (isCredentialHeader(name) ? [name] : []));
  return {
    ...request,
    storedNames: stored.map(([name]) => name),
    secretNames: [...credentialNames, ...(address.handler.secretHeaders ?? [])],
  };
}

function queueFull(): HoldfastError {
  const reason = "the verifier is unavailable, and the queue of unverified deliveries is full";
  return new HoldfastError("verification-unavailable", { reason });
}

function requestOf({ engine, principal }: Context, { req, address, body }: Incoming): WebhookDelivery {
  // If the request has a principal, `authorization` contains an ingress token, which must not reach a deployment.
  const headers = principal === undefined ? req.headers : { ...req.headers, authorization: undefined };
  return {
    service: address.service,
    handler: address.handler.name,
    key: address.key,
    url: splitAbsoluteTarget(req.url ?? "/").url,
    headers: webhookVerifierHeaders(headers),
    body,
    receivedAt: engine.now(),
    requestId: req.forwarded?.requestId,
  };
}

export function countAcceptedWebhook(
  engine: EngineAccess,
  { service, handler }: ResolvedCall,
  headers: HttpRequest["headers"],
): void {
  const webhook = { service, handler: handler.name };
  engine.verifications.rejections.recordAccepted(webhook, engine.now(), headerNamesOf(headers));
}

export function countRejectedWebhook(
  engine: EngineAccess,
  address: ResolvedCall,
  headers: HttpRequest["headers"],
  error: unknown,
): void {
  const webhook = { service: address.service, handler: address.handler.name };
  const isRetained =
    usesQueue(address) && error instanceof HoldfastError && error.code === "signature-invalid";
  const headerNames = isRetained ? undefined : headerNamesOf(headers);
  engine.verifications.rejections.recordRejected(webhook, error, engine.now(), headerNames);
}

/** Omits the headers that a forwarding server adds. */
function headerNamesOf(headers: HttpRequest["headers"]): string[] {
  return Object.keys(headers).filter((name) => !isReservedHeader(name));
}
