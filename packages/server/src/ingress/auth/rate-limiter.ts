/** Token-bucket rate limits, one for each name. Each allows a burst of `max`, and refills by `max` per period. */

type Bucket = { left: number; filledAt: number };

/**
 * The maximum number of names to track. Beyond this, the least recently active name is dropped, and starts over with a full
 * bucket.
 */
const KNOWN_MAX = 10_000;

export class RateLimiter {
  readonly #max: number;
  readonly #periodMs: number;
  readonly #now: () => number;
  readonly #buckets = new Map<string, Bucket>();

  constructor(max: number, periodMs: number, now: () => number) {
    this.#max = max;
    this.#periodMs = periodMs;
    this.#now = now;
  }

  /** Returns true if `who` may act now. Call `count` to record that it did. */
  allows(who: string): boolean {
    const bucket = this.#buckets.get(who);
    return bucket === undefined || this.#refill(bucket).left >= 1;
  }

  count(who: string): void {
    const bucket = this.#buckets.get(who) ?? { left: this.#max, filledAt: this.#now() };
    this.#refill(bucket).left -= 1;
    // Move the entry to the end, so that the least recently active names come first.
    this.#buckets.delete(who);
    this.#buckets.set(who, bucket);
    if (this.#buckets.size <= KNOWN_MAX) return;
    const [quietest] = this.#buckets.keys();
    if (quietest !== undefined) this.#buckets.delete(quietest);
  }

  #refill(bucket: Bucket): Bucket {
    const now = this.#now();
    // A wall clock may go backward. The bucket then keeps its level.
    const gained = (Math.max(0, now - bucket.filledAt) / this.#periodMs) * this.#max;
    bucket.left = Math.min(this.#max, bucket.left + gained);
    bucket.filledAt = now;
    return bucket;
  }
}
