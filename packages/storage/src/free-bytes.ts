/**
 * Frees large temporary arrays without waiting for the garbage collector. Unused arrays otherwise accumulate until they trigger a
 * full collection, and in the meantime every new array needs new pages.
 */

/** Smaller arrays are left to the garbage collector. They include the chunks of HTTP/2, whose memory Node may still read. */
export const FREED_BYTES_MIN: number = 32 * 1024;

/**
 * Empties `bytes` and every view of it, so the caller must own them all. Does nothing if the array is small, or is only part of
 * its buffer.
 */
export function freeBytes(bytes: Uint8Array): void {
  if (bytes.length < FREED_BYTES_MIN) return;
  const { buffer } = bytes;
  // Node 20 lacks `transfer`.
  if (buffer instanceof ArrayBuffer && buffer.byteLength === bytes.length) buffer.transfer?.(0);
}
