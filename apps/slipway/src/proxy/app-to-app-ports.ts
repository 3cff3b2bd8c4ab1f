import type { Server } from "node:http";

import { listen, stopListening } from "../network/listen.ts";
import type { RoutingSnapshot } from "./routing-snapshot.ts";

/** The delay between attempts to listen, in milliseconds. The edge proxy being replaced may still hold the port. */
const RETRY_MS = 200;
/** After this many attempts, assume that another program holds the port. */
const ATTEMPTS_MAX = 50;

export interface LinkPortsOptions {
  readonly createServer: () => Server;
  /** The address to listen on. */
  readonly host: string;
  readonly onProblem: (message: string) => void;
}

/**
 * Local ports that each route to one host name. Applications use them to call each other, because unlike browsers, programs
 * cannot resolve subdomains of "localhost" on every system.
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

  /** Returns the host name that this port routes to. */
  hostByPort(port: number | undefined): string | undefined {
    return this.#hosts.get(port ?? 0);
  }

  take(hosts: RoutingSnapshot["hosts"]): void {
    const desired = new Map(hosts.flatMap(([host, { port }]) => (port === undefined ? [] : [[port, host]])));
    this.#hosts.clear();
    for (const [port, host] of desired) this.#hosts.set(port, host);
    for (const [port, server] of this.#servers) {
      if (desired.has(port)) continue;
      this.#servers.delete(port);
      server.close();
    }
    for (const port of desired.keys()) if (!this.#servers.has(port)) void this.#open(port);
  }

  async #open(port: number): Promise<void> {
    const server = this.#options.createServer();
    this.#servers.set(port, server);
    for (let tries = 0; this.#servers.get(port) === server; tries++) {
      if ((await listen(server, port, this.#options.host)) !== undefined) {
        // The port might have been removed from the routes while `listen` was pending.
        if (this.#servers.get(port) !== server) server.close();
        return;
      }
      if (tries === ATTEMPTS_MAX) {
        const host = this.hostByPort(port);
        this.#options.onProblem(
          `Port ${port} is in use by another program, so applications cannot reach ${host} on it.`,
        );
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS).unref());
    }
  }

  /** Stops listening. Open connections stay open, because closing an idle one could race with a request. */
  close(): void {
    for (const server of this.#servers.values()) stopListening(server);
    this.#servers.clear();
  }
}
