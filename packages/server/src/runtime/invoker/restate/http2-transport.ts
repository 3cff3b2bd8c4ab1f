/**
 * Runs exchanges as HTTP/2 streams on a small pool of connections. Without TLS, a connection starts with HTTP/2 directly
 * ("prior knowledge"). With TLS, HTTP/2 is negotiated.
 *
 * A load balancer at the address may assign each connection to one of several processes, and the engine cannot see which.
 * The transport therefore opens more connections as the number of streams grows, and replaces old connections. An old
 * connection keeps receiving streams until its replacement is open.
 *
 * An exchange starts only when a connection can accept it. It must never queue inside a connection, because it could
 * deadlock behind the stream of a handler that is waiting for it.
 */

import {
  connectionErrorText,
  type HttpExchangeEvents,
  type HttpExchangeHead,
  type EndpointStream,
  type HttpTransport,
} from "./http-exchange.ts";
import type { HttpTransportOptions } from "./http1-transport.ts";
import { Http2Connection } from "./http2-connection.ts";
import { Http2Exchange } from "./http2-exchange.ts";

/** The maximum number of connections. It is high because an endpoint may allow only one stream per connection. */
const CONNECTIONS_MAX = 256;
/** The highest capacity that is reported. The pool accepts more streams, but idle ones use memory at both ends. */
const EXPECTED_STREAMS_MAX = 10_000;
/** The number of concurrent streams at which a second connection is opened. */
const SPREAD_STREAMS_MIN = 4;
/**
 * One more connection is opened for each group of this many short-lived streams. The number is high because each connection
 * needs its own writes, and for short streams that cost outweighs the benefit of spreading the load.
 */
const STREAMS_EACH = 32;
/** One more connection is opened for each group of this many long-lived streams. */
const LONG_STREAMS_EACH = 4;
const LONG_LIVED_MS = 1_000;
/** The weight of each stream in the moving average `#longLivedShare`. */
const STREAM_WEIGHT = 1 / 32;
const SPREAD_MAX = 16;
/**
 * The pool size at which old connections are no longer replaced. The count includes connections that are waiting for their
 * last stream to end.
 */
const RENEWED_MAX = 64;
const DIALS_MAX = 4;
/**
 * While more connections are being opened, each open connection gets at most `UNSPREAD_STREAMS_MAX` streams. `SPREAD_MS` is
 * the maximum duration of that restriction.
 */
const SPREAD_MS = 100;
const UNSPREAD_STREAMS_MAX = 10;
/** The delay after a failed attempt to open an additional connection. */
const SPREAD_AGAIN_MS = 10_000;

export class Http2Transport implements HttpTransport {
  readonly #options: HttpTransportOptions;
  readonly #connections = new Set<Http2Connection>();
  /** Exchanges without a connection, oldest first. */
  readonly #waiting = new Set<Http2Exchange>();
  #connecting = 0;
  #targetSize = 1;
  /** The estimated fraction of streams that are long-lived. */
  #longLivedShare = 1;
  /** True while new exchanges may wait for a connection that is being opened. */
  #isSpreading = false;
  #stopSpreading: () => void = () => {};
  /** The earliest time at which an additional connection may be opened, in milliseconds. */
  #spreadAgainAt = 0;
  #isReachable = true;
  #isClosed = false;

  constructor(options: HttpTransportOptions) {
    this.#options = options;
  }

  get isReachable(): boolean {
    return this.#isReachable;
  }

  get exchangesMax(): number | undefined {
    const [oldest] = this.#connections;
    return oldest === undefined
      ? undefined
      : Math.min(oldest.streamsMax * CONNECTIONS_MAX, EXPECTED_STREAMS_MAX);
  }

  open(request: HttpExchangeHead, listener: HttpExchangeEvents): EndpointStream {
    const exchange = new Http2Exchange(request, listener, () => this.#waiting.delete(exchange));
    this.#waiting.add(exchange);
    // Deferred, because a free connection would otherwise call the listener synchronously.
    queueMicrotask(() => this.#assign());
    return exchange;
  }

  #assign(): void {
    if (this.#waiting.size === 0) return;
    this.#spread();
    this.#begin();
    // Open one connection at a time, because a finishing exchange can also free capacity.
    if (this.#waiting.size > 0 && this.#connecting === 0) this.#connect();
  }

  #begin(): void {
    for (const exchange of this.#waiting) {
      const connection = this.#leastUsed();
      if (connection === undefined) return;
      if (connection.streams >= UNSPREAD_STREAMS_MAX && this.#isSpreading) return;
      this.#waiting.delete(exchange);
      connection.begin(exchange);
    }
  }

  /**
   * Returns the connection with the fewest streams among the first `#targetSize` usable connections. The remaining connections
   * get no new streams, and close once they are idle.
   */
  #leastUsed(): Http2Connection | undefined {
    let least: Http2Connection | undefined;
    let usable = 0;
    for (const connection of this.#connections) {
      if (!connection.canOpen) continue;
      if (least === undefined || connection.streams < least.streams) least = connection;
      usable += 1;
      if (usable >= this.#targetSize) break;
    }
    return least;
  }

  /** Opens connections until there are enough for the streams, and replaces old ones. */
  #spread(): void {
    let streams = this.#waiting.size;
    let young = 0;
    const old: Http2Connection[] = [];
    for (const connection of this.#connections) {
      if (!connection.canOpen) continue;
      streams += connection.streams;
      if (connection.isOld) old.push(connection);
      else young += 1;
    }
    this.#targetSize = this.#connectionsFor(streams);
    if (young >= this.#targetSize) {
      if (young > 0) for (const connection of old) connection.retire();
      return;
    }
    const { clock } = this.#options;
    if (this.#connections.size >= RENEWED_MAX || clock.elapsed() < this.#spreadAgainAt) return;
    const missing = Math.min(this.#targetSize - young, DIALS_MAX) - this.#connecting;
    if (missing <= 0) return;
    this.#isSpreading = true;
    this.#stopSpreading();
    this.#stopSpreading = clock.after(SPREAD_MS, () => {
      this.#isSpreading = false;
      this.#begin();
    });
    for (let dial = 0; dial < missing; dial++) this.#connect();
  }

  #connectionsFor(streams: number): number {
    const each = Math.max(this.#longLivedShare / LONG_STREAMS_EACH, 1 / STREAMS_EACH);
    const atLeast = streams < SPREAD_STREAMS_MIN ? 1 : 2;
    return Math.min(SPREAD_MAX, Math.max(atLeast, Math.ceil(streams * each)));
  }

  #connect(): void {
    if (this.#isClosed) {
      this.#rejectWaiting("The engine is shutting down");
      return;
    }
    if (this.#connections.size >= CONNECTIONS_MAX) return;
    try {
      const connection = new Http2Connection(this.#options, {
        opened: () => {
          this.#connecting -= 1;
          this.#isReachable = true;
          if (this.#connecting === 0) this.#isSpreading = false;
          this.#spread();
          this.#assign();
        },
        freed: () => this.#assign(),
        ended: (ms) => {
          this.#longLivedShare += ((ms < LONG_LIVED_MS ? 0 : 1) - this.#longLivedShare) * STREAM_WEIGHT;
          this.#assign();
        },
        closed: (reason, wasOpen) => {
          this.#connections.delete(connection);
          if (!wasOpen) this.#connecting -= 1;
          if (wasOpen) this.#assign();
          else if (this.#connecting === 0) this.#failed(reason);
        },
      });
      this.#connections.add(connection);
      this.#connecting += 1;
    } catch (error) {
      // The address is not allowed.
      this.#failed(connectionErrorText(error));
    }
  }

  /** Handles a failed connection attempt. Call this only when no other connection is being opened. */
  #failed(reason: string): void {
    this.#isSpreading = false;
    this.#begin();
    if (this.#leastUsed() === undefined) this.#isReachable = false;
    else this.#spreadAgainAt = this.#options.clock.elapsed() + SPREAD_AGAIN_MS;
    this.#rejectWaiting(reason);
  }

  #rejectWaiting(reason: string): void {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    for (const exchange of waiting) exchange.fail(reason, false);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopSpreading();
    for (const connection of this.#connections) connection.close("The engine is shutting down");
    this.#rejectWaiting("The engine is shutting down");
  }
}
