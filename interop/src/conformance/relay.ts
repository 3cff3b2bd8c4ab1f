/**
 * Relays the traffic between the server and the handler process. The relay can cut the connections at any message from the
 * handlers, so that a case can be rerun with one of the two processes killed at exactly that point.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, createServer, type AddressInfo, type Server, type Socket } from "node:net";

import { DataFrames } from "./data-frames.ts";

export type Strike = {
  /** The number of the handlers' message at which to kill, counted from 1 when the strike is set. */
  readonly message: number;
  /**
   * "lost": the server does not receive the message. "answered": the server receives it, but the handlers do not receive the
   * server's next message, which indicates that the first was recorded. If the server sends nothing, the kill happens after
   * a short delay.
   */
  readonly moment: "lost" | "answered";
  /** Called once, after all connections have been cut. */
  readonly kill: () => void;
};

/** Long enough for the server to respond, and short enough not to slow down the tests. */
const SILENCE_MS = 50;

type Pair = { readonly server: Socket; readonly handlers: Socket };

export class Relay {
  readonly url: string;
  readonly #port: () => number;
  readonly #listener: Server;
  readonly #pairs = new Set<Pair>();
  #messages = 0;
  #strike: Strike | undefined;
  /** The strike whose message has been forwarded and is waiting for the server's response. */
  #awaited: Strike | undefined;

  private constructor(listener: Server, port: () => number) {
    this.#listener = listener;
    this.#port = port;
    this.url = `http://127.0.0.1:${(listener.address() as AddressInfo).port}`;
    listener.on("connection", (socket: Socket) => this.#relay(socket));
  }

  /** Starts a relay. `port` returns the current port of the upstream server, which changes with each restart. */
  static async to(port: () => number): Promise<Relay> {
    const listener = createServer();
    listener.listen(0, "127.0.0.1");
    await once(listener, "listening");
    return new Relay(listener, port);
  }

  /**
   * The number of non-empty DATA frames from the handlers since the last `count` call. This approximates the number of
   * messages.
   */
  get messages(): number {
    return this.#messages;
  }

  /** Describes the connections, for the error message of a test that timed out. */
  get state(): string {
    return `${this.#pairs.size} connections to port ${this.#port()}, ${this.#messages} messages`;
  }

  /** Resets the message count. If `strike` is given, kills at the message that it specifies. */
  count(strike?: Strike): void {
    this.#messages = 0;
    this.#strike = strike;
    this.#awaited = undefined;
  }

  async close(): Promise<void> {
    this.#cut();
    this.#listener.close();
    await once(this.#listener, "close");
  }

  #relay(server: Socket): void {
    const handlers = connect(this.#port(), "127.0.0.1");
    const pair = { server, handlers };
    this.#pairs.add(pair);
    for (const socket of [server, handlers]) {
      socket.setNoDelay(true);
      socket.on("error", () => {}); // "close" follows.
      socket.on("close", () => this.#end(pair));
    }
    const said = { byServer: new DataFrames(), byHandlers: new DataFrames() };
    server.on("data", (chunk: Uint8Array) => this.#passToHandlers(handlers, chunk, said.byServer));
    handlers.on("data", (chunk: Uint8Array) => this.#passToServer(server, chunk, said.byHandlers));
  }

  /** Forwards the handlers' data, up to the message that is to be lost. */
  #passToServer(server: Socket, chunk: Uint8Array, frames: DataFrames): void {
    for (const { start, isEmpty } of frames.push(chunk)) {
      if (isEmpty) continue;
      this.#messages += 1;
      const strike = this.#strike;
      if (strike === undefined || this.#messages !== strike.message) continue;
      this.#strike = undefined;
      if (strike.moment === "lost") {
        // Use `end` instead of `destroy`, so that the preceding data is still sent.
        server.end(chunk.subarray(0, start), () => this.#hit(strike));
        return;
      }
      this.#awaited = strike;
      setTimeout(() => this.#hitAwaited(), SILENCE_MS);
    }
    if (!server.writableEnded) server.write(chunk);
  }

  /** Forwards the server's data, unless it is the response that is to be dropped. */
  #passToHandlers(handlers: Socket, chunk: Uint8Array, frames: DataFrames): void {
    const hasData = frames.push(chunk).length > 0;
    if (hasData && this.#awaited !== undefined) this.#hitAwaited();
    else handlers.write(chunk);
  }

  #hitAwaited(): void {
    const strike = this.#awaited;
    this.#awaited = undefined;
    if (strike !== undefined) this.#hit(strike);
  }

  #hit({ kill }: Strike): void {
    this.#cut();
    kill();
  }

  #end(pair: Pair): void {
    pair.server.destroy();
    pair.handlers.destroy();
    this.#pairs.delete(pair);
  }

  #cut(): void {
    for (const pair of this.#pairs) this.#end(pair);
    assert.equal(this.#pairs.size, 0);
  }
}
