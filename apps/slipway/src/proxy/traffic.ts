import { LATENCY_MS, type HostTraffic } from "../model/interfaces/edge.ts";

const STATUS_ERROR = 500;

/** Counts requests by host name. */
export class Traffic {
  readonly #hosts = new Map<string, { -readonly [Key in keyof HostTraffic]: HostTraffic[Key] }>();

  visited(host: string): void {
    const known = this.#hosts.get(host);
    if (known === undefined) {
      const latency = Array.from({ length: LATENCY_MS.length + 1 }, () => 0);
      this.#hosts.set(host, { host, requests: 1, errors: 0, latency, lastVisit: Date.now() });
    } else {
      known.requests += 1;
      known.lastVisit = Date.now();
    }
  }

  answered(host: string, status: number, ms: number): void {
    const known = this.#hosts.get(host);
    if (known === undefined) return;
    if (status >= STATUS_ERROR) known.errors += 1;
    const index = LATENCY_MS.findIndex((limit) => ms <= limit);
    known.latency = known.latency.with(index, (known.latency.at(index) ?? 0) + 1);
  }

  /** Forgets host names that no longer have a route. */
  keep(hosts: ReadonlySet<string>): void {
    for (const host of this.#hosts.keys()) if (!hosts.has(host)) this.#hosts.delete(host);
  }

  lastVisit(host: string): number | undefined {
    return this.#hosts.get(host)?.lastVisit;
  }

  hosts(): readonly HostTraffic[] {
    return [...this.#hosts.values()].map((host) => ({ ...host }));
  }
}
