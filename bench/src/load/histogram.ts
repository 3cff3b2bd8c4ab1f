/**
 * A histogram of durations with logarithmic buckets. Each power of two is divided into 64 equal parts, so a percentile has a
 * relative error of at most 1.6%. Node's built-in histogram is not used because it cannot be sent between processes, and the
 * load generator runs in a separate process.
 */

const PARTS = 64;
const PART_BITS = 6;
/** Up to 2^42 ns, more than an hour. */
const POWERS = 42;

/** Pairs of bucket and count. This is the format sent between processes. */
export type HistogramCounts = ReadonlyArray<readonly [bucket: number, count: number]>;

export class Histogram {
  readonly #counts = new Uint32Array((POWERS - PART_BITS + 1) * PARTS);
  #total = 0;
  #max = 0;

  static of(counts: HistogramCounts, max: number): Histogram {
    const histogram = new Histogram();
    for (const [bucket, count] of counts) histogram.#add(bucket, count);
    histogram.#max = max;
    return histogram;
  }

  get total(): number {
    return this.#total;
  }

  /** The exact maximum duration. */
  get max(): number {
    return this.#max;
  }

  record(nanoseconds: number): void {
    if (nanoseconds > this.#max) this.#max = nanoseconds;
    this.#add(bucketOf(nanoseconds), 1);
  }

  /** Returns the duration at the quantile `share`, such as 0.99. Returns 0 if the histogram is empty. */
  percentile(share: number): number {
    const rank = Math.max(1, Math.ceil(share * this.#total));
    if (rank >= this.#total) return this.#max;
    let seen = 0;
    for (const [bucket, count] of this.#counts.entries()) {
      seen += count;
      if (seen >= rank) return Math.min(this.#max, middleOf(bucket));
    }
    return this.#max;
  }

  counts(): HistogramCounts {
    const pairs: Array<readonly [number, number]> = [];
    for (const [bucket, count] of this.#counts.entries()) if (count > 0) pairs.push([bucket, count]);
    return pairs;
  }

  #add(bucket: number, count: number): void {
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + count;
    this.#total += count;
  }
}

/** Buckets below 64 ns are one nanosecond wide. Above that, each power of two has 64 buckets. */
function bucketOf(nanoseconds: number): number {
  const value = Math.min(Math.max(0, Math.floor(nanoseconds)), 2 ** POWERS - 1);
  if (value < PARTS) return value;
  const power = Math.floor(Math.log2(value));
  const part = Math.floor(value / 2 ** (power - PART_BITS)) - PARTS;
  return (power - PART_BITS + 1) * PARTS + part;
}

function middleOf(bucket: number): number {
  if (bucket < PARTS) return bucket;
  const power = Math.floor(bucket / PARTS) + PART_BITS - 1;
  const width = 2 ** (power - PART_BITS);
  return 2 ** power + (bucket % PARTS) * width + width / 2;
}
