/**
 * Encodes and decodes frames of the Restate service protocol. A frame is an 8-byte big-endian header (type, flags, body
 * length) followed by the body. Transport chunks can split a frame at any byte.
 */

import { ProtocolError } from "@holdfast/protocol";

export const FRAME_HEADER_SIZE = 8;
/** The initial buffer size for an incomplete body. It is small, so that a declared length alone cannot consume memory. */
const FIRST_BODY_BYTES = 64 * 1024;
/** Up to this size, a loop copies bytes faster than creating a view of them. */
const LOOP_COPY_BYTES_MAX = 64;
const EMPTY = new Uint8Array(0);

export type RestateFrame = {
  readonly type: number;
  readonly flags: number;
  /** The receiver owns these bytes. They are not a view into the transport's buffer. */
  readonly body: Uint8Array;
};

/** Writes a frame to `into` at offset `at`. Returns the offset after the frame. */
export function writeRestateFrame(into: Uint8Array, at: number, type: number, body: Uint8Array): number {
  into[at] = type >>> 8;
  into[at + 1] = type;
  into[at + 2] = 0;
  into[at + 3] = 0;
  into[at + 4] = body.length >>> 24;
  into[at + 5] = body.length >>> 16;
  into[at + 6] = body.length >>> 8;
  into[at + 7] = body.length;
  into.set(body, at + FRAME_HEADER_SIZE);
  return at + FRAME_HEADER_SIZE + body.length;
}

function copyBytes(from: Uint8Array, start: number, into: Uint8Array, at: number, count: number): void {
  if (count > LOOP_COPY_BYTES_MAX) into.set(from.subarray(start, start + count), at);
  else for (let index = 0; index < count; index++) into[at + index] = from[start + index] ?? 0;
}

export class RestateFrameReader {
  readonly #bodyBytesMax: number;
  readonly #header = new Uint8Array(FRAME_HEADER_SIZE);
  #headerFilled = 0;
  #body: Uint8Array = EMPTY;
  #bodyFilled = 0;

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** True if no frame is partially read, which means that the response may end here. */
  get isBetweenFrames(): boolean {
    return this.#headerFilled === 0;
  }

  /**
   * Calls `take` in order for every frame that `chunk` completes, so frames that precede an invalid one are still processed.
   * Throws a `ProtocolError` for a body that exceeds the limit, before buffering any of it.
   */
  push(chunk: Uint8Array, take: (frame: RestateFrame) => void): void {
    let position = 0;
    // A frame without a body is complete after its header.
    while (position < chunk.length) {
      position = this.#takeHeader(chunk, position);
      if (this.#headerFilled < FRAME_HEADER_SIZE) return;
      position = this.#takeBody(chunk, position);
      if (this.#bodyFilled < this.#length) return;
      const frame = { type: this.#word(0), flags: this.#word(2), body: this.#takeCompleteBody() };
      this.#headerFilled = 0;
      take(frame);
    }
  }

  #takeHeader(chunk: Uint8Array, position: number): number {
    if (this.#headerFilled === FRAME_HEADER_SIZE) return position;
    const count = Math.min(FRAME_HEADER_SIZE - this.#headerFilled, chunk.length - position);
    copyBytes(chunk, position, this.#header, this.#headerFilled, count);
    this.#headerFilled += count;
    if (this.#headerFilled < FRAME_HEADER_SIZE) return position + count;
    if (this.#length > this.#bodyBytesMax) {
      throw new ProtocolError(
        "frame-too-large",
        `A message of ${this.#length} bytes exceeds the limit session.messageBytesMax (${this.#bodyBytesMax})`,
      );
    }
    this.#body = new Uint8Array(Math.min(this.#length, FIRST_BODY_BYTES));
    this.#bodyFilled = 0;
    return position + count;
  }

  #takeBody(chunk: Uint8Array, position: number): number {
    const count = Math.min(this.#length - this.#bodyFilled, chunk.length - position);
    const filled = this.#bodyFilled + count;
    if (filled > this.#body.length) {
      const larger = new Uint8Array(Math.min(this.#length, Math.max(filled, this.#body.length * 2)));
      larger.set(this.#body.subarray(0, this.#bodyFilled), 0);
      this.#body = larger;
    }
    copyBytes(chunk, position, this.#body, this.#bodyFilled, count);
    this.#bodyFilled = filled;
    return position + count;
  }

  #takeCompleteBody(): Uint8Array {
    const body = this.#body;
    this.#body = EMPTY;
    return body;
  }

  get #length(): number {
    return this.#word(4) * 2 ** 16 + this.#word(6);
  }

  #word(at: number): number {
    return ((this.#header[at] ?? 0) << 8) | (this.#header[at + 1] ?? 0);
  }
}
