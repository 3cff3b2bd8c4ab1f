/**
 * The time of one partition, which never goes back and never stands still. It equals the wall clock as long as that only moves
 * forward. If the wall clock is set back, this clock keeps counting, and stays ahead from then on. If the newest record in the
 * log is later than the wall clock at the start, this clock continues from that record. See docs/decisions/engine-clock.md.
 */

import type { Clock } from "../base/clock.ts";

export class EngineClock implements Clock {
  readonly #base: Clock;
  /** Time at moment 0 of `elapsed`: the latest that the wall clock has implied so far. */
  #origin = Number.NEGATIVE_INFINITY;
  #last = 0;

  constructor(base: Clock) {
    this.#base = base;
  }

  /** Sets the earliest time: that of the last record in the log. Call before the first `now`. */
  startAt(time: number): void {
    this.#origin = time - this.#base.elapsed();
    this.#last = time;
  }

  now(): number {
    const wall = this.#base.now();
    const elapsed = this.#base.elapsed();
    this.#origin = Math.max(this.#origin, wall - elapsed);
    this.#last = Math.max(this.#last, wall, Math.floor(this.#origin + elapsed));
    return this.#last;
  }

  /** How far this clock is ahead of the wall clock, ms. */
  get aheadOfWall(): number {
    // The wall clock can advance between the two reads.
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
