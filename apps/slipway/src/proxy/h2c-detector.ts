import type { Server } from "node:http";
import type { Socket } from "node:net";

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
      const look = (data: Buffer): void => {
        const all = buffered === undefined ? data : Buffer.concat([buffered, data]);
        const length = Math.min(all.length, PREFACE.length);
        const isHttp2 = all[0] === PREFACE[0] && PREFACE.compare(all, 0, length, 0, length) === 0;
        buffered = all;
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
