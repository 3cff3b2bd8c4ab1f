/** A clock whose timers fire only when the test triggers them. */
import type { Clock } from "../../../../base/clock.ts";

type Timer = { readonly ms: number; readonly wake: () => void };

export class ManualClock implements Clock {
  readonly #timers = new Set<Timer>();
  elapsedMs = 0;

  now(): number {
    return 1_800_000_000_000;
  }

  elapsed(): number {
    return this.elapsedMs;
  }

  after(ms: number, wake: () => void): () => void {
    const timer = { ms, wake };
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }

  soon(run: () => void): void {
    setImmediate(run);
  }

  /** The durations of all pending timers. */
  get waits(): number[] {
    return [...this.#timers].map(({ ms }) => ms);
  }

  /** Fires all timers with this duration. */
  runOut(ms: number): void {
    for (const timer of this.#timers) {
      if (timer.ms !== ms) continue;
      this.#timers.delete(timer);
      timer.wake();
    }
  }
}
