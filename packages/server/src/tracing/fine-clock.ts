import type { Clock } from "../base/clock.ts";

/** A wall clock with sub-millisecond resolution, because most attempts take less than a millisecond. */
export class PreciseClock {
  readonly #clock: Clock;
  /** The offset between `elapsed` and the wall clock. */
  #offset = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  now(): number {
    const wall = this.#clock.now();
    const elapsed = this.#clock.elapsed();
    const fine = this.#offset + elapsed;
    // The value is valid if it falls within the wall clock's current millisecond. Otherwise the clocks have drifted apart or
    // the wall clock was adjusted.
    if (fine >= wall && fine < wall + 1) return fine;
    this.#offset = wall - elapsed;
    return wall;
  }
}
