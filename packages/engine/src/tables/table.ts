/**
 * A table: in-memory rows layered over the rows of the latest checkpoint.
 *
 * Reads of rows that are not in memory go to the checkpoint store. Writes stay in memory until the next checkpoint. `freeze`
 * marks the dirty rows, `encodeFrozen` encodes them in slices while the state machine keeps running, and `thaw` evicts the
 * rows that are stored and no longer needed.
 *
 * Invariant: a frozen row that is not encoded yet is encoded before it changes (copy on write), so a checkpoint is exactly
 * the state at one log position. All changes must therefore go through `edit`, `insert` or `delete`. A row from `get` must
 * not be modified.
 *
 * A row is *at rest* if it is not expected to change soon. Such a row is *sealed*: it is encoded once, after the record that
 * last changed it, and is held as bytes among the writes of the next checkpoint. This takes a tenth of the memory and leaves
 * no objects for the garbage collector to visit. `get` decodes a copy, and `edit` breaks the seal.
 */
import { assert, AssertionFailedError, must } from "../assert.ts";
import { bytePartsLength } from "../codec/byte-parts.ts";
import type { StoredOutline } from "../codec/invocation-outline.ts";
import type { RowCodec } from "../codec/versioned-row-codec.ts";
import { compareCodeUnits } from "./key-order.ts";
import {
  PackedCheckpointWrites,
  type CheckpointWrite,
  type InvocationSearchRow,
  type UnpackedRowWrite,
  type PackedWriteOffset,
} from "./packed-writes.ts";

/** Synchronous access to the rows of the newest checkpoint. */
export interface StoreReader {
  get(table: string, key: string): Uint8Array | undefined;
  /** Like `get` for an invocation, but may omit the value of its result. */
  getOutline?(id: string): StoredOutline | undefined;
  scan(
    table: string,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]>;
}

/** Encodes a large row. Each step yields the number of bytes that it has encoded. */
export type LargeRowEncoding = Generator<number, readonly UnpackedRowWrite[], void>;

export type EngineTableOptions<Row> = {
  readonly name: string;
  readonly decode: (value: Uint8Array, key: string) => Row;
  /** Reads a row from the store for `getOutline`. */
  readonly readOutline?: ((key: string) => StoredOutline | undefined) | undefined;
  /** Appends the writes that store the row, usually one. */
  readonly encode: (key: string, row: Row, writes: UnpackedRowWrite[]) => void;
  /** Encodes a snapshot of a large row in steps during a checkpoint. Returns undefined to use `encode` instead. */
  readonly encodeInSteps?: (key: string, row: Row) => LargeRowEncoding | undefined;
  readonly encodeDelete: (key: string, writes: UnpackedRowWrite[]) => void;
  /** Returns true if the row should stay in memory after it is stored. */
  readonly isPinned?: (row: Row) => boolean;
  /** Called when the row's writes are durable. */
  readonly onStored?: (row: Row) => void;
  readonly sealing?: ColdRowCodec<Row>;
};

/** Converts rows at rest to their writes, and back. */
export type ColdRowCodec<Row> = {
  /** Returns true if the row is unlikely to change soon and can be encoded now. */
  readonly isAtRest: (row: Row) => boolean;
  /** Decodes a row from its writes. Returns the row as it was before `encode` or, if `encoded` is true, as `encode` left it. */
  readonly unseal: (key: string, writes: readonly CheckpointWrite[], encoded: boolean) => Row;
};

/** Shared by the tables whose rows the state machine may hold for a whole record. They evict nothing during a record. */
export type RecordScope = {
  isApplying: boolean;
  /** Set when one of the tables caches a row from the store. Only then can `end` have rows to evict. */
  hasLoadedRows: boolean;
};

export type TablePage<Row> = {
  readonly rows: Array<readonly [key: string, row: Readonly<Row>]>;
  /** The last key that the page covers. Undefined if the page reaches the end of the range. */
  readonly last: string | undefined;
};

/** The remaining work budget for one event-loop tick. Each function subtracts the work that it has done. */
export type RowEncodingTickBudget = {
  /** The number of rows to encode. A sealed row counts as a tenth, and a row that needs no write as a hundredth. */
  rows: number;
  /** The number of bytes to encode. The row that exceeds the limit is still encoded in full. */
  bytes: number;
};

const SEALED_ROW_COST = 0.1;
const SKIPPED_ROW_COST = 0.01;

/** The `PackedWriteOffset` of a row that is not sealed. */
const NOT_SEALED = -1;

/** The maximum number of clean rows that stay cached after they were read, and their maximum total size. */
const READ_ROWS_MAX = 5_000;
const READ_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The number of times that a row's seal can be broken between two freezes. After that, the row stays unsealed until the next
 * freeze. Sealing encodes the whole row, so without this limit a paused invocation that receives a thousand signals would
 * re-encode all earlier signals for each new one.
 */
const SEALS_BROKEN_MAX = 3;

/** Number of rows that `all` reads at a time. */
const PAGE_ROWS = 1_000;
/** The number of rows that `inSteps` reads at a time, which takes about a tenth of a millisecond. */
const STEP_ROWS = 200;
/** Sorts after every key. */
const LAST_KEY = "\uffff\uffff";

type Slot<Row> = {
  /** Undefined if the row is deleted or sealed. */
  row: Row | undefined;
  /** The location of the sealed row in the writes of its generation, or `NOT_SEALED`. */
  sealed: PackedWriteOffset;
  /** The generation in which the row became dirty, or 0 if its current version is in the store or the frozen writes. */
  generation: number;
  /** True if the store may have a row with this key, so that a deletion needs a write. */
  stored: boolean;
  /** The number of times that the row's seal was broken in generation `brokenIn`. */
  broken: number;
  brokenIn: number;
};

/** The members that do not depend on the type of the rows. */
export type CheckpointedTable = Pick<
  Table<never>,
  "accesses" | "freeze" | "encodeFrozen" | "frozenWrites" | "thaw"
>;

export class Table<Row> {
  /** The number of times that a row was read or written. */
  accesses = 0;
  #dirtyCount = 0;
  readonly #options: EngineTableOptions<Row>;
  readonly #source: StoreReader;
  readonly #slots = new Map<string, Slot<Row>>();
  readonly #scope: RecordScope;
  #readRows = 0;
  #readBytes = 0;
  /**
   * In tables that seal rows, the first `#touchedCount` elements are the keys that the current record has changed. They may
   * contain duplicates. The array is never truncated, because V8 would then allocate its storage again for every record.
   */
  readonly #touched: string[] = [];
  #touchedCount = 0;
  #generation = 1;
  /** The sealed rows of this generation. */
  #writes = new PackedCheckpointWrites();
  /** True from `freeze` until `thaw` has finished. No frozen row leaves `#slots` before `thaw`. */
  #isFrozen = false;
  /** The slots that `encodeFrozen` has yet to visit. It is released early, because it retains the map's old backing tables. */
  #unvisited: MapIterator<[string, Slot<Row>]> | undefined;
  /** The number of frozen rows whose encoding has not begun. */
  #frozenCount = 0;
  #frozenGeneration = 0;
  /** The frozen rows whose encoding has begun. */
  readonly #encodings: LargeRowEncoding[] = [];
  /**
   * The writes of the checkpoint in progress. That checkpoint's sealed rows are read from here until `thaw` has evicted
   * them.
   */
  #frozenWrites = new PackedCheckpointWrites();
  /** Once the checkpoint is durable, the rows that `thaw` has yet to visit, and their count. */
  #thawing: IterableIterator<[string, Slot<Row>]> | undefined;
  #thawingCount = 0;

  constructor(
    source: StoreReader,
    options: EngineTableOptions<Row>,
    scope: RecordScope = { isApplying: false, hasLoadedRows: false },
  ) {
    this.#source = source;
    this.#scope = scope;
    this.#options = options;
  }

  /** The number of rows changed since the last freeze. */
  get dirtyCount(): number {
    return this.#dirtyCount;
  }

  get loadedCount(): number {
    return this.#slots.size;
  }

  /**
   * Returns the slot for a key, loading the row if necessary. `isReadOnly` means that the caller only reads the row, so it need
   * not stay in memory.
   */
  #slot(key: string, isReadOnly = false): Slot<Row> | undefined {
    const slot = this.#slots.get(key);
    if (slot !== undefined) return slot;
    const value = this.#source.get(this.#options.name, key);
    return value === undefined ? undefined : this.#load(key, value, isReadOnly);
  }

  #load(key: string, value: Uint8Array, isReadOnly: boolean): Slot<Row> {
    if (this.#hasReadEnough()) this.#forgetReadRows();
    const row = this.#options.decode(value, key);
    const loaded = newSlot<Row>(row, 0, true);
    // The cache is full and nothing could be evicted.
    if (isReadOnly && this.#hasReadEnough()) return loaded;
    this.#scope.hasLoadedRows = true;
    this.#readRows += 1;
    this.#readBytes += value.length;
    this.#slots.set(key, loaded);
    return loaded;
  }

  #hasReadEnough(): boolean {
    return !this.#scope.isApplying && (this.#readRows >= READ_ROWS_MAX || this.#readBytes >= READ_BYTES_MAX);
  }

  /** Evicts clean rows. Otherwise they would stay until the next checkpoint, which may never happen if nothing changes. */
  #forgetReadRows(): void {
    // The rows of a checkpoint in progress are not in the store yet.
    if (this.#isFrozen) return;
    const { isPinned } = this.#options;
    for (const [key, slot] of this.#slots) {
      if (slot.generation !== 0) continue;
      if (slot.row === undefined || isPinned === undefined || !isPinned(slot.row)) this.#forget(key, slot);
    }
    this.#readRows = 0;
    this.#readBytes = 0;
  }

  /**
   * Evicts a row. Old backing tables of V8's Map may retain the slot for a while (see `HighChurnMap`), so the row reference is
   * cleared.
   */
  #forget(key: string, slot: Slot<Row>): void {
    slot.row = undefined;
    this.#slots.delete(key);
  }

  /** Returns the row. The caller must not modify it. */
  get(key: string): Readonly<Row> | undefined {
    this.accesses += 1;
    const slot = this.#slot(key, true);
    return slot === undefined ? undefined : this.#rowOf(key, slot);
  }

  /**
   * Like `get`, but the row's payload may be empty, depending on where the row is held. Nothing may depend on that payload. An
   * outline is not cached, so `get` and `edit` never see one.
   */
  getOutline(key: string): Readonly<Row> | undefined {
    const { readOutline, decode } = this.#options;
    if (readOutline === undefined || this.isLoaded(key)) return this.get(key);
    this.accesses += 1;
    const stored = readOutline(key);
    if (stored === undefined) return undefined;
    return stored.isWhole ? this.#load(key, stored.value, true).row : decode(stored.value, key);
  }

  /** Returns true if the row, or its deletion, is in memory. */
  isLoaded(key: string): boolean {
    return this.#slots.has(key);
  }

  /** Returns the row if it is in memory. Never reads the store. */
  peek(key: string): Readonly<Row> | undefined {
    const slot = this.#slots.get(key);
    return slot === undefined ? undefined : this.#rowOf(key, slot);
  }

  /** Returns the row for modification. It may be modified only while the current record is being applied. */
  edit(key: string): Row {
    this.accesses += 1;
    const slot = this.#slot(key);
    if (slot === undefined) throw new AssertionFailedError(`${this.#options.name}: no row ${key} to edit`);
    this.#touch(key, slot);
    if (this.#options.sealing !== undefined) this.#touched[this.#touchedCount++] = key;
    if (slot.row === undefined)
      throw new AssertionFailedError(`${this.#options.name}: row ${key} was deleted`);
    return slot.row;
  }

  /** Returns a slot's row. A sealed row stays sealed, and each reader gets a copy. */
  #rowOf(key: string, slot: Slot<Row>): Row | undefined {
    return slot.sealed === NOT_SEALED ? slot.row : this.#unsealed(key, slot);
  }

  #unsealed(key: string, slot: Slot<Row>): Row {
    const { sealing, name } = this.#options;
    const writes = this.#writesWith(slot).row(slot.sealed);
    return must(sealing, `${name}: row ${key} is sealed`).unseal(key, writes, slot.generation === 0);
  }

  /** Returns the writes that contain a sealed row. */
  #writesWith(slot: Slot<Row>): PackedCheckpointWrites {
    return slot.generation === this.#generation ? this.#writes : this.#frozenWrites;
  }

  /** Call before a row changes. Encodes the row for any checkpoint in progress, breaks its seal, and marks it as dirty. */
  #touch(key: string, slot: Slot<Row>): void {
    if (slot.generation !== 0 && slot.generation === this.#frozenGeneration) this.#encode(key, slot);
    if (slot.sealed !== NOT_SEALED) {
      slot.row = this.#unsealed(key, slot);
      this.#breakSeal(slot);
      slot.broken = slot.brokenIn === this.#generation ? slot.broken + 1 : 1;
      slot.brokenIn = this.#generation;
    }
    if (slot.generation === this.#generation) return;
    slot.generation = this.#generation;
    this.#dirtyCount += 1;
  }

  /** Drops the sealed bytes from the next checkpoint. A checkpoint that has already started must still write them. */
  #breakSeal(slot: Slot<Row>): void {
    if (slot.generation === this.#generation) this.#writes.drop(slot.sealed);
    slot.sealed = NOT_SEALED;
  }

  /**
   * Seals the changed rows that are now at rest. Call this after a record has been applied, when no code holds a reference
   * to them.
   */
  end(): void {
    // A series of slices can read many rows without changing enough of them to cause a checkpoint.
    if (this.#hasReadEnough()) this.#forgetReadRows();
    const { sealing } = this.#options;
    if (sealing === undefined) return;
    for (let index = 0; index < this.#touchedCount; index++) {
      const key = this.#touched[index] as string;
      const slot = this.#slots.get(key);
      if (slot?.row === undefined || !sealing.isAtRest(slot.row)) continue;
      if (slot.brokenIn === this.#generation && slot.broken >= SEALS_BROKEN_MAX) continue;
      const writes: UnpackedRowWrite[] = [];
      this.#options.encode(key, slot.row, writes);
      slot.sealed = this.#writes.addRow(writes);
      slot.row = undefined;
    }
    this.#touchedCount = 0;
  }

  /**
   * Adds a row with a new key. Set `fresh` to skip the store lookup when the key cannot be in the store, as with a new
   * random id.
   */
  insert(key: string, row: Row, fresh = false): void {
    this.accesses += 1;
    const slot = fresh ? this.#slots.get(key) : this.#slot(key);
    if (this.#options.sealing !== undefined) this.#touched[this.#touchedCount++] = key;
    if (slot !== undefined) {
      assert(!exists(slot), `${this.#options.name}: row ${key} exists`);
      this.#touch(key, slot);
      slot.row = row;
      return;
    }
    this.#slots.set(key, newSlot<Row>(row, this.#generation, false));
    this.#dirtyCount += 1;
  }

  /** Removes a row, if it exists. */
  delete(key: string): void {
    this.accesses += 1;
    const slot = this.#slots.get(key);
    if (slot === undefined) {
      this.#slots.set(key, newSlot<Row>(undefined, this.#generation, true));
      this.#dirtyCount += 1;
      return;
    }
    if (!slot.stored && slot.generation === this.#generation) {
      if (slot.sealed !== NOT_SEALED) this.#breakSeal(slot);
      this.#forget(key, slot);
      this.#dirtyCount -= 1;
      return;
    }
    this.#touch(key, slot);
    slot.row = undefined;
  }

  /** Returns up to `limit` rows with `from <= key < to`, in key order, from memory and the store. */
  scan(from: string, to: string, limit: number): Array<readonly [key: string, row: Readonly<Row>]> {
    const { keys, deleted } = this.#inMemory(from, to);
    // Each deleted row can hide a stored one, so read that many extra rows.
    return this.#merge(keys, from, to, limit, limit + deleted).rows;
  }

  /** Like `scan`, but reads at most `limit` rows from the store, so deleted rows can leave the page short or empty. */
  scanPage(from: string, to: string, limit: number): TablePage<Row> {
    return this.#merge(this.#inMemory(from, to).keys, from, to, limit, limit);
  }

  #inMemory(from: string, to: string): { readonly keys: readonly string[]; readonly deleted: number } {
    const keys: string[] = [];
    let deleted = 0;
    for (const [key, slot] of this.#slots) {
      if (key < from || key >= to) continue;
      if (exists(slot)) keys.push(key);
      else deleted++;
    }
    return { keys, deleted };
  }

  #merge(
    inMemory: readonly string[],
    from: string,
    to: string,
    limit: number,
    storedMax: number,
  ): TablePage<Row> {
    const stored = this.#source.scan(this.#options.name, from, to, storedMax);
    // If the store has more rows, in-memory rows beyond the last one read could be out of order, so they are excluded.
    const last = stored.length < storedMax ? undefined : stored.at(-1)?.[0];
    const merged = new Map<string, Uint8Array | undefined>();
    for (const key of inMemory) if (last === undefined || key <= last) merged.set(key, undefined);
    for (const [key, value] of stored) if (!this.#slots.has(key)) merged.set(key, value);
    this.accesses += Math.min(merged.size, limit);
    const rows: Array<readonly [string, Readonly<Row>]> = [];
    for (const key of [...merged.keys()].sort(compareCodeUnits).slice(0, limit)) {
      const value = merged.get(key);
      const row = value === undefined ? this.peek(key) : this.#options.decode(value, key);
      rows.push([key, must(row, "merged row")]);
    }
    return { rows, last: merged.size > limit ? rows.at(-1)?.[0] : last };
  }

  /**
   * Like `scan`, but reads one row at a time, for rows that may be large. Records can be applied between two rows. A row
   * that exists throughout the iteration is yielded exactly once.
   */
  *each(from: string, to: string): Generator<readonly [key: string, row: Readonly<Row>], void, void> {
    const inMemory: string[] = [];
    for (const key of this.#slots.keys()) if (key >= from && key < to) inMemory.push(key);
    inMemory.sort(compareCodeUnits);
    const storedFrom = (key: string): string | undefined =>
      this.#source.scan(this.#options.name, key, to, 1)[0]?.[0];
    let stored = storedFrom(from);
    for (let index = 0; ;) {
      const loaded = inMemory[index];
      const key = loaded === undefined || (stored !== undefined && stored < loaded) ? stored : loaded;
      if (key === undefined) return;
      const row = this.get(key);
      if (row !== undefined) yield [key, row];
      if (key === loaded) index += 1;
      if (key === stored) stored = storedFrom(`${key}\u0000`);
    }
  }

  /**
   * Yields every row in memory, with `undefined` for deleted rows. These take precedence over the rows in the store.
   * Decoding many sealed rows is slow, so `isNeeded` can skip rows based on their columns.
   */
  *loaded(
    isNeeded: (key: string, columns: InvocationSearchRow | undefined) => boolean = () => true,
  ): IterableIterator<readonly [string, Readonly<Row> | undefined]> {
    for (const [key, slot] of this.#slots) {
      const { sealed } = slot;
      if (sealed === NOT_SEALED || isNeeded(key, this.#writesWith(slot).columns(sealed)))
        yield [key, this.#rowOf(key, slot)];
    }
  }

  /**
   * Calls `see` for every row in memory, including deleted ones. For a sealed row it passes the columns, which avoids the
   * decoding that `peek` would do. Visiting all rows is slow, so this yields periodically, and records can be applied
   * between steps. A row that stays in memory throughout is always visited. A row that is evicted in the meantime is in the
   * store.
   */
  *inSteps(
    see: (key: string, columns: InvocationSearchRow | undefined) => void,
  ): Generator<undefined, void, void> {
    // Stop after the rows that exist now. Rows added during the iteration come last in the map.
    let left = this.#slots.size;
    for (const [key, slot] of this.#slots) {
      see(key, slot.sealed === NOT_SEALED ? undefined : this.#writesWith(slot).columns(slot.sealed));
      left -= 1;
      if (left <= 0) return;
      if (left % STEP_ROWS === 0) yield;
    }
  }

  /**
   * Yields every row from memory and the store, in no particular order. Intended for checks and exports. Reads the store
   * page by page.
   */
  *all(): IterableIterator<readonly [key: string, row: Readonly<Row>]> {
    // Track the yielded keys, because the caller may read other rows in between, which can evict rows that were already
    // yielded.
    const seen = new Set<string>();
    for (const [key, row] of this.loaded()) {
      seen.add(key);
      if (row !== undefined) yield [key, row];
    }
    let from = "";
    for (;;) {
      const page = this.#source.scan(this.#options.name, from, LAST_KEY, PAGE_ROWS);
      for (const [key, value] of page) {
        if (!seen.has(key)) yield [key, this.peek(key) ?? this.#options.decode(value, key)];
      }
      const last = page.at(-1);
      if (last === undefined || page.length < PAGE_ROWS) return;
      from = `${last[0]}\u0000`;
    }
  }

  /** Starts a checkpoint of the current state. Later changes belong to the next checkpoint. */
  freeze(): void {
    assert(!this.#isFrozen, `${this.#options.name}: frozen twice`);
    this.#isFrozen = true;
    this.#frozenCount = this.#dirtyCount;
    this.#frozenGeneration = this.#generation;
    this.#frozenWrites = this.#writes;
    this.#writes = new PackedCheckpointWrites();
    this.#generation += 1;
    this.#dirtyCount = 0;
  }

  /** Encodes frozen rows until the budget is used up. Returns true if all are encoded. */
  encodeFrozen(budget: RowEncodingTickBudget): boolean {
    assert(this.#isFrozen, `${this.#options.name}: not frozen`);
    while (budget.rows > 0 && budget.bytes > 0) {
      const step = this.#encodings.at(-1)?.next();
      if (step !== undefined) {
        if (step.done === true) {
          this.#encodings.pop();
          for (const write of step.value) this.#frozenWrites.add(write);
        } else budget.bytes -= step.value;
        continue;
      }
      if (this.#frozenCount === 0) {
        this.#unvisited = undefined;
        return true;
      }
      this.#unvisited ??= this.#slots.entries();
      const [key, slot] = must(this.#unvisited.next().value, "frozen row");
      if (slot.generation === this.#frozenGeneration) {
        budget.rows -= slot.sealed === NOT_SEALED ? 1 : SEALED_ROW_COST;
        budget.bytes -= this.#encode(key, slot);
      } else budget.rows -= SKIPPED_ROW_COST;
    }
    return false;
  }

  /** Ensures that the checkpoint contains the row's current version. Returns the number of bytes encoded. */
  #encode(key: string, slot: Slot<Row>): number {
    this.#frozenCount -= 1;
    slot.generation = 0;
    slot.stored = true;
    if (slot.sealed !== NOT_SEALED) return 0;
    const encoding = slot.row === undefined ? undefined : this.#options.encodeInSteps?.(key, slot.row);
    if (encoding !== undefined) {
      this.#encodings.push(encoding);
      return 0;
    }
    const writes: UnpackedRowWrite[] = [];
    if (slot.row === undefined) this.#options.encodeDelete(key, writes);
    else this.#options.encode(key, slot.row, writes);
    let bytes = 0;
    for (const write of writes) {
      this.#frozenWrites.add(write);
      if (write.value !== undefined) bytes += bytePartsLength(write.value);
    }
    return bytes;
  }

  /** Returns all writes of the checkpoint. Call after everything is encoded. */
  frozenWrites(): PackedCheckpointWrites {
    return this.#frozenWrites;
  }

  /**
   * Call when the checkpoint is durable. Evicts up to `limit` stored rows that are no longer needed. Returns true when it
   * has finished.
   */
  thaw(limit = Number.POSITIVE_INFINITY): boolean {
    if (!this.#isFrozen) return true;
    const slots = this.#thawing ?? this.#beginThaw();
    const { isPinned, onStored } = this.#options;
    for (let left = limit; this.#thawingCount > 0; left--) {
      if (left <= 0) return false;
      // Visit only the rows that existed when the thaw started. Rows added later come last and do not belong to the
      // checkpoint.
      this.#thawingCount -= 1;
      const next = slots.next();
      if (next.done === true) break;
      const [key, slot] = next.value;
      if (slot.row !== undefined && onStored !== undefined) onStored(slot.row);
      if (slot.generation !== 0) continue;
      if (slot.row !== undefined && isPinned !== undefined && isPinned(slot.row)) continue;
      this.#forget(key, slot);
    }
    this.#thawing = undefined;
    this.#isFrozen = false;
    this.#frozenWrites = new PackedCheckpointWrites();
    this.#readRows = 0;
    this.#readBytes = 0;
    return true;
  }

  #beginThaw(): IterableIterator<[string, Slot<Row>]> {
    this.#frozenGeneration = 0;
    this.#thawingCount = this.#slots.size;
    this.#thawing = this.#slots.entries();
    return this.#thawing;
  }
}

function exists<Row>(slot: Slot<Row>): boolean {
  return slot.row !== undefined || slot.sealed !== NOT_SEALED;
}

function newSlot<Row>(row: Row | undefined, generation: number, stored: boolean): Slot<Row> {
  return { row, sealed: NOT_SEALED, generation, stored, broken: 0, brokenIn: 0 };
}

/** Creates a table that stores each row with one write. */
export function simpleRowTable<Row>(
  source: StoreReader,
  name: string,
  encode: (row: Row) => Uint8Array,
  decode: (value: Uint8Array) => Row,
  isPinned: (row: Row) => boolean = () => false,
): Table<Row> {
  return new Table<Row>(source, { ...simpleRowOptions(name, encode, decode), isPinned });
}

export function simpleRowOptions<Row>(
  name: string,
  encode: (row: Row) => Uint8Array,
  decode: (value: Uint8Array) => Row,
): EngineTableOptions<Row> {
  return {
    name,
    decode,
    encode: (key, row, writes) => writes.push({ table: name, key, value: encode(row) }),
    encodeDelete: (key, writes) => writes.push({ table: name, key, value: undefined }),
  };
}

/** Creates a table whose rows are stored in the `meta` table. Its keys need a prefix that no other table uses. */
export function metaTable<Row>(
  source: StoreReader,
  { encode, decode }: RowCodec<Row>,
  isPinned?: (row: Row) => boolean,
): Table<Row> {
  return simpleRowTable(source, "meta", encode, decode, isPinned);
}

/** Yields the rows with `first <= key < to` in key order, and holds only one page in memory. */
export function* scanInPages<Row>(
  table: Table<Row>,
  first: string,
  to: string,
  pageRows: number,
): Generator<readonly [string, Readonly<Row>]> {
  for (let from = first; from < to;) {
    const page = table.scan(from, to, pageRows);
    yield* page;
    from = page.length < pageRows ? to : `${page.at(-1)?.[0]}\u0000`;
  }
}

/** The number of rows that are in memory at a time. A row can have several megabytes. */
const SCAN_ROWS = 32;

/** Iterates over the rows whose keys start with a directory name, such as "streams". */
export function* scanPrefix<Row>(
  table: Table<Row>,
  directory: string,
): Generator<readonly [string, Readonly<Row>]> {
  // "0" is the character after "/".
  yield* scanInPages(table, `${directory}/`, `${directory}0`, SCAN_ROWS);
}
