/** Manages one HTTP/2 connection to an endpoint: opens it, limits its streams and detects when it dies. */

import { connect as connectHttp2, type ClientHttp2Session, type Settings } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";

import type { EndpointResolver } from "../endpoint-address.ts";
import { connectionErrorText } from "./http-exchange.ts";
import type { HttpTransportOptions } from "./http1-transport.ts";
import type { Http2Exchange } from "./http2-exchange.ts";
import { leaderFencedSocket } from "./leader-fenced-socket.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const PING_INTERVAL_MS = 40_000;
const PING_TIMEOUT_MS = 20_000;
/** How long to wait for the endpoint to close a connection that is no longer used. */
const CLOSE_TIMEOUT_MS = 5_000;
/** The age at which a connection is replaced, so that newer replicas get a share of the work. */
const OLD_MS = 30_000;
/** Flow control windows: how many bytes the endpoint may send ahead, per stream and per connection. */
const STREAM_WINDOW_BYTES: number = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: number = 16 * 1024 * 1024;
/**
 * The memory limit of a connection, above which Node rejects streams. Data that is waiting to be written counts toward the
 * limit.
 */
const SESSION_MEMORY_MB = 256;
/** The maximum number of concurrent streams per connection, even if the endpoint allows more or sets no limit. */
const STREAMS_MAX = 500;
/**
 * The number of streams that the engine may reset on a connection before it stops opening new ones there. Node servers close
 * a connection, including all of its streams, after 1,000 resets in a short time. Without this limit, killing some
 * invocations could break others. Up to `STREAMS_MAX` open streams may still be reset afterward, so the two limits add up to
 * 1,000.
 */
const RESETS_MAX = 500;
/**
 * The maximum number of streams without a response. Node servers close a connection after rejecting 100 streams in a row.
 * The engine stops opening streams as soon as it sees the first rejection.
 */
const UNANSWERED_MAX = 100;

export type Http2ConnectionListener = {
  readonly opened: () => void;
  /** Called when the connection may be able to accept another stream. */
  readonly freed: () => void;
  /** Like `freed`, but called when a stream ends. `ms` is how long the stream was open. */
  readonly ended: (ms: number) => void;
  /** Called once, when the connection closes. `wasOpen` is true if it had started accepting streams. */
  readonly closed: (reason: string, wasOpen: boolean) => void;
};

export class Http2Connection {
  readonly #options: HttpTransportOptions;
  readonly #watcher: Http2ConnectionListener;
  readonly #socket: Socket;
  /** The underlying TCP socket. Without TLS, this is the same as `#socket`. */
  readonly #tcp: Socket;
  readonly #session: ClientHttp2Session;
  /** The creation time, on the monotonic clock. */
  readonly #startedAt: number;
  #state: "connecting" | "open" | "closed" = "connecting";
  #streams = 0;
  #unanswered = 0;
  /** True after either side has sent GOAWAY. No new streams are opened, and Node closes the session after the last one. */
  #isLeaving = false;
  /** True if the engine opens no more streams on this connection and will close it after the last one. */
  #isRetired = false;
  #resets = 0;
  #streamsMax = STREAMS_MAX;
  /** The error code to report when the connection closes. A more specific reason replaces it when one is known. */
  #reason = "ECONNRESET";
  /** True if a stream has been open since the last check. */
  #wasUsed = true;
  #stopTimer: () => void;

  /** Throws if the address is not allowed. */
  constructor(options: HttpTransportOptions, watcher: Http2ConnectionListener) {
    this.#options = options;
    this.#watcher = watcher;
    this.#startedAt = options.clock.elapsed();
    const { clock, whenLeading } = options;
    const { socket, tcp } = openSocket(options.base, options.addresses);
    this.#socket = socket;
    this.#tcp = tcp;
    this.#session = connectHttp2(options.base.origin, {
      createConnection: () =>
        whenLeading === undefined ? socket : leaderFencedSocket({ clock, whenLeading, socket, tcp }),
      maxSessionMemory: SESSION_MEMORY_MB,
      settings: { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES },
    });
    const session = this.#session;
    // This event also fires if the session was closed while connecting.
    session.on("connect", () => {
      if (!session.destroyed) session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
    });
    // The first SETTINGS frame confirms that the endpoint speaks HTTP/2 and specifies how many streams it allows.
    session.on("remoteSettings", (settings: Settings) => {
      this.#streamsMax = Math.min(settings.maxConcurrentStreams ?? STREAMS_MAX, STREAMS_MAX);
      if (this.#state === "connecting") this.#opened();
      else this.#watcher.freed();
    });
    session.on("error", (error) => {
      this.#reason = connectionErrorText(error);
    });
    session.on("goaway", () => {
      this.#isLeaving = true;
      this.#startCloseTimeout();
    });
    session.on("close", () => this.#closed());
    // Only in-flight work keeps the process alive. Connections do not.
    socket.unref();
    this.#stopTimer = options.clock.after(CONNECT_TIMEOUT_MS, () =>
      this.close(`the HTTP/2 connection timed out after ${CONNECT_TIMEOUT_MS} ms`),
    );
  }

  get streamsMax(): number {
    return this.#streamsMax;
  }

  get streams(): number {
    return this.#streams;
  }

  /** True if the connection is due for replacement. The new connection may reach another process. */
  get isOld(): boolean {
    return this.#options.clock.elapsed() - this.#startedAt >= OLD_MS;
  }

  get canOpen(): boolean {
    const isOpen = this.#state === "open" && !this.#isLeaving && !this.#session.destroyed;
    const hasCapacity = this.#streams < this.#streamsMax && this.#unanswered < UNANSWERED_MAX;
    return isOpen && !this.#isRetired && hasCapacity;
  }

  begin(exchange: Http2Exchange): void {
    this.#streams += 1;
    this.#unanswered += 1;
    this.#wasUsed = true;
    const { clock } = this.#options;
    const startedAt = clock.elapsed();
    let hasResponse = false;
    const responded = (): void => {
      if (!hasResponse) this.#unanswered -= 1;
      hasResponse = true;
    };
    exchange.begin(this.#session, {
      reset: () => {
        this.#resets += 1;
        if (this.#resets >= RESETS_MAX) this.#isRetired = true;
      },
      responded: () => {
        responded();
        this.#watcher.freed();
      },
      ended: (wasTooMuch) => {
        responded();
        this.#streams -= 1;
        // The endpoint rejected the stream because this connection uses too much of the endpoint's memory. The endpoint
        // might not free that memory until the connection closes, so replace the connection.
        if (wasTooMuch) this.#isRetired = true;
        if (this.#isRetired && this.#streams === 0) this.#hangUp();
        else this.#startCloseTimeout();
        this.#watcher.ended(clock.elapsed() - startedAt);
      },
    });
  }

  /** Closes the connection after its last stream ends. */
  retire(): void {
    this.#isRetired = true;
    if (this.#streams === 0) this.#hangUp();
  }

  #hangUp(): void {
    this.#isLeaving = true;
    this.#session.close();
    this.#startCloseTimeout();
  }

  #opened(): void {
    this.#stopTimer();
    if (this.#streamsMax === 0) {
      this.close("the endpoint does not accept streams (SETTINGS_MAX_CONCURRENT_STREAMS is 0)");
      return;
    }
    this.#state = "open";
    this.#stopTimer = this.#options.clock.after(PING_INTERVAL_MS, () => this.#checkIdle());
    this.#watcher.opened();
  }

  /** Closes the connection if it has been idle since the last check. Otherwise pings it. */
  #checkIdle(): void {
    // Node sends no pings after GOAWAY. The remaining streams either finish or reach their attempts' timeouts.
    if (this.#session.closed || this.#session.destroyed) return;
    if (this.#streams === 0 && !this.#wasUsed) {
      this.#hangUp();
      return;
    }
    this.#wasUsed = this.#streams > 0;
    this.#stopTimer = this.#options.clock.after(PING_TIMEOUT_MS, () => {
      // Reset the connection. Otherwise the OS would keep retransmitting old data, even after newer attempts have run.
      this.#tcp.resetAndDestroy();
      this.close(`the endpoint did not respond to a PING within ${PING_TIMEOUT_MS} ms`);
    });
    this.#session.ping((error) => {
      // If the connection is broken, the "close" event reports it.
      if (error !== null || this.#state !== "open") return;
      this.#stopTimer();
      this.#stopTimer = this.#options.clock.after(PING_INTERVAL_MS, () => this.#checkIdle());
    });
  }

  /**
   * Starts the close timeout once the last stream has ended. Without it, Node would wait for the endpoint to close the
   * connection, which might never happen.
   */
  #startCloseTimeout(): void {
    if (!this.#isLeaving || this.#streams > 0 || this.#state === "closed") return;
    this.#stopTimer();
    this.#stopTimer = this.#options.clock.after(CLOSE_TIMEOUT_MS, () => this.#socket.destroy());
  }

  close(reason: string): void {
    this.#reason = reason;
    this.#session.destroy(new Error(reason));
    // Destroy the socket after GOAWAY has been sent. Closing the session alone would only half-close the connection.
    this.#options.clock.soon(() => this.#socket.destroy());
  }

  #closed(): void {
    if (this.#state === "closed") return;
    const wasOpen = this.#state === "open";
    this.#state = "closed";
    this.#stopTimer();
    this.#watcher.closed(this.#reason, wasOpen);
  }
}

function openSocket(
  base: URL,
  addresses: EndpointResolver,
): { readonly socket: Socket; readonly tcp: Socket } {
  const { hostname, port, lookup } = addresses.connectOptions(base);
  const isTls = base.protocol === "https:";
  const to = { host: hostname, port: Number(port || (isTls ? 443 : 80)), lookup };
  const tcp = connectTcp({ ...to, noDelay: true });
  if (!isTls) return { socket: tcp, tcp };
  const socket = connectTls({
    socket: tcp,
    host: hostname,
    // TLS does not allow an IP address as the server name.
    ...(isIP(hostname) === 0 ? { servername: hostname } : {}),
    ALPNProtocols: ["h2"],
  });
  socket.once("secureConnect", () => {
    if (socket.alpnProtocol !== "h2")
      socket.destroy(new Error("the endpoint does not support HTTP/2 over TLS"));
  });
  return { socket, tcp };
}
