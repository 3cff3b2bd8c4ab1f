/** Copies large amounts of bytes without blocking the thread. Writing to newly allocated memory takes about 1 ms per MiB. */

import { setImmediate } from "node:timers";

/** The number of bytes that are copied per event loop tick. */
export const COPY_BYTES_PER_TICK: number = 512 * 1024;

/** Concatenates the parts. The result has its own `ArrayBuffer`, which can be transferred to another thread. */
export async function concatWithoutBlocking(parts: readonly Uint8Array[]): Promise<Uint8Array<ArrayBuffer>> {
  const copy = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0));
  let copied = 0;
  let pauseAt = COPY_BYTES_PER_TICK;
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      if (copied === pauseAt) {
        await new Promise((resolve) => setImmediate(resolve));
        pauseAt += COPY_BYTES_PER_TICK;
      }
      const slice = part.subarray(at, at + pauseAt - copied);
      copy.set(slice, copied);
      copied += slice.length;
      at += slice.length;
    }
  }
  return copy;
}
