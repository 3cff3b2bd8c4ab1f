/**
 * Limits the total memory used by request bodies that are being received, across all connections. Ten thousand bodies that
 * are each within their own limit could otherwise exhaust memory. The budget counts received bytes, not declared lengths, so
 * a client cannot use it up just by declaring large bodies.
 */

import { HoldfastError } from "@holdfast/protocol";

/**
 * The memory overhead of each chunk: about 200 bytes on the heap and several hundred outside it. A body that arrives byte by
 * byte therefore uses hundreds of times its length.
 */
export const CHUNK_OVERHEAD_BYTES = 512;

/** Returns the amount of the budget that a buffered chunk uses. */
export function chunkMemoryBytes(chunk: Uint8Array): number {
  return chunk.length + CHUNK_OVERHEAD_BYTES;
}

export class ReceiveBudget {
  readonly #bytesMax: number;
  readonly #name: string;
  #bytes = 0;

  /** `name` is the name of the setting, for the error message. */
  constructor(bytesMax: number, name: string) {
    this.#bytesMax = bytesMax;
    this.#name = name;
  }

  /** The number of bytes in use. See `chunkMemoryBytes`. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Reserves bytes. Returns false, and reserves nothing, if that would exceed the budget. */
  take(bytes: number): boolean {
    if (this.#bytes + bytes > this.#bytesMax) return false;
    this.#bytes += bytes;
    return true;
  }

  /** Releases bytes once the body is complete or aborted. */
  release(bytes: number): void {
    this.#bytes -= bytes;
  }

  /** Returns the error for a request that exceeds the budget. */
  refusal(): HoldfastError {
    const [name, limit] = [this.#name, this.#bytesMax];
    const reason = `the limit of ${limit} bytes for request bodies in transit (${name}) has been reached`;
    return new HoldfastError("overloaded", { reason, name, limit });
  }
}
