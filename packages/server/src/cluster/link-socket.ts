/**
 * Frames messages on a connection between two servers. Each message consists of the head length and the body length (four
 * bytes each), the head as JSON, and the body. Only a server that knows the cluster secret can send messages.
 */

import type { Socket } from "node:net";

/** The value of the `upgrade` header in the request that opens a link. */
export const PEER_LINK_PROTOCOL = "holdfast-calls/1";
const LENGTHS_BYTES = 8;
/** The idle time after which the operating system sends TCP keepalive probes, in ms. */
const KEEP_ALIVE_MS = 30_000;
/** Up to this size, copying a body into its frame is cheaper than writing a second buffer. */
const COPIED_BYTES_MAX = 2_048;
const EMPTY = new Uint8Array(0);

export type PeerLinkCallbacks<Head> = {
  /** The listener may retain `body`. */
  readonly onMessage: (head: Head, body: Uint8Array) => void;
  readonly onClosed: () => void;
};

export class PeerLinkSocket<Sent, Received> {
  readonly #socket: Socket;
  readonly #listener: PeerLinkCallbacks<Received>;
  #chunks: Buffer[] = [];
  #bytes = 0;
  /** The number of buffered bytes needed before the next message can be complete. */
  #needed = LENGTHS_BYTES;

  /** `begun` holds the bytes that have already been received. */
  constructor(socket: Socket, begun: Buffer, listener: PeerLinkCallbacks<Received>) {
    this.#socket = socket;
    this.#listener = listener;
    socket.setTimeout(0).setNoDelay(true).setKeepAlive(true, KEEP_ALIVE_MS);
    if (begun.length > 0) socket.unshift(begun);
    socket.on("data", (chunk: Buffer) => this.#receive(chunk));
    socket.on("end", () => socket.destroy());
    socket.on("error", () => {}); // "close" follows.
    socket.on("close", listener.onClosed);
  }

  /** Sends a message. Messages are flushed together at the end of the tick, even if they come from different connections. */
  send(head: Sent, body: Uint8Array = EMPTY): void {
    const socket = this.#socket;
    if (socket.destroyed) return;
    if (socket.writableCorked === 0) {
      socket.cork();
      setImmediate(() => socket.uncork());
    }
    const text = JSON.stringify(head);
    const bodyAt = LENGTHS_BYTES + Buffer.byteLength(text);
    const isCopied = body.length <= COPIED_BYTES_MAX;
    const frame = Buffer.allocUnsafe(isCopied ? bodyAt + body.length : bodyAt);
    frame.writeUInt32BE(bodyAt - LENGTHS_BYTES, 0);
    frame.writeUInt32BE(body.length, 4);
    frame.write(text, LENGTHS_BYTES);
    if (isCopied) frame.set(body, bodyAt);
    socket.write(frame);
    if (!isCopied) socket.write(body);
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
      // Copy the body, so that it does not keep the neighboring messages in memory.
      this.#listener.onMessage(head, new Uint8Array(rest.subarray(bodyAt, end)));
      rest = rest.subarray(end);
    }
    this.#chunks = rest.length === 0 ? [] : [rest];
    this.#bytes = rest.length;
  }
}
