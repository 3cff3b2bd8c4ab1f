/**
 * Serves HTTP/2 without TLS to clients that start with it directly ("prior knowledge"). Each request is translated to
 * HTTP/1.1 on an in-process connection, so all checks, limits and responses are the same.
 */

import { once } from "node:events";
import { request, type IncomingMessage } from "node:http";
import {
  constants,
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import { duplexPair, type Duplex } from "node:stream";
import { pipeline } from "node:stream/promises";

export type Http2AdapterOptions = {
  /** Serves an HTTP/1.1 connection. */
  readonly serve: (connection: Duplex) => void;
  readonly headerBytesMax: number;
  readonly idleTimeoutMs: number;
};

const PREFACE = "PRI * HTTP/2.0\r\n";
/** The maximum number of concurrent requests per connection. Further requests wait. */
const REQUESTS_MAX = 16;
const SESSION_MEMORY_MIB = 1;
/** HTTP/1.1 headers that apply to the connection or to message framing. */
const CONNECTION_HEADERS = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "content-length",
  "upgrade",
  "te",
]);

export function isH2Preface(firstBytes: Uint8Array): boolean {
  return Buffer.from(firstBytes.buffer, firstBytes.byteOffset, firstBytes.length)
    .subarray(0, PREFACE.length)
    .equals(Buffer.from(PREFACE));
}

export class Http2Adapter {
  readonly #server: Http2Server;
  readonly #sessions = new Set<ServerHttp2Session>();

  constructor({ serve, headerBytesMax, idleTimeoutMs }: Http2AdapterOptions) {
    this.#server = createServer({
      maxSessionMemory: SESSION_MEMORY_MIB,
      settings: { maxConcurrentStreams: REQUESTS_MAX, maxHeaderListSize: headerBytesMax },
    });
    this.#server.on("session", (session) => {
      this.#sessions.add(session);
      let inFlight = 0;
      session.on("stream", (stream) => {
        inFlight += 1;
        stream.once("close", () => (inFlight -= 1));
      });
      // A client that is waiting for a response is silent, but not idle. The HTTP/1.1 side enforces the request timeouts.
      session.setTimeout(idleTimeoutMs, () => {
        if (inFlight === 0) session.destroy();
      });
      session.once("close", () => this.#sessions.delete(session));
    });
    this.#server.on("stream", (stream: ServerHttp2Stream, headers) => {
      // A client disconnect emits an error here, which would crash the process without a listener. "close" follows.
      stream.on("error", () => {});
      translate(stream, headers, serve).catch(() => stream.close(constants.NGHTTP2_INTERNAL_ERROR));
    });
  }

  /** Takes over a connection from which `bytes` have already been read. */
  take(socket: Socket, bytes: Uint8Array): void {
    // The session reads these bytes in the next tick. Nothing else may read them first.
    socket.pause();
    // If half-open connections were allowed, a client that disconnects would go unnoticed.
    socket.allowHalfOpen = false;
    socket.unshift(bytes);
    this.#server.emit("connection", socket);
  }

  /** Stops accepting requests. Requests in flight still get their responses. */
  endSoon(): void {
    for (const session of this.#sessions) session.close();
  }

  destroy(): void {
    for (const session of this.#sessions) session.destroy();
  }
}

async function translate(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  serve: Http2AdapterOptions["serve"],
): Promise<void> {
  const [ours, theirs] = duplexPair();
  // Closing one side of the pair does not close the other automatically.
  ours.once("close", () => theirs.destroy());
  const outgoing = request({
    createConnection: () => ours,
    method: headers[":method"],
    path: headers[":path"],
    headers: {
      ...withoutConnection(headers),
      host: headers[":authority"] ?? headers.host,
      // Use chunked encoding, so that a wrong content length from the client has no effect.
      ...(stream.endAfterHeaders ? { "content-length": "0" } : { "transfer-encoding": "chunked" }),
    },
  });
  serve(theirs);
  outgoing.on("error", () => {});
  stream.once("close", () => outgoing.destroy());
  const responded = once(outgoing, "response");
  stream.pipe(outgoing, { end: false });
  // An aborted body also emits "end". It must not count as complete.
  stream.once("end", () => (stream.aborted ? outgoing.destroy() : outgoing.end()));
  const [response] = (await responded) as [IncomingMessage];
  stream.respond({ ":status": response.statusCode, ...withoutConnection(response.headers) });
  await pipeline(response, stream);
}

function withoutConnection(headers: NodeJS.Dict<string | string[]>): NodeJS.Dict<string | string[]> {
  const retained = Object.entries(headers).filter(
    ([name]) => !name.startsWith(":") && !CONNECTION_HEADERS.has(name),
  );
  return Object.fromEntries(retained);
}
