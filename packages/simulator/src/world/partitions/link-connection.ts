/** One connection between two partitions. It keeps the order in each direction, but can delay its data and break at any time. */

import type { Lifetime } from "../lifetime.ts";
import type { Scheduler } from "../scheduler.ts";

export type LinkFault =
  /** The links to a partition deliver no messages for `ms`. */
  | { readonly kind: "link-stall"; readonly ms: number }
  /**
   * The connections to a partition break. If `lateMs` is 0, their data is lost. Otherwise it arrives after that time, when the
   * sender has already reconnected.
   */
  | { readonly kind: "link-break"; readonly lateMs: number };

type Endpoint<Received> = { receive(value: Received): void; closed(): void };

export type EndOptions = {
  readonly scheduler: Scheduler;
  readonly lifetime: Lifetime;
  readonly delayMs: () => number;
  /** Returns the time before which no data arrives. */
  readonly stalledUntil: () => number;
};

/** One end of a connection, and the data that is in flight to it. */
export class LinkEnd<Received> {
  endpoint: Endpoint<Received> | undefined;
  readonly #options: EndOptions;
  /** `undefined` marks the end of the data. */
  readonly #inFlight: Array<Received | undefined> = [];
  #heldUntil = 0;
  #isClosed = false;

  constructor(options: EndOptions) {
    this.#options = options;
  }

  get isOpen(): boolean {
    return !this.#isClosed && this.#options.lifetime.isAlive;
  }

  /** Delivers a value to this end, or closes it after the earlier values. */
  carry(value: Received | undefined): void {
    this.#inFlight.push(value);
    this.#options.lifetime.after(this.#options.delayMs(), () => this.#deliver());
  }

  hold(ms: number): void {
    this.#heldUntil = this.#options.scheduler.now + ms;
  }

  /** Closes this end now, and drops the data in flight. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#options.lifetime.after(0, () => this.endpoint?.closed());
  }

  #deliver(): void {
    if (this.#isClosed) return;
    const { scheduler, lifetime, stalledUntil } = this.#options;
    const restMs = Math.max(this.#heldUntil, stalledUntil()) - scheduler.now;
    if (restMs > 0) {
      lifetime.after(Math.ceil(restMs), () => this.#deliver());
      return;
    }
    const value = this.#inFlight.shift();
    if (value === undefined) this.close();
    else this.endpoint?.receive(value);
  }
}
