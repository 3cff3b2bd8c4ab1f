/** Sends single cleartext HTTP/2 requests for health checks. */

import { connect, type IncomingHttpHeaders, type OutgoingHttpHeaders } from "node:http2";
import { connect as connectSocket } from "node:net";

import type { HostPort } from "../model/interfaces/region.ts";

/** An empty gRPC message, which requests the health of the whole server. */
const EMPTY_MESSAGE = new Uint8Array(5);
/** The SERVING response: an uncompressed two-byte message whose field 1 is 1. */
const SERVING = "00000000020801";
/** The gRPC statuses that indicate an unhealthy server: UNKNOWN, GRPC_DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE, DATA_LOSS. */
const UNHEALTHY_CODES = new Set(["2", "4", "13", "14", "15"]);
const BODY_BYTES_MAX = 64;

export interface Http2Request {
  readonly address: HostPort;
  readonly headers: OutgoingHttpHeaders;
  readonly signal: AbortSignal;
}

export interface Http2Response {
  readonly status: number;
  /** The response headers. They include the trailers if the body was awaited. */
  readonly headers: IncomingHttpHeaders;
}

export interface GrpcHealthResponse extends Http2Response {
  /** False if the server has no health service or denies unauthenticated health checks. */
  readonly isKnown: boolean;
}

/** Sends a GET request. Resolves when the response headers arrive. */
export function getWithHttp2(probe: Http2Request, path: string): Promise<Http2Response> {
  return sendRequest(probe, { ":path": path }, undefined);
}

/** Calls grpc.health.v1.Health/Check. The status is 200 or 503. Returns undefined if the response is not gRPC. */
export async function checkGrpcHealth(probe: Http2Request): Promise<GrpcHealthResponse | undefined> {
  const call = {
    ":method": "POST",
    ":path": "/grpc.health.v1.Health/Check",
    "content-type": "application/grpc",
    te: "trailers",
  };
  const { headers, body } = await sendRequest(probe, call, EMPTY_MESSAGE);
  const code = headers["grpc-status"];
  if (typeof code !== "string") return undefined;
  const isWell = code === "0" ? body.toString("hex") === SERVING : !UNHEALTHY_CODES.has(code);
  return { status: isWell ? 200 : 503, headers, isKnown: code === "0" || !isWell };
}

/** Sends a request on a new connection. If `message` is given and the response is gRPC, waits for the whole response. */
function sendRequest(
  { address: { host, port }, headers: common, signal }: Http2Request,
  own: OutgoingHttpHeaders,
  message: Uint8Array | undefined,
): Promise<Http2Response & { readonly body: Buffer }> {
  const socket = connectSocket({ host, port });
  const session = connect("http://localhost", { createConnection: () => socket });
  return new Promise<Http2Response & { readonly body: Buffer }>((resolve, reject) => {
    const response = { status: 0, headers: {}, body: Buffer.alloc(0) };
    const stream = session.request({ ...common, ...own }, { signal, endStream: message === undefined });
    session.on("error", reject);
    // If the stream never connected, the real error is in `cause`.
    stream.on("error", (error: Error) => reject(signal.aborted ? error : (error.cause ?? error)));
    stream.once("response", (headers) => {
      Object.assign(response, { status: headers[":status"], headers });
      if (message === undefined || !headers["content-type"]?.startsWith("application/grpc"))
        resolve(response);
    });
    stream.on("data", (data: Buffer) => {
      if (response.body.length < BODY_BYTES_MAX) response.body = Buffer.concat([response.body, data]);
    });
    stream.once("trailers", (trailers) => void Object.assign(response.headers, trailers));
    stream.once("close", () =>
      response.status === 0 ? reject(new Error("no response")) : resolve(response),
    );
    if (message !== undefined) stream.end(message);
  }).finally(() => {
    session.destroy();
    socket.destroy();
  });
}
