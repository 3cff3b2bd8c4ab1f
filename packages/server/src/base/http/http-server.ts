/**
 * An HTTP listener. It wraps Node's HTTP/1.1 server, applies the configured limits, and responds to unparsable requests with
 * a problem document. Each connection starts as a plain connection (fast-path-connection.ts), which parses only the common form
 * of requests. The first request in any other form hands the connection over to Node's server.
 */

import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type AddressInfo, Socket } from "node:net";
import { Duplex, Readable } from "node:stream";
import type { ReadableWritablePair } from "node:stream/web";

import { HoldfastError, type ErrorSource } from "@holdfast/protocol";

import type { HttpStatusCounter } from "../metrics/request-meter.ts";
import { FastPathConnection } from "./fast-path-connection.ts";
import type { HttpHandler, HttpRequest, HttpResponse } from "./http-messages.ts";
import { Http2Adapter, isH2Preface } from "./http2-adapter.ts";
import { OpenSockets } from "./open-sockets.ts";
import type { ReceiveBudget } from "./receive-budget.ts";
import { malformedRequest, rawProblemResponse, RETRY_AFTER_S, sendError } from "./response.ts";
import { TlsTerminator, type ServerTlsOptions } from "./tls-terminator.ts";

export type HttpServerOptions = {
  readonly handler: HttpHandler;
  readonly source: ErrorSource;
  readonly host: string;
  /** The port to listen on. 0 picks a free port. */
  readonly port: number;
  readonly headerBytesMax: number;
  readonly urlBytesMax: number;
  readonly headersMax: number;
  readonly connectionsMax: number;
  /** The maximum body size. The handler rejects a larger body as soon as its length is declared. */
  readonly bodyBytesMax: number;
  readonly budget: ReceiveBudget;
  /** The timeout for receiving the headers and the body, in ms. */
  readonly requestTimeoutMs: number;
  readonly idleTimeoutMs: number;
  /** The path prefixes whose responses may be streams. */
  readonly streamedPaths?: readonly string[];
  /** True if clients may also use HTTP/2. */
  readonly http2?: boolean;
  /** If set, requests without TLS are rejected. Undefined disables TLS. */
  readonly tls?: ServerTlsOptions | undefined;
  readonly meter?: HttpStatusCounter | undefined;
  /** Called with errors that the server itself caused. */
  readonly onInternalError: (error: unknown) => void;
};

const TIMEOUT_CHECK_MS = 1_000;
/**
 * The idle time after which the system sends keepalive probes, in ms. If the client does not respond, the connection is
 * closed a few seconds later.
 */
const KEEP_ALIVE_MS = 60_000;
/**
 * The maximum body size on a plain connection. A larger body arrives in many chunks, so the overhead of Node's server does
 * not matter.
 */
const PLAIN_BODY_BYTES_MAX = 1024 * 1024;

export class HttpServer {
  readonly #server: Server;
  readonly #options: HttpServerOptions;
  /** Connections over the limit, which only get an error response. */
  readonly #rejected = new WeakSet<Socket>();
  /** The unfinished responses of each connection that Node's server handles, oldest first. */
  readonly #unfinished = new WeakMap<Socket, Set<ServerResponse>>();
  readonly #adopted = new OpenSockets();
  readonly #plain = new Set<FastPathConnection>();
  readonly #http2: Http2Adapter | undefined;
  readonly #tls: TlsTerminator | undefined;
  readonly #sweeper: NodeJS.Timeout;
  #connections = 0;
  /**
   * True if accepting a connection failed and none has been accepted since. This ensures that the failure is logged only
   * once.
   */
  #isAcceptFailing = false;

  private constructor(options: HttpServerOptions) {
    this.#options = options;
    this.#server = createServer(
      {
        maxHeaderSize: options.headerBytesMax + options.urlBytesMax,
        requestTimeout: options.requestTimeoutMs,
        headersTimeout: options.requestTimeoutMs,
        keepAliveTimeout: options.idleTimeoutMs,
        connectionsCheckingInterval: TIMEOUT_CHECK_MS,
        keepAlive: true,
        keepAliveInitialDelay: KEEP_ALIVE_MS,
        // Holdfast checks for missing and duplicate Host headers itself, so that both get a problem document and a duplicate
        // is not silently reduced to its first value.
        requireHostHeader: false,
        joinDuplicateHeaders: true,
      },
      (req, res) => {
        this.#trackResponse(req.socket, res);
        // Handle HEAD like GET. Node's response omits the body.
        if (req.method === "HEAD") req.method = "GET";
        if (options.meter !== undefined) res.once("finish", () => this.#count(res));
        this.#handle(req, res, req.socket, req.rawHeaders.length / 2);
      },
    );
    // Disable Node's header limit, which silently drops excess headers. `#handle` enforces the configured limit.
    this.#server.maxHeadersCount = 0;
    // Respond to clients that have closed their sending side. Node supports this setting, but its types do not declare it.
    Reflect.set(this.#server, "httpAllowHalfOpen", true);
    this.#server.maxConnections = options.connectionsMax + overflowConnectionsMax(options.connectionsMax);
    // Node's own connection listener, which receives the connections that are handed over. It accepts any duplex stream.
    const [handOver] = this.#server.listeners("connection") as ((connection: Duplex) => void)[];
    if (handOver === undefined)
      throw new Error("Cannot listen: the HTTP server of this Node.js version has no connection listener");
    this.#server.removeAllListeners("connection");
    if (options.http2 === true) {
      const serve = (connection: Duplex): void => handOver.call(this.#server, connection);
      this.#http2 = new Http2Adapter({ ...options, serve });
    }
    const serveSocket = (socket: Socket): void => {
      this.#countConnection(socket);
      this.#servePlain(socket, (bytes) => {
        if (this.#http2 !== undefined && isH2Preface(bytes) && !this.#rejected.has(socket)) {
          this.#http2.take(socket, bytes);
          return;
        }
        if (socket.readableEnded) {
          // Node accepts a pair of its own streams, but its types declare only a pair of web streams.
          const pair: unknown = { readable: Readable.from([bytes]), writable: socket };
          handOver.call(this.#server, Duplex.from(pair as ReadableWritablePair));
          return;
        }
        socket.unshift(bytes);
        handOver.call(this.#server, socket);
      });
    };
    const tls =
      options.tls === undefined ? undefined : createTlsTerminator(options, options.tls, serveSocket);
    this.#tls = tls;
    this.#server.on("connection", tls === undefined ? serveSocket : (socket) => tls.take(socket));
    this.#sweeper = setInterval(() => this.#sweep(), TIMEOUT_CHECK_MS).unref();
    this.#rejectInvalidRequests();
  }

  /** Sends a problem document in the cases in which Node would otherwise respond itself. */
  #rejectInvalidRequests(): void {
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket: Socket) => {
      this.#handleClientError(error, socket);
    });
    this.#server.on("checkExpectation", (req: IncomingMessage, res: ServerResponse) => {
      this.#trackResponse(req.socket, res);
      const error = new HoldfastError("expectation-failed", { expect: req.headers.expect ?? "" });
      sendError(res, error, this.#options.source, this.#options.onInternalError);
    });
    this.#server.on("connect", (_req: IncomingMessage, socket: Socket) => {
      const error = new HoldfastError("method-not-allowed", { method: "CONNECT" });
      socket.end(this.#rejection(error, "allow: GET, POST\r\n"));
    });
  }

  /** Starts a listener. Rejects with Node's error if the address cannot be bound. */
  static async listen(options: HttpServerOptions): Promise<HttpServer> {
    const server = new HttpServer(options);
    await once(server.#server.listen(options.port, options.host), "listening");
    server.#server.on("error", (error) => server.#onAcceptFailed(error));
    return server;
  }

  /** Creates a server for a port that another process listens on. Pass its connections to `adopt`. */
  static adopting(options: HttpServerOptions): HttpServer {
    const server = new HttpServer(options);
    // Node starts to enforce its timeouts on this event.
    server.#server.emit("listening");
    return server;
  }

  adopt(socket: Socket): void {
    if (this.#adopted.size >= this.#server.maxConnections) {
      socket.destroy();
      return;
    }
    this.#adopted.add(socket);
    // Set the options that Node's server gives its own connections.
    socket.allowHalfOpen = true;
    socket.setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    this.#server.emit("connection", socket);
  }

  /** The number of open connections, and their limit. */
  get use(): { readonly source: ErrorSource; readonly connections: number; readonly connectionsMax: number } {
    const { source, connectionsMax } = this.#options;
    return { source, connections: this.#connections, connectionsMax };
  }

  get port(): number {
    return (this.#server.address() as AddressInfo | null)?.port ?? this.#options.port;
  }

  get url(): string {
    return listenerUrl(this.#options.host, this.port, this.#options.tls !== undefined);
  }

  /** Stops accepting requests, waits up to `graceMs` for the requests in flight, and then closes all connections. */
  async close(graceMs = 0): Promise<void> {
    const closed = new Promise((resolve) => this.#server.close(resolve));
    this.#server.closeIdleConnections();
    this.#http2?.endSoon();
    this.#tls?.endSoon();
    for (const connection of this.#plain) connection.endSoon();
    const timer = setTimeout(() => {
      this.#server.closeAllConnections();
      this.#http2?.destroy();
      for (const connection of this.#plain) connection.destroy();
      this.#tls?.destroy();
      this.#adopted.destroy();
    }, graceMs);
    await Promise.all([closed, this.#adopted.whenClosed()]);
    // Node's server reports that it has closed before its last sockets have closed.
    for (const connection of this.#plain) connection.destroy();
    clearTimeout(timer);
    clearInterval(this.#sweeper);
  }

  /**
   * Reports a failure to accept a connection, which is usually caused by a lack of file descriptors. The client can retry,
   * and the server keeps serving its other connections.
   */
  #onAcceptFailed(error: Error): void {
    if (this.#isAcceptFailing) return;
    this.#isAcceptFailing = true;
    this.#options.onInternalError(error);
  }

  #countConnection(socket: Socket): void {
    this.#isAcceptFailing = false;
    this.#connections += 1;
    if (this.#connections > this.#options.connectionsMax) this.#rejected.add(socket);
    socket.once("close", () => {
      this.#connections -= 1;
    });
    socket.once("end", () => {
      if (socket.allowHalfOpen) watchHalfClosed(socket);
    });
  }

  #servePlain(socket: Socket, handOver: (bytes: Uint8Array) => void): void {
    const {
      headerBytesMax,
      urlBytesMax,
      bodyBytesMax,
      idleTimeoutMs,
      budget,
      streamedPaths = [],
    } = this.#options;
    const connection = new FastPathConnection({
      socket,
      limits: {
        headBytesMax: headerBytesMax + urlBytesMax,
        bodyBytesMax: Math.min(PLAIN_BODY_BYTES_MAX, bodyBytesMax),
        streamedPaths,
      },
      keepAliveS: Math.floor(idleTimeoutMs / 1_000),
      now: Date.now,
      budget,
      overBudget: () => this.#rejection(budget.refusal(), `retry-after: ${RETRY_AFTER_S}\r\n`),
      cutShort: () => this.#rejection(malformedRequest("the body is shorter than its Content-Length")),
      handle: (req, res) => {
        this.#handle(req, res, socket, req.headerCount);
      },
      onResponse: (res) => this.#count(res),
      handOver,
      onEnd: () => {
        this.#plain.delete(connection);
      },
    });
    this.#plain.add(connection);
  }

  /** Enforces the timeouts of plain connections. Node's server enforces them for its own connections. */
  #sweep(): void {
    const { requestTimeoutMs, idleTimeoutMs } = this.#options;
    for (const connection of this.#plain) {
      connection.sweep();
      const { owed } = connection;
      if (owed === undefined) continue;
      const waitedMs = owed.sweeps * TIMEOUT_CHECK_MS;
      if (owed.what === "next request") {
        if (waitedMs > idleTimeoutMs) connection.destroy();
      } else if (waitedMs > requestTimeoutMs) {
        connection.refuse(this.#rejection(new HoldfastError("request-timeout")));
      }
    }
  }

  #count({ statusCode, refusal }: HttpResponse): void {
    this.#options.meter?.recordResponse(statusCode, refusal);
  }

  /** Builds the response to input that could not be handled as a request. */
  #rejection(error: HoldfastError, headers?: string): string {
    const { meter, source } = this.#options;
    meter?.recordResponse(error.status, error.code);
    return rawProblemResponse(error, source, headers);
  }

  #trackResponse(socket: Socket, res: ServerResponse): void {
    const unfinished = this.#unfinished.get(socket) ?? new Set();
    this.#unfinished.set(socket, unfinished.add(res));
    res.on("finish", () => unfinished.delete(res));
  }

  /**
   * Returns true if the client would take a response written now as the response to the bad request, and not to an earlier
   * request.
   */
  #mayRespond(socket: Socket): boolean {
    const [oldest] = this.#unfinished.get(socket) ?? [];
    return oldest === undefined || (!oldest.headersSent && !oldest.req.complete);
  }

  /** Responds to a request that the parser rejected or that timed out. */
  #handleClientError(error: NodeJS.ErrnoException, socket: Socket): void {
    if (error.code === "ECONNRESET" || !socket.writable || !this.#mayRespond(socket)) {
      socket.destroy();
      return;
    }
    const headers = error.code === "HPE_INVALID_METHOD" ? "allow: GET, POST\r\n" : "";
    socket.end(this.#rejection(clientErrorProblem(error, this.#options), headers), () => {
      socket.destroy();
    });
  }

  #handle(req: HttpRequest, res: HttpResponse, socket: Socket, headerCount: number): void {
    const { source, handler, headersMax, urlBytesMax, onInternalError } = this.#options;
    try {
      if (this.#connections > this.#options.connectionsMax && this.#rejected.has(socket)) {
        res.shouldKeepAlive = false;
        throw tooManyConnections(this.#options);
      }
      // Node's parser also accepts versions 0.9 and 2.0 in a request line, but their messages are framed differently.
      if (req.httpVersion !== "1.1" && req.httpVersion !== "1.0") {
        res.shouldKeepAlive = false;
        throw malformedRequest("only HTTP/1.1 and HTTP/1.0 are supported");
      }
      if ((req.url ?? "").length > urlBytesMax)
        throw new HoldfastError("url-too-long", { limit: urlBytesMax, name: "ingress.urlBytesMax" });
      if (headerCount > headersMax) throw tooManyHeaders(headersMax);
      handler(req, res);
    } catch (error) {
      sendError(res, error, source, onInternalError);
    }
  }
}

export function listenerUrl(host: string, port: number, usesTls: boolean): string {
  const name = host === "0.0.0.0" || host === "::" ? "localhost" : host.includes(":") ? `[${host}]` : host;
  return `${usesTls ? "https" : "http"}://${name}:${port}`;
}

function tooManyConnections({ connectionsMax, source }: HttpServerOptions): HoldfastError {
  const name = `${source}.connectionsMax`;
  const reason = `the limit of ${connectionsMax} open connections (${name}) has been reached`;
  return new HoldfastError("overloaded", { reason, name, limit: connectionsMax });
}

function createTlsTerminator(
  options: HttpServerOptions,
  tls: ServerTlsOptions,
  serve: (socket: Socket) => void,
): TlsTerminator {
  const withoutTls = malformedRequest("this port requires TLS", {
    hint: "Use an address that starts with https://.",
  });
  return new TlsTerminator({
    ...tls,
    http2: options.http2 === true,
    handshakeTimeoutMs: options.requestTimeoutMs,
    serve,
    refusal: () => rawProblemResponse(withoutTls, options.source),
  });
}

function tooManyHeaders(limit: number): HoldfastError {
  return new HoldfastError(
    "header-too-large",
    { limit, name: "ingress.headersMax" },
    { message: `The request has more than ${limit} headers` },
  );
}

function clientErrorProblem(error: NodeJS.ErrnoException, options: HttpServerOptions): HoldfastError {
  switch (error.code) {
    case "HPE_HEADER_OVERFLOW":
      return new HoldfastError("header-too-large", {
        limit: options.headerBytesMax + options.urlBytesMax,
        name: "ingress.headerBytesMax",
      });
    case "HPE_CHUNK_EXTENSIONS_OVERFLOW":
      return malformedRequest("its chunk extensions are too long");
    case "ERR_HTTP_REQUEST_TIMEOUT":
      return new HoldfastError("request-timeout");
    case "HPE_INVALID_URL":
      return malformedRequest(parserReason(error), {
        hint: "Percent-encode all non-ASCII characters in the path.",
      });
    case "HPE_INVALID_METHOD":
      return new HoldfastError("method-not-allowed", { method: "of this request" });
    default:
      return malformedRequest(parserReason(error));
  }
}

/** Returns the parser's message without the "Parse Error:" prefix. */
function parserReason(error: NodeJS.ErrnoException): string {
  const reason = error.message.replace(/^Parse Error:?\s*/, "");
  return reason === "" ? "it cannot be parsed" : reason;
}

/**
 * A listener that is at its connection limit accepts some extra connections just to send them an error, so that they do not
 * wait in the kernel's queue. The number of extra connections is a third of the limit, up to this maximum.
 */
export const OVERFLOW_CONNECTIONS_MAX = 64;

/** Returns the number of connections that a listener accepts only to send them an error. */
export function overflowConnectionsMax(connectionsMax: number): number {
  return Math.min(OVERFLOW_CONNECTIONS_MAX, Math.ceil(connectionsMax / 3));
}

// Detects clients that have disconnected after closing their sending side. Until something is sent, TCP cannot distinguish
// such a client from one that is still waiting for its response. The first byte of the response is therefore sent early.
// Every response starts with the same byte, so a waiting client notices nothing, while the operating system of a
// disconnected client resets the connection.

const FIRST_BYTE = "H";
/** The delay before the first check, in ms. Most responses are complete by then, and are sent in one piece. */
const FIRST_CHECK_MS = 100;
const CHECK_MS_MAX = 10_000;

/**
 * Watches a socket whose client has closed its sending side, and closes it once the client has disconnected. Responses must
 * be written whole, one after another.
 */
function watchHalfClosed(socket: Socket): void {
  const checkAfter = (waitMs: number, sent: string): void => {
    setTimeout(() => {
      // The socket has been closed or ended, so no response is outstanding.
      if (socket.destroyed || socket.writableEnded) return;
      // If the client's operating system responded to the early byte with a reset, the next write fails, even an empty one.
      Socket.prototype.write.call(socket, sent);
      if (sent !== "") skipFirstByte(socket);
      checkAfter(Math.min(2 * waitMs, CHECK_MS_MAX), "");
    }, waitMs).unref();
  };
  checkAfter(FIRST_CHECK_MS, FIRST_BYTE);
}

/** Drops the first byte of the next write, because it has already been sent. */
function skipFirstByte(socket: Socket): void {
  socket.write = (chunk: Uint8Array | string, ...rest: unknown[]): boolean => {
    Reflect.deleteProperty(socket, "write");
    const left = typeof chunk === "string" ? chunk.slice(1) : chunk.subarray(1);
    return Reflect.apply(socket.write, socket, [left, ...rest]) as boolean;
  };
}
