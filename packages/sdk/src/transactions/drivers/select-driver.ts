/** Chooses the driver for the database that was passed to `transaction`. */
import { formatValue, UsageError } from "../../errors.ts";
import type { DatabaseAdapter, MysqlPool, PgPool, SqliteDatabase } from "../database.ts";
import { customDriver } from "./custom.ts";
import type { Driver } from "./driver.ts";
import { mysqlDriver, type MysqlConnection } from "./mysql.ts";
import { postgresDriver, type PgClient } from "./postgres.ts";
import { sqliteDriver } from "./sqlite.ts";

const DIALECTS: readonly unknown[] = ["postgres", "mysql", "sqlite"];

/** One driver per pool or file, because the SQLite driver queues its transactions. */
const drivers = new WeakMap<object, Driver>();

export function selectDriver(db: unknown): Driver {
  if (typeof db !== "object" || db === null) throw notADatabase(`got ${formatValue(db)}`);
  let driver = drivers.get(db);
  if (driver === undefined) drivers.set(db, (driver = recognize(db)));
  return driver;
}

function recognize(db: object): Driver {
  const has = (...names: readonly string[]): boolean =>
    names.every((name) => typeof Reflect.get(db, name) === "function");
  if (has("transaction", "query") && DIALECTS.includes(Reflect.get(db, "dialect")))
    return customDriver(db as DatabaseAdapter<unknown>);
  if (has("getConnection", "promise"))
    throw notADatabase("got a callback-based pool. Pass `pool.promise()` instead");
  if (has("getConnection")) return mysqlDriver(db as MysqlPool<MysqlConnection>);
  if (has("connect") && "totalCount" in db) return postgresDriver(db as PgPool<PgClient>);
  if (has("connect", "query"))
    throw notADatabase(
      "got a single connection, which cannot keep the transactions of concurrent invocations separate",
    );
  if (has("exec", "prepare") && "isTransaction" in db) return sqliteDriver(db as SqliteDatabase);
  if (has("exec", "prepare", "createSession"))
    throw notADatabase("got a DatabaseSync of an old Node version. Use Node 22.16 or later");
  throw notADatabase("got an unsupported object. See docs/guides/transactions.md for query builder adapters");
}

function notADatabase(instead: string): UsageError {
  return new UsageError(
    `transaction requires a pg or mysql2/promise pool, a node:sqlite DatabaseSync, or an adapter, but ${instead}.`,
  );
}
