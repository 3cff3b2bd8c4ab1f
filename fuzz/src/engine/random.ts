/** The only source of chance: everything that a run does follows from its seed. */
import { seededRandom } from "@holdfast/testkit";

export class Random {
  readonly #next: () => number;

  constructor(seed: number) {
    this.#next = seededRandom(seed);
  }

  /** A whole number from 0 to `limit` - 1; 0 when `limit` is 0. */
  below(limit: number): number {
    return limit <= 0 ? 0 : (this.#next() * 2 ** 32) % limit;
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0;
  }

  /** Small as a rule: half of what is asked for is 1, a quarter up to 8, the rest up to `limit`. */
  length(limit: number): number {
    const bound = this.oneIn(2) ? 1 : this.oneIn(2) ? Math.min(8, limit) : limit;
    return 1 + this.below(bound);
  }

  pick<T>(list: readonly T[]): T | undefined {
    return list[this.below(list.length)];
  }
}

/** A seed of its own for each target, so that leaving one out does not change what another does. */
export function seedFor(seed: number, name: string): number {
  let hash = seed | 0;
  for (let at = 0; at < name.length; at++) hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  return hash;
}
