/** Counts durations in fixed buckets. Adding a value costs a few comparisons and two additions, and allocates nothing. */

/** Upper bucket bounds for durations that callers wait for, from milliseconds to a day. */
export const WAIT_BUCKETS_MS: readonly number[] = [
  5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000, 60_000, 600_000, 3_600_000, 86_400_000,
];
/** Upper bucket bounds for disk writes and thread delays, from a fraction of a millisecond to ten seconds. */
export const DELAY_BUCKETS_MS: readonly number[] = [
  0.25, 0.5, 1, 2.5, 5, 10, 25, 50, 100, 250, 500, 1_000, 2_500, 10_000,
];

export type HistogramReading = {
  /** The upper bounds of the buckets, in seconds. The last bucket has no bound. */
  readonly bounds: readonly number[];
  /** The count per bucket, not cumulative. Has one more element than `bounds`. */
  readonly counts: readonly number[];
  /** The sum of all values, in seconds. */
  readonly sum: number;
};

export class Histogram {
  readonly #boundsMs: readonly number[];
  readonly #counts: Float64Array;
  #sumMs = 0;

  constructor(boundsMs: readonly number[]) {
    this.#boundsMs = boundsMs;
    this.#counts = new Float64Array(boundsMs.length + 1);
  }

  add(ms: number): void {
    const bounds = this.#boundsMs;
    let at = 0;
    while (at < bounds.length && ms > (bounds[at] as number)) at += 1;
    (this.#counts[at] as number) += 1;
    this.#sumMs += ms;
  }

  /** `other` must have the same bounds. */
  merge(other: Histogram): void {
    for (const [at, count] of other.#counts.entries()) (this.#counts[at] as number) += count;
    this.#sumMs += other.#sumMs;
  }

  read(): HistogramReading {
    return {
      bounds: this.#boundsMs.map((ms) => ms / 1_000),
      counts: [...this.#counts],
      sum: this.#sumMs / 1_000,
    };
  }
}
