/** Reads rows of a store over an existing connection, and verifies their checksums. */

import type { DatabaseSync, StatementSync } from "node:sqlite";

import type { StoreReader } from "@holdfast/engine";

import { KEY_VALUE_TABLES, type KeyValueTable } from "./checkpoint-store.ts";
import { decompressBlob, readStoreSearchColumns, SELECT_INVOCATIONS } from "./invocation-rows.ts";
import { parseJournalChunkKey, journalChunkKeySql } from "./journal-chunk-key.ts";
import { journalChunkChecksum, invocationChecksum, rowChecksum } from "./row-checksum.ts";
import { storeCorruptError } from "./store-damage.ts";
import { statementCache } from "./store-file.ts";
import { readStoreRowKey, keyAsBlobSql, type SqlRow } from "./stored-key.ts";
import { scanKeysInUtf16Order } from "./utf16-key-scan.ts";

export class StoreRowReader implements StoreReader {
  readonly #path: string;
  readonly #statement: (sql: string) => StatementSync;
  readonly #selectInvocations: string;
  readonly #byNumber: StatementSync;
  readonly #byId: StatementSync;
  readonly #chunk: StatementSync;
  readonly #byKey = new Map<string, StatementSync>();

  /** `selectInvocations` must match the store's format. */
  constructor(database: DatabaseSync, path: string, selectInvocations = SELECT_INVOCATIONS) {
    this.#statement = statementCache(database);
    this.#path = path;
    this.#selectInvocations = selectInvocations;
    this.#byNumber = database.prepare(`${selectInvocations} WHERE i.number = ?`);
    this.#byId = database.prepare(`${selectInvocations} WHERE i.id = ?`);
    this.#chunk = database.prepare(
      `SELECT value, checksum FROM main.journal
       WHERE place = (SELECT ${journalChunkKeySql("number", "?")} FROM main.invocations WHERE id = ?)`,
    );
    for (const table of KEY_VALUE_TABLES)
      this.#byKey.set(table, database.prepare(`SELECT value, checksum FROM main.${table} WHERE key = ?`));
  }

  get(table: string, key: string): Uint8Array | undefined {
    if (table === "invocations") return this.#invocation(this.#byId.get(key));
    if (table === "journal") return this.#journalChunk(key);
    const row = this.#byKey.get(table)?.get(key);
    return row === undefined ? undefined : this.#checked(table as KeyValueTable, key, row);
  }

  invocationByNumber(number: number): Uint8Array | undefined {
    return this.#invocation(this.#byNumber.get(number));
  }

  scan(
    table: string,
    from: string,
    to: string,
    limit: number,
  ): Array<readonly [key: string, value: Uint8Array]> {
    if (table === "invocations") {
      const sql = `${this.#selectInvocations} WHERE i.id >= ? AND i.id < ? ORDER BY i.id LIMIT ?`;
      const rows = this.#statement(sql).all(from, to, Math.max(0, limit));
      return rows.map((row) => [String(row["id"]), this.#checkedInvocation(row)]);
    }
    const known = KEY_VALUE_TABLES.find((name) => name === table);
    if (known === undefined) throw new Error(`Cannot scan the table ${table} of a store`);
    return scanKeysInUtf16Order((...range) => this.#range(known, ...range), from, to, limit);
  }

  *#range(
    table: KeyValueTable,
    from: Uint8Array,
    to: Uint8Array,
    order: "ASC" | "DESC",
  ): Generator<readonly [string, Uint8Array]> {
    const sql = `SELECT ${keyAsBlobSql()}, value, checksum FROM main.${table}
      WHERE key >= CAST(? AS TEXT) AND key < CAST(? AS TEXT) ORDER BY key ${order}`;
    // node:sqlite can bind an empty buffer as NULL.
    for (const row of this.#statement(sql).iterate(from.length === 0 ? "" : from, to)) {
      const key = readStoreRowKey(row);
      yield [key, this.#checked(table, key, row)];
    }
  }

  #invocation(row: SqlRow | undefined): Uint8Array | undefined {
    return row === undefined ? undefined : this.#checkedInvocation(row);
  }

  #checkedInvocation(row: SqlRow): Uint8Array {
    const id = String(row["id"]);
    const value = decompressBlob(row["value"]);
    if (row["checksum"] === invocationChecksum(id, readStoreSearchColumns(row), value)) return value;
    throw this.#damage("invocations", id);
  }

  #journalChunk(key: string): Uint8Array | undefined {
    const { id, first } = parseJournalChunkKey(key);
    const row = this.#chunk.get(first, id);
    if (row === undefined) return undefined;
    const value = decompressBlob(row["value"]);
    if (row["checksum"] === journalChunkChecksum(id, first, value)) return value;
    throw this.#damage("journal", key);
  }

  #checked(table: KeyValueTable, key: string, row: SqlRow): Uint8Array {
    const value = decompressBlob(row["value"]);
    if (row["checksum"] === rowChecksum(table, key, value)) return value;
    throw this.#damage(table, key);
  }

  #damage(table: string, key: string): Error {
    return storeCorruptError(this.#path, { table, key }, "it does not match its checksum");
  }
}
