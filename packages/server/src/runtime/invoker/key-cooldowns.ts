/**
 * Tracks object keys whose next call is briefly delayed.
 *
 * Restate's SDKs signal a step's function to stop only after its attempt has ended, and never report that the function has
 * stopped. If a call ends while a step is running, the engine therefore gives the function time to stop before it starts the
 * key's next call. Holdfast's SDK does not need this delay, because it waits for the function to finish.
 */

import { toObjectRowKey, type HandlerTarget } from "@holdfast/engine";

import type { EngineClock } from "../processor/engine-clock.ts";

const COOLDOWN_MS = 1_000;

export class ObjectKeyCooldowns {
  readonly #clock: EngineClock;
  readonly #onEnded: () => void;
  /** The function that cancels each key's timer. */
  readonly #timers = new Map<string, () => void>();

  constructor(clock: EngineClock, onEnded: () => void) {
    this.#clock = clock;
    this.#onEnded = onEnded;
  }

  get isEmpty(): boolean {
    return this.#timers.size === 0;
  }

  add(target: HandlerTarget): void {
    if (target.kind !== "exclusive") return;
    const key = toObjectRowKey(target);
    this.#timers.get(key)?.();
    const end = (): void => {
      this.#timers.delete(key);
      this.#onEnded();
    };
    this.#timers.set(key, this.#clock.after(COOLDOWN_MS, end));
  }

  has(target: HandlerTarget): boolean {
    return target.kind === "exclusive" && this.#timers.has(toObjectRowKey(target));
  }

  close(): void {
    for (const stop of this.#timers.values()) stop();
  }
}
