import type { Server } from "node:http";
import type { Socket } from "node:net";

/** How a connection with HTTP/2 begins. No request of HTTP/1.1 does. */
const PREFACE = Buffer.from("PRI * HTTP/2.0");

/** Tells by their first bytes which connections without TLS speak HTTP/2, as gRPC clients do without asking first. */
export class PriorKnowledge {
  readonly #onHttp2: (socket: Socket) => void;
  /** Connections that have not said enough yet, and since when, by `performance.now()`. The oldest is the first. */
  readonly #undecided = new Map<Socket, number>();

  constructor(onHttp2: (socket: Socket) => void) {
    this.#onHttp2 = onHttp2;
  }

  /** The server gets its connections back with their first bytes, and reads all others without this class. */
  attachTo(server: Server): void {
    const others = server.listeners("connection");
    server.removeAllListeners("connection");
    server.on("connection", (socket: Socket) => {
      let begun: Buffer | undefined = undefined;
      const drop = (): void => {
        this.#undecided.delete(socket);
        socket.destroy();
      };
      const look = (data: Buffer): void => {
        const all = begun === undefined ? data : Buffer.concat([begun, data]);
        const length = Math.min(all.length, PREFACE.length);
        const isHttp2 = all[0] === PREFACE[0] && PREFACE.compare(all, 0, length, 0, length) === 0;
        begun = all;
        if (isHttp2 && length < PREFACE.length) return;
        this.#undecided.delete(socket);
        socket.off("data", look).off("end", drop).off("error", drop);
        if (isHttp2) return this.#passToHttp2(socket, all);
        for (const listener of others) listener.call(server, socket);
        socket.emit("data", all);
      };
      this.#undecided.set(socket, performance.now());
      socket.on("data", look).on("end", drop).on("error", drop);
    });
  }

  /** Closes the connections that have been undecided for that long. */
  dropOlderThan(ms: number): void {
    for (const [socket, since] of this.#undecided) {
      if (performance.now() - since < ms) return;
      this.#undecided.delete(socket);
      socket.destroy();
    }
  }

  #passToHttp2(socket: Socket, begun: Buffer): void {
    socket.allowHalfOpen = false; // In HTTP/2, whoever ends its side is gone.
    socket.pause().unshift(begun);
    this.#onHttp2(socket);
    // The session takes what is buffered in the next tick. After that the socket has to flow, or it would not tell its end.
    setImmediate(() => socket.resume());
  }
}
