/**
 * Verifies that a row is absent, and not hidden by a damaged key. A search that a damaged key has misdirected ends next to that
 * key, so it suffices to verify both ends of the gap in which the search ended. Journal chunks need no such check, because
 * their invocation's row lists them.
 */

import type { StatementSync } from "node:sqlite";

import type { ScannableTable } from "./checkpoint-store.ts";
import { decompressBlob } from "./invocation-rows.ts";
import { rowChecksum } from "./row-checksum.ts";
import { storeCorruptError } from "./store-damage.ts";
import { readStoreRowKey, type SqlRow } from "./stored-key.ts";

type Queries = Readonly<Record<"before" | "from" | "after", StatementSync>>;
/** Two adjacent keys. An undefined key is the start or the end of the table. */
type Gap = { readonly low: string | undefined; readonly high: string | undefined };

/** The number of cached gaps per table. Repeated misses fall into a few gaps, such as the prefixes of unused features. */
const GAPS_MAX = 32;
/** The time limit of `keysAfter`, which blocks the engine's thread, in ms. */
const SLICE_MS = 3;

export class MissingRowVerifier {
  readonly #statement: (sql: string) => StatementSync;
  readonly #path: string;
  readonly #queries: Partial<Record<ScannableTable, Queries>> = {};
  readonly #gaps = new Map<ScannableTable, readonly Gap[]>();

  constructor(statement: (sql: string) => StatementSync, path: string) {
    this.#statement = statement;
    this.#path = path;
  }

  /** Throws `StoreCorruptError` if a key next to `key` is damaged. */
  verifyGap(table: ScannableTable, key: string): void {
    const gaps = this.#gaps.get(table) ?? [];
    for (const { low, high } of gaps)
      if ((low === undefined || low < key) && (high === undefined || key < high)) return;
    const [low, high] = (["before", "from"] as const).map((side) => {
      const row = this.#queriesOf(table)[side].get(key);
      return row && this.#verifiedKey(table, row);
    });
    this.#gaps.set(table, [{ low, high }, ...gaps.slice(0, GAPS_MAX - 1)]);
  }

  /** Call this after a commit, which may have inserted rows into the cached gaps. */
  clearCache(): void {
    this.#gaps.clear();
  }

  /** Returns up to `limit` verified keys, in SQLite's order. Only an empty result marks the end of the table. */
  keysAfter(table: ScannableTable, after: string, limit: number): string[] {
    this.verifyGap(table, `${after}\0`);
    const keys: string[] = [];
    const deadline = performance.now() + SLICE_MS;
    for (const row of this.#queriesOf(table).after.iterate(after))
      if (keys.push(this.#verifiedKey(table, row)) >= limit || performance.now() >= deadline) break;
    return keys;
  }

  #queriesOf(table: ScannableTable): Queries {
    return (this.#queries[table] ??= {
      before: this.#statement(selectFrom(table, "<")),
      from: this.#statement(selectFrom(table, ">=")),
      after: this.#statement(selectFrom(table, ">")),
    });
  }

  #verifiedKey(table: ScannableTable, row: SqlRow): string {
    const key = typeof row["key_bytes"] === "string" ? row["key_bytes"] : readStoreRowKey(row);
    if (table === "invocations") {
      if (row["is_intact"] === 1) return key;
      throw storeCorruptError(this.#path, { table, key }, "it does not match its index entry");
    }
    if (row["checksum"] === rowChecksum(table, key, decompressBlob(row["value"]))) return key;
    throw storeCorruptError(this.#path, { table, key }, "it does not match its checksum");
  }
}

/** An invocation's ID is in both the index and the row. Comparing the two is cheaper than computing the checksum. */
function selectFrom(table: ScannableTable, operator: "<" | ">" | ">="): string {
  const [column, evidence] =
    table === "invocations"
      ? ["id", "id IS (SELECT id FROM main.invocations WHERE number = entry.number) AS is_intact"]
      : ["key", "value, checksum"];
  // Allocating a buffer costs more than the rest of the check, so only keys with a NUL character are read as bytes.
  const bytes = `CAST(${column} AS BLOB)`;
  return `SELECT iif(instr(${bytes}, x'00'), ${bytes}, ${column}) AS key_bytes, ${evidence} FROM main.${table} AS entry
    WHERE ${column} ${operator} ? ORDER BY ${column} ${operator === "<" ? "DESC" : "ASC"}`;
}
