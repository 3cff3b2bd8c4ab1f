import { IngressHeader } from "@holdfast/protocol";

import { operatorSend } from "../ingress/operator-send.ts";
import { param, readQuery, type AdminAnswer, type AdminExchange } from "./exchange.ts";

/** `POST /services/{service}/handlers/{handler}/send`: the body is the input. */
export async function sendToHandler(exchange: AdminExchange): Promise<AdminAnswer> {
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
  const sent = await operatorSend(engine, settings, {
    service: param(exchange, "service"),
    handler: param(exchange, "handler"),
    key,
    delay,
    idempotencyKey,
    ...flow,
    body,
    contentType: req.headers["content-type"],
  });
  return { status: 202, body: sent, headers: [IngressHeader.invocationId, sent.invocationId] };
}
