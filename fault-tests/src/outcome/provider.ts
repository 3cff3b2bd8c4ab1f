/** A fake external system. It keeps a book of its effects, and honors idempotency keys. */
import { type StepContext, TerminalError } from "@holdfast/sdk/v1";

import { type Scenario, SECOND, TRAFFIC_MS } from "./scenario.ts";

/**
 * - "unavailable": requests fail without an effect.
 * - "rejecting": requests fail terminally, and the provider repeats that response for the same key.
 * - "lossy": requests take effect, but their responses are lost.
 * - "slow": requests take effect, but their responses arrive after the steps' timeouts.
 */
export type Outage = "unavailable" | "rejecting" | "lossy" | "slow";

export interface Item {
  /** The order, account or other business object. */
  readonly subject: string;
  readonly value?: string | number;
}

export interface Entry extends Item {
  readonly key: string;
  readonly at: number;
}

interface Request extends Pick<StepContext, "idempotencyKey" | "signal"> {
  /** Called if the request takes effect, even if its response is lost. */
  readonly onBooked?: (key: string) => void;
}

export class Provider {
  /** The service and the step that call this provider. */
  readonly service: string;
  readonly step: string;
  /** The name of that step in another release. */
  renamedStep: string | undefined;
  /** All requests, including repeated and unsuccessful ones. */
  readonly requests: Entry[] = [];
  /** The subjects that the provider always rejects, so that no repair can complete their work. */
  readonly blocked: Set<string> = new Set();
  /** The subjects whose next request the provider rejects. */
  readonly rejectedOnce: Set<string> = new Set();
  outage: Outage | undefined;
  /** The highest number of entries that were in effect at the same time. */
  peak = 0;
  onResponse: (() => void) | undefined;
  readonly #scenario: Scenario;
  readonly #random: () => number;
  readonly #book: Entry[] = [];
  readonly #keys = new Map<string, "booked" | "rejected">();
  readonly #reversedKeys = new Set<string>();

  constructor(scenario: Scenario, service: string, step: string) {
    this.#scenario = scenario;
    this.#random = scenario.random(`${step}.responses`);
    this.service = service;
    this.step = step;
  }

  /** Returns the entries that are in effect, oldest first. */
  entries(subject?: string): Entry[] {
    return this.#book.filter(
      (entry) => (subject ?? entry.subject) === entry.subject && !this.#reversedKeys.has(entry.key),
    );
  }

  hasRejected(key: string): boolean {
    return this.#keys.get(key) === "rejected";
  }

  /** Books the items once per key, and returns the key. A reversed key gets its old response, and has no new effect. */
  async book({ idempotencyKey: key, signal, onBooked }: Request, ...items: readonly Item[]): Promise<string> {
    signal.throwIfAborted();
    const entries = items.map((item) => ({ ...item, key, at: this.#scenario.now }));
    this.requests.push(...entries);
    if (this.outage !== "unavailable" && !this.#keys.has(key)) {
      const isRejected =
        this.outage === "rejecting" ||
        items.some(({ subject }) => this.blocked.has(subject) || this.rejectedOnce.delete(subject));
      this.#keys.set(key, isRejected ? "rejected" : "booked");
      if (!isRejected) this.#book.push(...entries);
      if (!isRejected) onBooked?.(key);
      this.peak = Math.max(this.peak, this.entries().length);
    }
    await this.#respond(signal, `${this.step} ${key}`, items);
    if (this.hasRejected(key)) throw new TerminalError("The provider rejected the request");
    return key;
  }

  /** Books the item again for every request. */
  bookWithoutKey({ signal }: Request, item: Item): Promise<string> {
    return this.book({ signal, idempotencyKey: `request-${this.requests.length}` }, item);
  }

  /** Reverses the entries of a key, including any that arrive later. */
  async reverse({ signal }: Request, key: string): Promise<void> {
    signal.throwIfAborted();
    if (this.outage !== "unavailable") this.#reversedKeys.add(key);
    await this.#respond(
      signal,
      `reverse ${this.step} ${key}`,
      this.requests.find((request) => request.key === key)?.subject,
    );
  }

  async #respond(signal: AbortSignal, request: string, details: unknown): Promise<void> {
    const scenario = this.#scenario;
    const isLossy = scenario.has("lost-responses", 0.3) && scenario.now < TRAFFIC_MS;
    const outage = this.outage ?? (isLossy && this.#random() < 0.1 ? "lossy" : undefined);
    scenario.trace(`${request} (${outage ?? "ok"})`, details);
    const latencyMs = outage === "slow" ? 8 * SECOND : Math.ceil(this.#random() * 2 * SECOND);
    await new Promise<void>((resolve, reject) => {
      void scenario.sleep(latencyMs).then(resolve);
      if (scenario.has("abortable-requests"))
        signal.addEventListener("abort", () => reject(signal.reason as Error));
    });
    this.onResponse?.();
    if (outage === "unavailable") throw new Error("The provider responded with status 503");
    if (outage === "lossy") throw new Error("The connection was reset");
  }
}
