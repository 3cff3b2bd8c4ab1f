/** Adapts a fetch handler to frameworks that use Node's request and response objects. */
import type { IncomingMessage, ServerResponse } from "node:http";
import type { Http2ServerResponse } from "node:http2";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import type { ReadableStream as NodeReadableStream } from "node:stream/web";

import { errorMessage } from "@holdfast/protocol";

import type { NodeHandler } from "../node-options.ts";

type AppRequest = IncomingMessage & {
  /** The full path, set by Express. `url` omits the prefix at which a router is mounted. */
  readonly originalUrl?: string;
  /** Set by a body parser. */
  readonly body?: unknown;
};

/**
 * Converts a fetch handler to a request listener for Node HTTP servers, including Express, Fastify and `http.createServer`.
 *
 * @example app.use("/api/holdfast", toNodeHandler(fetchHandler([mail, counter])));
 */
export function toNodeHandler(handle: (request: Request) => Promise<Response>): NodeHandler {
  return async (nodeRequest, nodeResponse) => {
    // The node:http2 types have all the members that are used here.
    const [request, response] = [nodeRequest as AppRequest, nodeResponse as ServerResponse];
    const { status, headers, body } = await handleRequest(request, handle);
    // A closed connection must cancel the body. The pipeline does not notice a connection that closed before it started.
    if (response.destroyed || (nodeResponse as Partial<Http2ServerResponse>).stream?.destroyed === true) {
      await body?.cancel().catch(() => {});
      return;
    }
    response.writeHead(status, Object.fromEntries(headers));
    if (body === null) {
      response.end();
      return;
    }
    const source = Readable.fromWeb(body as NodeReadableStream);
    await pipeline(source, response).catch(() => source.destroy());
  };
}

async function handleRequest(
  request: AppRequest,
  handle: (request: Request) => Promise<Response>,
): Promise<Response> {
  let converted: Request;
  try {
    converted = fetchRequest(request);
  } catch (error) {
    // The method, the Host header or the path is invalid for the Fetch API.
    return Response.json({ message: errorMessage(error) }, { status: 400 });
  }
  try {
    return await handle(converted);
  } catch (error) {
    console.error(error);
    return new Response(undefined, { status: 500 });
  }
}

function fetchRequest(request: AppRequest): Request {
  const headers = new Headers();
  for (const [name, value] of Object.entries(request.headers)) {
    // The Fetch API has no pseudo-headers (HTTP/2).
    if (value !== undefined && !name.startsWith(":")) headers.set(name, String(value));
  }
  const { method = "GET", url = "/", originalUrl = url } = request;
  const authority = request.headers.host ?? request.headers[":authority"] ?? "localhost";
  const init: RequestInit & { duplex?: "half" } = { method, headers };
  if (method !== "GET" && method !== "HEAD") {
    const isRead = request.body instanceof Uint8Array;
    init.body = (isRead ? request.body : Readable.toWeb(request)) as BodyInit;
    init.duplex = "half";
  }
  return new Request(`http://${String(authority)}${originalUrl}`, init);
}
