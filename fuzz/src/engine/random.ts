/** The only source of randomness, so that a run is fully determined by its seed. */
import { seededRandom } from "@holdfast/testkit";

export class Random {
  readonly #next: () => number;

  constructor(seed: number) {
    this.#next = seededRandom(seed);
  }

  /** Returns an integer from 0 to `limit` - 1, or 0 if `limit` is 0. */
  below(limit: number): number {
    return limit <= 0 ? 0 : (this.#next() * 2 ** 32) % limit;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  /**
   * Returns a length that is biased toward small values: 1 half of the time, up to 8 a quarter of the time, and otherwise up
   * to `limit`.
   */
  length(limit: number): number {
    const bound = this.oneIn(2) ? 1 : this.oneIn(2) ? Math.min(8, limit) : limit;
    return 1 + this.below(bound);
  }

  pick<T>(list: readonly T[]): T | undefined {
    return list[this.below(list.length)];
  }
}

/** Derives a separate seed for each target, so that skipping one target does not affect the others. */
export function seedFor(seed: number, name: string): number {
  let hash = seed | 0;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return hash;
}
