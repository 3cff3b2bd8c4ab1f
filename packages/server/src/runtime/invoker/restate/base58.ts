/** Base58 encoding as used by Bitcoin: big-endian, without look-alike characters. */

const ALPHABET = "123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";

/** Takes quadratic time, so use it only for short inputs such as keys. */
export function encodeBase58(bytes: Uint8Array): string {
  /** The base-58 digits, least significant first. */
  const digits: number[] = [];
  for (const byte of bytes) {
    let carry = byte;
    for (let at = 0; at < digits.length; at++) {
      carry += (digits[at] ?? 0) * 256;
      digits[at] = carry % 58;
      carry = Math.floor(carry / 58);
    }
    for (; carry > 0; carry = Math.floor(carry / 58)) digits.push(carry % 58);
  }
  // Leading zeros do not affect the number, so they are added separately.
  let leadingZeros = 0;
  while (leadingZeros < bytes.length && bytes[leadingZeros] === 0) leadingZeros += 1;
  const shown = digits.reverse().map((digit) => ALPHABET.charAt(digit));
  return "1".repeat(leadingZeros) + shown.join("");
}
