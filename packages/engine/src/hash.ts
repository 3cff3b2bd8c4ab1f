/**
 * Hashes for the state machine: pure functions that return the same result on every machine. They are not cryptographic, so
 * an attacker who controls the input can create collisions.
 */

export const HASH_SEED_LOW = 0x9e3779b1;
export const HASH_SEED_HIGH = 0x85ebca6b;

export function finalizeHash(hash: number): number {
  let h = hash;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Combines two 32-bit lanes into a non-negative 53-bit integer, using the MurmurHash3 finalizer. */
export function finishHash(low: number, high: number): number {
  return (finalizeHash(high) & 0x1fffff) * 0x1_0000_0000 + finalizeHash(low);
}

/** Returns a 53-bit hash of the bytes. */
export function hashBytes(bytes: Uint8Array): number {
  let low = HASH_SEED_LOW ^ bytes.length;
  let high = HASH_SEED_HIGH ^ bytes.length;
  for (let i = 0; i < bytes.length; i++) {
    const byte = bytes[i] as number;
    low = Math.imul(low ^ byte, 0x01000193);
    high = Math.imul(high ^ byte, 0x5bd1e995);
    high ^= low >>> 15;
  }
  return finishHash(low, high);
}

/** Like `hashBytes`, for the UTF-16 code units of a string. */
export function hashText(text: string): number {
  let low = HASH_SEED_LOW ^ text.length;
  let high = HASH_SEED_HIGH ^ text.length;
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i);
    low = Math.imul(low ^ unit, 0x01000193);
    high = Math.imul(high ^ unit, 0x5bd1e995);
    high ^= low >>> 15;
  }
  return finishHash(low, high);
}

const SEED_SUFFIX = "#seed";
const seedBytes = new DataView(new ArrayBuffer(8));

/**
 * Derives the 64-bit seed for a handler's random numbers. Its halves are the low 32 bits of `hashText` for the invocation id,
 * and for the id followed by `SEED_SUFFIX`. Every attempt needs it, so both are computed in one pass.
 */
export function deriveRandomSeed(invocationId: string): bigint {
  let plain = HASH_SEED_LOW ^ invocationId.length;
  let suffixed = HASH_SEED_LOW ^ (invocationId.length + SEED_SUFFIX.length);
  for (let i = 0; i < invocationId.length; i++) {
    const unit = invocationId.charCodeAt(i);
    plain = Math.imul(plain ^ unit, 0x01000193);
    suffixed = Math.imul(suffixed ^ unit, 0x01000193);
  }
  for (let i = 0; i < SEED_SUFFIX.length; i++)
    suffixed = Math.imul(suffixed ^ SEED_SUFFIX.charCodeAt(i), 0x01000193);
  seedBytes.setUint32(0, finalizeHash(plain));
  seedBytes.setUint32(4, finalizeHash(suffixed));
  return seedBytes.getBigUint64(0);
}
