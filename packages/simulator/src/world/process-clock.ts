/** The clocks of a simulated process: a wall clock that may jump, and the product's clock logic on top of it. */

import { createClock, type Clock } from "@holdfast/server/internals";

import type { Lifetime } from "./lifetime.ts";
import type { Scheduler } from "./scheduler.ts";

/** The start time of every world: 2030-01-01T00:00:00Z. */
export const WORLD_START_MS = 1_893_456_000_000;

/** The wall clock of a machine. It is shared by the machine's processes and outlives them. */
export class WallClock {
  readonly #scheduler: Scheduler;
  #offset = 0;

  constructor(scheduler: Scheduler) {
    this.#scheduler = scheduler;
  }

  now(): number {
    return Math.floor(WORLD_START_MS + this.#scheduler.now + this.#offset);
  }

  jump(ms: number): void {
    this.#offset += ms;
  }
}

export function processClock(scheduler: Scheduler, wall: Pick<WallClock, "now">, lifetime: Lifetime): Clock {
  return {
    ...createClock({
      now: () => wall.now(),
      elapsed: () => scheduler.now,
      setTimer: (ms, wake) => lifetime.after(ms, wake),
    }),
    soon: (run) => {
      lifetime.after(0, run);
    },
  };
}
