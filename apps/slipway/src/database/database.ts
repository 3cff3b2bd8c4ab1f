import { chmodSync } from "node:fs";
import { DatabaseSync, type SQLInputValue } from "node:sqlite";

import {
  CamelCasePlugin,
  Kysely,
  sql,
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

export interface SlipwayDbOptions {
  readonly availability?: DbAvailability;
  readonly migrations?: readonly string[];
}

/** Stores Slipway's domain model: the projects and the state of their deployments. */
export class SlipwayDb implements AsyncDisposable {
  readonly read: DbReader;
  readonly presence: DbAvailability;
  readonly #listeners = new Set<() => void>();
  #migrations: readonly string[] = [];

  private constructor(read: DbReader, availability: DbAvailability) {
    this.read = read;
    this.presence = availability;
  }

  /** Opens the database and applies `migrations`, by default all of them. Fails if a newer Slipway wrote it. */
  static async open(
    dialect: Dialect,
    { availability = new DbAvailability(), migrations = Object.keys(sqlMigrations) }: SlipwayDbOptions = {},
  ): Promise<SlipwayDb> {
    const read: DbReader = new Kysely<SlipwayTables>({ dialect, plugins: [new CamelCasePlugin()] });
    const database = new SlipwayDb(read, availability);
    try {
      await database.migrate(migrations);
      return database;
    } catch (error) {
      await read.destroy();
      throw error;
    }
  }

  /** The names of the applied migrations, oldest first. */
  get migrations(): readonly string[] {
    return this.#migrations;
  }

  /** False while replicas wait for the migration's data format. It can become true at any time, and then stays true. */
  hasMigration(name: string): boolean {
    return this.#migrations.includes(name);
  }

  /** Applies the missing ones of `names`, and never reverts a migration. Other statements wait meanwhile. Calls must not overlap. */
  async migrate(names: readonly string[]): Promise<void> {
    const migrator = (isIncluded: (name: string) => boolean): Migrator => {
      const included = Object.fromEntries(Object.entries(sqlMigrations).filter(([name]) => isIncluded(name)));
      return new Migrator({ db: this.read, provider: { getMigrations: () => Promise.resolve(included) } });
    };
    const known = await migrator(() => true).getMigrations();
    const applied = known.filter(({ executedAt }) => executedAt !== undefined).map(({ name }) => name);
    const { error } = await migrator(
      (name) => applied.includes(name) || names.includes(name),
    ).migrateToLatest();
    if (error !== undefined)
      throw error instanceof Error
        ? error
        : new Error("The database schema migration failed.", { cause: error });
    this.#migrations = await readMigrations(this.read);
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

/** Returns the names of the applied migrations, oldest first. */
export async function readMigrations(reader: DbReader): Promise<readonly string[]> {
  const query = sql<{ name: string }>`select name from kysely_migration order by name`;
  return (await query.execute(reader)).rows.map(({ name }) => name);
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
