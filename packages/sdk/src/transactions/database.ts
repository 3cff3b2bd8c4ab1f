/**
 * The database interfaces that `transaction` requires. The SDK imports no driver, so it describes each one by the methods
 * that it calls.
 */
import { UsageError } from "../errors.ts";

export const ISOLATION_LEVELS = ["read committed", "repeatable read", "serializable"] as const;

export type IsolationLevel = (typeof ISOLATION_LEVELS)[number];

export interface TransactionMode {
  /** If undefined, the database's default applies. */
  readonly isolationLevel: IsolationLevel | undefined;
  readonly readOnly: boolean;
  /** Aborts when the step times out or is cancelled. The transaction is then not committed, even if the adapter ignores the signal. */
  readonly signal: AbortSignal;
}

/**
 * Connects `transaction` to a query builder or another driver. docs/reference/transactions.md has adapters for Kysely, Drizzle and
 * Prisma.
 */
export interface DatabaseAdapter<Tx> {
  readonly dialect: "postgres" | "mysql" | "sqlite";
  /**
   * Begins a transaction and calls `work`. If `work` resolves, commits the transaction. If `work` rejects, rolls the
   * transaction back and rejects with the same error.
   */
  transaction<Result>(work: (tx: Tx) => Promise<Result>, mode: TransactionMode): Promise<Result>;
  /**
   * Runs a statement without parameters in `tx`, or outside any transaction if `tx` is omitted. Resolves with the rows, as
   * objects.
   */
  query(text: string, tx?: Tx): Promise<readonly unknown[]>;
}

/** Returns the first row of an adapter's `query` result, or undefined if there is none. */
export function firstRow(rows: readonly unknown[]): unknown {
  if (Array.isArray(rows)) return rows[0];
  throw new UsageError("An adapter's `query` must resolve to an array of rows.");
}

/** A `Pool` from `pg`. */
export interface PgPool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  connect(callback: never): void;
}

/** A pool from `mysql2/promise`. */
export interface MysqlPool<Connection> {
  getConnection(): Promise<Connection>;
}

/** A `DatabaseSync` from `node:sqlite`. */
export interface SqliteDatabase {
  readonly isTransaction: boolean;
  exec(text: string): void;
  prepare(text: string): { all(): unknown[] };
}

/** The databases that `transaction` accepts. */
export type Database = DatabaseAdapter<unknown> | PgPool<unknown> | MysqlPool<unknown> | SqliteDatabase;

/** The type of the handle that a transaction function receives for this database. */
export type TransactionOf<Db> =
  Db extends DatabaseAdapter<infer Tx>
    ? Tx
    : Db extends MysqlPool<infer Connection>
      ? Connection
      : Db extends PgPool<infer Client>
        ? Client
        : Db;
