/** The encoded rows of a checkpoint, with the changes that its tables hold in memory. */
import type { PackedCheckpointWrites } from "../tables/packed-writes.ts";
import type { StoreReader } from "../tables/table.ts";
import type { Tables } from "../tables/tables.ts";

const SCAN_ROWS = 100;

/** Starts a checkpoint, and returns all of its writes. */
export function checkpointWrites(tables: Tables): PackedCheckpointWrites {
  tables.freeze();
  tables.encodeFrozen(Number.POSITIVE_INFINITY);
  return tables.frozenWrites();
}

export class QuiescedPartitionRows {
  readonly #stored: StoreReader;
  /** By table and key. Undefined marks a deleted row. */
  readonly #changed = new Map<string, Map<string, Uint8Array | undefined>>();

  /** The tables must not change afterward. */
  constructor(stored: StoreReader, tables: Tables) {
    this.#stored = stored;
    for (const { table, key, value } of checkpointWrites(tables)) {
      const rows = this.#changed.get(table) ?? new Map<string, Uint8Array | undefined>();
      // The store also replaces unpaired surrogates.
      this.#changed.set(table, rows.set(key.toWellFormed(), value));
    }
  }

  chunk(key: string): Uint8Array | undefined {
    return this.#changed.get("journal")?.get(key) ?? this.#stored.get("journal", key);
  }

  /** Yields the rows whose keys have a prefix, in no particular order. */
  *all(table: string, prefix = ""): Generator<readonly [key: string, value: Uint8Array], void, void> {
    const changed = this.#changed.get(table);
    // Incrementing the last character gives the first string after all keys with the prefix.
    const to =
      prefix === ""
        ? "\uffff"
        : prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
    for (let from = prefix, isFull = true; isFull;) {
      const rows = this.#stored.scan(table, from, to, SCAN_ROWS);
      yield* rows.filter(([key]) => changed?.has(key) !== true);
      isFull = rows.length === SCAN_ROWS;
      from = `${rows.at(-1)?.[0]}\u0000`;
    }
    for (const [key, value] of changed ?? [])
      if (value !== undefined && key.startsWith(prefix)) yield [key, value];
  }
}
