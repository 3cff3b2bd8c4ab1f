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
export class EdgeHttp2Server {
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

  destroy(): void {
    for (const session of this.#sessions) session.destroy();
  }
}

function asHttp1(request: Http2ServerRequest): void {
  const { headers, rawHeaders, stream } = request;
  headers.host ??= request.authority;
  const retained: string[] = ["Host", headers.host];
  if (headers.cookie !== undefined) retained.push("Cookie", headers.cookie); // HTTP/2 may split this header.
  for (let index = 0; index + 1 < rawHeaders.length; index += 2) {
    const name = rawHeaders[index] ?? "";
    if (!name.startsWith(":") && name !== "host" && name !== "cookie")
      retained.push(name, rawHeaders[index + 1] ?? "");
  }
  rawHeaders.splice(0, rawHeaders.length, ...retained);
  const hasBody = !(stream as { endAfterHeaders?: boolean }).endAfterHeaders;
  if (hasBody && headers["content-length"] === undefined) headers["transfer-encoding"] = "chunked";
}

/** The start of the HTTP/2 connection preface. No HTTP/1.1 request starts with these bytes. */
const PREFACE = Buffer.from("PRI * HTTP/2.0");

/** Detects cleartext HTTP/2 connections by their first bytes. gRPC clients use HTTP/2 without negotiating it. */
export class H2cDetector {
  readonly #onHttp2: (socket: Socket) => void;
  /** Connections that have not yet sent enough bytes to classify, oldest first, with their `performance.now()` start times. */
  readonly #undecided = new Map<Socket, number>();

  constructor(onHttp2: (socket: Socket) => void) {
    this.#onHttp2 = onHttp2;
  }

  /**
   * Intercepts the server's new connections. HTTP/1.1 connections are handed back with their first bytes, and the server
   * then reads them directly.
   */
  attachTo(server: Server): void {
    const others = server.listeners("connection");
    server.removeAllListeners("connection");
    server.on("connection", (socket: Socket) => {
      let buffered: Buffer | undefined = undefined;
      const drop = (): void => {
        this.#undecided.delete(socket);
        socket.destroy();
      };
      const check = (data: Buffer): void => {
        const all = buffered === undefined ? data : Buffer.concat([buffered, data]);
        const length = Math.min(all.length, PREFACE.length);
        const isHttp2 = all[0] === PREFACE[0] && PREFACE.compare(all, 0, length, 0, length) === 0;
        buffered = all;
        if (isHttp2 && length < PREFACE.length) return;
        this.#undecided.delete(socket);
        socket.off("data", check).off("end", drop).off("error", drop);
        if (isHttp2) return this.#passToHttp2(socket, all);
        for (const listener of others) listener.call(server, socket);
        socket.emit("data", all);
      };
      this.#undecided.set(socket, performance.now());
      socket.on("data", check).on("end", drop).on("error", drop);
    });
  }

  /** Closes connections that have been unclassified for at least `ms`. */
  dropOlderThan(ms: number): void {
    for (const [socket, since] of this.#undecided) {
      if (performance.now() - since < ms) return;
      this.#undecided.delete(socket);
      socket.destroy();
    }
  }

  #passToHttp2(socket: Socket, buffered: Buffer): void {
    socket.allowHalfOpen = false; // HTTP/2 treats a half-closed connection as closed.
    socket.pause().unshift(buffered);
    this.#onHttp2(socket);
    // The session consumes the buffered data on the next tick. After that, the socket must be flowing, or it would never
    // emit "end".
    setImmediate(() => socket.resume());
  }
}
