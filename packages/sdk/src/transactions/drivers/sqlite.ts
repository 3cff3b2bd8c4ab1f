/** The driver for a `node:sqlite` `DatabaseSync`. */
import type { SqliteDatabase } from "../database.ts";
import { awaitExclusiveMacrotask } from "../event-loop.ts";
import type { SqlTxGuard, StatementOutcome } from "../statement-guard.ts";
import { guardedDbHandle, callMethodOf, type TxDriver, type AnyFunction } from "./driver.ts";

/** The methods of a prepared statement, and of a tag store, that execute SQL. */
const EXECUTING = ["run", "get", "all", "iterate"];

/** There is only one connection, so transactions and single statements are queued. Every SQLite transaction is serializable. */
export function sqliteDriver(db: SqliteDatabase): TxDriver<SqliteDatabase> {
  let last: Promise<unknown> = Promise.resolve();
  const queued = <Result>(work: () => Result | Promise<Result>, before = last): Promise<Result> => {
    const done = before.then(() => {
      if (db.isTransaction) throw new Error("other code has an open transaction on this SQLite connection");
      return work();
    });
    last = done.catch(() => undefined);
    return done;
  };
  return {
    dialect: "sqlite",
    confirmsCommit: true,
    query: async (text, tx) =>
      tx === undefined ? await queued(() => db.prepare(text).all()) : tx.prepare(text).all(),
    transaction: (work, { readOnly, signal }) =>
      queued(async () => {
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
      }, last.then(awaitExclusiveMacrotask)),
    guard,
    isOpenAfter: () => db.isTransaction,
  };
}

/**
 * Returns the guarded handle. Statements are synchronous, so they need no queue. Each one is checked, because a conflict
 * clause, a trigger or a full disk can end the transaction.
 */
function guard(db: SqliteDatabase, gate: SqlTxGuard): SqliteDatabase {
  const checked = (execute: () => unknown, sql?: unknown): unknown => {
    // Check first, because the function may have ended the transaction by using the connection directly.
    if (!db.isTransaction) gate.endedBy({ value: undefined });
    gate.requireAllowed(sql);
    let outcome: StatementOutcome = { value: undefined };
    try {
      return execute();
    } catch (error) {
      outcome = { error };
      throw error;
    } finally {
      if (!db.isTransaction) gate.endedBy(outcome);
    }
  };
  const guardStatement = (statement: object, sql?: unknown): object => {
    const executing =
      (name: string): AnyFunction =>
      (...args) => {
        const result = checked(() => callMethodOf(statement, name, args), sql);
        return name === "iterate" ? guardIterator(result as object) : result;
      };
    return guardedDbHandle(
      statement,
      gate,
      Object.fromEntries(EXECUTING.map((name) => [name, executing(name)])),
    );
  };
  // Guard the iterator too, because the statement executes only when the first row is read.
  const guardIterator = (iterator: object): object => {
    // Close the iterator when the function ends. An unfinished statement would block this commit and all later ones.
    gate.whenFunctionEnds(() => callMethodOf(iterator, "return", []));
    return Object.assign(Object.create(Object.getPrototypeOf([].values()) as object) as object, {
      next: () => checked(() => callMethodOf(iterator, "next", [])),
      return: () => callMethodOf(iterator, "return", []),
    });
  };
  return guardedDbHandle(db, gate, {
    exec: (sql: string) => checked(() => db.exec(sql), sql),
    prepare: (...args: unknown[]) =>
      guardStatement(checked(() => callMethodOf(db, "prepare", args)) as object, args[0]),
    createTagStore: (...args: unknown[]) =>
      guardStatement(checked(() => callMethodOf(db, "createTagStore", args)) as object),
  });
}
