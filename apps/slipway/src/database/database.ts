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

import { migrations } from "./migrations.ts";
import { Presence } from "./presence.ts";
import type { Tables } from "./tables.ts";

/** Somebody may look at the file with another program. */
const BUSY_MS = 10_000;

/** Statements that take effect together, or not at all. */
export type Change = Transaction<Tables>;
/** For statements that only read: inside of a change or beside it. */
export type Reader = Kysely<Tables>;

/** Slipway's domain model: which projects there are, and what has become of their deployments. */
export class Database implements AsyncDisposable {
  readonly read: Reader;
  readonly presence: Presence;
  readonly #listeners = new Set<() => void>();

  private constructor(read: Reader, presence: Presence) {
    this.read = read;
    this.presence = presence;
  }

  /** Opens the database and brings its schema up to date. Fails if a newer Slipway wrote it. */
  static async open(dialect: Dialect, presence = new Presence()): Promise<Database> {
    const read: Reader = new Kysely<Tables>({ dialect, plugins: [new CamelCasePlugin()] });
    const provider = { getMigrations: () => Promise.resolve({ ...migrations }) };
    const { error } = await new Migrator({ db: read, provider }).migrateToLatest();
    if (error === undefined) return new Database(read, presence);
    await read.destroy();
    throw error instanceof Error
      ? error
      : new Error("The database's schema could not be brought up to date.", { cause: error });
  }

  /**
   * Commits what `work` does, or nothing of it. Changes run one after another. A step of a workflow may repeat a change whose commit
   * it has not heard of, so every change looks first whether it has been made.
   */
  async change<Result>(work: (change: Change) => Promise<Result>): Promise<Result> {
    const result = await this.read.transaction().execute(work);
    for (const listener of this.#listeners) listener();
    return result;
  }

  /** Calls `listener` after every change. Returns a function that ends it. */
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

/** A database in a file, or in memory for ":memory:". What is committed is on the disk. */
export function sqliteDialect(path: string): Dialect {
  const file = new DatabaseSync(path, { timeout: BUSY_MS });
  if (path !== ":memory:") chmodSync(path, 0o600);
  file.exec("PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA foreign_keys = ON;");
  return new WholeMigrations({ database: forKysely(file) });
}

/**
 * Commits each migration as a whole. Kysely does not do that with SQLite by itself, and a crash in the middle of one would leave tables
 * that the next start cannot create again.
 */
class WholeMigrations extends SqliteDialect {
  override createAdapter(): DialectAdapter {
    const adapter = super.createAdapter();
    Object.defineProperty(adapter, "supportsTransactionalDdl", { value: true });
    return adapter;
  }
}

/** Node's SQLite in the form that Kysely expects. */
function forKysely(file: DatabaseSync): SqliteDatabase {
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
