/**
 * Compact binary encoding for records and rows: varints, and length-prefixed strings and bytes. Only Holdfast servers read
 * this encoding. The caller always writes a version byte first. Messages between separately deployed programs have their own
 * codec in `protocol`.
 */
import { AssertionFailedError } from "../assert.ts";
import type { ByteParts } from "./byte-parts.ts";
import { decodeLatin1 } from "./latin1.ts";

/** The bytes cannot be decoded: they are corrupt, or were written by a version that this program does not support. */
export class DecodeError extends Error {
  override readonly name = "DecodeError";
}

/** The smallest integer that needs more than four bytes. */
const TWO_28 = 2 ** 28;
const INITIAL_BYTES = 4096;
/** The size above which a writer frees its buffer after use. Typical batches are much smaller. */
const KEPT_BYTES_MAX = 4 * 1024 * 1024;
/** The size from which a writer created by `referencing` does not copy a value. */
const REFERENCED_BYTES_MIN = 32 * 1024;
/** Size of the blocks for `takeShared`, and the largest result that is placed in one. */
const BLOCK_BYTES = 64 * 1024;
const SHARED_BYTES_MAX = BLOCK_BYTES / 8;
/**
 * Longer strings go through `TextDecoder`, because a string built by concatenation takes 32 bytes per character.
 */
const SHORT_TEXT_BYTES = 64;
/**
 * The number of characters that the fallback decoder joins at a time. The fallback is used when `TextDecoder` rejects a
 * string.
 */
const JOINED_CHARACTERS = 4096;

/**
 * Strings of up to this length are encoded in `scratch`, which avoids allocating a buffer for each. The scratch buffer is too
 * small to become a reference, so a writer always copies from it.
 */
const SCRATCH_UNITS = REFERENCED_BYTES_MIN / 4;
const scratch = new Uint8Array(3 * SCRATCH_UNITS);

const utf8Encoder = new TextEncoder();
const utf8Decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** A value that is not copied. In the output, it follows the first `at` bytes of the writer's own buffer. */
type Reference = { readonly at: number; readonly value: Uint8Array };

export class BinaryWriter {
  #bytes = new Uint8Array(INITIAL_BYTES);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;
  #block = new Uint8Array(0);
  #blockUsed = 0;
  /** In a writer created by `referencing`, the large values. */
  #references: Reference[] | undefined;
  #referencedBytes = 0;

  /**
   * Returns a writer that refers to large values instead of copying them. Those values must not change afterwards. Read the
   * output with `written` or `takeParts`.
   */
  static referencing(): BinaryWriter {
    const writer = new BinaryWriter();
    writer.#references = [];
    return writer;
  }

  /** The size of the output, including referenced values. */
  get length(): number {
    return this.#length + this.#referencedBytes;
  }

  #reserve(extra: number): void {
    const needed = this.#length + extra;
    if (needed <= this.#bytes.length) return;
    // Leave room for the fields that follow a large value. Otherwise the next byte would cause the value to be copied again.
    const grown = new Uint8Array(Math.max(needed + INITIAL_BYTES, this.#bytes.length * 2));
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }

  byte(value: number): void {
    this.#reserve(1);
    this.#bytes[this.#length++] = value;
  }

  bool(value: boolean): void {
    this.byte(value ? 1 : 0);
  }

  /** Writes a non-negative safe integer with 7 bits per byte, low bits first. */
  uint(value: number): void {
    // Most integers are small counts, lengths and codes, which need neither the range check nor the loop.
    if ((value & 0x7f) === value && this.#length < this.#bytes.length) {
      this.#bytes[this.#length++] = value;
      return;
    }
    if (!(value >= 0 && Number.isSafeInteger(value)))
      throw new AssertionFailedError(`uint out of range: ${value}`);
    this.#reserve(8);
    const bytes = this.#bytes;
    let at = this.#length;
    // Integer operations are much faster than divisions. `|` keeps the low 32 bits of any safe integer.
    let rest = value | 0;
    if (value >= TWO_28) {
      for (let count = 0; count < 4; count++, rest >>= 7) bytes[at++] = rest | 0x80;
      rest = (value / TWO_28) | 0;
    }
    for (; rest > 0x7f; rest >>= 7) bytes[at++] = rest | 0x80;
    bytes[at++] = rest;
    this.#length = at;
  }

  float(value: number): void {
    this.#reserve(8);
    this.#view.setFloat64(this.#length, value);
    this.#length += 8;
  }

  bytes(value: Uint8Array): void {
    this.uint(value.length);
    this.raw(value);
  }

  raw(value: Uint8Array): void {
    if (this.#references !== undefined && isWorthReferencing(value)) {
      this.#references.push({ at: this.#length, value });
      this.#referencedBytes += value.length;
      return;
    }
    this.#reserve(value.length);
    this.#bytes.set(value, this.#length);
    this.#length += value.length;
  }

  /** Writes UTF-16 code units as UTF-8. Lone surrogates are kept (three bytes each), so any JavaScript string can be stored. */
  string(value: string): void {
    const units = value.length;
    // Most strings are short ASCII. Assume a one-byte length, and start over if that turns out to be wrong.
    if (units < 128) {
      this.#reserve(1 + units);
      const lengthAt = this.#length;
      let at = lengthAt + 1;
      const bytes = this.#bytes;
      let i = 0;
      for (; i < units; i++) {
        const unit = value.charCodeAt(i);
        if (unit > 0x7f) break;
        bytes[at++] = unit;
      }
      if (i === units) {
        bytes[lengthAt] = units;
        this.#length = at;
        return;
      }
    }
    // Reject non-strings. JavaScript callers can pass any value, but stored bytes must always remain decodable.
    if (typeof value !== "string")
      throw new TypeError(`Expected a string, but got a value of type ${typeof value}`);
    if (!value.isWellFormed()) this.bytes(encodeText(value));
    else if (units > SCRATCH_UNITS) this.bytes(utf8Encoder.encode(value));
    else this.bytes(scratch.subarray(0, utf8Encoder.encodeInto(value, scratch).written));
  }

  json(value: unknown): void {
    this.string(JSON.stringify(value));
  }

  optionalString(value: string | undefined): void {
    this.bool(value !== undefined);
    if (value !== undefined) this.string(value);
  }

  /** Discards everything that was written since `length` had this value, such as the partial output of a failed write. */
  truncate(length: number): void {
    for (let last = this.#references?.at(-1); last !== undefined; last = this.#references?.at(-1)) {
      if (last.at + this.#referencedBytes <= length) break;
      this.#references?.pop();
      this.#referencedBytes -= last.value.length;
    }
    this.#length = length - this.#referencedBytes;
  }

  /** Returns the output without copying it. The result is valid until the next write or `clear`. */
  written(): ByteParts {
    return withReferences(this.#bytes.subarray(0, this.#length), this.#references);
  }

  /** Returns the written bytes, which the caller then owns, and empties the writer. */
  take(): Uint8Array {
    // `clear` replaces a buffer of this size, so no copy is needed.
    const isReleased = this.#length > KEPT_BYTES_MAX;
    const taken = isReleased ? this.#bytes.subarray(0, this.#length) : this.#bytes.slice(0, this.#length);
    this.clear();
    return taken;
  }

  /**
   * Like `take`, but small results share blocks of memory. A block stays allocated while any result in it is referenced. Use
   * this for results that are created in large numbers and released together. For most rows, the overhead of a separate
   * buffer exceeds the size of the row, and each buffer adds work for the garbage collector.
   */
  takeShared(): Uint8Array {
    const length = this.#length;
    if (length > SHARED_BYTES_MAX) return this.take();
    if (this.#blockUsed + length > this.#block.length) {
      this.#block = new Uint8Array(BLOCK_BYTES);
      this.#blockUsed = 0;
    }
    const end = this.#blockUsed + length;
    const taken = this.#block.subarray(this.#blockUsed, end);
    taken.set(this.#bytes.subarray(0, length));
    this.#blockUsed = end;
    this.clear();
    return taken;
  }

  /** Like `takeShared`, but includes the referenced values. */
  takeParts(): ByteParts {
    const references = this.#references;
    return withReferences(this.takeShared(), references);
  }

  clear(): void {
    this.#length = 0;
    if (this.#referencedBytes > 0) this.#references = [];
    this.#referencedBytes = 0;
    if (this.#bytes.length > KEPT_BYTES_MAX) {
      this.#bytes = new Uint8Array(INITIAL_BYTES);
      this.#view = new DataView(this.#bytes.buffer);
    }
  }
}

function withReferences(copied: Uint8Array, references: readonly Reference[] | undefined): ByteParts {
  if (references === undefined || references.length === 0) return copied;
  const parts: Uint8Array[] = [];
  let from = 0;
  for (const { at, value } of references) {
    parts.push(copied.subarray(from, at), value);
    from = at;
  }
  parts.push(copied.subarray(from));
  return parts;
}

/** A reference keeps the whole buffer of a value in memory, so a small part of a buffer is copied. */
function isWorthReferencing(value: Uint8Array): boolean {
  // Reading `buffer` is slow, and moves a small array off the heap.
  return value.length >= REFERENCED_BYTES_MIN && 2 * value.length >= value.buffer.byteLength;
}

function encodeText(value: string): Uint8Array {
  const out = new Uint8Array(value.length * 3);
  let at = 0;
  for (let i = 0; i < value.length; i++) {
    let code = value.charCodeAt(i);
    if (code >= 0xd800 && code <= 0xdbff && i + 1 < value.length) {
      const low = value.charCodeAt(i + 1);
      if (low >= 0xdc00 && low <= 0xdfff) {
        code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
        i++;
      }
    }
    if (code < 0x80) out[at++] = code;
    else if (code < 0x800) {
      out[at++] = 0xc0 | (code >> 6);
      out[at++] = 0x80 | (code & 0x3f);
    } else if (code < 0x10000) {
      out[at++] = 0xe0 | (code >> 12);
      out[at++] = 0x80 | ((code >> 6) & 0x3f);
      out[at++] = 0x80 | (code & 0x3f);
    } else {
      out[at++] = 0xf0 | (code >> 18);
      out[at++] = 0x80 | ((code >> 12) & 0x3f);
      out[at++] = 0x80 | ((code >> 6) & 0x3f);
      out[at++] = 0x80 | (code & 0x3f);
    }
  }
  return out.subarray(0, at);
}

export class BinaryReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  get done(): boolean {
    return this.#at >= this.#bytes.length;
  }

  #need(count: number): void {
    if (this.#at + count > this.#bytes.length) {
      throw new DecodeError(`Need ${count} bytes at offset ${this.#at} of ${this.#bytes.length}`);
    }
  }

  byte(): number {
    this.#need(1);
    return this.#bytes[this.#at++] as number;
  }

  bool(): boolean {
    const value = this.byte();
    if (value > 1) throw new DecodeError(`Not a boolean: ${value} at offset ${this.#at - 1}`);
    return value === 1;
  }

  uint(): number {
    let value = 0;
    let scale = 1;
    for (let i = 0; i < 8; i++) {
      const byte = this.byte();
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) {
        if (value > Number.MAX_SAFE_INTEGER) break;
        return value;
      }
      scale *= 128;
    }
    throw new DecodeError(`Integer too large at offset ${this.#at}`);
  }

  float(): number {
    this.#need(8);
    const value = this.#view.getFloat64(this.#at);
    this.#at += 8;
    return value;
  }

  /** Returns a view into the input. Copy it if the input buffer is reused. */
  bytes(): Uint8Array {
    const length = this.uint();
    this.#need(length);
    const value = this.#bytes.subarray(this.#at, this.#at + length);
    this.#at += length;
    return value;
  }

  string(): string {
    const length = this.uint();
    this.#need(length);
    const end = this.#at + length;
    if (length > SHORT_TEXT_BYTES) return this.#longText(end);
    let asciiEnd = this.#at;
    while (asciiEnd < end && (this.#bytes[asciiEnd] as number) < 0x80) asciiEnd++;
    let text = decodeLatin1(this.#bytes, this.#at, asciiEnd);
    this.#at = asciiEnd;
    while (this.#at < end) text += this.#character(end);
    return text;
  }

  #longText(end: number): string {
    try {
      const text = utf8Decoder.decode(this.#bytes.subarray(this.#at, end));
      this.#at = end;
      return text;
    } catch {
      // The string contains a lone surrogate or is corrupt.
      const parts: string[] = [];
      while (this.#at < end) {
        const part: string[] = [];
        while (this.#at < end && part.length < JOINED_CHARACTERS) part.push(this.#character(end));
        parts.push(part.join(""));
      }
      return parts.join("");
    }
  }

  #character(end: number): string {
    const lead = this.#bytes[this.#at++] as number;
    return lead < 0x80 ? String.fromCharCode(lead) : this.#multiByte(lead, end);
  }

  #multiByte(lead: number, end: number): string {
    const extra = lead >= 0xf0 ? 3 : lead >= 0xe0 ? 2 : 1;
    if (lead < 0xc0 || this.#at + extra > end) throw new DecodeError(`Invalid string at offset ${this.#at}`);
    let code = lead & (extra === 3 ? 0x07 : extra === 2 ? 0x0f : 0x1f);
    for (let i = 0; i < extra; i++) {
      code = (code << 6) | ((this.#bytes[this.#at++] as number) & 0x3f);
    }
    if (code > 0x10ffff) throw new DecodeError(`Invalid string at offset ${this.#at}`);
    return String.fromCodePoint(code);
  }

  optionalString(): string | undefined {
    return this.bool() ? this.string() : undefined;
  }

  /** Reads a JSON string and parses it. The structure is not validated, because the writer serialized a typed value. */
  json(parse: (text: string) => unknown = JSON.parse): unknown {
    const text = this.string();
    try {
      return parse(text);
    } catch {
      throw new DecodeError(`Invalid JSON before offset ${this.#at}`);
    }
  }
}
