/** Base58 encoding as used by Bitcoin: big-endian, without look-alike characters. */

const ALPHABET = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

/** Takes quadratic time, so use it only for short inputs such as keys. */
export function encodeBase58(bytes: Uint8Array): string {
  let digits = "";
  for (let rest = bytes.reduce((sum, byte) => sum * 256n + BigInt(byte), 0n); rest > 0n; rest /= 58n)
    digits = ALPHABET.charAt(Number(rest % 58n)) + digits;
  // Leading zeros do not affect the number, so they are added separately.
  let leadingZeros = 0;
  while (bytes[leadingZeros] === 0) leadingZeros += 1;
  return "1".repeat(leadingZeros) + digits;
}
