/** Finds the DATA frames in the output of an HTTP/2 server (RFC 9113, sections 4.1 and 6.1). */

const HEADER_BYTES = 9;
const DATA = 0;

/**
 * The position of a frame in the chunk in which it was found. `start` and `end` are clamped to the chunk. An empty frame
 * only ends a stream.
 */
export type Found = { readonly start: number; readonly end: number; readonly isEmpty: boolean };

export class DataFrames {
  readonly #header = new Uint8Array(HEADER_BYTES);
  #headerBytes = 0;
  /** The number of bytes remaining in the current frame. */
  #left = 0;

  /** Returns the DATA frames whose header ends in this chunk. */
  push(chunk: Uint8Array): Found[] {
    const found: Found[] = [];
    let at = 0;
    while (at < chunk.length) {
      if (this.#left > 0) {
        const step = Math.min(this.#left, chunk.length - at);
        this.#left -= step;
        at += step;
        continue;
      }
      const step = Math.min(HEADER_BYTES - this.#headerBytes, chunk.length - at);
      this.#header.set(chunk.subarray(at, at + step), this.#headerBytes);
      this.#headerBytes += step;
      at += step;
      if (this.#headerBytes < HEADER_BYTES) break;
      this.#headerBytes = 0;
      const [high = 0, middle = 0, low = 0, type] = this.#header;
      this.#left = high * 65_536 + middle * 256 + low;
      if (type !== DATA) continue;
      const end = Math.min(chunk.length, at + this.#left);
      found.push({ start: at - step, end, isEmpty: this.#left === 0 });
    }
    return found;
  }
}
