import type { Server } from "node:http";

import { listen } from "../network/listen.ts";
import type { Snapshot } from "./snapshot.ts";

const LOOPBACK = "127.0.0.1";
/** An edge that is replaced by this one may still have the port, ms. */
const RETRY_MS = 200;
/** After this many tries, another program has it. */
const TRIES_MAX = 50;

export interface LinkPortsOptions {
  readonly createServer: () => Server;
  readonly onProblem: (message: string) => void;
}

/**
 * Ports of this machine that lead to one host name each. Applications call each other there: programs cannot resolve names below
 * "localhost" everywhere, where browsers can.
 */
export class LinkPorts {
  readonly #options: LinkPortsOptions;
  readonly #hosts = new Map<number, string>();
  readonly #servers = new Map<number, Server>();

  constructor(options: LinkPortsOptions) {
    this.#options = options;
  }

  get servers(): readonly Server[] {
    return [...this.#servers.values()];
  }

  /** The host name that is meant by a request to this port. */
  hostAt(port: number | undefined): string | undefined {
    return this.#hosts.get(port ?? 0);
  }

  take(hosts: Snapshot["hosts"]): void {
    const wanted = new Map(hosts.flatMap(([host, { port }]) => (port === undefined ? [] : [[port, host]])));
    this.#hosts.clear();
    for (const [port, host] of wanted) this.#hosts.set(port, host);
    for (const [port, server] of this.#servers) {
      if (wanted.has(port)) continue;
      this.#servers.delete(port);
      server.close();
    }
    for (const port of wanted.keys()) if (!this.#servers.has(port)) void this.#open(port);
  }

  async #open(port: number): Promise<void> {
    const server = this.#options.createServer();
    this.#servers.set(port, server);
    for (let tries = 0; this.#servers.get(port) === server; tries++) {
      if ((await listen(server, port, LOOPBACK)) !== undefined) {
        // It may have been given up meanwhile.
        if (this.#servers.get(port) !== server) server.close();
        return;
      }
      if (tries === TRIES_MAX) {
        const host = this.hostAt(port);
        this.#options.onProblem(`Another program has port ${port}: applications cannot reach ${host} there.`);
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS).unref());
    }
  }

  /** Stops listening. Requests that are under way go on. */
  close(): void {
    for (const server of this.#servers.values()) if (server.listening) server.close();
    this.#servers.clear();
  }
}
