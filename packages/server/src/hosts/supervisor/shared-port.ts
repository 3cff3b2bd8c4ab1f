/** A port whose connections the supervisor passes to the processes of the partitions, without reading from them. */

import { once } from "node:events";
import { createServer, type AddressInfo, type Server, type Socket } from "node:net";

import type { ListenerName } from "./process-messages.ts";
import type { SupervisedPartition } from "./supervised-partition.ts";

/** The number of connections that can wait for a process. Further ones are closed. */
const WAITING_MAX = 10_000;

export type ConnectionTarget = Pick<SupervisedPartition, "number" | "canAccept" | "accept">;

export class SharedPort {
  readonly #name: ListenerName;
  readonly #server: Server;
  /** Returns the processes that may serve a new connection. */
  readonly #candidates: () => readonly ConnectionTarget[];
  readonly #waiting = new Set<Socket>();
  /** The partition that got the previous connection. */
  #previous = -1;

  private constructor(name: ListenerName, candidates: () => readonly ConnectionTarget[]) {
    this.#name = name;
    this.#candidates = candidates;
    this.#server = createServer({ pauseOnConnect: true }, (socket) => {
      socket.on("error", () => socket.destroy());
      this.#enqueue(socket);
    });
  }

  /** Rejects with Node's error if the address cannot be bound. */
  static async listen(
    name: ListenerName,
    { host, port }: { readonly host: string; readonly port: number },
    candidates: () => readonly ConnectionTarget[],
    onInternalError: (error: unknown) => void,
  ): Promise<SharedPort> {
    const shared = new SharedPort(name, candidates);
    await once(shared.#server.listen(port, host), "listening");
    shared.#server.on("error", onInternalError);
    return shared;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  /** Passes waiting connections to the processes in turn, and skips a process that has not yet taken its previous one. */
  distribute(): void {
    for (const socket of this.#waiting) {
      const free = this.#candidates().filter(({ canAccept }) => canAccept);
      const next = free.find(({ number }) => number > this.#previous) ?? free[0];
      if (next === undefined) return;
      this.#previous = next.number;
      this.#waiting.delete(socket);
      next.accept(this.#name, socket, () => this.#enqueue(socket));
    }
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#waiting) socket.destroy();
    this.#waiting.clear();
  }

  #enqueue(socket: Socket): void {
    if (this.#waiting.size >= WAITING_MAX || !this.#server.listening) socket.destroy();
    else this.#waiting.add(socket);
    this.distribute();
  }
}
