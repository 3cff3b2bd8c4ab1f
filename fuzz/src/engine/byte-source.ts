/** Reads an input as a sequence of decisions, for targets that need structured input. Reads past the end return zeros. */

export class ByteSource {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isEmpty(): boolean {
    return this.#at >= this.#bytes.length;
  }

  byte(): number {
    return this.#bytes[this.#at++] ?? 0;
  }

  /** Reads an integer from 0 to 65535. */
  uint16(): number {
    return this.byte() | (this.byte() << 8);
  }

  below(limit: number): number {
    return (limit <= 256 ? this.byte() : this.uint16()) % limit;
  }

  /** Reads a two-byte length and then that many bytes, or fewer if the input ends. */
  bytes(): Uint8Array {
    const length = this.uint16();
    const taken = this.#bytes.subarray(this.#at, this.#at + length);
    this.#at += length;
    return taken;
  }

  text(): string {
    return Buffer.from(this.bytes()).toString("latin1");
  }

  rest(): Uint8Array {
    const taken = this.#bytes.subarray(this.#at);
    this.#at = this.#bytes.length;
    return taken;
  }
}

/** Encodes bytes in the format that `ByteSource.bytes` reads. Used to build seeds. */
export function lengthPrefixed(bytes: Uint8Array | string): Uint8Array {
  const content = typeof bytes === "string" ? Buffer.from(bytes, "latin1") : bytes;
  return Buffer.concat([Uint8Array.of(content.length & 0xff, content.length >> 8), content]);
}
