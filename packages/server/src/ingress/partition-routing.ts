/** Forwards a request to the partition that owns its invocation or key. With one partition, every request is local. */

import { callRoutingKey, callGroupRoutingKey, type ObjectRef } from "@holdfast/engine";
import { IngressHeader, parseQueueOptions } from "@holdfast/protocol";

import {
  type PeerForwardingInfo,
  type HttpRequest,
  type HttpResponse,
  newRequestId,
  sendError,
} from "../base/index.ts";
import type { EngineAccess } from "../runtime/index.ts";
import type { ResolvedCall } from "./call-target.ts";
import type { IngressSettings } from "./ingress-settings.ts";
import { firstRequestAt, mayPartitionHaveChanged } from "./retried-requests.ts";

type Exchange = {
  readonly context: {
    readonly engine: EngineAccess;
    readonly settings: IngressSettings;
    readonly principal: string | undefined;
    readonly onInternalError: (error: unknown) => void;
  };
  readonly req: HttpRequest;
  readonly res: HttpResponse;
  /** Set if the body has already been read. */
  readonly body?: Uint8Array | undefined;
};

/** Each of these functions returns false if the request belongs to this partition. */
export function forwardByInvocationId(exchange: Exchange, id: string): boolean {
  return proxyToOwner(exchange, exchange.context.engine.tables.partitions.remoteOwnerOf(id));
}

export function forwardByObjectKey(exchange: Exchange, name: ObjectRef): boolean {
  const { partitions } = exchange.context.engine.tables;
  return proxyToOwner(exchange, partitions.remoteOwnerAt(callRoutingKey(partitions.placement, name)));
}

/**
 * A call that any partition can run stays here, because the connections are already spread. Such a send is spread by its
 * request ID instead, because one connection can start any amount of work.
 */
export function proxyToPartition(
  exchange: Exchange,
  { service, handler, key, scope, mode }: ResolvedCall,
  {
    idempotencyKey,
    delivery,
  }: Pick<PeerForwardingInfo, "delivery"> & { readonly idempotencyKey: string | undefined },
): boolean {
  const { context, req } = exchange;
  const { tables } = context.engine;
  if (tables.partitions.placement === undefined) return false;
  const text = req.headers[IngressHeader.queue];
  const read = typeof text === "string" ? parseQueueOptions(text) : undefined;
  // Invalid options are rejected later.
  const queueing = typeof read === "string" ? undefined : read;
  const routingKey = callGroupRoutingKey(tables, {
    service,
    handler: handler.name,
    key,
    scope,
    idempotencyKey,
    queueing,
  });
  const isSpread = routingKey === undefined && mode === "send";
  const { forwarded } = req;
  const requestId = forwarded?.requestId ?? (isSpread ? availableRequestId(context) : undefined);
  const owner = tables.partitions.remoteOwnerAt(isSpread ? requestId : routingKey);
  if (owner === undefined) return false;
  const call = { service, key, scope, idempotencyKey };
  if (
    forwarded === undefined ||
    !mayPartitionHaveChanged(tables, firstRequestAt(context.engine, forwarded), call)
  )
    return proxyToOwner(exchange, owner, { requestId, delivery });
  // An earlier attempt may have run in another partition than `owner`, so this partition responds.
  if (forwarded.isRepeated) return false;
  // If a crash undid the rule change, a repeated request would be placed differently, and nothing would reveal that.
  context.engine.whenDurable(
    () => void proxyToOwner(exchange, owner, { requestId, delivery }),
    (error) => sendError(exchange.res, error, "ingress", context.onInternalError),
  );
  return true;
}

/** Returns a new request ID that belongs to this partition, or to one whose leader is known. */
function availableRequestId({ engine, settings }: Exchange["context"]): string {
  for (;;) {
    const id = newRequestId();
    const owner = engine.tables.partitions.remoteOwnerAt(id);
    if (owner === undefined || settings.hasLeader?.(owner) !== false) return id;
  }
}

export function proxyToOwner(
  { context, req, res, body }: Exchange,
  partition: number | undefined,
  known?: Pick<PeerForwardingInfo, "delivery"> & { readonly requestId: string | undefined },
): boolean {
  const forward = partition === undefined ? undefined : context.settings.partitions?.[partition];
  if (forward === undefined) return false;
  const forwarded: PeerForwardingInfo = {
    requestId: known?.requestId ?? req.forwarded?.requestId ?? newRequestId(),
    client: req.socket.remoteAddress,
    isRepeated: false,
    ...req.forwarded,
    principal: context.principal,
    hasCors: true,
    delivery: known?.delivery,
  };
  forward(Object.assign(req, body === undefined ? { forwarded } : { forwarded, body }), res);
  return true;
}
