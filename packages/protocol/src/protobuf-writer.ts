/**
 * Writes the parts of the protobuf 3 wire format that the protocol uses. A writer is a reusable, growing buffer. It calls no
 * other code, so all synchronous encoders can share one.
 *
 * The bytes that `finish` and `take` return are usually views into a buffer that is shared with other results, because
 * allocating an ArrayBuffer costs more than encoding a typical message.
 */

const TWO_32 = 2 ** 32;
const VARINT = 0;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;
const FIXED_64 = 1;

/** Up to these lengths, a loop is faster than TextEncoder or TypedArray.set, as measured on V8. */
const SHORT_TEXT = 20;
const SHORT_BYTES = 12;
/**
 * The size of a shared buffer, and the maximum size of a result that uses one. Larger results get their own buffer, so that
 * retaining a small result does not keep a large buffer alive.
 */
const SHARED_BYTES = 8192;
const SHARED_RESULT_BYTES_MAX = 2048;
/** The extra bytes added to every reservation, to make room for a tag and a varint. */
const TAG_AND_VARINT = 16;

const textEncoder = new TextEncoder();
/** A scratch buffer for splitting a bigint into two words, which is much faster than using arithmetic. */
const wordView = new DataView(new ArrayBuffer(8));

/** A byte field that is not copied into the buffer. In the output it follows the buffer's first `at` bytes. */
export type ZeroCopyBytesField = { readonly at: number; readonly bytes: Uint8Array };

export class ProtobufWriter {
  #bytes: Uint8Array;
  #position = 0;
  /** Bytes before this position have been returned, and are never written again. */
  #taken = 0;
  readonly #bufferSize: number;
  readonly #copiedBytesMax: number;
  #reference: ZeroCopyBytesField | undefined = undefined;
  /**
   * The number of open sub-messages. Byte fields inside a sub-message are always copied, because the sub-message's length is
   * computed from the buffer when it is closed.
   */
  #nesting = 0;

  /**
   * @param copiedBytesMax The maximum length of a byte field that is copied. A longer field becomes the `reference` instead.
   * The writer holds at most one reference, until `takeReference` is called.
   */
  constructor(bufferSize: number = SHARED_BYTES, copiedBytesMax = Number.POSITIVE_INFINITY) {
    this.#bufferSize = bufferSize;
    this.#copiedBytesMax = copiedBytesMax;
    this.#bytes = new Uint8Array(bufferSize);
  }

  get reference(): ZeroCopyBytesField | undefined {
    return this.#reference;
  }

  /** Returns what was written before the reference, like `take`, and forgets the reference. */
  takeReference({ at }: ZeroCopyBytesField): Uint8Array {
    const end = this.#taken + at;
    const result = this.#bytes.subarray(this.#taken, end);
    this.#taken = end;
    this.#reference = undefined;
    return result;
  }

  /** The number of bytes written since the last `take` or `finish`, excluding the referenced bytes. */
  get length(): number {
    return this.#position - this.#taken;
  }

  /** Removes everything after the first `length` bytes. */
  truncate(length: number): void {
    this.#position = this.#taken + length;
    this.#reference = undefined;
    this.#nesting = 0;
  }

  /** Returns what was written, and empties the writer. Large results share no buffer with others. */
  finish(): Uint8Array {
    if (this.length <= SHARED_RESULT_BYTES_MAX) return this.take();
    if (this.#taken === 0 && this.length > this.#bufferSize) {
      // The result fills most of a buffer that was allocated for it, so it needs no copy.
      const result = this.#bytes.subarray(0, this.#position);
      this.#renew();
      return result;
    }
    const result = this.#bytes.slice(this.#taken, this.#position);
    this.#position = this.#taken;
    if (this.#bytes.length > this.#bufferSize) this.#renew();
    return result;
  }

  #renew(): void {
    this.#bytes = new Uint8Array(this.#bufferSize);
    this.#position = this.#taken = 0;
  }

  /** Returns what was written, without a copy: the writer never touches these bytes again. */
  take(): Uint8Array {
    const result = this.#bytes.subarray(this.#taken, this.#position);
    this.#taken = this.#position;
    return result;
  }

  uint32(field: number, value: number): void {
    if (value !== 0) this.presentUint32(field, value);
  }

  /** Like `uint32`, but also writes a zero. Use it for fields whose presence is significant. */
  presentUint32(field: number, value: number): void {
    if (value >>> 0 !== value) throw outOfRange(field, value);
    this.#tag(field, VARINT, 0);
    this.#varint(value);
  }

  uint64(field: number, value: number): void {
    if (value !== 0) this.presentUint64(field, value);
  }

  presentUint64(field: number, value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) throw outOfRange(field, value);
    this.#tag(field, VARINT, 0);
    this.#varint64(value >>> 0, Math.floor(value / TWO_32));
  }

  bigUint64(field: number, value: bigint): void {
    if (value === 0n) return;
    wordView.setBigUint64(0, value);
    if (wordView.getBigUint64(0) !== value) throw outOfRange(field, value);
    this.#tag(field, VARINT, 0);
    this.#varint64(wordView.getUint32(4), wordView.getUint32(0));
  }

  bool(field: number, value: boolean): void {
    if (value) this.presentUint32(field, 1);
  }

  fixed32(field: number, value: number): void {
    if (value >>> 0 !== value) throw outOfRange(field, value);
    this.#tag(field, FIXED_32, 0);
    this.#bytes[this.#position++] = value;
    this.#bytes[this.#position++] = value >>> 8;
    this.#bytes[this.#position++] = value >>> 16;
    this.#bytes[this.#position++] = value >>> 24;
  }

  fixed64(field: number, value: bigint): void {
    wordView.setBigUint64(0, value, true);
    if (wordView.getBigUint64(0, true) !== value) throw outOfRange(field, value);
    this.#tag(field, FIXED_64, 0);
    for (let index = 0; index < 8; index++) this.#bytes[this.#position++] = wordView.getUint8(index);
  }

  string(field: number, value: string): void {
    if (value !== "") this.presentString(field, value);
  }

  presentString(field: number, value: string): void {
    const length = value.length;
    this.#tag(field, LENGTH_DELIMITED, length * 3);
    if (length <= SHORT_TEXT && this.#shortText(value, length)) return;
    const mark = this.#position;
    const prefix = varintLength(length);
    const { written } = textEncoder.encodeInto(value, this.#bytes.subarray(mark + prefix));
    const needed = varintLength(written);
    if (needed !== prefix) {
      this.#bytes.copyWithin(mark + needed, mark + prefix, mark + prefix + written);
    }
    this.#varint(written);
    this.#position += written;
  }

  bytes(field: number, value: Uint8Array): void {
    if (value.length !== 0) this.presentBytes(field, value);
  }

  presentBytes(field: number, value: Uint8Array): void {
    const length = value.length;
    this.#tag(field, LENGTH_DELIMITED, this.#copiedPart(length));
    this.#varint(length);
    this.#copy(value, length);
  }

  /** A sub-message `{1: bytes}`; present even when the bytes are empty. */
  wrappedBytes(field: number, value: Uint8Array): void {
    const length = value.length;
    this.#tag(field, LENGTH_DELIMITED, this.#copiedPart(length));
    if (length === 0) {
      this.#bytes[this.#position++] = 0;
      return;
    }
    this.#varint(1 + varintLength(length) + length);
    this.#bytes[this.#position++] = (1 << 3) | LENGTH_DELIMITED;
    this.#varint(length);
    this.#copy(value, length);
  }

  packedUint32(field: number, values: readonly number[]): void {
    if (values.length === 0) return;
    const mark = this.begin(field);
    this.#reserve(values.length * 5);
    for (const value of values) {
      if (value >>> 0 !== value) throw outOfRange(field, value);
      this.#varint(value);
    }
    this.end(mark);
  }

  /**
   * Opens a sub-message and returns a mark. Everything written before the matching `end(mark)` becomes the sub-message's
   * content.
   */
  begin(field: number): number {
    this.#tag(field, LENGTH_DELIMITED, 0);
    // Reserve one byte for the length, which is nearly always enough. If the length needs more, `end` moves the content.
    this.#position++;
    this.#nesting++;
    return this.length;
  }

  end(mark: number): void {
    this.#nesting--;
    const length = this.length - mark;
    const needed = varintLength(length);
    if (needed > 1) this.#reserve(needed);
    const start = this.#taken + mark;
    if (needed > 1) this.#bytes.copyWithin(start - 1 + needed, start, this.#position);
    this.#position = start - 1;
    this.#varint(length);
    this.#position += length;
  }

  raw(value: Uint8Array): void {
    this.#reserve(this.#copiedPart(value.length));
    this.#copy(value, value.length);
  }

  /** Appends a string as raw UTF-8, without a tag or length. */
  rawText(value: string): void {
    const length = value.length;
    this.#reserve(length * 3);
    const { written } = textEncoder.encodeInto(value, this.#bytes.subarray(this.#position));
    this.#position += written;
  }

  /** Leaves a gap of `length` bytes, to be filled with `patchUint32`. */
  gap(length: number): void {
    this.#reserve(length);
    this.#position += length;
  }

  /** Overwrites four bytes with a big-endian number. `at` counts from the last `take`. */
  patchUint32(at: number, value: number): void {
    const position = this.#taken + at;
    this.#bytes[position] = value >>> 24;
    this.#bytes[position + 1] = value >>> 16;
    this.#bytes[position + 2] = value >>> 8;
    this.#bytes[position + 3] = value;
  }

  /** Reserves space for a tag, a number and `more` bytes, and writes the tag. */
  #tag(field: number, wireType: number, more: number): void {
    this.#reserve(more + TAG_AND_VARINT);
    if (field < 16) this.#bytes[this.#position++] = (field << 3) | wireType;
    else this.#varint((field << 3) | wireType);
  }

  #shortText(value: string, length: number): boolean {
    const bytes = this.#bytes;
    let position = this.#position;
    bytes[position++] = length;
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index);
      if (code > 127) return false;
      bytes[position++] = code;
    }
    this.#position = position;
    return true;
  }

  /** Bytes that `#copy` will need for a field of this length. */
  #copiedPart(length: number): number {
    return this.#isReferenced(length) ? 0 : length;
  }

  #isReferenced(length: number): boolean {
    return length > this.#copiedBytesMax && this.#nesting === 0 && this.#reference === undefined;
  }

  #copy(value: Uint8Array, length: number): void {
    if (this.#isReferenced(length)) {
      this.#reference = { at: this.length, bytes: value };
      return;
    }
    const bytes = this.#bytes;
    const position = this.#position;
    if (length <= SHORT_BYTES) {
      for (let index = 0; index < length; index++) bytes[position + index] = value[index] ?? 0;
    } else {
      bytes.set(value, position);
    }
    this.#position = position + length;
  }

  #varint(value: number): void {
    const bytes = this.#bytes;
    let position = this.#position;
    let rest = value;
    while (rest > 127) {
      bytes[position++] = (rest & 127) | 128;
      rest >>>= 7;
    }
    bytes[position++] = rest;
    this.#position = position;
  }

  #varint64(low: number, high: number): void {
    let restLow = low;
    let restHigh = high;
    while (restHigh !== 0) {
      this.#bytes[this.#position++] = (restLow & 127) | 128;
      restLow = ((restLow >>> 7) | (restHigh << 25)) >>> 0;
      restHigh >>>= 7;
    }
    this.#varint(restLow);
  }

  #reserve(more: number): void {
    if (this.#position + more > this.#bytes.length) this.#grow(more);
  }

  #grow(more: number): void {
    const used = this.length;
    const needed = used + more;
    // Double the buffer for repeated small writes. For a single large value, allocate the space that it needs plus the
    // default buffer size for later writes.
    const larger = new Uint8Array(
      needed <= this.#bufferSize ? this.#bufferSize : Math.max(needed + this.#bufferSize, used * 2),
    );
    larger.set(this.#bytes.subarray(this.#taken, this.#position), 0);
    this.#bytes = larger;
    this.#taken = 0;
    this.#position = used;
  }
}

function varintLength(value: number): number {
  if (value < 0x80) return 1;
  if (value < 0x4000) return 2;
  if (value < 0x200000) return 3;
  return value < 0x10000000 ? 4 : 5;
}

function outOfRange(field: number, value: number | bigint): RangeError {
  return new RangeError(`Value ${value} is out of range for field ${field}`);
}
