import type { HostTraffic } from "../model/interfaces/edge.ts";
import { countRequest, emptyCounts, SAMPLE_MS, type TrafficSample } from "../model/traffic-counts.ts";

/** The most samples that wait for Slipway, about 60 MB. Above this limit, the oldest samples are dropped. */
const WAITING_MAX = 50_000;
const TAKEN_MAX = 1_000;

/** The state of a request that has not been counted yet. */
export interface Measured {
  /** The ID of the environment that the request counts for. Undefined if it does not count, or has been counted. */
  environment: string | undefined;
  /** The arrival time, from `performance.now()`. */
  readonly arrivedAt: number;
  /** The time at which the response headers were sent, from `performance.now()`. 0 until then. */
  headersAt: number;
}

/** Tracks the last request of each host name, and counts responses by environment until Slipway takes the counts. */
export class Traffic {
  readonly #hosts = new Map<string, { -readonly [Key in keyof HostTraffic]: HostTraffic[Key] }>();
  /** The sample that each environment currently counts into. It is also in `#waiting`. */
  readonly #current = new Map<string, TrafficSample>();
  /** Oldest first. */
  readonly #waiting: TrafficSample[] = [];

  visited(host: string): void {
    const known = this.#hosts.get(host);
    if (known === undefined) this.#hosts.set(host, { host, requests: 1, lastVisit: Date.now() });
    else {
      known.requests += 1;
      known.lastVisit = Date.now();
    }
  }

  /** Counts a request with an HTTP status. Only the first call for a request has an effect. Allocates once per sample. */
  count(request: Measured, status: number): void {
    const { environment, arrivedAt, headersAt } = request;
    if (environment === undefined) return;
    request.environment = undefined;
    const at = Math.floor(Date.now() / SAMPLE_MS) * SAMPLE_MS;
    let sample = this.#current.get(environment);
    if (sample?.at !== at) {
      if (this.#waiting.length >= WAITING_MAX) this.takeSamples();
      sample = { environment, at, ...emptyCounts() };
      this.#current.set(environment, sample);
      this.#waiting.push(sample);
    }
    countRequest(sample, status, (headersAt || performance.now()) - arrivedAt);
  }

  /** Removes and returns the oldest samples. */
  takeSamples(): readonly TrafficSample[] {
    const taken = this.#waiting.splice(0, TAKEN_MAX);
    for (const sample of taken)
      if (this.#current.get(sample.environment) === sample) this.#current.delete(sample.environment);
    return taken;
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
