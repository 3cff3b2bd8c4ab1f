/**
 * The clock of one partition. It never goes backward and never stops. It equals the wall clock as long as the wall clock
 * only moves forward. If the wall clock is set back, this clock keeps counting and stays ahead from then on. If the latest
 * log record is ahead of the wall clock at startup, this clock continues from that record. See
 * docs/internals/decisions/state-machine.md#the-engine-clock-never-goes-backward.
 */

import type { Clock } from "../../base/index.ts";

export class EngineClock implements Clock {
  readonly #base: Clock;
  /** See `EngineOptions.testClock`. */
  readonly testClock: Clock | undefined;
  /**
   * The time that corresponds to `elapsed() === 0`. It is the highest value of wall-clock time minus elapsed time seen so
   * far.
   */
  #origin = Number.NEGATIVE_INFINITY;
  #last = 0;

  constructor(base: Clock, testClock?: Clock) {
    this.testClock = testClock;
    this.#base = base;
  }

  /** Sets the lower bound to the time of the last log record. Call this before the first call to `now`. */
  startAt(time: number): void {
    this.#origin = time - this.#base.elapsed();
    this.#last = time;
  }

  now(): number {
    if (this.testClock !== undefined) return this.testClock.now();
    const wall = this.#base.now();
    const elapsed = this.#base.elapsed();
    this.#origin = Math.max(this.#origin, wall - elapsed);
    this.#last = Math.max(this.#last, wall, Math.floor(this.#origin + elapsed));
    return this.#last;
  }

  /** How far this clock is ahead of the wall clock, in milliseconds. */
  get aheadOfWall(): number {
    // Clamp to zero, because the wall clock can advance between the two reads.
    return Math.max(0, this.now() - this.#base.now());
  }

  elapsed(): number {
    return this.#base.elapsed();
  }

  after(ms: number, wake: () => void): () => void {
    return this.#base.after(ms, wake);
  }

  soon(run: () => void): void {
    this.#base.soon(run);
  }
}
