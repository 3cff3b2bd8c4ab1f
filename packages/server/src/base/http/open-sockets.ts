import type { Socket } from "node:net";

/**
 * Tracks sockets so that their owner can close them. Node's server and agent do not track upgraded or adopted sockets, or
 * sockets that are still in their handshake.
 */
export class OpenSockets {
  readonly #sockets = new Set<Socket>();

  get size(): number {
    return this.#sockets.size;
  }

  add(socket: Socket): void {
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }

  /** Resolves when the sockets that are open now have closed. */
  async whenClosed(): Promise<void> {
    await Promise.all(
      [...this.#sockets].map((socket) => new Promise((resolve) => void socket.once("close", resolve))),
    );
  }

  destroy(): void {
    for (const socket of this.#sockets) socket.destroy();
  }
}
