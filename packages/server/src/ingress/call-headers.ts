/** Reads the call options that headers carry, for the ingress and for in-process clients. Header names are lowercase. */

import { IngressHeader, readQueueText, type HandlerManifest } from "@holdfast/protocol";

import type { HttpRequest } from "../http/exchange.ts";
import { missingKeyHeader } from "./deliveries.ts";
import type { ParsedCall } from "./invoke-record.ts";

/** The handler's own header takes precedence over `option`, and `option` over the standard header. */
export function idempotencyKeyIn(
  headers: HttpRequest["headers"],
  handler: HandlerManifest | undefined,
  option?: string,
): string | undefined {
  const named = handler?.idempotencyHeader;
  const sent =
    (named === undefined ? undefined : headers[named]) ?? option ?? headers[IngressHeader.idempotencyKey];
  if (typeof sent === "string") return sent;
  if (named !== undefined) throw missingKeyHeader(named);
  return undefined;
}

export function queueingIn(headers: HttpRequest["headers"]): ParsedCall["queueing"] {
  const queue = headers[IngressHeader.queue];
  return typeof queue === "string" ? readQueueText(queue) : undefined;
}
