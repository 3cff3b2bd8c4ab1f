/** Serves handlers of the unmodified Restate TypeScript SDK on a local port. */
import { createServer as createHttp1Server, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createHttp2Server, type ServerHttp2Session } from "node:http2";
import type { AddressInfo } from "node:net";
import { buffer, json } from "node:stream/consumers";

import { createEndpointHandler, type EndpointOptions } from "@restatedev/restate-sdk";
import { createEndpointHandler as createLambdaHandler } from "@restatedev/restate-sdk/lambda";

export type ServedEndpoint = {
  readonly url: string;
  /** Drops all connections, as a process crash would. */
  cut(): void;
  close(): Promise<void>;
};

/** Discards the handlers' logs. */
const quiet = { logger: () => {} };

/** Serves only cleartext HTTP/2, like the SDK's `serve`. */
export async function serveOverHttp2(options: EndpointOptions): Promise<ServedEndpoint> {
  const sessions = new Set<ServerHttp2Session>();
  const server = createHttp2Server(createEndpointHandler({ ...quiet, ...options }));
  server.on("session", (session) => {
    sessions.add(session);
    session.on("close", () => sessions.delete(session));
    session.on("error", () => {}); // "close" follows.
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const cut = (): void => {
    for (const session of sessions) session.destroy();
  };
  return { url: urlOf(server), cut, close: () => closed(server, cut) };
}

/** Serves HTTP/1.1, over which the SDK uses request/response mode. */
export async function serveOverHttp1(options: EndpointOptions): Promise<ServedEndpoint> {
  const server = createHttp1Server(createEndpointHandler({ ...quiet, ...options, bidirectional: false }));
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const cut = (): void => server.closeAllConnections();
  return { url: urlOf(server), cut, close: () => closed(server, cut) };
}

/** An AWS Lambda function. The event is `unknown` because the AWS type definitions are not installed. */
type LambdaFunction = (event: unknown, context: { readonly awsRequestId: string }) => Promise<LambdaResult>;
type LambdaResult = {
  readonly statusCode: number;
  readonly headers: Record<string, string>;
  readonly body: string;
  readonly isBase64Encoded: boolean;
};

/** Serves a Lambda function that is invoked with the body of each POST request as its event, as a gateway would do. */
export function serveAsLambda(options: EndpointOptions): Promise<ServedEndpoint> {
  return serveFunction(options, async (call, request, response) => {
    const result = await call(await json(request));
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(result));
  });
}

/**
 * Emulates a Lambda function URL. Each request is converted to an event (payload format 2.0), and the result to the
 * response.
 */
export function serveAsFunctionUrl(options: EndpointOptions): Promise<ServedEndpoint> {
  return serveFunction(options, async (call, request, response) => {
    const body = await buffer(request);
    const { pathname, searchParams } = new URL(request.url ?? "", "http://function");
    const { statusCode, headers, ...result } = await call({
      version: "2.0",
      rawPath: pathname,
      rawQueryString: searchParams.toString(),
      headers: request.headers,
      requestContext: { http: { method: request.method, path: pathname } },
      ...(body.length === 0 ? {} : { body: body.toString("base64") }),
      isBase64Encoded: body.length > 0,
    });
    response.writeHead(statusCode, headers);
    response.end(Buffer.from(result.body, result.isBase64Encoded ? "base64" : "utf8"));
  });
}

async function serveFunction(
  options: EndpointOptions,
  answer: (
    call: (event: unknown) => Promise<LambdaResult>,
    request: IncomingMessage,
    response: ServerResponse,
  ) => Promise<void>,
): Promise<ServedEndpoint> {
  const run = createLambdaHandler({ ...quiet, ...options }) as LambdaFunction;
  const call = (event: unknown): Promise<LambdaResult> => run(event, { awsRequestId: "request-1" });
  const server = createHttp1Server((request, response) => {
    answer(call, request, response).catch((error: unknown) => response.writeHead(502).end(String(error)));
  });
  await new Promise<void>((resolve) => {
    server.listen(0, "127.0.0.1", resolve);
  });
  const cut = (): void => server.closeAllConnections();
  return { url: urlOf(server), cut, close: () => closed(server, cut) };
}

function urlOf(server: { address(): AddressInfo | string | null }): string {
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function closed(server: { close(done: () => void): unknown }, cut: () => void): Promise<void> {
  const done = new Promise<void>((resolve) => {
    server.close(() => resolve());
  });
  cut();
  await done;
}
