/**
 * Object keys whose next call waits for a moment. An SDK of Restate tells the function of a step to stop only when its attempt
 * has ended, and never tells the server that it has stopped. So after a call that ends while a step is running, the function gets
 * some time before the next call of the key begins. Holdfast's SDK waits for the function itself.
 */

import { objectKeyOf, type Target } from "@holdfast/engine";

import type { EngineClock } from "../partition/engine-clock.ts";

const REST_MS = 1_000;

export class RestingKeys {
  readonly #clock: EngineClock;
  readonly #onRested: () => void;
  /** Stops the timer of each key. */
  readonly #timers = new Map<string, () => void>();

  constructor(clock: EngineClock, onRested: () => void) {
    this.#clock = clock;
    this.#onRested = onRested;
  }

  get isEmpty(): boolean {
    return this.#timers.size === 0;
  }

  add(target: Target): void {
    if (target.kind !== "exclusive") return;
    const key = objectKeyOf(target);
    this.#timers.get(key)?.();
    const end = (): void => {
      this.#timers.delete(key);
      this.#onRested();
    };
    this.#timers.set(key, this.#clock.after(REST_MS, end));
  }

  has(target: Target): boolean {
    return target.kind === "exclusive" && this.#timers.has(objectKeyOf(target));
  }

  close(): void {
    for (const stop of this.#timers.values()) stop();
  }
}
