/**
 * Checks a whole store for damage. Row checksums cannot detect a row that is missing because a page or index no longer leads
 * to it. SQLite's integrity check can, because it follows every page and every index.
 */

import { DatabaseSync } from "node:sqlite";

import { errorMessage } from "../error-message.ts";
import { KEY_VALUE_TABLES } from "./checkpoint-store.ts";
import { decompressBlob, readStoreSearchColumns } from "./invocation-rows.ts";
import { JOURNAL_INDEX_BITS } from "./journal-chunk-key.ts";
import { journalChunkChecksum, invocationChecksum, rowChecksum } from "./row-checksum.ts";
import type { StoreFormat } from "./store-format.ts";
import { readStoreRowKey, keyAsBlobSql, type SqlRow } from "./stored-key.ts";

export type StoreDamage = { readonly table: string; readonly key?: string; readonly what: string };

export const CHECKSUM_MISMATCH_MESSAGE = "it does not match its checksum";
const SELECT_SCHEMA = "SELECT type, name, tbl_name, sql FROM sqlite_schema ORDER BY type, name";
/** Selects all journal chunks, with the ids of their invocations. The storage key is text, because it can exceed 2^53. */
export const SELECT_JOURNAL_CHUNKS = `
  SELECT CAST(place AS TEXT) AS storage_key, id, place & ${2 ** JOURNAL_INDEX_BITS - 1} AS first, journal.value, journal.checksum
  FROM journal LEFT JOIN invocations ON number = place >> ${JOURNAL_INDEX_BITS}`;
export const SELECT_SORTED_JOURNAL_CHUNKS = `${SELECT_JOURNAL_CHUNKS} ORDER BY place`;

/** Yields all damage in the store. Stops early if SQLite cannot read any further. */
export function* findStoreDamage(
  database: DatabaseSync,
  format: StoreFormat,
): Generator<StoreDamage, void, undefined> {
  try {
    // If the schema is damaged, the other checks are meaningless.
    const schema = findSchemaDamage(database, format);
    if (schema !== undefined) {
      yield schema;
      return;
    }
    yield* findPageDamage(database, "integrity_check");
    yield* changedRows(database, format);
  } catch (error) {
    yield { table: "(pages)", what: errorMessage(error) };
  }
}

export function findSchemaDamage(database: DatabaseSync, format: StoreFormat): StoreDamage | undefined {
  const blank = new DatabaseSync(":memory:");
  try {
    blank.exec(format.schema);
    if (readSchema(database) === readSchema(blank)) return undefined;
    return { table: "sqlite_schema", what: `it does not match the schema of format ${format.version}` };
  } finally {
    blank.close();
  }
}

/** Runs one of SQLite's own checks. `quick_check` does not compare indexes with their tables. */
export function* findPageDamage(
  database: DatabaseSync,
  check: "integrity_check" | "quick_check",
): Generator<StoreDamage, void, undefined> {
  for (const row of database.prepare(`PRAGMA ${check}(20)`).all()) {
    const what = String(Object.values(row)[0]);
    if (what !== "ok") yield { table: "(pages)", what };
  }
}

function readSchema(database: DatabaseSync): string {
  const rows = database.prepare(SELECT_SCHEMA).all();
  return JSON.stringify(rows.map((row) => Object.values(row)));
}

function* changedRows(
  database: DatabaseSync,
  { selectInvocations, selectState, summaryOf }: StoreFormat,
): Generator<StoreDamage, void, undefined> {
  if (summaryOf(database.prepare(selectState).all()) === undefined)
    yield { table: "store", what: CHECKSUM_MISMATCH_MESSAGE };
  for (const row of database.prepare(selectInvocations).iterate()) {
    if (!isInvocationIntact(row))
      yield { table: "invocations", key: String(row["id"]), what: CHECKSUM_MISMATCH_MESSAGE };
  }
  for (const row of database.prepare(SELECT_SORTED_JOURNAL_CHUNKS).iterate()) {
    const what = findJournalChunkDamage(row);
    if (what !== undefined) yield { table: "journal", key: journalChunkLabel(row), what };
  }
  for (const table of KEY_VALUE_TABLES) {
    for (const row of database.prepare(`SELECT ${keyAsBlobSql()}, value, checksum FROM ${table}`).iterate()) {
      if (!isRowIntact(table, row))
        yield { table, key: readStoreRowKey(row), what: CHECKSUM_MISMATCH_MESSAGE };
    }
  }
}

export function isInvocationIntact(row: SqlRow): boolean {
  return (
    row["checksum"] ===
    invocationChecksum(String(row["id"]), readStoreSearchColumns(row), decompressBlob(row["value"]))
  );
}

/** Describes the damage in a row of `SELECT_SORTED_JOURNAL_CHUNKS`, or returns undefined if the row is intact. */
export function findJournalChunkDamage(row: SqlRow): string | undefined {
  const id = String(row["id"]);
  if (row["id"] === null) return "it does not belong to any invocation";
  const checksum = journalChunkChecksum(id, Number(row["first"]), decompressBlob(row["value"]));
  return row["checksum"] === checksum ? undefined : CHECKSUM_MISMATCH_MESSAGE;
}

export function journalChunkLabel(row: SqlRow): string {
  return `${String(row["id"])}/${Number(row["first"])}`;
}

export function isRowIntact(table: (typeof KEY_VALUE_TABLES)[number], row: SqlRow): boolean {
  return row["checksum"] === rowChecksum(table, readStoreRowKey(row), decompressBlob(row["value"]));
}
