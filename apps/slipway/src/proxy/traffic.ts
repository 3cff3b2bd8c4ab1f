import type { HostTraffic } from "../model/interfaces/edge.ts";
import {
  countRequest,
  emptyCounts,
  SAMPLE_MS,
  type SampleVersion,
  type TrafficSample,
} from "../model/traffic-counts.ts";

/** The most samples that wait for Slipway, about 60 MB. Above this limit, the oldest samples are dropped. */
const WAITING_MAX = 50_000;
const TAKEN_MAX = 1_000;
/** The status with which a fallback to the live version is counted against the canary. */
const UNAVAILABLE = 503;
/**
 * Replaces the status if the client disconnects while it waits for the response. This is not an HTTP status, so that no
 * response of an application can be mistaken for a disconnect.
 */
export const CLIENT_CLOSED = -1;
/** The status with which a disconnect is counted. */
const CLIENT_CLOSED_STATUS = 499;
const SERVER_ERROR = 500;

/** The state of a request that has not been counted yet. */
export interface Measured {
  /** The ID of the environment that the request counts for. Undefined if it does not count, or has been counted. */
  environment: string | undefined;
  /** The ID of the environment that the request has been counted for. */
  countedFor?: string | undefined;
  /** The arrival time, from `performance.now()`. */
  readonly arrivedAt: number;
  /** The time at which the response headers were sent, from `performance.now()`. 0 until then. */
  headersAt: number;
  /** The HTTP status that the request was counted with. 0 until then. */
  status: number;
  /** The version that the request counts for. Undefined unless its route has a canary. */
  canary: SampleVersion | undefined;
  /** The version at which the request is counted as in flight. */
  inFlightAt: SampleVersion | undefined;
}

/** Tracks the last request of each host name, and counts responses by environment until Slipway takes the counts. */
export class Traffic {
  readonly #hosts = new Map<string, { -readonly [Key in keyof HostTraffic]: HostTraffic[Key] }>();
  /** The samples that requests are currently counted into, by `keyOf`. They are also in `#waiting`. */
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

  /**
   * Counts a request with an HTTP status or `CLIENT_CLOSED`. Only the first call for a request has an effect. Allocates once
   * per sample.
   */
  count(request: Measured, outcome: number): void {
    const isAbandoned = outcome === CLIENT_CLOSED && request.inFlightAt !== undefined;
    const status = outcome === CLIENT_CLOSED ? CLIENT_CLOSED_STATUS : outcome;
    request.status ||= status;
    request.countedFor ??= request.environment;
    this.#moveInFlight(request, undefined);
    const sample = this.#add(request, status, false);
    if (isAbandoned && sample !== undefined) sample.abandoned = (sample.abandoned ?? 0) + 1;
    request.environment = undefined;
  }

  /**
   * Counts a gRPC call that its client has cancelled after a message. That is a normal end for a stream, but a canary whose
   * calls hang has more of them. Has no effect on a request that has been counted.
   */
  countCancelled(request: Measured, status: number): void {
    const { environment, canary } = request;
    if (environment === undefined) return;
    this.count(request, status);
    if (canary === undefined) return;
    const sample = this.#sampleOf(environment, canary, false);
    sample.cancelled = (sample.cancelled ?? 0) + 1;
  }

  /** Adds a server error to the canary comparison for a counted request whose response the instance has aborted. */
  countIncomplete({ countedFor, canary, status }: Measured): void {
    if (countedFor === undefined || canary === undefined || status >= SERVER_ERROR) return;
    this.#sampleOf(countedFor, canary, true).serverErrors += 1;
  }

  /** Counts a failure of the canary for a request that is sent to the live version instead. `count` must still be called. */
  countFallback(request: Measured): void {
    this.#add(request, UNAVAILABLE, true);
  }

  /** Counts a request as in flight at its version, until its next attempt or `count`. Has no effect without a canary. */
  countAttempt(request: Measured): void {
    this.#moveInFlight(request, request.canary);
  }

  #moveInFlight(request: Measured, to: SampleVersion | undefined): void {
    const { environment, inFlightAt: from } = request;
    if (environment === undefined) return;
    if (from !== undefined) this.#addInFlight(environment, from, -1);
    if (to !== undefined) this.#addInFlight(environment, to, 1);
    request.inFlightAt = to;
  }

  #addInFlight(environment: string, version: SampleVersion, change: number): void {
    const sample = this.#sampleOf(environment, version, false);
    sample.inFlight = (sample.inFlight ?? 0) + change;
  }

  #add(
    { environment, canary, arrivedAt, headersAt }: Measured,
    status: number,
    isFallback: boolean,
  ): TrafficSample | undefined {
    if (environment === undefined) return undefined;
    const sample = this.#sampleOf(environment, canary, isFallback);
    countRequest(sample, status, (headersAt || performance.now()) - arrivedAt);
    return sample;
  }

  #sampleOf(environment: string, canary: SampleVersion | undefined, isFallback: boolean): TrafficSample {
    const at = Math.floor(Date.now() / SAMPLE_MS) * SAMPLE_MS;
    const key = keyOf(environment, canary, isFallback);
    let sample = this.#current.get(key);
    if (sample?.at !== at) {
      if (this.#waiting.length >= WAITING_MAX) this.takeSamples();
      sample = {
        environment,
        at,
        ...emptyCounts(),
        ...(canary && { canary }),
        ...(isFallback && { isFallback }),
      };
      this.#current.set(key, sample);
      this.#waiting.push(sample);
    }
    return sample;
  }

  /** Removes and returns the oldest samples. */
  takeSamples(): readonly TrafficSample[] {
    const taken = this.#waiting.splice(0, TAKEN_MAX);
    for (const sample of taken) {
      const key = keyOf(sample.environment, sample.canary, sample.isFallback === true);
      if (this.#current.get(key) === sample) this.#current.delete(key);
    }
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

function keyOf(environment: string, canary: SampleVersion | undefined, isFallback: boolean): string {
  if (canary === undefined) return environment;
  return `${environment} ${canary.deployment} ${canary.region} ${isFallback} ${canary.step}`;
}
