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
  #view: DataView;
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
    this.#view = new DataView(this.#bytes.buffer);
  }

  /** The byte field that was not copied. */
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
    const { length } = this;
    if (length <= SHARED_RESULT_BYTES_MAX) return this.take();
    if (this.#taken === 0 && length > this.#bufferSize) {
      // The result fills most of a buffer that was allocated for it, so it needs no copy.
      const result = this.#bytes.subarray(0, this.#position);
      this.#replaceBuffer(new Uint8Array(this.#bufferSize), 0);
      return result;
    }
    const result = this.#bytes.slice(this.#taken, this.#position);
    this.#position = this.#taken;
    if (this.#bytes.length > this.#bufferSize) this.#replaceBuffer(new Uint8Array(this.#bufferSize), 0);
    return result;
  }

  #replaceBuffer(bytes: Uint8Array, used: number): void {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer);
    this.#taken = 0;
    this.#position = used;
  }

  /** Returns what was written, without a copy: the writer never touches these bytes again. */
  take(): Uint8Array {
    const result = this.#bytes.subarray(this.#taken, this.#position);
    this.#taken = this.#position;
    return result;
  }

  uint32(field: number, value: number): void {
    if (value !== 0) this.#head(field, VARINT, value, 0);
  }

  /** Like `uint32`, but also writes a zero. Use it for fields whose presence is significant. */
  presentUint32(field: number, value: number): void {
    this.#head(field, VARINT, value, 0);
  }

  uint64(field: number, value: number): void {
    if (value !== 0) this.presentUint64(field, value);
  }

  presentUint64(field: number, value: number): void {
    if (!Number.isSafeInteger(value) || value < 0) throw outOfRange(field, value);
    this.#tag(field, VARINT);
    this.#varint64(value >>> 0, Math.floor(value / TWO_32));
  }

  bigUint64(field: number, value: bigint): void {
    if (value === 0n) return;
    wordView.setBigUint64(0, value);
    if (wordView.getBigUint64(0) !== value) throw outOfRange(field, value);
    this.#tag(field, VARINT);
    this.#varint64(wordView.getUint32(4), wordView.getUint32(0));
  }

  bool(field: number, value: boolean): void {
    if (value) this.#head(field, VARINT, 1, 0);
  }

  fixed32(field: number, value: number): void {
    if (value >>> 0 !== value) throw outOfRange(field, value);
    this.#tag(field, FIXED_32);
    this.#view.setUint32(this.#position, value, true);
    this.#position += 4;
  }

  fixed64(field: number, value: bigint): void {
    if (BigInt.asUintN(64, value) !== value) throw outOfRange(field, value);
    this.#tag(field, FIXED_64);
    this.#view.setBigUint64(this.#position, value, true);
    this.#position += 8;
  }

  string(field: number, value: string): void {
    if (value !== "") this.presentString(field, value);
  }

  presentString(field: number, value: string): void {
    const length = value.length;
    // Assume ASCII, which has one byte per character. Otherwise the length is corrected below.
    this.#head(field, LENGTH_DELIMITED, length, length * 3);
    if (length <= SHORT_TEXT && this.#shortText(value, length)) return;
    const start = this.#position;
    const { written } = textEncoder.encodeInto(value, this.#bytes.subarray(start));
    this.#position += written;
    if (written !== length) this.#correctLength(start, varintLength(length));
  }

  bytes(field: number, value: Uint8Array): void {
    if (value.length !== 0) this.presentBytes(field, value);
  }

  presentBytes(field: number, value: Uint8Array): void {
    this.#head(field, LENGTH_DELIMITED, value.length, 0);
    this.raw(value);
  }

  /** A sub-message `{1: bytes}`; present even when the bytes are empty. */
  wrappedBytes(field: number, value: Uint8Array): void {
    const length = value.length;
    this.#head(field, LENGTH_DELIMITED, length === 0 ? 0 : 1 + varintLength(length) + length, 0);
    if (length !== 0) this.presentBytes(1, value);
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
    // Reserve one byte for the length, which is nearly always enough. If the length needs more, `end` moves the content.
    this.#head(field, LENGTH_DELIMITED, 0, 0);
    this.#nesting++;
    return this.length;
  }

  end(mark: number): void {
    this.#nesting--;
    this.#reserve(TAG_AND_VARINT);
    this.#correctLength(this.#taken + mark, 1);
  }

  /** Appends bytes without a tag or length. Long ones may become the `reference`. */
  raw(value: Uint8Array): void {
    const length = value.length;
    if (length > this.#copiedBytesMax && this.#nesting === 0 && this.#reference === undefined) {
      this.#reference = { at: this.length, bytes: value };
      return;
    }
    this.#reserve(length);
    const bytes = this.#bytes;
    const position = this.#position;
    if (length <= SHORT_BYTES) {
      for (let index = 0; index < length; index++) bytes[position + index] = value[index] ?? 0;
    } else {
      bytes.set(value, position);
    }
    this.#position = position + length;
  }

  /** Appends a string as raw UTF-8, without a tag or length. */
  rawText(value: string): void {
    const length = value.length;
    this.#reserve(length * 3);
    const { written } = textEncoder.encodeInto(value, this.#bytes.subarray(this.#position));
    this.#position += written;
  }

  /** Leaves a gap of `length` bytes, and returns its position, counted from the last `take`. */
  gap(length: number): number {
    this.#reserve(length);
    const at = this.#position - this.#taken;
    this.#position += length;
    return at;
  }

  /** Fills a gap of 16 bytes with four big-endian numbers. */
  fillGap(at: number, first: number, second: number, third: number, fourth: number): void {
    const position = this.#taken + at;
    this.#view.setUint32(position, first);
    this.#view.setUint32(position + 4, second);
    this.#view.setUint32(position + 8, third);
    this.#view.setUint32(position + 12, fourth);
  }

  /**
   * Writes the tag and the 32-bit number with which most fields begin. The number is the value of the field, or its length.
   * Also reserves `more` bytes for the content.
   */
  #head(field: number, wireType: number, number: number, more: number): void {
    if (number >>> 0 !== number) throw outOfRange(field, number);
    this.#tag(field, wireType, more);
    if (number < 128) this.#bytes[this.#position++] = number;
    else this.#varint(number);
  }

  /** Reserves space for a tag, a number and `more` bytes, and writes the tag. */
  #tag(field: number, wireType: number, more = 0): void {
    this.#reserve(more + TAG_AND_VARINT);
    if (field < 16) this.#bytes[this.#position++] = (field << 3) | wireType;
    else this.#varint((field << 3) | wireType);
  }

  /**
   * Replaces the provisional length in the `width` bytes before `start` with the length of everything after them. The caller
   * must have reserved space for a wider length.
   */
  #correctLength(start: number, width: number): void {
    const length = this.#position - start;
    const needed = varintLength(length);
    if (needed !== width) this.#bytes.copyWithin(start - width + needed, start, this.#position);
    this.#position = start - width;
    this.#varint(length);
    this.#position += length;
  }

  #shortText(value: string, length: number): boolean {
    const bytes = this.#bytes;
    let position = this.#position;
    for (let index = 0; index < length; index++) {
      const code = value.charCodeAt(index);
      if (code > 127) return false;
      bytes[position++] = code;
    }
    this.#position = position;
    return true;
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
    this.#replaceBuffer(larger, used);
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
