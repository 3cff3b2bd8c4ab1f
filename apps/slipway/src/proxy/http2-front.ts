import type { IncomingMessage, Server, ServerResponse } from "node:http";
import {
  createServer,
  Http2ServerResponse,
  type Http2ServerRequest,
  type ServerHttp2Session,
} from "node:http2";
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";

/** How TLS tells which protocol a visitor chose. */
export const PROTOCOLS: readonly string[] = ["h2", "http/1.1"];

/**
 * How much a visitor may send before the edge has passed it on, bytes: of one request, and of all on a connection. An upload makes one
 * window in each round trip, and the protocol's default is 64 KiB.
 */
const REQUEST_WINDOW = 2 * 1_024 * 1_024;
const CONNECTION_WINDOW = 2 * REQUEST_WINDOW;

/** Node refuses requests on a connection that has more than this waiting for the visitor, MB. A gRPC client has all its calls on one. */
const MEMORY_MB_MAX = 64;

/** Says whether the visitor has gone, as a response of HTTP/1.1 does. */
class Response extends Http2ServerResponse {
  static {
    // Node's types have the property, and Node has not.
    Object.defineProperty(this.prototype, "destroyed", {
      get(this: Response): boolean {
        return this.stream.destroyed || this.stream.closed;
      },
    });
  }
}

/** Serves visitors with HTTP/2. Requests arrive as if they had come with HTTP/1.1, so that the rest of the edge has one way for both. */
export class Http2Front {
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
      // Node gives both the interface of HTTP/1.1, as far as the edge uses it.
      onRequest(request as unknown as IncomingMessage, response as ServerResponse);
    };
    this.#server.on("request", serve);
    this.#server.on("checkContinue", serve);
    this.#server.on("session", (session) => {
      session.setLocalWindowSize(CONNECTION_WINDOW);
      this.#sessions.add(session);
      session.once("close", () => this.#sessions.delete(session));
      session.on("error", () => session.destroy());
      if (this.#isLeaving) setImmediate(() => session.close()); // After the requests that came with its first bytes.
    });
  }

  take(socket: Socket): void {
    this.#server.emit("connection", socket);
  }

  /** Takes the connections of a server for TLS that have chosen HTTP/2. */
  attachTo(server: Server): void {
    const others = server.listeners("secureConnection");
    server.removeAllListeners("secureConnection");
    server.on("secureConnection", (socket: TLSSocket) => {
      if (socket.alpnProtocol === "h2") this.take(socket);
      else for (const listener of others) listener.call(server, socket);
    });
  }

  /** Tells visitors to use another connection for what they ask next. Requests that are under way go on. */
  leave(): void {
    this.#isLeaving = true;
    for (const session of this.#sessions) session.close();
  }

  /** Ends all connections. */
  destroy(): void {
    for (const session of this.#sessions) session.destroy();
  }
}

/** Writes the headers as HTTP/1.1 has them. */
function asHttp1(request: Http2ServerRequest): void {
  const { headers, rawHeaders, stream } = request;
  headers.host ??= request.authority;
  const kept: string[] = ["Host", headers.host];
  if (headers.cookie !== undefined) kept.push("Cookie", headers.cookie); // It may come in several parts.
  for (let index = 0; index + 1 < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? "";
    if (!name.startsWith(":") && name !== "host" && name !== "cookie")
      kept.push(name, rawHeaders[index + 1] ?? "");
  }
  rawHeaders.splice(0, rawHeaders.length, ...kept);
  const hasBody = !(stream as { endAfterHeaders?: boolean }).endAfterHeaders;
  if (hasBody && headers["content-length"] === undefined) headers["transfer-encoding"] = "chunked";
}
