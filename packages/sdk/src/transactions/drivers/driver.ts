/**
 * Defines the driver interface, which extends an adapter with the extra methods that `transaction` needs. Also contains
 * helpers shared by the drivers.
 */
import type { DatabaseAdapter, TransactionMode } from "../database.ts";
import type { SqlTxGuard, StatementOutcome } from "../statement-guard.ts";

export interface TxDriver<Tx = unknown> extends DatabaseAdapter<Tx> {
  /** True if `transaction` resolves only after the database has confirmed the commit. An application's adapter might not. */
  readonly confirmsCommit: boolean;
  /** Returns the handle for the transaction function. It behaves like `tx`, but its statements pass through the gate. */
  guard(tx: Tx, gate: SqlTxGuard): Tx;
  /** Returns false if the statement with this outcome has ended the transaction. */
  isOpenAfter(outcome: StatementOutcome, tx: Tx): boolean | Promise<boolean>;
  /** Closes the connection at the end of the transaction instead of reusing it. An application's adapter cannot do that. */
  discard?(tx: Tx): void;
}

export type AnyFunction = (...args: unknown[]) => unknown;

export function callMethodOf(target: object, name: PropertyKey, args: readonly unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, name) as AnyFunction, target, args);
}

/** Returns a view of `target` in which `overrides` replace members. All other methods throw once the gate has closed. */
export function guardedDbHandle<Target extends object>(
  target: Target,
  gate: SqlTxGuard,
  overrides: object = {},
): Target {
  const view: Target = new Proxy(target, {
    get(_, name) {
      if (Object.hasOwn(overrides, name) && name in target) return Reflect.get(overrides, name) as unknown;
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== "function" || name === "constructor" || name === "Promise") return value;
      return (...args: unknown[]): unknown => {
        gate.requireOpen();
        const result = callMethodOf(target, name, args);
        return result === target ? view : result;
      };
    },
  });
  return view;
}

/** Returns the SQL text from the first argument of a driver's `query`. */
export function extractSqlText(query: unknown): unknown {
  const { sql, text } = Object(query) as { readonly sql?: unknown; readonly text?: unknown };
  return text ?? sql ?? query;
}

/** Calls `send` with a Node-style callback, and resolves with the results that the callback receives. */
export function promisifyCall(send: (done: AnyFunction) => void): Promise<unknown[]> {
  return new Promise((resolve, reject) =>
    send((error, ...results) => (error ? reject(error) : resolve(results))),
  );
}

/** Forwards the outcome of `promisifyCall` to the caller's own callback. */
export function promiseToCallback(report: AnyFunction, outcome: Promise<unknown>): void {
  void outcome.then((results) => report(null, ...(results as unknown[])), report);
}

/**
 * Copies arrays, plain objects, dates and bytes. Drivers normally read their arguments during the call, so callers may
 * mutate them afterwards. A queued statement therefore needs its own copy.
 */
export function deepCopy(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(deepCopy);
  if (value instanceof Date) return new Date(value);
  // A Buffer's own `slice` does not copy.
  if (value instanceof Uint8Array) return Uint8Array.prototype.slice.call(value);
  if (typeof value !== "object" || value === null || Object.getPrototypeOf(value) !== Object.prototype)
    return value;
  return Object.fromEntries(Object.entries(value).map(([key, each]) => [key, deepCopy(each)]));
}

// Runs transactions on pooled connections.

type ConnectionPool<Connection> = {
  take(): Promise<Connection>;
  /**
   * Returns a connection to the pool. A broken connection is closed instead, which makes the database roll back its
   * transaction.
   */
  release(connection: Connection, isBroken: boolean): void;
  query(text: string, connection?: Connection): Promise<readonly unknown[]>;
  begin(mode: TransactionMode): readonly string[];
  /** Rejects unless the database has committed. */
  commit(connection: Connection, mode: TransactionMode): Promise<unknown>;
};

export function pooledDbDriver<Connection>(
  pool: ConnectionPool<Connection>,
): Pick<TxDriver<Connection>, "query" | "transaction" | "discard"> {
  const discarded = new Set<Connection>();
  return {
    discard: (connection) => void discarded.add(connection),
    query: (text, tx) => pool.query(text, tx),
    async transaction(work, mode) {
      const connection = await pool.take();
      let isTaken = true;
      const release = (isBroken: boolean): void => {
        if (isTaken) pool.release(connection, isBroken);
        isTaken = false;
      };
      // Closing the connection frees the locks even if `work` hangs.
      const close = (): void => release(true);
      mode.signal.addEventListener("abort", close);
      try {
        mode.signal.throwIfAborted();
        for (const text of pool.begin(mode)) await pool.query(text, connection);
        const result = await work(connection);
        await pool.commit(connection, mode);
        return result;
      } catch (error) {
        if (isTaken) await pool.query("ROLLBACK", connection).catch(close);
        throw error;
      } finally {
        mode.signal.removeEventListener("abort", close);
        release(discarded.delete(connection));
      }
    },
  };
}

/** Replaces `release` on the handle that the transaction function receives. */
export function noopConnectionRelease(): void {
  // Do nothing. The connection is returned to the pool when the transaction ends.
}
