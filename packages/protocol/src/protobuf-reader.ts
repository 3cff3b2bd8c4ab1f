/**
 * Reads the parts of the protobuf 3 wire format that the protocol uses. A reader is created once, and pointed at new bytes
 * with `open`. It calls no other code. Its time and memory use are bounded by the length of the input.
 */

import { ProtocolError } from "./protocol-error.ts";

const TWO_32 = 2 ** 32;
const VARINT = 0;
const FIXED_64 = 1;
const LENGTH_DELIMITED = 2;
const FIXED_32 = 5;

/** Strings up to this length are looked up in `recentTexts`. TextDecoder is faster for longer ones. */
const SHORT_TEXT = 24;
const RECENT_TEXTS = 1024;
/**
 * The maximum number of fields in a message, including its sub-messages. It bounds memory use, because two bytes of input
 * can decode to a hundred bytes.
 */
export const FIELDS_MAX: number = 1 << 20;

const textDecoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** A scratch buffer for building bigints, which is much faster than using arithmetic. */
const wordView = new DataView(new ArrayBuffer(8));
const EMPTY: Uint8Array = new Uint8Array(0);

/**
 * A cache of recent short strings, indexed by a hash of their bytes. Names of services, handlers, steps and state keys
 * repeat. A lookup costs a third as much as decoding, and all messages then share one string.
 */
const recentTexts: string[] = Array.from({ length: RECENT_TEXTS }, () => "");

export class ProtobufReader {
  #bytes: Uint8Array = EMPTY;
  #position = 0;
  #end = 0;
  #field = 0;
  #fieldCount = 0;
  #wireType = 0;
  #slicesBytes = false;

  /** Points the reader at a message. Byte fields that are read are views into `bytes`, or its slices with `slicesBytes`. */
  open(bytes: Uint8Array, slicesBytes = false): void {
    this.#slicesBytes = slicesBytes;
    this.#bytes = bytes;
    this.#position = 0;
    this.#end = bytes.length;
    this.#fieldCount = 0;
  }

  /** Drops the reader's reference to the message bytes. */
  close(): void {
    this.#bytes = EMPTY;
    this.#position = this.#end = 0;
  }

  /** The number of the next field of this message; 0 at its end. */
  next(): number {
    if (this.#position === this.#end) return 0;
    // Most tags have one byte.
    let tag = this.#bytes[this.#position] ?? 0;
    if (tag < 0x80) this.#position += 1;
    else tag = this.#varint32();
    this.#field = tag >>> 3;
    this.#wireType = tag & 7;
    if (this.#field === 0) throw new ProtocolError("field-number-invalid", "Field number 0 is invalid");
    if (++this.#fieldCount > FIELDS_MAX) throw tooManyParts();
    return this.#field;
  }

  uint32(): number {
    this.#expect(VARINT);
    return this.#varint32();
  }

  /** Reads a uint64 as a number. Values beyond 2^53 are rejected. */
  uint64(): number {
    this.#expect(VARINT);
    const low = this.#varint64();
    if (this.#high > 0x1fffff) throw tooLarge(this.#field);
    return this.#high * TWO_32 + low;
  }

  bigUint64(): bigint {
    this.#expect(VARINT);
    const low = this.#varint64();
    wordView.setUint32(0, this.#high);
    wordView.setUint32(4, low);
    return wordView.getBigUint64(0);
  }

  bool(): boolean {
    this.#expect(VARINT);
    const first = this.#position < this.#end ? this.#bytes[this.#position] : undefined;
    if (first === 0 || first === 1) {
      this.#position += 1;
      return first === 1;
    }
    const low = this.#varint64();
    return low !== 0 || this.#high !== 0;
  }

  fixed32(): number {
    this.#expect(FIXED_32);
    if (this.#end - this.#position < 4) throw truncated(this.#field);
    const bytes = this.#bytes;
    const at = this.#position;
    this.#position = at + 4;
    const low = (bytes[at] ?? 0) | ((bytes[at + 1] ?? 0) << 8) | ((bytes[at + 2] ?? 0) << 16);
    return (low | ((bytes[at + 3] ?? 0) << 24)) >>> 0;
  }

  bytes(): Uint8Array {
    const length = this.#length();
    if (length === 0) return EMPTY;
    const start = this.#position;
    this.#position = start + length;
    if (this.#slicesBytes) return this.#bytes.slice(start, start + length);
    return this.#bytes.subarray(start, start + length);
  }

  string(): string {
    const length = this.#length();
    const start = this.#position;
    this.#position = start + length;
    if (length <= SHORT_TEXT) {
      const text = this.#shortText(start, length);
      if (text !== undefined) return text;
    }
    try {
      return textDecoder.decode(this.#bytes.subarray(start, start + length));
    } catch {
      throw new ProtocolError("text-invalid", `Field ${this.#field} is not valid UTF-8`);
    }
  }

  /** The content of a sub-message `{1: bytes}`. */
  wrappedBytes(): Uint8Array {
    const outer = this.enter();
    let content = EMPTY;
    for (let field = this.next(); field !== 0; field = this.next()) {
      if (field === 1) content = this.bytes();
      else this.skip();
    }
    this.leave(outer);
    return content;
  }

  /** A repeated uint32, packed or not, appended to `values`. */
  uint32List(values: number[]): void {
    if (this.#wireType !== LENGTH_DELIMITED) {
      values.push(this.uint32());
      return;
    }
    const outer = this.enter();
    while (this.#position < this.#end) {
      if (values.length === FIELDS_MAX) throw tooManyParts();
      values.push(this.#varint32());
    }
    this.leave(outer);
  }

  /** Enters a sub-message. Pass the result to `leave` when `next` has returned 0. */
  enter(): number {
    const length = this.#length();
    const outer = this.#end;
    this.#end = this.#position + length;
    return outer;
  }

  leave(outer: number): void {
    this.#position = this.#end;
    this.#end = outer;
  }

  skip(): void {
    switch (this.#wireType) {
      case VARINT:
        this.#varint64();
        return;
      case FIXED_64:
        return this.#advance(8);
      case LENGTH_DELIMITED:
        return this.#advance(this.#length());
      case FIXED_32:
        return this.#advance(4);
      default:
        throw new ProtocolError(
          "wire-type-invalid",
          `Field ${this.#field} has the unsupported wire type ${this.#wireType}`,
        );
    }
  }

  /** Upper 32 bits of what `#varint64` read. */
  #high = 0;

  #advance(length: number): void {
    if (length > this.#end - this.#position) throw truncated(this.#field);
    this.#position += length;
  }

  #expect(wireType: number): void {
    if (this.#wireType === wireType) return;
    throw new ProtocolError(
      "wire-type-invalid",
      `Field ${this.#field} has wire type ${this.#wireType}, expected ${wireType}`,
    );
  }

  #length(): number {
    this.#expect(LENGTH_DELIMITED);
    const length = this.#varint32();
    if (length > this.#end - this.#position) throw truncated(this.#field);
    return length;
  }

  /** Decodes an ASCII string. Returns undefined if it contains other characters. */
  #shortText(start: number, length: number): string | undefined {
    const bytes = this.#bytes;
    const end = start + length;
    let hash = length;
    for (let index = start; index < end; index++) {
      const code = bytes[index] ?? 0;
      if (code > 127) return undefined;
      hash = Math.imul(hash ^ code, 0x01000193);
    }
    const slot = (hash ^ (hash >>> 15)) & (RECENT_TEXTS - 1);
    const recent = recentTexts[slot] ?? "";
    if (recent.length === length && this.#isText(recent, start)) return recent;
    const text = textDecoder.decode(bytes.subarray(start, end));
    recentTexts[slot] = text;
    return text;
  }

  #isText(text: string, start: number): boolean {
    const bytes = this.#bytes;
    for (let index = 0; index < text.length; index++) {
      if (text.charCodeAt(index) !== bytes[start + index]) return false;
    }
    return true;
  }

  /** Tags, and most lengths and ids, have one or two bytes. Only longer numbers need the 64-bit loop. */
  #varint32(): number {
    const at = this.#position;
    const first = this.#bytes[at] ?? 0;
    if (first < 128 && at < this.#end) {
      this.#position = at + 1;
      return first;
    }
    const second = at + 1 < this.#end ? (this.#bytes[at + 1] ?? 0) : 128;
    if (second < 128) {
      this.#position = at + 2;
      return (first & 127) | (second << 7);
    }
    const low = this.#varint64();
    if (this.#high !== 0) throw tooLarge(this.#field);
    return low;
  }

  #varint64(): number {
    let low = 0;
    let high = 0;
    for (let shift = 0; shift < 70; shift += 7) {
      if (this.#position >= this.#end) throw truncated(this.#field);
      const byte = this.#bytes[this.#position++] ?? 0;
      const part = byte & 127;
      if (shift < 28) low |= part << shift;
      else if (shift === 28) {
        low |= part << 28;
        high = part >>> 4;
      } else if (shift < 63) high |= part << (shift - 32);
      else if (part > 1) throw tooLarge(this.#field);
      else high |= part << 31;
      if (byte < 128) {
        this.#high = high >>> 0;
        return low >>> 0;
      }
    }
    throw new ProtocolError(
      "number-too-long",
      `Field ${this.#field} contains a number longer than ten bytes`,
    );
  }
}

function tooLarge(field: number): ProtocolError {
  return new ProtocolError("number-out-of-range", `Field ${field} contains a number that is too large`);
}

function tooManyParts(): ProtocolError {
  return new ProtocolError("value-invalid", `The message has more than ${FIELDS_MAX} fields and list items`);
}

function truncated(field: number): ProtocolError {
  return new ProtocolError("truncated", `The message is truncated in field ${field}`);
}
