import { groupedRoutingKey, type Tables } from "@holdfast/engine";
import { IngressHeader, parseQueueing } from "@holdfast/protocol";

import { newRequestId } from "../../../base/index.ts";
import { operatorSend, type OperatorSend } from "../../../ingress/index.ts";
import { forwardToPartition } from "../partition-routing.ts";
import { param, readQuery, type AdminResponse, type AdminExchange } from "../request-context.ts";

/** `POST /services/{service}/handlers/{handler}/send`: the body is the input. */
export async function sendToHandler(exchange: AdminExchange): Promise<AdminResponse | undefined> {
  const { engine, settings, body, req } = exchange;
  const { key, delay, idempotencyKey, ...flow } = readQuery(
    exchange,
    "key",
    "delay",
    "idempotencyKey",
    "scope",
    "limitKey",
    "queue",
  );
  const send = {
    service: param(exchange, "service"),
    handler: param(exchange, "handler"),
    key,
    delay,
    idempotencyKey,
    ...flow,
    body,
    contentType: req.headers["content-type"],
  };
  const owner = ownerOf(engine.tables, send);
  if (owner !== undefined) {
    await forwardToPartition(owner, exchange);
    return undefined;
  }
  const sent = await operatorSend(engine, settings, send);
  return { status: 202, body: sent, headers: [IngressHeader.invocationId, sent.invocationId] };
}

/** Returns undefined if this partition serves the request. An invalid request is rejected wherever it is sent. */
function ownerOf(tables: Tables, send: OperatorSend): number | undefined {
  const { partitions } = tables;
  if (partitions.placement === undefined || !partitions.isCoordinator) return undefined;
  const isPlain = tables.service(send.service)?.handlers.get(send.handler)?.kind === "plain";
  const read = send.queue === undefined ? undefined : parseQueueing(send.queue);
  const queueing = typeof read === "string" ? undefined : read;
  const place = groupedRoutingKey(tables, { ...send, key: isPlain ? "" : (send.key ?? ""), queueing });
  return partitions.remoteOwnerAt(place ?? newRequestId());
}
