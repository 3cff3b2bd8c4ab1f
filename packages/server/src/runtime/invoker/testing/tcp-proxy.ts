/** A test proxy between the engine and handlers. It can balance connections, cut them or modify their bytes. */

import { connect, createServer, type Socket } from "node:net";

import { listen, type Listener } from "../../../base/http/testing/loopback.ts";

export type Direction = "toHandler" | "toEngine";

/**
 * Each function returns the bytes to forward in place of a chunk. `count` is the number of earlier chunks in the same
 * direction on the same connection.
 */
export type Tampering = Partial<Record<Direction, (chunk: Buffer, count: number) => Uint8Array>>;

export class TcpProxy {
  /** Local ports. New connections are assigned round-robin, as with a Kubernetes Service. */
  targets: readonly number[] = [];
  /** All bytes that engines sent, grouped by connection. */
  readonly recorded: Buffer[][] = [];
  /** Bytes forwarded in each direction. */
  readonly forwarded: Record<Direction, number> = { toHandler: 0, toEngine: 0 };
  /** Cuts the connection on which `forwarded` reaches this byte count. Reset to undefined afterwards. */
  cut: { readonly direction: Direction; readonly at: number } | undefined;
  readonly #sockets = new Set<Socket>();
  #listener!: Listener;

  static async listen(targets: readonly number[], tampering: Tampering = {}): Promise<TcpProxy> {
    const proxy = new TcpProxy();
    proxy.targets = targets;
    proxy.#listener = await listen(createServer((socket) => proxy.#accept(socket, tampering)));
    return proxy;
  }

  get url(): string {
    return this.#listener.url;
  }

  #accept(engine: Socket, tampering: Tampering): void {
    const handler = connect(this.targets[this.recorded.length % this.targets.length] as number, "127.0.0.1");
    const sent: Buffer[] = [];
    this.recorded.push(sent);
    engine.on("data", (chunk: Buffer) => sent.push(chunk));
    this.#pipe(engine, handler, "toHandler", tampering);
    this.#pipe(handler, engine, "toEngine", tampering);
  }

  #pipe(from: Socket, to: Socket, direction: Direction, tampering: Tampering): void {
    let count = 0;
    this.#sockets.add(from);
    from.setNoDelay(true);
    from.on("error", () => {}); // A "close" event follows.
    from.on("close", () => {
      this.#sockets.delete(from);
      to.destroy();
    });
    from.on("data", (chunk: Buffer) => {
      const left = this.cut?.direction === direction ? this.cut.at - this.forwarded[direction] : Infinity;
      this.forwarded[direction] += chunk.length;
      if (chunk.length < left) to.write(tampering[direction]?.(chunk, count++) ?? chunk);
      else {
        this.cut = undefined;
        // Bytes before the cut are delivered. Bytes after it are dropped in both directions.
        to.write(chunk.subarray(0, left), () => to.destroy());
        from.pause();
      }
    });
  }

  cutAll(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): Promise<void> {
    this.cutAll();
    return this.#listener.close();
  }
}
