/** Adapters for `pg`, `mysql2` and `node:sqlite`, and the choice among them. */
import { shown, UsageError } from "../errors.ts";
import type { DatabaseAdapter, MysqlPool, PgPool, SqliteDatabase, TransactionMode } from "./database.ts";

const DIALECTS: readonly unknown[] = ["postgres", "mysql", "sqlite"];

/** One for each pool or file, because that of SQLite keeps the order of its transactions. */
const adapters = new WeakMap<object, DatabaseAdapter<unknown>>();

export function adapterOf(db: unknown): DatabaseAdapter<unknown> {
  if (typeof db !== "object" || db === null) throw notADatabase(`was given ${shown(db)}`);
  let adapter = adapters.get(db);
  if (adapter === undefined) adapters.set(db, (adapter = recognize(db)));
  return adapter;
}

function recognize(db: object): DatabaseAdapter<unknown> {
  const has = (...names: readonly string[]): boolean =>
    names.every((name) => typeof Reflect.get(db, name) === "function");
  if (has("transaction", "query") && DIALECTS.includes(Reflect.get(db, "dialect")))
    return db as DatabaseAdapter<unknown>;
  if (has("getConnection", "promise"))
    throw notADatabase("was given a pool with callbacks: pass `pool.promise()`");
  if (has("getConnection")) return mysql(db as MysqlPool<MysqlConnection>);
  if (has("connect") && "totalCount" in db) return postgres(db as PgPool<PgClient>);
  if (has("connect", "query"))
    throw notADatabase("was given one connection, on which the transactions of all invocations would mix");
  if (has("exec", "prepare") && "isTransaction" in db) return sqlite(db as SqliteDatabase);
  throw notADatabase("was given another object. docs/transactions.md shows an adapter for a query builder");
}

function notADatabase(instead: string): UsageError {
  return new UsageError(
    `transaction takes a pool of pg or mysql2/promise, a DatabaseSync of node:sqlite, or an adapter, and ${instead}.`,
  );
}

type Pool<Connection> = {
  take(): Promise<Connection>;
  /** A broken connection is closed, and the database rolls its transaction back. */
  giveBack(connection: Connection, isBroken: boolean): void;
  query(text: string, connection?: Connection): Promise<readonly unknown[]>;
  begin(mode: TransactionMode): readonly string[];
};

function pooled<Connection>(
  dialect: "postgres" | "mysql",
  pool: Pool<Connection>,
): DatabaseAdapter<Connection> {
  return {
    dialect,
    query: (text, tx) => pool.query(text, tx),
    async transaction(work, mode) {
      const connection = await pool.take();
      let isTaken = true;
      const giveBack = (isBroken: boolean): void => {
        if (isTaken) pool.giveBack(connection, isBroken);
        isTaken = false;
      };
      // Closing frees the locks even if `work` hangs, and makes its further statements fail. After a ROLLBACK each would be committed.
      const close = (): void => giveBack(true);
      mode.signal.addEventListener("abort", close);
      try {
        mode.signal.throwIfAborted();
        for (const text of pool.begin(mode)) await pool.query(text, connection);
        const result = await work(connection);
        await pool.query("COMMIT", connection);
        return result;
      } catch (error) {
        if (isTaken) await pool.query("ROLLBACK", connection).catch(close);
        throw error;
      } finally {
        mode.signal.removeEventListener("abort", close);
        giveBack(false);
      }
    },
  };
}

type PgClient = {
  query(text: string): Promise<{ readonly rows: readonly unknown[] }>;
  release(isBroken: boolean): void;
  on(event: "error", listener: () => void): unknown;
  off(event: "error", listener: () => void): unknown;
};

/** Without a listener, the loss of a connection would end the process. */
function leaveToNextStatement(): void {
  // That one rejects.
}

function postgres(pool: PgPool<PgClient>): DatabaseAdapter<PgClient> {
  return pooled<PgClient>("postgres", {
    async take() {
      const client = await pool.connect();
      client.on("error", leaveToNextStatement);
      return client;
    },
    giveBack(client, isBroken) {
      client.release(isBroken);
      if (!isBroken) client.off("error", leaveToNextStatement);
    },
    query: async (text, client = pool as unknown as PgClient) => (await client.query(text)).rows,
    begin: ({ isolationLevel, readOnly }) => [
      `BEGIN${isolationLevel === undefined ? "" : ` ISOLATION LEVEL ${isolationLevel}`}${readOnly ? " READ ONLY" : ""}`,
    ],
  });
}

type MysqlConnection = {
  query(options: object): Promise<readonly [readonly unknown[], unknown]>;
  release(): void;
  destroy(): void;
};

function mysql(pool: MysqlPool<MysqlConnection>): DatabaseAdapter<MysqlConnection> {
  return pooled<MysqlConnection>("mysql", {
    take: () => pool.getConnection(),
    giveBack: (connection, isBroken) => (isBroken ? connection.destroy() : connection.release()),
    query: async (sql, connection = pool as unknown as MysqlConnection) =>
      (await connection.query({ sql, rowsAsArray: false, nestTables: false }))[0],
    begin: ({ isolationLevel, readOnly }) => [
      ...(isolationLevel === undefined ? [] : [`SET TRANSACTION ISOLATION LEVEL ${isolationLevel}`]),
      `START TRANSACTION${readOnly ? " READ ONLY" : ""}`,
    ],
  });
}

/** It is one connection, so transactions and single statements take turns. Every transaction of SQLite is serializable. */
function sqlite(db: SqliteDatabase): DatabaseAdapter<SqliteDatabase> {
  let last: Promise<unknown> = Promise.resolve();
  const inTurn = <Result>(work: () => Result | Promise<Result>): Promise<Result> => {
    const turn = last.then(() => {
      if (db.isTransaction) throw new Error("other code has a transaction open on this connection to SQLite");
      return work();
    });
    last = turn.catch(() => undefined);
    return turn;
  };
  return {
    dialect: "sqlite",
    query: async (text, tx) =>
      tx === undefined ? await inTurn(() => db.prepare(text).all()) : tx.prepare(text).all(),
    transaction: (work, { readOnly, signal }) =>
      inTurn(async () => {
        signal.throwIfAborted();
        db.exec(readOnly ? "BEGIN; PRAGMA query_only = ON" : "BEGIN IMMEDIATE");
        try {
          const result = await work(db);
          db.exec("COMMIT");
          return result;
        } finally {
          if (readOnly) db.exec("PRAGMA query_only = OFF");
          if (db.isTransaction) db.exec("ROLLBACK");
        }
      }),
  };
}
