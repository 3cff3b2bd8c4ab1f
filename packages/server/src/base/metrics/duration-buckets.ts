/**
 * A mergeable histogram for quantiles. Each bucket is 10% wider than the previous one, so a quantile is within 5% of the
 * exact value for durations from 1 ms to a year. The buckets are part of the stored history, so they must never change.
 */

/** Bucket 0 represents 0 ms, and bucket `n` represents `GROWTH ** (n - 1)` ms. */
const GROWTH = 1.1;
const LOG_GROWTH = Math.log(GROWTH);
const BUCKETS = 256;

/** The index of the first non-empty bucket, followed by the counts up to the last non-empty bucket. Empty without values. */
export type HistogramBins = readonly number[];

export class DurationBuckets {
  readonly #counts = new Float64Array(BUCKETS);
  #first = BUCKETS;
  #last = -1;

  /** Does not allocate. */
  add(ms: number): void {
    this.#addTo(ms < 1 ? 0 : Math.round(Math.log(ms) / LOG_GROWTH) + 1, 1);
  }

  merge(buckets: HistogramBins): void {
    const first = buckets[0] ?? 0;
    for (let at = 1; at < buckets.length; at++) this.#addTo(first + at - 1, buckets[at] as number);
  }

  /** Returns the counts and resets them. */
  take(): HistogramBins {
    if (this.#last < 0) return [];
    const buckets = [this.#first];
    for (let at = this.#first; at <= this.#last; at++) buckets.push(this.#counts[at] as number);
    this.#counts.fill(0, this.#first, this.#last + 1);
    this.#first = BUCKETS;
    this.#last = -1;
    return buckets;
  }

  #addTo(index: number, count: number): void {
    const bucket = Math.min(index, BUCKETS - 1);
    (this.#counts[bucket] as number) += count;
    if (bucket < this.#first) this.#first = bucket;
    if (bucket > this.#last) this.#last = bucket;
  }
}

const scratch = new DurationBuckets();

export function mergeBuckets(a: HistogramBins, b: HistogramBins): HistogramBins {
  if (a.length === 0 || b.length === 0) return a.length === 0 ? b : a;
  scratch.merge(a);
  scratch.merge(b);
  return scratch.take();
}

/** Returns the smallest duration, in ms, that at least `percent` of the values do not exceed. `buckets` must not be empty. */
export function bucketPercentile(buckets: HistogramBins, percent: number): number {
  let total = 0;
  for (let at = 1; at < buckets.length; at++) total += buckets[at] as number;
  let [at, remaining] = [0, Math.ceil((total * percent) / 100)];
  while (remaining > 0 && at < buckets.length - 1) remaining -= buckets[++at] as number;
  const bucket = (buckets[0] as number) + at - 1;
  return bucket === 0 ? 0 : Number((GROWTH ** (bucket - 1)).toPrecision(4));
}
