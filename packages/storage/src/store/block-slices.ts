/** Passes the blocks of a checkpoint to the store's thread in slices, so that no value is too large for the thread's queue. */

import { bytePartsLength } from "@holdfast/engine/byte-parts";
import type { CheckpointBlock } from "@holdfast/engine/packed-writes";

/** Blocks without a very large value fit into one slice, which the thread uses without another copy. */
export const BLOCK_SLICE_BYTES: number = 512 * 1024;

/** The bytes of a block are followed by its large values. */
type BlockLayout = {
  readonly names: readonly string[];
  readonly rowBytes: number;
  readonly valueBytes: readonly number[];
  readonly totalBytes: number;
};

/** `bytes` has its own buffer, which can be transferred. */
export type BlockSlice = {
  readonly layout: BlockLayout;
  readonly offset: number;
  readonly bytes: Uint8Array<ArrayBuffer>;
};

/** Copies each slice only when it is requested. The in-memory tables still read the original. */
export function* sliceBlock({ bytes, names, largeValues }: CheckpointBlock): Generator<BlockSlice> {
  const parts = [bytes, ...largeValues.flat()];
  const totalBytes = bytePartsLength(parts);
  const layout = { names, rowBytes: bytes.length, valueBytes: largeValues.map(bytePartsLength), totalBytes };
  let slice = Buffer.allocUnsafeSlow(Math.min(BLOCK_SLICE_BYTES, totalBytes));
  let offset = 0;
  let filled = 0;
  for (const part of parts) {
    for (let at = 0; at < part.length;) {
      if (filled === BLOCK_SLICE_BYTES) {
        yield { layout, offset, bytes: slice };
        offset += filled;
        filled = 0;
        slice = Buffer.allocUnsafeSlow(Math.min(BLOCK_SLICE_BYTES, totalBytes - offset));
      }
      const next = part.subarray(at, at + BLOCK_SLICE_BYTES - filled);
      slice.set(next, filled);
      filled += next.length;
      at += next.length;
    }
  }
  yield { layout, offset, bytes: slice };
}

export class BlockAssembler {
  #partial: Uint8Array | undefined;

  /** Consumes a slice, and returns the block after its last one. A first slice discards an unfinished block. */
  add({ layout, offset, bytes }: BlockSlice): CheckpointBlock | undefined {
    if (offset === 0) this.#partial = undefined;
    if (bytes.length === layout.totalBytes) return toBlock(layout, bytes);
    const all = (this.#partial ??= new Uint8Array(layout.totalBytes));
    const end = offset + bytes.length;
    all.set(bytes, offset);
    // The next slice can reuse freed memory, which saves the main thread its page faults.
    if ("transfer" in bytes.buffer) bytes.buffer.transfer(0);
    if (end < all.length) return undefined;
    this.#partial = undefined;
    return toBlock(layout, all);
  }
}

function toBlock({ names, rowBytes, valueBytes }: BlockLayout, all: Uint8Array): CheckpointBlock {
  let end = 0;
  const next = (length: number): Uint8Array => all.subarray(end, (end += length));
  return { bytes: next(rowBytes), names, largeValues: valueBytes.map(next) };
}
