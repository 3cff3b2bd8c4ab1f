/**
 * The lifetime of a simulated process. Its callbacks run only while it is alive, so none runs after a crash. While the
 * process is frozen, callbacks are held, and they all run when it resumes.
 */

import type { Scheduler } from "./scheduler.ts";

export class Lifetime {
  readonly #scheduler: Scheduler;
  #isAlive = true;
  #isFrozen = false;
  #held: Array<() => void> = [];
  readonly #onEnd: Array<() => void> = [];

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  get isAlive(): boolean {
    return this.#isAlive;
  }

  get isFrozen(): boolean {
    return this.#isFrozen;
  }

  after(ms: number, run: () => void): () => void {
    let isOff = false;
    const call = (): void => {
      if (isOff || !this.#isAlive) return;
      if (this.#isFrozen) this.#held.push(call);
      else run();
    };
    const cancel = this.#scheduler.after(ms, call);
    return () => {
      isOff = true;
      cancel();
    };
  }

  /** Registers a listener that is called once when the process ends, for any reason. */
  onEnd(listener: () => void): void {
    this.#onEnd.push(listener);
  }

  end(): void {
    if (!this.#isAlive) return;
    this.#isAlive = false;
    this.#held = [];
    for (const listener of this.#onEnd.splice(0)) listener();
  }

  /** Simulates SIGSTOP. */
  freeze(): void {
    this.#isFrozen = true;
  }

  /** Simulates SIGCONT. Each callback that became due during the freeze now runs as a separate event. */
  thaw(): void {
    this.#isFrozen = false;
    for (const call of this.#held.splice(0)) this.#scheduler.after(0, call);
  }
}

/** Runs each function after its own delay, but always in the order in which the functions were submitted. */
export class DelayQueue {
  readonly #lifetime: Lifetime;
  readonly #delay: () => number;
  readonly #waiting: Array<() => void> = [];

  constructor(lifetime: Lifetime, delay: () => number) {
    this.#lifetime = lifetime;
    this.#delay = delay;
  }

  readonly run = (run: () => void): void => {
    this.#waiting.push(run);
    // Whichever event fires first runs the function at the head of the queue.
    this.#lifetime.after(this.#delay(), () => this.#waiting.shift()?.());
  };
}
