/** Sends requests to registries. The global `fetch` cannot use certificates or proxies that differ by host. */

import type { ClientRequest, IncomingMessage } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";

import { outboundRequest, type ClientTlsConfig } from "../network/outbound-request.ts";
import { selectProxy, type ProxyEnv } from "../network/proxy-choice.ts";

const REDIRECTS = new Set([301, 302, 303, 307, 308]);
const REDIRECTS_MAX = 10;

export interface RegistryRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | AsyncIterable<Uint8Array> | undefined;
  readonly signal: AbortSignal;
}

export type RegistryTransport = (url: URL, request: RegistryRequest) => Promise<Response>;

/**
 * Creates a transport that follows redirects. It sends the authorization header only to the original origin, and redirects a
 * request with a body only within that origin.
 */
export function registryTransport(tls: ClientTlsConfig, environment: ProxyEnv): RegistryTransport {
  return async (first, { method, headers, body, signal }) => {
    const { authorization: _, ...anonymous } = headers;
    for (let url = first, redirects = 0; ; redirects++) {
      const own = { "user-agent": "slipway", ...(url.origin === first.origin ? headers : anonymous) };
      const route = { tls, proxy: selectProxy(url, environment) };
      const request = outboundRequest(url, route, { method, headers: own, signal });
      const response = await exchange(request, url, body);
      const { location } = response.headers;
      if (!REDIRECTS.has(response.statusCode ?? 0) || location === undefined)
        return toResponse(response, url);
      response.destroy();
      if (redirects === REDIRECTS_MAX) throw new Error("too many redirects");
      url = new URL(location, url);
      if (body !== undefined && !(body instanceof Uint8Array && url.origin === first.origin))
        throw new Error(`unexpected redirect to ${url.host}`);
    }
  };
}

async function exchange(
  request: ClientRequest,
  url: URL,
  body: RegistryRequest["body"],
): Promise<IncomingMessage> {
  const send = (): void => {
    if (body === undefined || body instanceof Uint8Array) request.end(body);
    else pipeline(body, request).catch((error: Error) => responded.reject(error));
  };
  const responded = Promise.withResolvers<IncomingMessage>();
  request.on("response", responded.resolve).on("error", responded.reject);
  // Send the body only after the TLS handshake. If the handshake fails, the body is still unread and can be retried without
  // TLS, and the error keeps its TLS-specific code.
  request.once("socket", (socket) => {
    if (url.protocol === "https:" && !request.reusedSocket) socket.once("secureConnect", send);
    else send();
  });
  const response = await responded.promise;
  // A registry may reject an upload before it has read all of it.
  response.once("end", () => request.writableEnded || request.destroy());
  return response;
}

function toResponse(message: IncomingMessage, url: URL): Response {
  const { statusCode: status = 0, headersDistinct } = message;
  const headers = Object.entries(headersDistinct).map(([name, values = []]): [string, string] => [
    name,
    values.join(", "),
  ]);
  const isEmpty = [204, 205, 304].includes(status);
  if (isEmpty) message.resume();
  const response = new Response(isEmpty ? null : (Readable.toWeb(message) as ReadableStream), {
    status,
    headers,
  });
  return Object.defineProperty(response, "url", { value: url.href });
}
