import { chmodSync } from "node:fs";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";

import {
  CamelCasePlugin,
  Kysely,
  type DialectAdapter,
  SqliteDialect,
  type Dialect,
  type SqliteDatabase,
  type Transaction,
} from "kysely";
import { Migrator } from "kysely/migration";

import { DbAvailability } from "./availability.ts";
import { sqlMigrations } from "./migrations.ts";
import type { SlipwayTables } from "./tables.ts";

/** The SQLite busy timeout. It is needed because an operator might open the file with another program. */
const BUSY_MS = 10_000;

export type DbTransaction = Transaction<SlipwayTables>;
/** A handle for read-only statements, inside or outside a transaction. */
export type DbReader = Kysely<SlipwayTables>;

/** Stores Slipway's domain model: the projects and the state of their deployments. */
export class SlipwayDb implements AsyncDisposable {
  readonly read: DbReader;
  readonly presence: DbAvailability;
  readonly #listeners = new Set<() => void>();

  private constructor(read: DbReader, availability: DbAvailability) {
    this.read = read;
    this.presence = availability;
  }

  /** Opens the database and brings its schema up to date. Fails if a newer Slipway wrote it. */
  static async open(dialect: Dialect, availability = new DbAvailability()): Promise<SlipwayDb> {
    const read: DbReader = new Kysely<SlipwayTables>({ dialect, plugins: [new CamelCasePlugin()] });
    const provider = { getMigrations: () => Promise.resolve({ ...sqlMigrations }) };
    const { error } = await new Migrator({ db: read, provider }).migrateToLatest();
    if (error === undefined) return new SlipwayDb(read, availability);
    await read.destroy();
    throw error instanceof Error
      ? error
      : new Error("The database schema migration failed.", { cause: error });
  }

  /**
   * Runs `work` in a transaction. Transactions run serially. A workflow step may retry a transaction that has already
   * committed, so every transaction must first check whether its change was already made.
   */
  async change<Result>(work: (change: DbTransaction) => Promise<Result>): Promise<Result> {
    const result = await this.read.transaction().execute(work);
    for (const listener of this.#listeners) listener();
    return result;
  }

  /** Calls `listener` after every transaction. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    await this.read.destroy();
    this.presence.found();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

/** Opens a SQLite database in a file, or in memory for ":memory:". Commits are synced to disk. */
export function openSqliteDialect(path: string): Dialect {
  const file = new DatabaseSync(path, { timeout: BUSY_MS });
  if (path !== ":memory:") chmodSync(path, 0o600);
  file.exec("PRAGMA fullfsync = ON"); // On macOS, a plain fsync leaves the data in the drive's cache.
  file.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON;");
  return new AtomicMigrations({ database: adaptForKysely(file) });
}

/**
 * Runs each migration in a transaction, which Kysely does not do for SQLite by default. Without a transaction, a crash could
 * leave a migration half applied, and the next start would fail because some tables already exist.
 */
class AtomicMigrations extends SqliteDialect {
  override createAdapter(): DialectAdapter {
    const adapter = super.createAdapter();
    Object.defineProperty(adapter, "supportsTransactionalDdl", { value: true });
    return adapter;
  }
}

function adaptForKysely(file: DatabaseSync): SqliteDatabase {
  return {
    close: () => file.close(),
    prepare: (text) => {
      const statement = file.prepare(text);
      const values = (parameters: readonly unknown[]): SQLInputValue[] => parameters as SQLInputValue[];
      return {
        reader: statement.columns().length > 0,
        all: (parameters) => statement.all(...values(parameters)),
        run: (parameters) => statement.run(...values(parameters)),
        iterate: (parameters) => statement.iterate(...values(parameters)),
      };
    },
  };
}
