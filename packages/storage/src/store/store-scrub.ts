/**
 * Checks a store that is in use, in short slices. SQLite's integrity check cannot be interrupted, and its snapshot would block
 * backups and make the write-ahead log grow for minutes.
 *
 * A scan follows page pointers, and a lookup compares keys. A hidden row is therefore found by scanning each table and looking up
 * every row, also in each index. `checkSqlitePages` finds the rows that a scan misses.
 */

import type { DatabaseSync } from "node:sqlite";

import { KEY_VALUE_TABLES } from "./checkpoint-store.ts";
import { SELECT_INVOCATIONS } from "./invocation-rows.ts";
import { checkSqlitePages } from "./sqlite-page-check.ts";
import { readPragma } from "./store-connection.ts";
import { toCorruptError, storeCorruptError } from "./store-damage.ts";
import {
  CHECKSUM_MISMATCH_MESSAGE,
  findJournalChunkDamage,
  isInvocationIntact,
  isRowIntact,
  findPageDamage,
  SELECT_JOURNAL_CHUNKS,
} from "./store-verification.ts";
import { keyAsBlobSql, type SqlRow } from "./stored-key.ts";

/** The number of consecutive slices in which pages must look damaged before SQLite checks the file. */
const SUSPECT_SLICES = 5;

type Key = bigint | Uint8Array;

type TableCheck = {
  readonly table: string;
  /** The primary key. "key" is text, and the others are integers. */
  readonly column: "key" | "number" | "place";
  readonly lookup: string;
  readonly isIntact: (row: SqlRow) => boolean;
};

/** Returns the SQL condition that an index leads to the invocation `i`. */
function isIndexed(index: string, columns: readonly string[], partial?: string): string {
  const equal = [...columns, "number"].map((column) => `x.${column} IS i.${column}`).join(" AND ");
  const select = `SELECT 1 FROM invocations AS x INDEXED BY invocations_by_${index} WHERE ${equal}`;
  return partial === undefined
    ? `EXISTS (${select})`
    : `(NOT (i.${partial}) OR EXISTS (${select} AND x.${partial}))`;
}

const IN_ALL_INDEXES = [
  isIndexed("id", ["id"]),
  isIndexed("time", ["group_id", "created_at", "duration"]),
  isIndexed("duration", ["group_id", "duration", "created_at"], "duration IS NOT NULL"),
  isIndexed("key", ["key", "group_id", "created_at"], "key <> ''"),
  isIndexed("expiry", ["expires_at"], "expires_at IS NOT NULL"),
].join(" AND ");

const TABLE_CHECKS: readonly TableCheck[] = [
  ...KEY_VALUE_TABLES.map((table): TableCheck => ({
    table,
    column: "key",
    lookup: `SELECT ${keyAsBlobSql()}, value, checksum FROM ${table} WHERE key = CAST(? AS TEXT)`,
    isIntact: (row) => isRowIntact(table, row),
  })),
  {
    table: "invocations",
    column: "number",
    lookup: `${SELECT_INVOCATIONS} WHERE i.number = ? AND ${IN_ALL_INDEXES}`,
    isIntact: isInvocationIntact,
  },
  {
    table: "journal",
    column: "place",
    lookup: `${SELECT_JOURNAL_CHUNKS} WHERE place = ?`,
    isIntact: (row) => findJournalChunkDamage(row) === undefined,
  },
];

export type ScrubOptions = {
  readonly database: DatabaseSync;
  readonly path: string;
  /** A descriptor of the store's file. The caller keeps it open, because closing it would release SQLite's locks. */
  readonly file: number;
  readonly sliceMs: number;
};

/** Checks the whole store, and yields after each slice. No snapshot is held between slices. Throws `StoreCorruptError`. */
export function* scrubStore(options: ScrubOptions): Generator<void, void, undefined> {
  let table = "(pages)";
  try {
    yield* scrubPages(options);
    for (const check of TABLE_CHECKS) {
      ({ table } = check);
      yield* scrubTable(options, check);
      yield;
    }
  } catch (error) {
    throw toCorruptError(error, options.path, { table });
  }
}

function* scrubPages({ database, path, file }: ScrubOptions): Generator<void, void, undefined> {
  const pageBytes = Number(readPragma(database, "page_size"));
  for (let group = 0, suspect = 0; suspect < SUSPECT_SLICES;) {
    const outcome = checkSqlitePages(file, pageBytes, group);
    if (outcome === "end") return;
    suspect = outcome === "suspect" ? suspect + 1 : 0;
    if (outcome === "intact") group += 1;
    yield;
  }
  // Only SQLite can decide, because the write-ahead log may have a newer version of the page.
  const [found] = findPageDamage(database, "quick_check");
  if (found !== undefined) throw storeCorruptError(path, found, found.what);
}

/** Leaves appended rows to the next scrub, because a busy server appends them faster than they are checked. */
function* scrubTable(options: ScrubOptions, check: TableCheck): Generator<void, void, undefined> {
  const select = options.database.prepare(`${selectKeys(check)} ORDER BY ${check.column} DESC LIMIT 1`);
  select.setReadBigInts(true);
  const lastKey = () => select.get()?.["scanned"] as Key | undefined;
  const end = lastKey();
  for (let key = scrubRows(options, check); key !== undefined; key = scrubRows(options, check, key)) {
    // Damage can make `end` too small. The table then does not appear to have grown, and the scan continues.
    if (end !== undefined && isAscending(end, key) && isAscending(key, lastKey() ?? key)) return;
    yield;
  }
}

function selectKeys({ table, column }: TableCheck): string {
  return `SELECT ${column === "key" ? "CAST(key AS BLOB)" : column} AS scanned FROM ${table}`;
}

/** Checks one slice of rows. Returns the last key, or undefined at the end of the table. */
function scrubRows(
  { database, path, sliceMs }: ScrubOptions,
  check: TableCheck,
  after?: Key,
): Key | undefined {
  const { table, column } = check;
  const bound = column === "key" ? "CAST(? AS TEXT)" : "?";
  const where = after === undefined ? "" : `WHERE ${column} > ${bound}`;
  const scan = database.prepare(`${selectKeys(check)} ${where} ORDER BY ${column}`);
  scan.setReadBigInts(true);
  const lookup = database.prepare(check.lookup);
  const deadline = performance.now() + sliceMs;
  let previous = after;
  // The open scan holds the snapshot that the lookups read.
  for (const { scanned } of scan.iterate(...(after === undefined ? [] : [after]))) {
    const key = scanned as Key;
    // node:sqlite can bind an empty blob as NULL.
    const row = lookup.get(key instanceof Uint8Array && key.length === 0 ? "" : key);
    if (row === undefined)
      throw storeCorruptError(path, { table }, "a scan returns a row, but a lookup does not");
    if (!check.isIntact(row))
      throw storeCorruptError(path, { table, key: formatKey(key) }, CHECKSUM_MISMATCH_MESSAGE);
    if (previous !== undefined && !isAscending(previous, key))
      throw storeCorruptError(path, { table }, "its rows are out of order");
    if (performance.now() >= deadline && formatKey(key) !== "") return key;
    previous = key;
  }
  return undefined;
}

function isAscending(a: Key, b: Key): boolean {
  return typeof a === "bigint" || typeof b === "bigint" ? a < b : Buffer.compare(a, b) < 0;
}

function formatKey(key: Key): string {
  return typeof key === "bigint" ? String(key) : Buffer.from(key).toString();
}
