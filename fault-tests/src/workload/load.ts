/** Runs clients that make calls, send messages and resolve promises until they are stopped or the engine exits. */
import { setTimeout as wait } from "node:timers/promises";

import { until } from "@holdfast/testkit";

import type { Acknowledgements } from "./acknowledgements.ts";
import { Caller } from "./caller.ts";
import type { HttpResponse } from "./http.ts";
import { between, type Random } from "./random.ts";

/** The number of counter objects. It is small so that invocations queue for their locks. */
export const COUNTERS = 4;
/** The name suffix of the services that are written with Restate's SDK. */
export const RESTATE_SUFFIX = "OfRestate";
const NAP_MS_MAX = 300;
/** How long a client waits after a rejection or a missing response. */
const PAUSE_AFTER_FAILURE_MS = 50;

export type LoadOptions = {
  readonly ingressUrl: string;
  readonly acknowledgements: Acknowledgements;
  readonly random: Random;
  /** A prefix that keeps keys unique across loads. */
  readonly name: string;
  readonly clients?: number;
  /** If true, half of the calls and sends go to the handlers written with Restate's SDK. */
  readonly hasBothSdks?: boolean;
  /** The share of requests that are additional calls of one handler to another. */
  readonly relayShare?: number;
  /** The maximum time that a client waits between requests. */
  readonly pauseMsMax?: number;
  /**
   * Called with the response if a request is rejected, or with the error if a request gets no response before the load is
   * stopped.
   */
  readonly onFailure?: (failure: HttpResponse | Error) => void;
};

const CLIENTS = 8;
const PAUSE_MS_MAX = 10;

export class Load {
  readonly #options: LoadOptions;
  readonly #stopped = new AbortController();
  readonly #caller: Caller;
  #isOver = false;
  readonly #clients: Promise<void>;
  #inFlight = 0;
  #succeeded = 0;
  #aborted = 0;

  constructor(options: LoadOptions) {
    this.#options = options;
    const { ingressUrl, acknowledgements, onFailure: onRefused } = options;
    this.#caller = new Caller({
      ingressUrl,
      acknowledgements,
      signal: this.#stopped.signal,
      ...(onRefused === undefined ? {} : { onRefused }),
    });
    const names = Array.from({ length: options.clients ?? CLIENTS }, (_, n) => `${options.name}-${n}`);
    this.#clients = Promise.all(names.map((name) => this.#run(name))).then(() => {});
  }

  /** The number of requests currently in flight. */
  get inFlight(): number {
    return this.#inFlight;
  }

  /** The number of requests that have succeeded. */
  get succeeded(): number {
    return this.#succeeded;
  }

  /** True if a fault would affect work right now: at least one request has succeeded, and others are in flight. */
  get isInFlight(): boolean {
    return this.#succeeded > 0 && this.#inFlight > 0;
  }

  /**
   * Waits for `ms`, and then until `isInFlight` is true and `succeededMin` requests have succeeded. An experiment that needs a
   * minimum amount of work must ask for it here, because the work done in a fixed time depends on the machine.
   */
  async waitInFlight(ms: number, succeededMin = 1): Promise<void> {
    await wait(ms);
    await until(
      () => this.isInFlight && this.#succeeded >= succeededMin,
      `${succeededMin} requests to succeed while others are in flight`,
    );
  }

  /** The number of requests that were still in flight when they were aborted. */
  get aborted(): number {
    return this.#aborted;
  }

  /** Stops the load. Waits up to `graceMs` for in-flight requests, then aborts them. */
  async stop(graceMs: number): Promise<void> {
    this.#isOver = true;
    const timer = setTimeout(() => {
      this.#aborted = this.#inFlight;
      this.#stopped.abort();
    }, graceMs);
    await this.#clients;
    clearTimeout(timer);
  }

  async #run(client: string): Promise<void> {
    const { random, pauseMsMax = PAUSE_MS_MAX } = this.#options;
    for (let i = 0; !this.#isOver; i++) {
      this.#inFlight += 1;
      try {
        const succeeded = await this.#act(client, `${client}-${i}`);
        if (succeeded) this.#succeeded += 1;
        else await wait(PAUSE_AFTER_FAILURE_MS);
      } catch (error) {
        // There was no response, so the outcome is unknown and nothing was acknowledged.
        if (!this.#stopped.signal.aborted)
          this.#options.onFailure?.(error instanceof Error ? error : new Error(String(error)));
        if (!this.#isOver) await wait(PAUSE_AFTER_FAILURE_MS);
      } finally {
        this.#inFlight -= 1;
      }
      if (!this.#isOver) await wait(random() * pauseMsMax);
    }
  }

  #act(client: string, key: string): Promise<boolean> {
    const { random, hasBothSdks = false, relayShare } = this.#options;
    const counter = `c${between(random, 0, COUNTERS - 1)}`;
    const sdk = hasBothSdks && random() < 0.5 ? RESTATE_SUFFIX : "";
    if (relayShare !== undefined && random() < relayShare)
      return this.#caller.call(`flow${sdk}/relay`, key, counter);
    const dice = random();
    if (dice < 0.25) return this.#caller.call(`flow${sdk}/steps`, key, key);
    if (dice < 0.4) return this.#caller.send(client, `flow${sdk}/steps`, key);
    if (dice < 0.55) return this.#caller.send(client, `flow${sdk}/nap`, between(random, 1, NAP_MS_MAX));
    if (dice < 0.8) return this.#caller.send(client, `counter${sdk}/${counter}/add`, key);
    if (dice < 0.83) return this.#caller.send(client, `flow${sdk}/flaky`, key);
    if (dice < 0.9) return this.#caller.call(`flow${sdk}/relay`, key, counter);
    return this.#caller.passGate(client, key);
  }
}
