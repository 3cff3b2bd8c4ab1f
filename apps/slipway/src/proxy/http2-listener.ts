import type { IncomingMessage, Server, ServerResponse } from "node:http";
import {
  createServer,
  Http2ServerResponse,
  type Http2ServerRequest,
  type ServerHttp2Session,
} from "node:http2";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

/** The protocols offered to clients through ALPN. */
export const ALPN_PROTOCOLS: readonly string[] = ["h2", "http/1.1"];

/**
 * Flow-control windows per request and per connection, in bytes. An upload sends at most one window per round trip, and the
 * protocol's default is only 64 KiB.
 */
const REQUEST_WINDOW = 2 * 1_024 * 1_024;
const CONNECTION_WINDOW = 2 * REQUEST_WINDOW;

/**
 * Node rejects new requests on a connection that has buffered more than this many MB for the client. A gRPC client sends all
 * its calls over one connection.
 */
const MEMORY_MB_MAX = 64;

/** An HTTP/2 response whose `destroyed` property reports a client disconnect, as an HTTP/1.1 response does. */
class Response extends Http2ServerResponse {
  static {
    // Node's type declarations include this property, but Node does not implement it.
    Object.defineProperty(this.prototype, "destroyed", {
      get(this: Response): boolean {
        return this.stream.destroyed || this.stream.closed;
      },
    });
  }
}

/**
 * Serves HTTP/2 clients. Requests are converted to their HTTP/1.1 form, so the rest of the edge proxy has one code path for
 * both protocols.
 */
export class Http2Listener {
  readonly #server = createServer({
    settings: { enablePush: false, initialWindowSize: REQUEST_WINDOW },
    maxSessionMemory: MEMORY_MB_MAX,
    Http2ServerResponse: Response,
  });
  readonly #sessions = new Set<ServerHttp2Session>();
  #isLeaving = false;

  constructor(onRequest: (request: IncomingMessage, response: ServerResponse) => void) {
    const serve = (request: Http2ServerRequest, response: unknown): void => {
      asHttp1(request);
      // Node's compatibility API covers the parts of the HTTP/1.1 interface that the edge proxy uses.
      onRequest(request as unknown as IncomingMessage, response as ServerResponse);
    };
    this.#server.on("request", serve);
    this.#server.on("checkContinue", serve);
    this.#server.on("session", (session) => {
      session.setLocalWindowSize(CONNECTION_WINDOW);
      this.#sessions.add(session);
      session.once("close", () => this.#sessions.delete(session));
      session.on("error", () => session.destroy());
      if (this.#isLeaving) setImmediate(() => session.close()); // Deferred, so that requests already received are accepted first.
    });
  }

  take(socket: Socket): void {
    this.#server.emit("connection", socket);
  }

  /** Takes over the connections of a TLS server that negotiated HTTP/2. */
  attachTo(server: Server): void {
    const others = server.listeners("secureConnection");
    server.removeAllListeners("secureConnection");
    server.on("secureConnection", (socket: TLSSocket) => {
      if (socket.alpnProtocol === "h2") this.take(socket);
      else for (const listener of others) listener.call(server, socket);
    });
  }

  /** Tells clients to open a new connection for further requests. In-flight requests continue. */
  leave(): void {
    this.#isLeaving = true;
    for (const session of this.#sessions) session.close();
  }

  /** Destroys all connections. */
  destroy(): void {
    for (const session of this.#sessions) session.destroy();
  }
}

/** Rewrites the request headers in their HTTP/1.1 form. */
function asHttp1(request: Http2ServerRequest): void {
  const { headers, rawHeaders, stream } = request;
  headers.host ??= request.authority;
  const kept: string[] = ["Host", headers.host];
  if (headers.cookie !== undefined) kept.push("Cookie", headers.cookie); // HTTP/2 may split this header.
  for (let index = 0; index + 1 < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? "";
    if (!name.startsWith(":") && name !== "host" && name !== "cookie")
      kept.push(name, rawHeaders[index + 1] ?? "");
  }
  rawHeaders.splice(0, rawHeaders.length, ...kept);
  const hasBody = !(stream as { endAfterHeaders?: boolean }).endAfterHeaders;
  if (hasBody && headers["content-length"] === undefined) headers["transfer-encoding"] = "chunked";
}
