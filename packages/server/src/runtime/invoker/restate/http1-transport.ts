/** Runs exchanges over HTTP/1.1, with one connection per exchange. */

import { request as httpRequest, type ClientRequest, type IncomingMessage } from "node:http";
import { request as httpsRequest } from "node:https";
import type { Socket } from "node:net";

import type { Clock } from "../../../base/index.ts";
import type { EndpointResolver } from "../endpoint-address.ts";
import type { RunIfLeader } from "../transport.ts";
import {
  connectionErrorText,
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
  type HttpTransport,
} from "./http-exchange.ts";

const CONNECT_TIMEOUT_MS = 10_000;
/** The idle time after which the operating system sends TCP keep-alive probes. */
const KEEP_ALIVE_MS = 40_000;

export type HttpTransportOptions = {
  readonly clock: Clock;
  readonly base: URL;
  readonly addresses: EndpointResolver;
  /** If omitted, the transport assumes that no other server can take over. */
  readonly whenLeading?: RunIfLeader | undefined;
};

export class Http1Transport implements HttpTransport {
  readonly #options: HttpTransportOptions;
  readonly #open = new Set<Http1Exchange>();
  #isReachable = true;

  constructor(options: HttpTransportOptions) {
    this.#options = options;
  }

  get isReachable(): boolean {
    return this.#isReachable;
  }

  open(request: HttpExchangeHead, listener: HttpExchangeEvents): EndpointStream {
    const exchange = new Http1Exchange(this.#options, request, listener, {
      connected: () => {
        this.#isReachable = true;
      },
      ended: (hasConnected) => {
        if (!hasConnected) this.#isReachable = false;
        this.#open.delete(exchange);
      },
    });
    this.#open.add(exchange);
    exchange.begin();
    return exchange;
  }

  close(): void {
    for (const exchange of this.#open) exchange.fail("The engine is shutting down");
  }
}

type Watcher = { readonly connected: () => void; readonly ended: (hasConnected: boolean) => void };

class Http1Exchange implements EndpointStream {
  readonly #options: HttpTransportOptions;
  readonly #head: HttpExchangeHead;
  readonly #listener: HttpExchangeEvents;
  readonly #watcher: Watcher;
  #request: ClientRequest | undefined;
  #response: IncomingMessage | undefined;
  #hasConnected = false;
  #isOver = false;
  #stopWaiting: () => void = () => {};

  constructor(
    options: HttpTransportOptions,
    head: HttpExchangeHead,
    listener: HttpExchangeEvents,
    watcher: Watcher,
  ) {
    this.#options = options;
    this.#head = head;
    this.#listener = listener;
    this.#watcher = watcher;
  }

  begin(): void {
    let request: ClientRequest;
    try {
      request = this.#makeRequest();
    } catch (error) {
      // A header or the address is invalid.
      queueMicrotask(() => this.fail(connectionErrorText(error)));
      return;
    }
    this.#request = request;
    this.#stopWaiting = this.#options.clock.after(CONNECT_TIMEOUT_MS, () =>
      this.fail(`the connection timed out after ${CONNECT_TIMEOUT_MS} ms`),
    );
    request.on("socket", (socket) => this.#watch(socket));
    request.on("drain", () => this.#notify(() => this.#listener.onWritable()));
    request.on("error", (error) => this.fail(connectionErrorText(error)));
    // The response may be complete while its remaining data is still buffered, waiting for `resume`.
    request.on("close", () => {
      if (this.#response?.complete !== true) this.fail("the connection was closed");
    });
    request.on("response", (response) => {
      this.#response = response;
      response.on("data", (chunk: Uint8Array) => this.#notify(() => this.#listener.onData(chunk)));
      response.on("error", (error) => this.fail(connectionErrorText(error)));
      response.on("end", () => {
        if (!response.complete || this.#isOver) return;
        this.#finish();
        // The endpoint will not read the rest of the request, so the connection would otherwise stay open.
        request.destroy();
        this.#listener.onEnd();
      });
      this.#notify(() => this.#listener.onHead(response.statusCode ?? 0, response.headers));
    });
    request.flushHeaders();
  }

  #makeRequest(): ClientRequest {
    const { base, addresses } = this.#options;
    return (base.protocol === "https:" ? httpsRequest : httpRequest)({
      ...addresses.connectOptions(base),
      method: this.#head.method,
      path: this.#head.path,
      headers: this.#head.headers,
    });
  }

  #watch(socket: Socket): void {
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    // With TLS, an endpoint counts as reachable only after the handshake, because a proxy may accept the TCP connection
    // without reaching the endpoint.
    const isTls = this.#options.base.protocol === "https:";
    socket.once(isTls ? "secureConnect" : "connect", () => {
      this.#hasConnected = true;
      this.#stopWaiting();
      this.#watcher.connected();
      this.#notify(() => this.#listener.onWritable());
    });
  }

  #notify(event: () => void): void {
    if (!this.#isOver) event();
  }

  #finish(isReachable = this.#hasConnected): void {
    this.#isOver = true;
    this.#stopWaiting();
    this.#watcher.ended(isReachable);
  }

  fail(reason: string): void {
    if (this.#isOver) return;
    this.#finish();
    this.#request?.destroy();
    this.#listener.onBroken(reason, this.#hasConnected);
  }

  write(bytes: Uint8Array): boolean {
    return this.#isOver || this.#request?.write(bytes) !== false;
  }

  end(): void {
    this.#request?.end();
  }

  pause(): void {
    this.#response?.pause();
  }

  resume(): void {
    this.#response?.resume();
  }

  cancel(): void {
    if (this.#isOver) return;
    // A cancelled request does not indicate that the endpoint is unreachable.
    this.#finish(true);
    this.#request?.destroy();
  }
}
