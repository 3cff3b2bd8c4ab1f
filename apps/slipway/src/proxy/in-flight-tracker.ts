import type { EventEmitter } from "node:events";

import type { DrainOptions, EdgeRoute } from "../model/interfaces/edge.ts";
import type { HostPort } from "../model/interfaces/region.ts";
import type { RelayCloser } from "./frame-aware-relay.ts";
import type { DeploymentUpstreams } from "./routing-snapshot.ts";

/**
 * A request counts as long-running after this many milliseconds. A drain never holds new requests while a long-running
 * request is in flight.
 */
const LONG_MS = 1_000;
/**
 * How long a drained deployment receives no requests, in milliseconds. This period ends early when the deployment's routes
 * are set to `held`.
 */
const SEALED_MS = 5_000;
/**
 * How long a closing stream can take to finish its current frame or event, in milliseconds. If the route is `held`, the
 * shorter `LONG_MS` applies instead.
 */
const LAST_UNIT_MS = 5_000;

/** A request in flight at an instance. */
export interface InFlightRequest {
  readonly host: string;
  readonly deployment: string;
  /** The start time, from `performance.now()`. */
  readonly since: number;
  /** Closes the connection to the instance. Set by the code that opens the connection. */
  cut: () => void;
  /** The instance's address. Undefined for a stream that is being closed. */
  readonly address: HostPort | undefined;
  /** True if the request can be retried on another instance after this attempt is abandoned. */
  readonly isRetryable: boolean;
  /** Fails the attempt as if the connection had broken, unless the response has started. Set together with `cut`. */
  abandon: (reason: string) => void;
}

interface Drain extends DrainOptions {
  readonly tell: () => void;
}

/**
 * Tracks the in-flight requests and streams of each deployment. Reports when a deployment is drained, and closes connections
 * that must not outlast a traffic switch.
 */
export class InFlightTracker {
  /** In-flight requests by deployment, oldest first. Empty sets are removed. */
  readonly #requests = new Map<string, Set<InFlightRequest>>();
  /** WebSockets and event streams. They never complete, so a drain does not wait for them. */
  readonly #streams = new Map<InFlightRequest, RelayCloser>();
  readonly #drains = new Map<string, Set<Drain>>();
  /** The time until which each drained deployment receives no requests. */
  readonly #sealed = new Map<string, number>();
  #hosts: ReadonlyMap<string, EdgeRoute> = new Map();
  #running: ReadonlyMap<string, unknown> = new Map();

  /** Applies new routes. `running` contains the deployments that have an instance, healthy or not. */
  take(hosts: ReadonlyMap<string, EdgeRoute>, running: ReadonlyMap<string, unknown>): void {
    this.#hosts = hosts;
    this.#running = running;
    for (const { deployment = "", state } of hosts.values())
      if (state === "held") this.#sealed.delete(deployment);
    for (const stream of this.#streams.keys()) this.#closeIfRerouted(stream);
    for (const [deployment, requests] of this.#requests) {
      if (running.has(deployment)) continue;
      // The deployment has been asked to stop, so abort its requests. Letting them finish would further delay the requests
      // that are held for the next version.
      for (const { host, cut } of requests) {
        const route = hosts.get(host);
        if (route !== undefined && (route.state === "held" || route.deployment === undefined)) cut();
      }
    }
  }

  /**
   * Abandons the requests that are waiting for a response from an unresponsive instance. For a stalled instance, abandons
   * only the retryable requests.
   */
  abandon(deployment: string, { unresponsive = [], stalled = [] }: DeploymentUpstreams): void {
    const all = [...unresponsive, ...stalled];
    if (all.length === 0) return;
    for (const { address, isRetryable, abandon } of this.#requests.get(deployment) ?? [])
      if (
        (isRetryable ? all : unresponsive).some(
          ({ host, port }) => host === address?.host && port === address.port,
        )
      )
        abandon("it has stopped responding to health checks");
  }

  begin(host: string, deployment: string, address?: HostPort, isRetryable = false): InFlightRequest {
    const inFlight = {
      host,
      deployment,
      address,
      isRetryable,
      since: performance.now(),
      cut: noop,
      abandon: noop,
    };
    const requests = this.#requests.get(deployment);
    if (requests === undefined) this.#requests.set(deployment, new Set([inFlight]));
    else requests.add(inFlight);
    return inFlight;
  }

  /** Marks a request as complete. Idempotent. */
  end(inFlight: InFlightRequest): void {
    const { deployment } = inFlight;
    const requests = this.#requests.get(deployment);
    if (requests?.delete(inFlight) !== true || requests.size > 0) return;
    this.#requests.delete(deployment);
    this.#drained(deployment);
  }

  /**
   * Turns a request into a stream, which stays open until the client's connection closes or the route of its host name
   * changes.
   */
  keepAsStream(inFlight: InFlightRequest, connection: EventEmitter, close: RelayCloser): void {
    this.#streams.set(inFlight, close);
    connection.once("close", () => this.#streams.delete(inFlight));
    this.#closeIfRerouted(inFlight);
    this.end(inFlight);
  }

  /** Closes all streams. Called when the edge proxy shuts down or is replaced. */
  closeStreams(): void {
    for (const stream of this.#streams.keys()) this.#close(stream, LONG_MS);
  }

  /** See `Edge.whenDrained`. */
  async whenDrained(deployment: string, signal: AbortSignal, options: DrainOptions = {}): Promise<void> {
    signal.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const drain = { ...options, tell: resolve };
    const drains = this.#drains.get(deployment) ?? new Set();
    this.#drains.set(deployment, drains.add(drain));
    const onAbort = (): void => {
      if (drains.delete(drain) && drains.size === 0) this.#drains.delete(deployment);
      reject(signal.reason as Error);
    };
    signal.addEventListener("abort", onAbort, { once: true });
    if (!this.#requests.has(deployment)) this.#drained(deployment);
    await promise.finally(() => signal.removeEventListener("abort", onAbort));
  }

  /**
   * Returns true if a request that arrived at `arrived` must wait for a drain. While a drain is pending and only short
   * requests are in flight, new requests wait until those complete or become long-running. Without this pause, a busy
   * deployment would never become idle.
   */
  isPaused(deployment: string, arrived: number): boolean {
    if (this.#drains.size + this.#sealed.size === 0) return false;
    const now = performance.now();
    if (now < (this.#sealed.get(deployment) ?? 0)) return true;
    this.#sealed.delete(deployment);
    const [oldest] = this.#requests.get(deployment) ?? [];
    if (oldest === undefined || now - Math.min(oldest.since, arrived) >= LONG_MS) return false;
    return [...(this.#drains.get(deployment) ?? [])].some(({ isLive }) => isLive === true);
  }

  #drained(deployment: string): void {
    const drains = this.#drains.get(deployment);
    if (drains === undefined) return;
    this.#drains.delete(deployment);
    for (const { isLive, staysOpen, tell } of drains) {
      if (isLive === true && staysOpen !== true) this.#sealed.set(deployment, performance.now() + SEALED_MS);
      tell();
    }
    drains.clear();
  }

  #closeIfRerouted(stream: InFlightRequest): void {
    const { host, deployment } = stream;
    const route = this.#hosts.get(host);
    if (route === undefined) return; // A newly started Slipway may not have sent its routes yet.
    const isOpen = (route.state ?? "open") === "open";
    const isRouted = route.deployment === deployment || route.canary?.deployment === deployment;
    if (isOpen && isRouted && this.#running.has(deployment)) return;
    this.#close(stream, route.state === "held" ? LONG_MS : LAST_UNIT_MS);
  }

  /**
   * Closes a stream. The stream counts as an in-flight request until it has closed, so that its deployment is not stopped in
   * the middle of a frame or event.
   */
  #close(stream: InFlightRequest, withinMs: number): void {
    const closed = this.#streams.get(stream)?.(withinMs);
    this.#streams.delete(stream);
    const closing = this.begin(stream.host, stream.deployment);
    void closed?.finally(() => this.end(closing));
  }
}

function noop(): void {
  // No connection has been opened yet.
}
