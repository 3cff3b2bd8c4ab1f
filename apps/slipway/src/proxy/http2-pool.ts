import { connect, type ClientHttp2Session } from "node:http2";
import { connect as connectSocket } from "node:net";

import type { Address } from "../model/interfaces/region.ts";
import { CONNECT_MS_MAX } from "./proxy-request.ts";

/** Requests on one connection at a time, unless the instance allows fewer. More get another connection. */
const REQUESTS_MAX = 100;
/** A connection has a billion numbers for its requests. It is given up long before. */
const USES_MAX = 1_000_000;
/** Servers close a connection on which a thousand requests were reset, and with it those of all other visitors. */
const RESETS_MAX = 500;
/** How long an instance that has accepted a connection may take to send its settings, ms. */
const GREETING_MS_MAX = 5_000;
/** How much an instance may send before the edge has passed it on, bytes: of one answer, and of all on a connection. */
const ANSWER_WINDOW = 512 * 1_024;
const CONNECTION_WINDOW = 8 * ANSWER_WINDOW;
/** Node refuses requests on a connection that has more than this waiting, MB. Flow control keeps it far below. */
const MEMORY_MB_MAX = 256;

interface Connection {
  readonly session: ClientHttp2Session;
  /** Resolves when the instance has sent its settings. */
  readonly greeted: Promise<void>;
  /** Requests that it has now, that it has had, and that it had had at the last sweep. */
  open: number;
  uses: number;
  swept: number;
  resets: number;
}

/** A place for one request on a connection. */
export interface Place {
  readonly session: ClientHttp2Session;
  readonly release: () => void;
  /** Called when the edge resets the request. */
  readonly onReset: () => void;
}

/** The connections to instances that speak HTTP/2. All visitors share them. */
export class Http2Pool {
  /** By address. No set is empty. */
  readonly #connections = new Map<string, Set<Connection>>();

  /** Rejects if no connection can be made. Nothing of a request has left then. */
  async take(address: Address): Promise<Place> {
    const key = `${address.host} ${address.port}`;
    for (;;) {
      const known = [...(this.#connections.get(key) ?? [])].find(hasRoom);
      const connection = known ?? this.#connect(key, address);
      await connection.greeted;
      // Others have waited for it, too, and only now its limit is known.
      if (!hasRoom(connection)) {
        if (connection.uses > 0) continue;
        connection.session.close();
        throw new Error("it takes no requests");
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

  /** Closes the connections that nobody has used since the last call, so that none keeps an instance from ending. */
  sweep(): void {
    for (const connection of this.#all()) {
      if (connection.uses === 0) continue; // Somebody waits for its greeting.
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

  #connect(key: string, { host, port }: Address): Connection {
    const socket = connectSocket({ host, port, noDelay: true });
    const session = connect("http://localhost", {
      createConnection: () => socket,
      settings: { enablePush: false, initialWindowSize: ANSWER_WINDOW },
      maxSessionMemory: MEMORY_MB_MAX,
    });
    const giveUp = (): void => void socket.destroy(new Error("no connection in time"));
    let patience = setTimeout(giveUp, CONNECT_MS_MAX);
    session.once("connect", () => {
      clearTimeout(patience);
      if (session.destroyed) return;
      patience = setTimeout(giveUp, GREETING_MS_MAX);
      session.setLocalWindowSize(CONNECTION_WINDOW);
    });
    const greeted = new Promise<void>((resolve, reject) => {
      session.once("remoteSettings", () => resolve());
      session.on("error", reject); // For ever: its requests hear of later errors themselves.
      session.once("close", () => reject(new Error("it closed the connection")));
    }).finally(() => clearTimeout(patience));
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

function hasRoom({ session, open, uses, resets }: Connection): boolean {
  if (session.closed || session.destroyed || uses >= USES_MAX || resets >= RESETS_MAX) return false;
  return open < Math.min(REQUESTS_MAX, session.remoteSettings.maxConcurrentStreams ?? REQUESTS_MAX);
}
