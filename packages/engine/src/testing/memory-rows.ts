/** An in-memory checkpoint store. The tables read from it, and checkpoints are committed to it. */
import { deriveOutline, type StoredOutline } from "../codec/invocation-outline.ts";
import { compareCodeUnits } from "../tables/key-order.ts";
import type { CheckpointWrite } from "../tables/packed-writes.ts";
import type { StoreReader } from "../tables/table.ts";

export class MemoryRows implements StoreReader {
  readonly #tables = new Map<string, Map<string, Uint8Array>>();

  get(table: string, key: string): Uint8Array | undefined {
    return this.#tables.get(table)?.get(key);
  }

  getOutline(id: string): StoredOutline | undefined {
    return deriveOutline(this.get("invocations", id));
  }

  scan(table: string, from: string, to: string, limit: number): Array<readonly [string, Uint8Array]> {
    return this.keys(table)
      .filter((key) => key >= from && key < to)
      .slice(0, limit)
      .map((key) => [key, this.#tables.get(table)?.get(key) as Uint8Array] as const);
  }

  /** Returns the keys of a table, sorted. */
  keys(table: string): string[] {
    return [...(this.#tables.get(table)?.keys() ?? [])].sort(compareCodeUnits);
  }

  /** Applies the writes of a checkpoint in order. */
  commit(writes: Iterable<CheckpointWrite>): void {
    for (const { table, key, value } of writes) {
      let rows = this.#tables.get(table);
      if (rows === undefined) {
        rows = new Map();
        this.#tables.set(table, rows);
      }
      if (value === undefined) rows.delete(key);
      else rows.set(key, value);
    }
  }
}
