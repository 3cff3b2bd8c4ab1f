/** A synchronous 128-bit hash. It is not cryptographic. Fingerprints in users' databases depend on its results. */

const MULTIPLIERS = [0x9e3779b1, 0x85ebca77, 0xc2b2ae3d, 0x27d4eb2f] as const;
const encoder = new TextEncoder();

/** Four 32-bit words. */
export type Digest = Int32Array;

export function digestOf(...parts: ReadonlyArray<string | number | Uint8Array | Digest>): Digest {
  const words = Int32Array.from(MULTIPLIERS);
  for (const part of parts) {
    if (part instanceof Int32Array) for (const word of part) absorb(words, word);
    else absorbBytes(words, part instanceof Uint8Array ? part : encoder.encode(String(part)));
  }
  for (let round = 0; round < 4; round++) absorb(words, round);
  return words;
}

/** Adds `item` to a sum, which does not depend on the order of its items. */
export function addDigest(sum: Digest, item: Digest): void {
  for (const [index, word] of item.entries()) sum[index] = (sum[index] as number) + word;
}

export function digestHex(words: Digest): string {
  return Array.from(words, (word) => (word >>> 0).toString(16).padStart(8, "0")).join("");
}

function absorbBytes(words: Digest, bytes: Uint8Array): void {
  absorb(words, bytes.length);
  for (let at = 0; at < bytes.length; at += 4) {
    const [a, b, c, d] = [bytes[at] ?? 0, bytes[at + 1] ?? 0, bytes[at + 2] ?? 0, bytes[at + 3] ?? 0];
    absorb(words, a | (b << 8) | (c << 16) | (d << 24));
  }
}

/** For a given input, each round permutes the state, so states that differ never merge. */
function absorb(words: Digest, input: number): void {
  let carry = (words[3] as number) ^ input;
  for (let index = 0; index < 4; index++) {
    const mixed = Math.imul(
      (words[index] as number) + (index === 3 ? carry ^ input : carry),
      MULTIPLIERS[index] as number,
    );
    carry = mixed ^ (mixed >>> 15);
    words[index] = carry;
  }
}
