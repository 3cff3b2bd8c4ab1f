/** The intervals of the live tier. They exist only in memory. */

import { HistoryInterval, type StoredInterval } from "./interval.ts";
import { LIVE_TIER } from "./tiers.ts";

export class LiveIntervals {
  /** JSON by start time, which takes a fraction of the memory of the objects. */
  readonly #closed = new Map<number, string>();
  #open: { readonly at: number; readonly interval: HistoryInterval } | undefined;

  /** Returns the interval that starts at `at`, for adding values. */
  open(at: number): HistoryInterval {
    if (this.#open?.at === at) return this.#open.interval;
    if (this.#open !== undefined)
      this.#closed.set(this.#open.at, JSON.stringify(this.#open.interval.stored()));
    const interval = new HistoryInterval().merge(this.get(at) ?? { series: [] });
    this.#closed.delete(at);
    this.#open = { at, interval };
    // The map is in order of time, unless the clock was set back. The distance is absolute to cover that case.
    for (const oldest of this.#closed.keys()) {
      if (Math.abs(at - oldest) <= LIVE_TIER.keptMs) break;
      this.#closed.delete(oldest);
    }
    return interval;
  }

  get(at: number): StoredInterval | undefined {
    if (this.#open?.at === at) return this.#open.interval.stored();
    const text = this.#closed.get(at);
    return text === undefined ? undefined : (JSON.parse(text) as StoredInterval);
  }
}
