import { connect, type ClientHttp2Session } from "node:http2";
import { connect as connectSocket } from "node:net";

import type { HostPort } from "../model/interfaces/region.ts";
import { DIAL_TIMEOUT_MS } from "./proxy-request.ts";

/**
 * Maximum concurrent requests per connection, unless the instance sets a lower limit. Further requests use another
 * connection.
 */
const REQUESTS_MAX = 100;
/** A connection has about a billion stream ids. It is retired long before they run out. */
const USES_MAX = 1_000_000;
/**
 * A connection is retired after this many stream resets. Servers close a connection after 1,000 resets, which would also
 * abort every other client's requests on it.
 */
const RESETS_MAX = 500;
/** How long an instance may take to send its settings after it accepts a connection, in milliseconds. */
const GREETING_MS_MAX = 5_000;
/** Flow-control windows for data from an instance, per response and per connection, in bytes. */
const RESPONSE_WINDOW = 512 * 1_024;
const CONNECTION_WINDOW = 8 * RESPONSE_WINDOW;
/**
 * The session memory limit, in MB. Node rejects new requests on a connection that has buffered more. Flow control keeps
 * actual usage far below this limit.
 */
const MEMORY_MB_MAX = 256;

interface Connection {
  readonly session: ClientHttp2Session;
  /** Resolves when the instance has sent its settings. */
  readonly greeted: Promise<void>;
  /**
   * `open` is the number of requests in flight, `uses` is the total number of requests, and `swept` is the value of `uses`
   * at the last sweep.
   */
  open: number;
  uses: number;
  swept: number;
  resets: number;
}

export interface Http2StreamSlot {
  readonly session: ClientHttp2Session;
  readonly release: () => void;
  /** Called when the edge proxy resets the request. */
  readonly onReset: () => void;
}

/** A pool of connections to HTTP/2 instances, shared by all clients. */
export class UpstreamH2Pool {
  /** Connections by address. Empty sets are removed. */
  readonly #connections = new Map<string, Set<Connection>>();

  /** Reserves a slot on a connection. Rejects if it cannot connect, in which case no part of the request has been sent. */
  async take(address: HostPort): Promise<Http2StreamSlot> {
    const key = `${address.host} ${address.port}`;
    for (;;) {
      const known = [...(this.#connections.get(key) ?? [])].find(hasCapacity);
      const connection = known ?? this.#connect(key, address);
      await connection.greeted;
      // Check the capacity again. Other requests may have been waiting for the same connection, whose stream limit was
      // unknown until now.
      if (!hasCapacity(connection)) {
        if (connection.uses > 0) continue;
        connection.session.close();
        throw new Error("it does not accept requests");
      }
      connection.open += 1;
      connection.uses += 1;
      return {
        session: connection.session,
        release: () => void (connection.open -= 1),
        onReset: () => void (connection.resets += 1),
      };
    }
  }

  /** Closes connections that have been idle since the previous call, so that they do not keep an instance from exiting. */
  sweep(): void {
    for (const connection of this.#all()) {
      if (connection.uses === 0) continue; // A request is waiting for the connection's settings.
      if (connection.open === 0 && connection.uses === connection.swept) connection.session.close();
      connection.swept = connection.uses;
    }
  }

  destroy(): void {
    for (const { session } of this.#all()) session.destroy();
  }

  #all(): readonly Connection[] {
    return [...this.#connections.values()].flatMap((connections) => [...connections]);
  }

  #connect(key: string, { host, port }: HostPort): Connection {
    const socket = connectSocket({ host, port, noDelay: true });
    const session = connect("http://localhost", {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: RESPONSE_WINDOW },
      maxSessionMemory: MEMORY_MB_MAX,
    });
    const giveUp = (): void => void socket.destroy(new Error("the connection timed out"));
    let timer = setTimeout(giveUp, DIAL_TIMEOUT_MS);
    session.once("connect", () => {
      clearTimeout(timer);
      if (session.destroyed) return;
      timer = setTimeout(giveUp, GREETING_MS_MAX);
      session.setLocalWindowSize(CONNECTION_WINDOW);
    });
    const greeted = new Promise<void>((resolve, reject) => {
      session.once("remoteSettings", () => resolve());
      // Keep this listener attached, so that later errors are handled. Requests receive them on their own streams.
      session.on("error", reject);
      session.once("close", () => reject(new Error("it closed the connection")));
    }).finally(() => clearTimeout(timer));
    const connection = { session, greeted, open: 0, uses: 0, swept: 0, resets: 0 };
    const connections = this.#connections.get(key) ?? new Set();
    this.#connections.set(key, connections.add(connection));
    session.once("close", () => {
      connections.delete(connection);
      if (connections.size === 0) this.#connections.delete(key);
    });
    return connection;
  }
}

function hasCapacity({ session, open, uses, resets }: Connection): boolean {
  if (session.closed || session.destroyed || uses >= USES_MAX || resets >= RESETS_MAX) return false;
  return open < Math.min(REQUESTS_MAX, session.remoteSettings.maxConcurrentStreams ?? REQUESTS_MAX);
}
