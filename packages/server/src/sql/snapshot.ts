/**
 * The data that one query sees: the store as of one commit, with the documented views on top of its tables. Each snapshot
 * has its own read-only connection.
 *
 * A view computes its columns when a row is read. SQLite answers as much as it can from the store's tables and indexes, and
 * calls the functions defined here for values inside the encoded rows. A query therefore pays only for what it reads and
 * needs no preparation.
 */

import { DatabaseSync, type StatementSync } from "node:sqlite";

import { decodeInvocation, Tables, type Invocation } from "@holdfast/engine";
import { StoreRowReader } from "@holdfast/storage/store-rows";

import { decodeCallerId } from "./caller-id-column.ts";
import { SqlJournalCache, type LazyJournal } from "./journal-reader.ts";
import { QueryAuthorizer } from "./query-authorizer.ts";
import { defineSqlFunctions } from "./sql-functions.ts";
import { toSqlCell, type SqlCell } from "./sqlite-cell.ts";
import { SQL_LENGTH_MAX } from "./statement.ts";
import { defineTimeFunctions } from "./time-comparisons.ts";
import {
  CALLER_ID_COLUMN,
  viewCopySelectList,
  createViews,
  internalViewPrefix,
  type QueryFilterUsage,
  viewSqlFunctionName,
} from "./view-sql.ts";
import type { SnapshotRows } from "./view.ts";
import { integerSequenceJsonArray } from "./views/journal-views.ts";
import { isExclusiveCall } from "./views/lock-views.ts";
import { objectKeyPart, listEntityNamesAsJson } from "./views/object-views.ts";
import { findMatchingParts, retainedPartsOf, STORED_ROWS } from "./views/retained-data-view.ts";
import { sqlViews } from "./views/views.ts";

/** The number of decoded rows to cache. Without the cache, each column would decode its row again. */
const INVOCATIONS_KEPT = 256;
const INVOCATION_BYTES_KEPT = 8 * 1024 * 1024;

/** How long to wait for a lock. A WAL checkpoint can briefly lock out a connection that is being opened. */
const BUSY_TIMEOUT_MS = 5_000;

const STATEMENT_LIMITS = {
  // The limit in bytes. It needs headroom, because `SQL_LENGTH_MAX` counts characters and translation makes the
  // statement longer.
  sqlLength: 8 * SQL_LENGTH_MAX,
  column: 500,
  exprDepth: 200,
  compoundSelect: 100,
  functionArg: 64,
  attach: 0,
  likePatternLength: 1_000,
  variableNumber: 1_000,
  triggerDepth: 1,
};

export type SqlSnapshotOptions = {
  /** The maximum size of a string or blob, whether stored or computed. */
  readonly valueBytesMax: number;
  readonly searched: QueryFilterUsage;
  readonly hidesPayloads: boolean;
  /** The time for `now()` and `ago()`. Defaults to the current time. */
  readonly now?: number | undefined;
};

export class SqlSnapshot implements SnapshotRows {
  readonly tables: Tables;
  readonly hidesPayloads: boolean;
  readonly #database: DatabaseSync;
  readonly store: Pick<StoreRowReader, "get" | "scan" | "invocationByNumber">;
  readonly #invocations = new Map<number, Invocation>();
  readonly #journals: SqlJournalCache;
  readonly #authorizer: QueryAuthorizer;
  readonly #prefix = internalViewPrefix();
  #invocationBytes = 0;

  static open(path: string, options: SqlSnapshotOptions): SqlSnapshot {
    const limits = { ...STATEMENT_LIMITS, length: options.valueBytesMax };
    const database = new DatabaseSync(path, { readOnly: true, timeout: BUSY_TIMEOUT_MS, limits });
    try {
      return new SqlSnapshot(database, path, options);
    } catch (error) {
      database.close();
      throw error;
    }
  }

  private constructor(database: DatabaseSync, path: string, options: SqlSnapshotOptions) {
    this.#database = database;
    this.hidesPayloads = options.hidesPayloads;
    // Keep temporary data in memory, where the process's limit applies. The disk is reserved for the engine.
    database.exec("PRAGMA temp_store = MEMORY; PRAGMA cache_size = -16000");
    const prefix = this.#prefix;
    const authorizer = new QueryAuthorizer(database, prefix);
    this.#authorizer = authorizer;
    defineSqlFunctions(database, options.now);
    defineTimeFunctions(database);
    this.#defineViewFunctions();
    if (options.searched.byText !== undefined) this.#defineSearchFunction(options.searched.byText);
    const rows = authorizer.trusted(() => {
      // From its first read on, the transaction sees one consistent snapshot.
      database.exec("BEGIN");
      createViews(database, prefix, options);
      return new StoreRowReader(database, path);
    });
    this.store = {
      get: (...args) => authorizer.trusted(() => rows.get(...args)),
      scan: (...args) => authorizer.trusted(() => rows.scan(...args)),
      invocationByNumber: (number) => authorizer.trusted(() => rows.invocationByNumber(number)),
    };
    this.tables = new Tables(this.store);
    this.#journals = new SqlJournalCache(this.tables);
  }

  prepare(sql: string): StatementSync {
    return this.#authorizer.prepare(sql);
  }

  /**
   * Replaces a view with an empty table that has some of its columns, and returns a function that adds rows. Without
   * `columns`, it only removes the view.
   */
  replaceView(name: string, columns: readonly string[] | undefined) {
    const database = this.#database;
    const authorizer = this.#authorizer;
    authorizer.trusted(() => database.exec(`DROP VIEW temp."${name}"`));
    if (columns === undefined) return undefined;
    const [view, table] = [`${this.#prefix}${name}`, `${this.#prefix}all_${name}`];
    const list = columns.length === 0 ? [`NULL AS "${table}"`] : columns.map((column) => `"${column}"`);
    const insert = authorizer.trusted(() => {
      // Derive the table from the view, so that its columns convert values in the same way in comparisons.
      database.exec(`CREATE TEMP TABLE "${table}" AS SELECT ${list.join(", ")} FROM "${view}" LIMIT 0;
        DROP VIEW temp."${view}";
        CREATE TEMP VIEW "${view}" AS SELECT ${viewCopySelectList(name, columns)} FROM "${table}";
        CREATE TEMP VIEW "${name}" AS SELECT * FROM "${view}"`);
      for (const column of columns.filter((each) => each === "id" || each === CALLER_ID_COLUMN))
        database.exec(`CREATE INDEX temp."${table}_${column}" ON "${table}" (${column})`);
      return database.prepare(`INSERT INTO "${table}" VALUES (${list.map(() => "?").join(", ")})`);
    });
    return (rows: ReadonlyArray<readonly SqlCell[]>): void =>
      authorizer.trusted(() => {
        for (const row of rows) insert.run(...row);
      });
  }

  invocation(number: number): Invocation {
    const known = this.#invocations.get(number);
    if (known !== undefined) return known;
    const value = this.store.invocationByNumber(number);
    if (value === undefined) throw new Error(`The store has no invocation number ${number}`);
    const row = decodeInvocation(value);
    if (this.#invocations.size >= INVOCATIONS_KEPT || this.#invocationBytes >= INVOCATION_BYTES_KEPT) {
      this.#invocations.clear();
      this.#invocationBytes = 0;
    }
    this.#invocationBytes += value.length;
    this.#invocations.set(number, row);
    return row;
  }

  journal(number: number): LazyJournal {
    return this.#journals.read(this.invocation(number));
  }

  close(): void {
    this.#database.close();
  }

  #defineSearchFunction(text: string): void {
    let matches: string | undefined;
    const search = () => findMatchingParts(this, this.#database.prepare(STORED_ROWS).iterate(), text);
    this.#database.function("holdfast_matches", () => (matches ??= this.#authorizer.trusted(search)));
  }

  #defineViewFunctions(): void {
    for (const view of sqlViews) {
      this.#database.function(
        viewSqlFunctionName(view),
        { varargs: true, deterministic: true },
        (index, ...row) => toSqlCell(view.read(this, Number(index), row.map(argumentOf))),
      );
    }
    // These functions return lists that `json_each` expands into rows.
    const number = (input: unknown): Invocation => this.invocation(Number(input));
    this.#database.function("holdfast_entries", (input) =>
      integerSequenceJsonArray(number(input).journalLength),
    );
    this.#database.function("holdfast_events", (input) =>
      integerSequenceJsonArray(number(input).events.length),
    );
    this.#database.function("holdfast_parts", (table, key) =>
      integerSequenceJsonArray(retainedPartsOf(this, String(table), String(argumentOf(key))).length),
    );
    this.#database.function("holdfast_address", { deterministic: true }, (part, rowKey) =>
      toSqlCell(objectKeyPart(String(part), String(argumentOf(rowKey)))),
    );
    this.#database.function("holdfast_caller", (value) => decodeCallerId(value));
    this.#database.function("holdfast_is_exclusive", (input) => toSqlCell(isExclusiveCall(number(input))));
    this.#database.function("holdfast_has_begun", (input) => toSqlCell(number(input).attempt > 0));
    this.#database.function("holdfast_names", { varargs: true }, (what, key) =>
      listEntityNamesAsJson(this, String(what), String(argumentOf(key))),
    );
  }
}

/** Views pass keys as blobs, because `node:sqlite` in Node 24.15 truncates a string at its first NUL character. */
function argumentOf(value: unknown): string | number {
  return value instanceof Uint8Array ? Buffer.from(value).toString() : (value as string | number);
}
