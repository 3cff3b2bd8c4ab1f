import type { EventEmitter } from "node:events";

import type { DrainOptions, EdgeRoute } from "../model/interfaces/edge.ts";
import type { Address } from "../model/interfaces/region.ts";
import type { CloseStream } from "./relay.ts";
import type { DeploymentTargets } from "./snapshot.ts";

/** A request is long from this age on, ms. No visitor waits for a long one. */
const LONG_MS = 1_000;
/** How long a deployment that has been drained gets no request, unless its host names are held before, ms. */
const SEALED_MS = 5_000;
/** How long a stream that is closed may take for the frame or event that it has begun, ms. While visitors wait, it has `LONG_MS`. */
const LAST_UNIT_MS = 5_000;

/** A request at an instance. */
export interface Passage {
  readonly host: string;
  readonly deployment: string;
  /** By `performance.now()`. */
  readonly since: number;
  /** Closes the connection to the instance. Whoever opens that sets it. */
  cut: () => void;
  /** The instance. Undefined for a stream that is being closed. */
  readonly address: Address | undefined;
  /** The request is sent to another instance if this attempt is abandoned. */
  readonly isRetryable: boolean;
  /** Fails the attempt as a broken connection, unless the response has begun. Set together with `cut`. */
  abandon: (reason: string) => void;
}

interface Drain extends DrainOptions {
  readonly tell: () => void;
}

/** Knows what is open at each deployment, tells when that has ended, and closes what must not outlast a switch. */
export class UnderWay {
  /** By deployment, the oldest first. No set is empty. */
  readonly #requests = new Map<string, Set<Passage>>();
  /** WebSockets and event streams. They have no end to wait for. */
  readonly #streams = new Map<Passage, CloseStream>();
  readonly #drains = new Map<string, Set<Drain>>();
  /** Until when a deployment gets no request. */
  readonly #sealed = new Map<string, number>();
  #hosts: ReadonlyMap<string, EdgeRoute> = new Map();
  #running: ReadonlyMap<string, unknown> = new Map();

  /** `running` has the deployments with an instance, healthy or not. */
  take(hosts: ReadonlyMap<string, EdgeRoute>, running: ReadonlyMap<string, unknown>): void {
    this.#hosts = hosts;
    this.#running = running;
    for (const { deployment = "", state } of hosts.values())
      if (state === "held") this.#sealed.delete(deployment);
    for (const stream of this.#streams.keys()) this.#closeIfAstray(stream);
    for (const [deployment, requests] of this.#requests) {
      if (running.has(deployment)) continue;
      // It has been asked to end. A program that finishes its requests first would keep the next version's visitors waiting.
      for (const { host, cut } of requests) {
        const route = hosts.get(host);
        if (route !== undefined && (route.state === "held" || route.deployment === undefined)) cut();
      }
    }
  }

  /** Gives up the requests that await a response from an unresponsive instance, and the retryable ones at a stalled instance. */
  abandon(deployment: string, { unresponsive = [], stalled = [] }: DeploymentTargets): void {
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

  begin(host: string, deployment: string, address?: Address, isRetryable = false): Passage {
    const passage = {
      host,
      deployment,
      address,
      isRetryable,
      since: performance.now(),
      cut: nothing,
      abandon: nothing,
    };
    const requests = this.#requests.get(deployment);
    if (requests === undefined) this.#requests.set(deployment, new Set([passage]));
    else requests.add(passage);
    return passage;
  }

  /** Calling it again changes nothing. */
  end(passage: Passage): void {
    const { deployment } = passage;
    const requests = this.#requests.get(deployment);
    if (requests?.delete(passage) !== true || requests.size > 0) return;
    this.#requests.delete(deployment);
    this.#drained(deployment);
  }

  /** The request has become a stream. It stays open until the visitor's connection closes, or its host name leads elsewhere. */
  keepAsStream(passage: Passage, connection: EventEmitter, close: CloseStream): void {
    this.#streams.set(passage, close);
    connection.once("close", () => this.#streams.delete(passage));
    this.#closeIfAstray(passage);
    this.end(passage);
  }

  /** The edge ends, or leaves its visitors to another one. */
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
   * Whether a request that arrived at that time has to wait. A busy deployment is never without requests by itself. So while somebody
   * waits for that and only short ones are under way, new ones wait until those have ended or have turned out to be long.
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

  #closeIfAstray(stream: Passage): void {
    const { host, deployment } = stream;
    const route = this.#hosts.get(host);
    if (route === undefined) return; // A Slipway that has just started may not have told its routes yet.
    const isOpen = (route.state ?? "open") === "open";
    if (isOpen && route.deployment === deployment && this.#running.has(deployment)) return;
    this.#close(stream, route.state === "held" ? LONG_MS : LAST_UNIT_MS);
  }

  /** It counts as a request until it is closed, so that its version is not stopped in the middle of a frame or an event. */
  #close(stream: Passage, withinMs: number): void {
    const closed = this.#streams.get(stream)?.(withinMs);
    this.#streams.delete(stream);
    const closing = this.begin(stream.host, stream.deployment);
    void closed?.finally(() => this.end(closing));
  }
}

function nothing(): void {
  // No connection has been opened yet.
}
