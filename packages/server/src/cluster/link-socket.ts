/**
 * Messages on a connection between two servers. Each has the lengths of its head and of its body in four bytes each, then the head as JSON,
 * then the body. Only a server that knows the secret of the cluster can send one.
 */

import type { Socket } from "node:net";

/** In the header `upgrade` of the request that opens such a connection. */
export const LINK_PROTOCOL = "holdfast-calls/1";
const LENGTHS_BYTES = 8;
/** Silence after which the operating system asks whether the other machine lives, ms. */
const KEEP_ALIVE_MS = 30_000;
const EMPTY = new Uint8Array(0);

export type LinkListener<Head> = {
  /** `body` may be kept. */
  readonly onMessage: (head: Head, body: Uint8Array) => void;
  readonly onClosed: () => void;
};

export class LinkSocket<Sent, Received> {
  readonly #socket: Socket;
  readonly #listener: LinkListener<Received>;
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** Bytes without which no further message is complete. */
  #needed = LENGTHS_BYTES;

  /** `begun`: what has arrived already. */
  constructor(socket: Socket, begun: Buffer, listener: LinkListener<Received>) {
    this.#socket = socket;
    this.#listener = listener;
    socket.setTimeout(0).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    if (begun.length > 0) socket.unshift(begun);
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("end", () => socket.destroy());
    socket.on("error", () => {}); // "close" follows.
    socket.on("close", listener.onClosed);
  }

  /** Messages of one tick leave together. */
  send(head: Sent, body: Uint8Array = EMPTY): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    if (socket.writableCorked === 0) {
      socket.cork();
      process.nextTick(() => socket.uncork());
    }
    const text = JSON.stringify(head);
    const first = Buffer.allocUnsafe(LENGTHS_BYTES + Buffer.byteLength(text));
    first.writeUInt32BE(first.length - LENGTHS_BYTES, 0);
    first.writeUInt32BE(body.length, 4);
    first.write(text, LENGTHS_BYTES);
    socket.write(first);
    if (body.length > 0) socket.write(body);
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(chunk: Buffer): void {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < this.#needed) return;
    let rest = this.#chunks.length === 1 ? chunk : Buffer.concat(this.#chunks);
    for (this.#needed = LENGTHS_BYTES; rest.length >= LENGTHS_BYTES;) {
      const bodyAt = LENGTHS_BYTES + rest.readUInt32BE(0);
      const end = bodyAt + rest.readUInt32BE(4);
      if (rest.length < end) {
        this.#needed = end;
        break;
      }
      const head = JSON.parse(rest.toString("utf8", LENGTHS_BYTES, bodyAt)) as Received;
      // A copy, which does not keep the messages around it in memory.
      this.#listener.onMessage(head, new Uint8Array(rest.subarray(bodyAt, end)));
      rest = rest.subarray(end);
    }
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
  }
}
