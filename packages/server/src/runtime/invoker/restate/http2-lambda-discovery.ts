/** Sends `GET /discover` over the HTTP/2 and Lambda transports that attempts also use. */

import { systemClock } from "../../../base/index.ts";
import { unreachableError } from "../discovery-errors.ts";
import {
  DISCOVERY_TIMEOUT_MS,
  MANIFEST_BYTES_MAX,
  manifestTooLarge,
  type DiscoveryResponse,
  type DiscoveryRequest,
} from "../discovery-request.ts";
import { hostHeaderFor } from "../request-signer.ts";
import { requestBuffered, NoAnswer } from "./buffered-request.ts";
import type { HttpExchangeHead, HttpTransport } from "./http-exchange.ts";
import { Http2Transport } from "./http2-transport.ts";
import { LambdaTransport } from "./lambda-transport.ts";

/** Rejects with a `HoldfastError` if the endpoint does not respond. Closes the connection afterwards. */
export function discoverOverHttp2(discovery: DiscoveryRequest): Promise<DiscoveryResponse> {
  const { base, addresses, headers } = discovery;
  const transport = new Http2Transport({ clock: systemClock, base, addresses });
  const request: HttpExchangeHead = {
    method: "GET",
    path: discovery.path,
    headers: { ...headers, host: hostHeaderFor(base, headers) },
  };
  return discoverOver(transport, request, discovery.url, "2");
}

/** Like `discoverOverHttp2`, but for a Lambda function at the URL. */
export function discoverLambda(discovery: DiscoveryRequest): Promise<DiscoveryResponse> {
  const { url, base, addresses, headers } = discovery;
  const transport = new LambdaTransport({
    clock: systemClock,
    base,
    addresses,
    headers: { ...headers, host: hostHeaderFor(base, headers) },
    compresses: false,
  });
  return discoverOver(transport, { method: "GET", path: "/discover", headers }, url, "1.1");
}

async function discoverOver(
  transport: HttpTransport,
  request: HttpExchangeHead,
  url: string,
  http: DiscoveryResponse["http"],
): Promise<DiscoveryResponse> {
  const limits = { clock: systemClock, timeoutMs: DISCOVERY_TIMEOUT_MS, bytesMax: MANIFEST_BYTES_MAX };
  try {
    const { status, headers, body } = await requestBuffered(transport, request, undefined, limits);
    const { "content-type": type = "", "x-restate-server": server } = headers;
    const text = Buffer.from(body).toString("utf8");
    return { status, headers, type, server: typeof server === "string" ? server : "", text, http };
  } catch (error) {
    if (!(error instanceof NoAnswer)) throw error;
    if (error.isTooLarge) throw manifestTooLarge(url);
    throw unreachableError(url, error.message, error.code);
  } finally {
    transport.close();
  }
}
