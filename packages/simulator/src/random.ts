/**
 * The only source of randomness in a simulated run. One seed determines the whole run, on any machine.
 *
 * The generator is sfc32, which uses only integer arithmetic, so rounding cannot differ between processors.
 */
export interface Random {
  /** Returns an integer from 0 to n - 1. `n` must be an integer from 1 to 2^32. */
  below(n: number): number;
  /** Returns true with probability `p`. */
  chance(p: number): boolean;
  /** Returns a uniformly chosen item. The list must not be empty. */
  pick<T>(items: readonly T[]): T;
  /** Returns an integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number;
  /**
   * Returns an independent generator for a tag. The new generator depends only on the seed and the tags, not on earlier
   * draws, so adding a draw in one place does not shift the draws elsewhere.
   */
  fork(tag: string): Random;
  bytes(n: number): Uint8Array;
}

/** Creates a generator from a seed, which is a string or an integer of any size. The same seed produces the same draws. */
export function createRandom(seed: string | bigint): Random {
  return new Sfc32(String(seed));
}

const WORD_VALUES = 2 ** 32;
/** The number of initial outputs that are discarded because they still correlate with the hashed seed. */
const WARM_UP_ROUNDS = 15;

class Sfc32 implements Random {
  readonly #seed: string;
  #a: number;
  #b: number;
  #c: number;
  #counter = 1;

  constructor(seed: string) {
    this.#seed = seed;
    this.#a = hash(seed, 0x811c_9dc5);
    this.#b = hash(seed, 0x9e37_79b9);
    this.#c = hash(seed, 0x85eb_ca6b);
    for (let round = 0; round < WARM_UP_ROUNDS; round++) this.#word();
  }

  below(n: number): number {
    if (!Number.isInteger(n) || n < 1 || n > WORD_VALUES)
      throw new RangeError(`below(${n}): the argument must be an integer from 1 to 2^32`);
    // Reject words above the last full multiple of n, which would bias the result toward small values.
    const fair = WORD_VALUES - (WORD_VALUES % n);
    for (;;) {
      const word = this.#word();
      if (word < fair) return word % n;
    }
  }

  chance(p: number): boolean {
    return this.#word() / WORD_VALUES < p;
  }

  pick<T>(items: readonly T[]): T {
    if (items.length === 0) throw new RangeError("pick: the list is empty");
    return items[this.below(items.length)] as T;
  }

  between(min: number, max: number): number {
    return min + this.below(max - min + 1);
  }

  fork(tag: string): Random {
    // The length prefix distinguishes "a" + "bc" from "ab" + "c".
    return new Sfc32(`${this.#seed}/${tag.length}:${tag}`);
  }

  bytes(n: number): Uint8Array {
    const bytes = new Uint8Array(n);
    for (let at = 0; at < n; at++) bytes[at] = this.#word() >>> 24;
    return bytes;
  }

  #word(): number {
    const sum = (((this.#a + this.#b) | 0) + this.#counter) | 0;
    this.#counter = (this.#counter + 1) | 0;
    this.#a = this.#b ^ (this.#b >>> 9);
    this.#b = (this.#c + (this.#c << 3)) | 0;
    this.#c = (((this.#c << 21) | (this.#c >>> 11)) + sum) | 0;
    return sum >>> 0;
  }
}

/** Computes a 32-bit FNV-1a hash over UTF-16 code units, with a final mixing step. */
function hash(text: string, basis: number): number {
  let value = basis | 0;
  for (let at = 0; at < text.length; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x0100_0193);
  value = Math.imul(value ^ (value >>> 16), 0x21f0_aaad);
  value = Math.imul(value ^ (value >>> 15), 0x735a_2d97);
  return value ^ (value >>> 15);
}
