/** Keeps the stream items of an execution in shared buffers, because an object for each item would cause long garbage collections. */
import type { StreamWriteTarget } from "./stream-write-target.ts";

const NO_BYTES: Uint8Array = new Uint8Array(0);
/** A new chunk reserves at most this many bytes for later items. */
const SPARE_BYTES_MAX = 4 * 1024;

export type StreamBatch = { readonly address: StreamWriteTarget; readonly items: Uint8Array[] };

export function isSameStream(a: StreamWriteTarget, b: StreamWriteTarget): boolean {
  return (
    a.key === b.key &&
    a.scope === b.scope &&
    a.retentionMs === b.retentionMs &&
    a.bytesMax === b.bytesMax &&
    a.keepFailed === b.keepFailed
  );
}

export class SentStreamItems {
  /** The address of each item. Consecutive items with equal addresses share one object. */
  readonly #addresses: StreamWriteTarget[] = [];
  readonly #lengths: number[] = [];
  /** The items in order. An item that does not fit into the rest of a chunk starts the next one. */
  readonly #chunks: Uint8Array[] = [NO_BYTES];
  /** The used bytes of the last chunk. */
  #used = 0;

  add(address: StreamWriteTarget, items: readonly Uint8Array[]): void {
    const previous = this.#addresses.at(-1);
    const shared = previous !== undefined && isSameStream(previous, address) ? previous : address;
    let chunk = this.#chunks.at(-1) ?? NO_BYTES;
    for (const item of items) {
      if (this.#used + item.length > chunk.length) {
        chunk = new Uint8Array(item.length + Math.min(2 * chunk.length, SPARE_BYTES_MAX));
        this.#chunks.push(chunk);
        this.#used = 0;
      }
      chunk.set(item, this.#used);
      this.#used += item.length;
      this.#addresses.push(shared);
      this.#lengths.push(item.length);
    }
  }

  /** Returns the items in their original order. A batch ends with the item that brings it to `batchBytes`. */
  batches(batchBytes: number): StreamBatch[] {
    const batches: StreamBatch[] = [];
    const chunks = this.#chunks.values();
    let rest = chunks.next().value ?? NO_BYTES;
    let bytes = 0;
    for (const [index, address] of this.#addresses.entries()) {
      const length = this.#lengths[index] ?? 0;
      if (length > rest.length) rest = chunks.next().value ?? NO_BYTES;
      const item = rest.subarray(0, length);
      rest = rest.subarray(length);
      const last = batches.at(-1);
      if (last?.address === address && bytes < batchBytes) last.items.push(item);
      else {
        batches.push({ address, items: [item] });
        bytes = 0;
      }
      bytes += length;
    }
    return batches;
  }
}
