/** What `transaction` needs of a database. The SDK imports no driver, so it describes each by the methods that it calls. */
import { UsageError } from "../errors.ts";

export const ISOLATION_LEVELS = ["read committed", "repeatable read", "serializable"] as const;

export type IsolationLevel = (typeof ISOLATION_LEVELS)[number];

/** How a transaction begins. */
export interface TransactionMode {
  /** Undefined: the default of the database. */
  readonly isolationLevel: IsolationLevel | undefined;
  readonly readOnly: boolean;
  /** Aborts when the step times out or is cancelled. The transaction is then not committed, even if the adapter ignores the signal. */
  readonly signal: AbortSignal;
}

/** Makes `transaction` work with a query builder or another driver. docs/transactions.md has adapters for Kysely, Drizzle and Prisma. */
export interface DatabaseAdapter<Tx> {
  readonly dialect: "postgres" | "mysql" | "sqlite";
  /** Begins, and calls `work`. Commits if that resolves; rolls back and rejects with its error if it rejects. */
  transaction<Result>(work: (tx: Tx) => Promise<Result>, mode: TransactionMode): Promise<Result>;
  /** Runs a statement without parameters in `tx`, or else outside of any transaction. Resolves with its rows, as objects. */
  query(text: string, tx?: Tx): Promise<readonly unknown[]>;
}

/** The first row of what an adapter's `query` resolved with, or undefined if there is none. */
export function firstRow(rows: readonly unknown[]): unknown {
  if (Array.isArray(rows)) return rows[0];
  throw new UsageError("The `query` of an adapter has to resolve with a list of rows.");
}

/** A `Pool` of `pg`. */
export interface PgPool<Client> {
  readonly totalCount: number;
  connect(): Promise<Client>;
  connect(callback: never): void;
}

/** A pool of `mysql2/promise`. */
export interface MysqlPool<Connection> {
  getConnection(): Promise<Connection>;
}

/** A `DatabaseSync` of `node:sqlite`. */
export interface SqliteDatabase {
  readonly isTransaction: boolean;
  exec(text: string): void;
  prepare(text: string): { all(): unknown[] };
}

/** What `transaction` takes as its database. */
export type Database = DatabaseAdapter<unknown> | PgPool<unknown> | MysqlPool<unknown> | SqliteDatabase;

/** What the function of a transaction on this database gets. */
export type TransactionOf<Db> =
  Db extends DatabaseAdapter<infer Tx>
    ? Tx
    : Db extends MysqlPool<infer Connection>
      ? Connection
      : Db extends PgPool<infer Client>
        ? Client
        : Db;
