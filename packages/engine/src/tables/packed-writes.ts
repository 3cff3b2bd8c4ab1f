/**
 * The writes of a checkpoint, packed as bytes into a few large blocks. Rows that are not expected to change soon stay in
 * these blocks until the next checkpoint, which passes the blocks to the store unchanged. If the rows were kept as objects,
 * they would survive in V8's young generation, and every garbage collection would copy them.
 *
 * Invariant: the blocks are append-only. After a write is added, only its flags can change, and only before its checkpoint
 * starts. Views of values therefore stay valid, and a checkpoint writes exactly what existed when it started.
 *
 * A block refers to a large value instead of copying it, so the caller must not modify a value after adding it.
 *
 * The layout is used only in the memory of one process. It has no version, because the store's thread reads it with the same
 * code.
 */
import { must } from "../assert.ts";
import { joinByteParts, bytePartsLength, type ByteParts } from "../codec/byte-parts.ts";
import { decodeLatin1 } from "../codec/latin1.ts";

/**
 * Columns for searching invocations without decoding their rows. Times are milliseconds since the Unix epoch; `undefined` is
 * NULL.
 */
export type InvocationSearchRow = {
  readonly status: string;
  readonly service: string;
  readonly handler: string;
  readonly key: string;
  readonly deployment: string;
  /** "success" or "failure" once it has completed, otherwise "". */
  readonly result: string;
  /** What the invocation is waiting for (see `deriveWaitReason`), or "" once it has completed. */
  readonly reason: string;
  readonly createdAt: number;
  readonly modifiedAt: number;
  readonly completedAt: number | undefined;
  /** Time from which retention may remove the row; `undefined` while it must be kept. */
  readonly nextRemovalAt: number | undefined;
  /** Size of row and journal in bytes, for the disk budget. */
  readonly size: number;
};

export type CheckpointWrite = {
  readonly table: string;
  readonly key: string;
  /** Undefined deletes the row. */
  readonly value: Uint8Array | undefined;
  /** Only for invocations. */
  readonly columns?: InvocationSearchRow;
};

/** A write that is being added. Its value can consist of parts, which are joined only if the write is read. */
export type UnpackedRowWrite = Omit<CheckpointWrite, "value"> & { readonly value: ByteParts | undefined };

/** A self-contained block of writes, which can also be read in another thread. */
export type CheckpointBlock = {
  readonly bytes: Uint8Array;
  /** Strings that many writes share. A write refers to one by its index. */
  readonly names: readonly string[];
  /** Values that are not in `bytes`. A write refers to one by its index. */
  readonly largeValues: ByteParts[];
};

/**
 * The location of a write, which combines its block number and its offset. It is small enough for V8 to store without a heap
 * object.
 */
export type PackedWriteOffset = number;

const BLOCK_BYTES = 256 * 1024;
const FIRST_BLOCK_BYTES = 16 * 1024;
const LARGE_VALUE_BYTES_MIN = 32 * 1024;
/** A block accepts no more rows once its large values reach this size, so that most blocks reach the store in one slice. */
const REFERENCED_BYTES_MAX = 256 * 1024;

/**
 * The size of a write's header: flags (8 bits), table (16 bits), and the byte lengths of the key and the value (32 bits
 * each).
 */
const HEADER_BYTES = 11;
const DROPPED = 1;
/** Set if the next write belongs to the same row. */
const CONTINUES = 2;
const DELETES = 4;
const HAS_COLUMNS = 8;
/** Set if the key uses two bytes per character instead of one. */
const WIDE_KEY = 16;
const WIDE_OBJECT_KEY = 32;
/** Set if the header has an index into `largeValues` in place of the value's length. */
const LARGE_VALUE = 64;

/**
 * The size of the columns: the byte length of the object key (32 bits), six names (16 bits each), and five numbers (64 bits
 * each).
 */
const COLUMNS_BYTES = 4 + 6 * 2 + 5 * 8;

class Block {
  readonly bytes: Uint8Array;
  readonly view: DataView;
  readonly names: string[] = [];
  readonly #numbers = new Map<string, number>();
  readonly largeValues: ByteParts[] = [];
  referencedBytes = 0;
  length = 0;

  constructor(size: number) {
    this.bytes = new Uint8Array(size);
    this.view = new DataView(this.bytes.buffer);
  }

  hasCapacity(size: number): boolean {
    // An oversized block holds only one row.
    return this.length + size <= Math.min(this.bytes.length, BLOCK_BYTES);
  }

  /**
   * Returns the index of a name. It always fits in 16 bits, because no block has room for that many writes with distinct
   * names.
   */
  numberOf(name: string): number {
    const known = this.#numbers.get(name);
    if (known !== undefined) return known;
    this.#numbers.set(name, this.names.length);
    return this.names.push(name) - 1;
  }
}

export class PackedCheckpointWrites implements Iterable<CheckpointWrite> {
  readonly #blocks: Block[] = [];
  #count = 0;
  #nextBlockBytes = FIRST_BLOCK_BYTES;

  /** Concatenates several sets of writes, in order. */
  static joined(parts: Iterable<PackedCheckpointWrites>): PackedCheckpointWrites {
    const all = new PackedCheckpointWrites();
    for (const part of parts) {
      all.#blocks.push(...part.#blocks);
      all.#count += part.#count;
    }
    return all;
  }

  static of(writes: Iterable<CheckpointWrite>): PackedCheckpointWrites {
    if (writes instanceof PackedCheckpointWrites) return writes;
    const packed = new PackedCheckpointWrites();
    for (const write of writes) packed.add(write);
    return packed;
  }

  /** Number of writes, without dropped ones. */
  get length(): number {
    return this.#count;
  }

  addRow(writes: readonly UnpackedRowWrite[]): PackedWriteOffset {
    const size = writes.reduce((sum, write) => sum + maxWriteBytes(write), 0);
    const block = this.#blockFor(size);
    const location = (this.#blocks.length - 1) * BLOCK_BYTES + block.length;
    writes.forEach((write, index) => append(block, write, index < writes.length - 1));
    this.#count += writes.length;
    return location;
  }

  add(write: UnpackedRowWrite): void {
    append(this.#blockFor(maxWriteBytes(write)), write, false);
    this.#count += 1;
  }

  #blockFor(size: number): Block {
    const last = this.#blocks.at(-1);
    if (last !== undefined && last.referencedBytes >= REFERENCED_BYTES_MAX) {
      // Rows with large values would leave most of a standard block unused.
      this.#nextBlockBytes = FIRST_BLOCK_BYTES;
    } else if (last !== undefined && last.hasCapacity(size)) return last;
    // A large row gets a block of its own size, because it would leave up to half of a standard block unused.
    const isLarge = size > BLOCK_BYTES / 4;
    const block = new Block(isLarge ? size : Math.max(size, this.#nextBlockBytes));
    this.#nextBlockBytes = isLarge ? FIRST_BLOCK_BYTES : BLOCK_BYTES;
    this.#blocks.push(block);
    return block;
  }

  /** Marks the writes of a row as dropped. Call this when the row has changed since the writes were added. */
  drop(location: PackedWriteOffset): void {
    const { block, offset } = this.#at(location);
    for (let at = offset, continues = true; continues; at = endOffset(block.view, at)) {
      const flags = block.view.getUint8(at);
      block.view.setUint8(at, flags | DROPPED);
      continues = (flags & CONTINUES) !== 0;
      this.#count -= 1;
    }
  }

  row(location: PackedWriteOffset): CheckpointWrite[] {
    const { block, offset } = this.#at(location);
    const writes: CheckpointWrite[] = [];
    for (let at = offset, continues = true; continues; at = endOffset(block.view, at)) {
      writes.push(readWrite(block, block.view, at));
      continues = (block.view.getUint8(at) & CONTINUES) !== 0;
    }
    return writes;
  }

  /** Returns the columns from the last write of a row, without reading anything else. */
  columns(location: PackedWriteOffset): InvocationSearchRow | undefined {
    const { block, offset } = this.#at(location);
    let at = offset;
    while ((block.view.getUint8(at) & CONTINUES) !== 0) at = endOffset(block.view, at);
    return readColumns(block, block.view, at);
  }

  #at(location: PackedWriteOffset): { readonly block: Block; readonly offset: number } {
    const block = must(this.#blocks[Math.floor(location / BLOCK_BYTES)], "block of a packed write");
    return { block, offset: location % BLOCK_BYTES };
  }

  /** Yields the blocks without copying them. The caller must not modify them. */
  *blocks(): IterableIterator<CheckpointBlock> {
    for (const { bytes, length, names, largeValues } of this.#blocks)
      yield { bytes: bytes.subarray(0, length), names, largeValues };
  }

  *[Symbol.iterator](): IterableIterator<CheckpointWrite> {
    for (const block of this.blocks()) yield* readCheckpointBlockWrites(block);
  }
}

/** Yields the writes of a block, except for dropped ones. The values are views into the block. */
export function* readCheckpointBlockWrites(block: CheckpointBlock): IterableIterator<CheckpointWrite> {
  const { bytes } = block;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  for (let at = 0; at < bytes.length; at = endOffset(view, at)) {
    if ((view.getUint8(at) & DROPPED) === 0) yield readWrite(block, view, at);
  }
}

/** Yields the keys of the rows that the block writes to a table. */
export function* checkpointKeys({ bytes, names }: CheckpointBlock, table: string): IterableIterator<string> {
  const number = names.indexOf(table);
  if (number < 0) return;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  for (let at = 0; at < bytes.length; at = endOffset(view, at)) {
    if (view.getUint16(at + 1) !== number || (view.getUint8(at) & (DROPPED | DELETES)) !== 0) continue;
    yield readKey(bytes, view, at);
  }
}

/** Returns an upper bound on the encoded size of a write. */
function maxWriteBytes({ key, value, columns }: UnpackedRowWrite): number {
  const columnBytes = columns === undefined ? 0 : COLUMNS_BYTES + 2 * columns.key.length;
  return HEADER_BYTES + 2 * key.length + inlineSize(value) + columnBytes;
}

function inlineSize(value: ByteParts | undefined): number {
  const length = value === undefined ? 0 : bytePartsLength(value);
  return length >= LARGE_VALUE_BYTES_MIN ? 0 : length;
}

function append(block: Block, write: UnpackedRowWrite, continues: boolean): void {
  const { view, bytes, length: start } = block;
  const { table, key, value, columns } = write;
  let flags = (continues ? CONTINUES : 0) | (value === undefined ? DELETES : 0);
  let at = start + HEADER_BYTES;
  if (columns !== undefined) {
    flags |= HAS_COLUMNS;
    const keyAt = at + COLUMNS_BYTES;
    const end = writeText(bytes, keyAt, columns.key);
    if (end - keyAt > columns.key.length) flags |= WIDE_OBJECT_KEY;
    writeColumns(block, at, columns, end - keyAt);
    at = end;
  }
  const end = writeText(bytes, at, key);
  if (end - at > key.length) flags |= WIDE_KEY;
  const inlineBytes = inlineSize(value);
  let lengthOrIndex = inlineBytes;
  if (value !== undefined && bytePartsLength(value) > inlineBytes) {
    flags |= LARGE_VALUE;
    lengthOrIndex = block.largeValues.push(value) - 1;
    block.referencedBytes += bytePartsLength(value);
  } else if (value !== undefined) bytes.set(joinByteParts(value), end);
  view.setUint8(start, flags);
  view.setUint16(start + 1, block.numberOf(table));
  view.setUint32(start + 3, end - at);
  view.setUint32(start + 7, lengthOrIndex);
  block.length = end + inlineBytes;
}

function writeColumns(block: Block, start: number, columns: InvocationSearchRow, keyBytes: number): void {
  const { view } = block;
  view.setUint32(start, keyBytes);
  view.setUint16(start + 4, block.numberOf(columns.status));
  view.setUint16(start + 6, block.numberOf(columns.service));
  view.setUint16(start + 8, block.numberOf(columns.handler));
  view.setUint16(start + 10, block.numberOf(columns.deployment));
  view.setUint16(start + 12, block.numberOf(columns.result));
  view.setUint16(start + 14, block.numberOf(columns.reason));
  view.setFloat64(start + 16, columns.createdAt);
  view.setFloat64(start + 24, columns.modifiedAt);
  view.setFloat64(start + 32, columns.completedAt ?? Number.NaN);
  view.setFloat64(start + 40, columns.nextRemovalAt ?? Number.NaN);
  view.setFloat64(start + 48, columns.size);
}

function readColumns(
  { bytes, names }: CheckpointBlock,
  view: DataView,
  start: number,
): InvocationSearchRow | undefined {
  const flags = view.getUint8(start);
  if ((flags & HAS_COLUMNS) === 0) return undefined;
  const at = start + HEADER_BYTES;
  const keyAt = at + COLUMNS_BYTES;
  const completedAt = view.getFloat64(at + 32);
  const nextRemovalAt = view.getFloat64(at + 40);
  return {
    status: names[view.getUint16(at + 4)] as string,
    service: names[view.getUint16(at + 6)] as string,
    handler: names[view.getUint16(at + 8)] as string,
    deployment: names[view.getUint16(at + 10)] as string,
    result: names[view.getUint16(at + 12)] as string,
    reason: names[view.getUint16(at + 14)] as string,
    key: readText(bytes, keyAt, keyAt + view.getUint32(at), (flags & WIDE_OBJECT_KEY) !== 0),
    createdAt: view.getFloat64(at + 16),
    modifiedAt: view.getFloat64(at + 24),
    completedAt: Number.isNaN(completedAt) ? undefined : completedAt,
    nextRemovalAt: Number.isNaN(nextRemovalAt) ? undefined : nextRemovalAt,
    size: view.getFloat64(at + 48),
  };
}

function keyOffset(view: DataView, start: number): number {
  const at = start + HEADER_BYTES;
  if ((view.getUint8(start) & HAS_COLUMNS) === 0) return at;
  return at + COLUMNS_BYTES + view.getUint32(at);
}

/** Returns the offset just past the end of the write. */
function endOffset(view: DataView, start: number): number {
  const inlineBytes = (view.getUint8(start) & LARGE_VALUE) === 0 ? view.getUint32(start + 7) : 0;
  return keyOffset(view, start) + view.getUint32(start + 3) + inlineBytes;
}

function readWrite(block: CheckpointBlock, view: DataView, start: number): CheckpointWrite {
  const { bytes, names } = block;
  const table = names[view.getUint16(start + 1)] as string;
  const key = readKey(bytes, view, start);
  if ((view.getUint8(start) & DELETES) !== 0) return { table, key, value: undefined };
  const valueAt = keyOffset(view, start) + view.getUint32(start + 3);
  const lengthOrIndex = view.getUint32(start + 7);
  const value =
    (view.getUint8(start) & LARGE_VALUE) === 0
      ? bytes.subarray(valueAt, valueAt + lengthOrIndex)
      : readLargeValue(block, lengthOrIndex);
  const columns = readColumns(block, view, start);
  return columns === undefined ? { table, key, value } : { table, key, value, columns };
}

/** Keeps the joined value, because a sealed row can be read many times. */
function readLargeValue({ largeValues }: CheckpointBlock, index: number): Uint8Array {
  return (largeValues[index] = joinByteParts(must(largeValues[index], "large value of a packed write")));
}

function readKey(bytes: Uint8Array, view: DataView, start: number): string {
  const keyAt = keyOffset(view, start);
  const isWide = (view.getUint8(start) & WIDE_KEY) !== 0;
  return readText(bytes, keyAt, keyAt + view.getUint32(start + 3), isWide);
}

/** Writes UTF-16 code units, using one byte each if they all fit, and otherwise two. Returns the end offset. */
function writeText(bytes: Uint8Array, start: number, text: string): number {
  let at = start;
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    if (unit > 0xff) return writeWideText(bytes, start, text);
    bytes[at++] = unit;
  }
  return at;
}

function writeWideText(bytes: Uint8Array, start: number, text: string): number {
  let at = start;
  for (let index = 0; index < text.length; index++) {
    const unit = text.charCodeAt(index);
    bytes[at++] = unit >> 8;
    bytes[at++] = unit & 0xff;
  }
  return at;
}

function readText(bytes: Uint8Array, start: number, end: number, isWide: boolean): string {
  if (!isWide) return decodeLatin1(bytes, start, end);
  let text = "";
  for (let at = start; at < end; at += 2)
    text += String.fromCharCode(((bytes[at] as number) << 8) | (bytes[at + 1] as number));
  return text;
}
