/** One HTTP/2 connection to an endpoint: opening it, limiting its streams, and noticing its death. */

import { connect as connectHttp2, type ClientHttp2Session, type Settings } from "node:http2";
import { connect as connectTcp, isIP, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";

import type { EndpointAddresses } from "../endpoint-address.ts";
import { connectionTrouble } from "./connection-trouble.ts";
import type { TransportOptions } from "./http1-transport.ts";
import type { Http2Exchange } from "./http2-exchange.ts";
import { leadingSocket } from "./leading-socket.ts";

const CONNECT_TIMEOUT_MS = 10_000;
const PING_INTERVAL_MS = 40_000;
const PING_TIMEOUT_MS = 20_000;
/** Time limit for the endpoint to close a connection that is no longer used, ms. */
const CLOSE_TIMEOUT_MS = 5_000;
/** Age from which a connection is replaced, ms, so that newer replicas get a share of the work. */
const OLD_MS = 30_000;
/** Flow control: most bytes that the endpoint may send ahead, for one stream and for all. */
const STREAM_WINDOW_BYTES: number = 1024 * 1024;
const CONNECTION_WINDOW_BYTES: number = 16 * 1024 * 1024;
/** Memory limit of a connection in megabytes, above which Node refuses streams. Includes data that waits to be written. */
const SESSION_MEMORY_MB = 256;
/** Most concurrent streams per connection, also if the endpoint allows more or sets no limit. */
const STREAMS_MAX = 500;
/**
 * Number of streams that the engine may reset before a connection accepts no new ones. Node's servers close a connection with a
 * thousand resets in a short time, and all of its streams, so that killing some invocations would harm others. This limit and
 * STREAMS_MAX add up to a thousand.
 */
const RESETS_MAX = 500;
/**
 * Most streams without a response. Node's servers close a connection after refusing a hundred streams in a row. The engine stops
 * opening streams when it learns of the first refusal.
 */
const UNANSWERED_MAX = 100;

export type ConnectionWatcher = {
  /** The connection accepts streams from now on. */
  readonly opened: () => void;
  /** The connection may accept another stream. */
  readonly freed: () => void;
  /** Like `freed`, because a stream has ended that was open for `ms`. */
  readonly ended: (ms: number) => void;
  /** Called once. `wasOpen`: the connection had accepted streams. */
  readonly closed: (reason: string, wasOpen: boolean) => void;
};

export class Http2Connection {
  readonly #options: TransportOptions;
  readonly #watcher: ConnectionWatcher;
  readonly #socket: Socket;
  /** The same without TLS. */
  readonly #tcp: Socket;
  readonly #session: ClientHttp2Session;
  /** By the steady clock. */
  readonly #begunAt: number;
  #state: "connecting" | "open" | "closed" = "connecting";
  #streams = 0;
  #unanswered = 0;
  /** No new streams, because of GOAWAY from either side. Node closes the session after the last stream. */
  #isLeaving = false;
  /** The engine no longer uses this connection, and closes it after its last stream. */
  #isRetired = false;
  #resets = 0;
  #streamsMax = STREAMS_MAX;
  /** Error code to report if the connection closes. Replaced by a more exact one if there is one. */
  #reason = "ECONNRESET";
  /** A stream was open since the last check. */
  #wasUsed = true;
  #stopTimer: () => void;

  /** Throws if the address is not allowed. */
  constructor(options: TransportOptions, watcher: ConnectionWatcher) {
    this.#options = options;
    this.#watcher = watcher;
    this.#begunAt = options.clock.elapsed();
    const { clock, whenLeading } = options;
    const { socket, tcp } = openSocket(options.base, options.addresses);
    this.#socket = socket;
    this.#tcp = tcp;
    this.#session = connectHttp2(options.base.origin, {
      createConnection: () =>
        whenLeading === undefined ? socket : leadingSocket({ clock, whenLeading, socket, tcp }),
      maxSessionMemory: SESSION_MEMORY_MB,
      settings: { enablePush: false, initialWindowSize: STREAM_WINDOW_BYTES },
    });
    const session = this.#session;
    // The event also comes if the session was closed while connecting.
    session.on("connect", () => {
      if (!session.destroyed) session.setLocalWindowSize(CONNECTION_WINDOW_BYTES);
    });
    // The first settings show that the endpoint speaks HTTP/2, and how many streams it allows.
    session.on("remoteSettings", (settings: Settings) => {
      this.#streamsMax = Math.min(settings.maxConcurrentStreams ?? STREAMS_MAX, STREAMS_MAX);
      if (this.#state === "connecting") this.#opened();
      else this.#watcher.freed();
    });
    session.on("error", (error) => {
      this.#reason = connectionTrouble(error);
    });
    session.on("goaway", () => {
      this.#isLeaving = true;
      this.#leave();
    });
    session.on("close", () => this.#closed());
    // Connections do not keep the process alive. Work under way does.
    socket.unref();
    this.#stopTimer = options.clock.after(CONNECT_TIMEOUT_MS, () =>
      this.close(`no HTTP/2 connection within ${CONNECT_TIMEOUT_MS} ms`),
    );
  }

  get streams(): number {
    return this.#streams;
  }

  /** True if the connection should be replaced. The new one may lead to another process. */
  get isOld(): boolean {
    return this.#options.clock.elapsed() - this.#begunAt >= OLD_MS;
  }

  get canOpen(): boolean {
    const isOpen = this.#state === "open" && !this.#isLeaving && !this.#session.destroyed;
    const hasPlace = this.#streams < this.#streamsMax && this.#unanswered < UNANSWERED_MAX;
    return isOpen && !this.#isRetired && hasPlace;
  }

  begin(exchange: Http2Exchange): void {
    this.#streams += 1;
    this.#unanswered += 1;
    this.#wasUsed = true;
    const { clock } = this.#options;
    const begunAt = clock.elapsed();
    let isAnswered = false;
    const answered = (): void => {
      if (!isAnswered) this.#unanswered -= 1;
      isAnswered = true;
    };
    exchange.begin(this.#session, {
      reset: () => {
        this.#resets += 1;
        if (this.#resets >= RESETS_MAX) this.#isRetired = true;
      },
      answered: () => {
        answered();
        this.#watcher.freed();
      },
      ended: (wasTooMuch) => {
        answered();
        this.#streams -= 1;
        // The endpoint may keep that memory for as long as the connection lives, so replace it.
        if (wasTooMuch) this.#isRetired = true;
        if (this.#isRetired && this.#streams === 0) this.#hangUp();
        else this.#leave();
        this.#watcher.ended(clock.elapsed() - begunAt);
      },
    });
  }

  /** Closes the connection after its last stream. */
  retire(): void {
    this.#isRetired = true;
    if (this.#streams === 0) this.#hangUp();
  }

  #hangUp(): void {
    this.#isLeaving = true;
    this.#session.close();
    this.#leave();
  }

  #opened(): void {
    this.#stopTimer();
    if (this.#streamsMax === 0) {
      this.close("the endpoint takes no streams (SETTINGS_MAX_CONCURRENT_STREAMS is 0)");
      return;
    }
    this.#state = "open";
    this.#stopTimer = this.#options.clock.after(PING_INTERVAL_MS, () => this.#look());
    this.#watcher.opened();
  }

  /** Closes the connection if it was not used, otherwise pings it. */
  #look(): void {
    // After GOAWAY Node sends no pings. The streams end by themselves, or by the timeouts of their attempts.
    if (this.#session.closed || this.#session.destroyed) return;
    if (this.#streams === 0 && !this.#wasUsed) {
      this.#hangUp();
      return;
    }
    this.#wasUsed = this.#streams > 0;
    this.#stopTimer = this.#options.clock.after(PING_TIMEOUT_MS, () => {
      // The operating system would go on sending what has not arrived, also when newer attempts have run.
      this.#tcp.resetAndDestroy();
      this.close(`the endpoint did not answer a PING within ${PING_TIMEOUT_MS} ms`);
    });
    this.#session.ping((error) => {
      // If the connection has broken, "close" reports it.
      if (error !== null || this.#state !== "open") return;
      this.#stopTimer();
      this.#stopTimer = this.#options.clock.after(PING_INTERVAL_MS, () => this.#look());
    });
  }

  /** Without streams, Node waits for the endpoint to close the connection, which may never happen. */
  #leave(): void {
    if (!this.#isLeaving || this.#streams > 0 || this.#state === "closed") return;
    this.#stopTimer();
    this.#stopTimer = this.#options.clock.after(CLOSE_TIMEOUT_MS, () => this.#socket.destroy());
  }

  close(reason: string): void {
    this.#reason = reason;
    this.#session.destroy(new Error(reason));
    // Runs after GOAWAY was sent. Without this, closing the session only ends the engine's side of the connection.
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
  addresses: EndpointAddresses,
): { readonly socket: Socket; readonly tcp: Socket } {
  const { hostname, port, lookup } = addresses.connectOptions(base);
  const isTls = base.protocol === "https:";
  const to = { host: hostname, port: Number(port || (isTls ? 443 : 80)), lookup };
  const tcp = connectTcp({ ...to, noDelay: true });
  if (!isTls) return { socket: tcp, tcp };
  const socket = connectTls({
    socket: tcp,
    host: hostname,
    // TLS allows no address as a server name.
    ...(isIP(hostname) === 0 ? { servername: hostname } : {}),
    ALPNProtocols: ["h2"],
  });
  socket.once("secureConnect", () => {
    if (socket.alpnProtocol !== "h2")
      socket.destroy(new Error("the endpoint does not speak HTTP/2 over TLS"));
  });
  return { socket, tcp };
}
