/** Keeps the stream items of an execution in one buffer, because an object for each item would cause long garbage collections. */
import type { StreamAddress } from "./stream-address.ts";

export type Batch = { readonly address: StreamAddress; readonly items: Uint8Array[] };

export function isSameAddress(a: StreamAddress, b: StreamAddress): boolean {
  return (
    a.key === b.key && a.scope === b.scope && a.retentionMs === b.retentionMs && a.bytesMax === b.bytesMax
  );
}

export class SentItems {
  /** The address of each item. Consecutive items with equal addresses share one object. */
  readonly #addresses: StreamAddress[] = [];
  /** The end of each item in `#bytes`. */
  readonly #ends: number[] = [];
  #bytes = new Uint8Array(0);

  add(address: StreamAddress, items: readonly Uint8Array[]): void {
    const previous = this.#addresses.at(-1);
    const shared = previous !== undefined && isSameAddress(previous, address) ? previous : address;
    for (const item of items) {
      const start = this.#ends.at(-1) ?? 0;
      const end = start + item.length;
      if (end > this.#bytes.length) {
        const larger = new Uint8Array(2 * end);
        larger.set(this.#bytes);
        this.#bytes = larger;
      }
      this.#bytes.set(item, start);
      this.#addresses.push(shared);
      this.#ends.push(end);
    }
  }

  /** Returns the items in their original order. A batch ends with the item that brings it to `batchBytes`. */
  batches(batchBytes: number): Batch[] {
    const batches: Batch[] = [];
    let [start, batchStart] = [0, 0];
    for (const [index, address] of this.#addresses.entries()) {
      const item = this.#bytes.subarray(start, this.#ends[index]);
      const last = batches.at(-1);
      if (last?.address === address && start - batchStart < batchBytes) last.items.push(item);
      else {
        batches.push({ address, items: [item] });
        batchStart = start;
      }
      start += item.length;
    }
    return batches;
  }
}
