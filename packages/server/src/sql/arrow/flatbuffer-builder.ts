/**
 * Writes FlatBuffers, the encoding of Arrow's metadata. A table locates its fields through a list of offsets (the vtable),
 * so any field may be omitted. A buffer is written back to front, with children before the tables that refer to them.
 * Positions are distances from the end.
 */

/** The start of an element, measured from the end of the buffer. */
export type BufferOffset = number;

/** A table field: either a value or a reference to a previously written element. */
export type FlatBufferField =
  | { readonly kind: "bool"; readonly value: boolean }
  | { readonly kind: "uint8"; readonly value: number }
  | { readonly kind: "int16"; readonly value: number }
  | { readonly kind: "int32"; readonly value: number }
  | { readonly kind: "int64"; readonly value: bigint }
  | { readonly kind: "place"; readonly value: BufferOffset };

const SIZES: Readonly<Record<FlatBufferField["kind"], number>> = {
  bool: 1,
  uint8: 1,
  int16: 2,
  int32: 4,
  int64: 8,
  place: 4,
};
/** The size of a vtable's header. It holds the size of the vtable and the size of the table, 16 bits each. */
const LIST_HEAD_BYTES = 4;

export class FlatBufferBuilder {
  #bytes = new Uint8Array(1024);
  #view = new DataView(this.#bytes.buffer);
  /** The number of bytes written. They are at the end of `#bytes`. */
  #length = 0;
  /** The largest alignment of any element. The whole buffer is aligned to it. */
  #alignment = 4;

  /** Returns the finished buffer, which starts with a reference to its root. */
  finish(root: BufferOffset): Uint8Array {
    this.#align(4, this.#alignment);
    this.#reference(root);
    return this.#bytes.slice(this.#bytes.length - this.#length);
  }

  string(text: string): BufferOffset {
    const bytes = new TextEncoder().encode(text);
    // A string ends with a zero byte that is not included in its length.
    this.#align(bytes.length + 1, 4);
    this.#grow(bytes.length + 1);
    this.#bytes[this.#bytes.length - this.#length + bytes.length] = 0;
    this.#bytes.set(bytes, this.#bytes.length - this.#length);
    return this.#count(bytes.length);
  }

  /** Writes a list of references. */
  places(places: readonly BufferOffset[]): BufferOffset {
    this.#align(places.length * 4, 4);
    for (const offset of places.toReversed()) this.#reference(offset);
    return this.#count(places.length);
  }

  /** Writes a list of structs of 64-bit numbers. */
  structs(structs: ReadonlyArray<readonly bigint[]>): BufferOffset {
    this.#align(0, 8);
    for (const numbers of structs.toReversed()) {
      for (const number of numbers.toReversed()) {
        this.#grow(8);
        this.#view.setBigInt64(this.#bytes.length - this.#length, number, true);
      }
    }
    return this.#count(structs.length);
  }

  /** Writes a table with these fields, indexed by field number. Undefined fields are omitted. */
  table(fields: ReadonlyArray<FlatBufferField | undefined>): BufferOffset {
    const offsets = fields.map((): BufferOffset => 0);
    const before = this.#length;
    // Write wide fields first to reduce padding.
    const order = [...fields.entries()].toSorted((a, b) => sizeOf(b[1]) - sizeOf(a[1]));
    for (const [number, field] of order) if (field !== undefined) offsets[number] = this.#field(field);
    this.#align(4, 4);
    this.#grow(4);
    const table = this.#length;
    this.#offsetList(offsets, { table, size: table - before });
    // The table starts with the offset to its vtable, which was not known until now.
    this.#view.setInt32(this.#bytes.length - table, this.#length - table, true);
    return table;
  }

  #field(field: FlatBufferField): BufferOffset {
    const size = SIZES[field.kind];
    this.#align(size, size);
    if (field.kind === "place") {
      this.#reference(field.value);
      return this.#length;
    }
    this.#grow(size);
    const at = this.#bytes.length - this.#length;
    switch (field.kind) {
      case "bool":
        this.#view.setUint8(at, field.value ? 1 : 0);
        break;
      case "uint8":
        this.#view.setUint8(at, field.value);
        break;
      case "int16":
        this.#view.setInt16(at, field.value, true);
        break;
      case "int32":
        this.#view.setInt32(at, field.value, true);
        break;
      case "int64":
        this.#view.setBigInt64(at, field.value, true);
    }
    return this.#length;
  }

  #offsetList(
    offsets: readonly BufferOffset[],
    { table, size }: { readonly table: BufferOffset; readonly size: number },
  ): void {
    const bytes = LIST_HEAD_BYTES + offsets.length * 2;
    this.#align(bytes, 2);
    this.#grow(bytes);
    const at = this.#bytes.length - this.#length;
    this.#view.setUint16(at, bytes, true);
    this.#view.setUint16(at + 2, size, true);
    for (const [number, place] of offsets.entries()) {
      const offset = place === 0 ? 0 : table - place;
      this.#view.setUint16(at + LIST_HEAD_BYTES + number * 2, offset, true);
    }
  }

  /** Writes the offset to an element as four bytes. */
  #reference(offset: BufferOffset): void {
    this.#grow(4);
    this.#view.setUint32(this.#bytes.length - this.#length, this.#length - offset, true);
  }

  /** Writes the number of elements. */
  #count(elements: number): BufferOffset {
    this.#grow(4);
    this.#view.setUint32(this.#bytes.length - this.#length, elements, true);
    return this.#length;
  }

  /** Pads the buffer so that the element that starts after `bytes` more bytes is aligned. */
  #align(bytes: number, alignment: number): void {
    this.#alignment = Math.max(this.#alignment, alignment);
    const excess = (this.#length + bytes) % alignment;
    if (excess !== 0) this.#grow(alignment - excess);
  }

  /** Extends the written region by `bytes` zero bytes. */
  #grow(bytes: number): void {
    this.#length += bytes;
    if (this.#length <= this.#bytes.length) return;
    const larger = new Uint8Array(2 ** Math.ceil(Math.log2(this.#length)) * 2);
    larger.set(this.#bytes, larger.length - this.#bytes.length);
    this.#bytes = larger;
    this.#view = new DataView(larger.buffer);
  }
}

function sizeOf(field: FlatBufferField | undefined): number {
  return field === undefined ? 0 : SIZES[field.kind];
}
