/**
 * The driver for an application's own adapter. Its `tx` belongs to a library that the SDK does not know, and some libraries
 * keep sending statements after their transaction has ended. The transaction function therefore receives a proxy. Everything
 * derived from that proxy is also a proxy: builders, repositories, prepared statements and nested transactions. The library
 * itself operates on its original objects.
 */
import { safeString, UsageError } from "../../errors.ts";
import { isThenable } from "../../replay/step-executions.ts";
import type { DatabaseAdapter } from "../database.ts";
import { awaitExclusiveMacrotask } from "../event-loop.ts";
import type { SqlTxGuard } from "../statement-guard.ts";
import { deepCopy, callMethodOf, promiseToCallback, type TxDriver, type AnyFunction } from "./driver.ts";

/**
 * Methods that send one statement and return a promise. Only these can be queued, because other methods may return a
 * builder.
 */
const SENDS_STATEMENT = /^(?:execute\w*|query)$/;
/** Methods that may take a Node-style callback after their SQL. */
const TAKES_CALLBACK = /^(?:execute|query)$/;
/** Methods that pass another handle to a callback. */
const PASSES_HANDLE = /^(?:\$?transaction|savepoint|execute)$/;
/** Methods that resolve with another handle, unless they take a callback. */
const RESOLVES_HANDLE = /^(?:prepare|transaction)$/;
/** Methods that start a lazy query. */
const AWAITS = /^(?:then|catch|finally)$/;
/** Methods that only release a resource. A library also calls them while the transaction is failing. */
const RELEASES = /^(?:return|close|destroy|rollback)$/;

/**
 * Probe statements that fail inside a transaction and need no privilege. Outside a transaction, the MySQL statement has no
 * effect. The SQLite statement begins a transaction, which prevents later statements from being autocommitted before the
 * adapter rolls back.
 */
const FAILS_IN_TRANSACTION = { mysql: "SET TRANSACTION READ WRITE", sqlite: "BEGIN" };
/**
 * The error message for a builder that is mutated while its statement is queued. A method that returns its own builder is
 * assumed to have mutated it.
 */
const CHANGED_WHILE_QUEUED =
  "a query builder was changed while its statement was still queued. Await the statement first, or create a builder for each statement.";

const TIMEOUTS_MAX = 100;

export function driverFromDbAdapter(adapter: DatabaseAdapter<unknown>): TxDriver {
  const { dialect } = adapter;
  return {
    dialect,
    confirmsCommit: false,
    query: (text, tx) => adapter.query(text, tx),
    async transaction(work, mode) {
      if (dialect === "sqlite") await awaitExclusiveMacrotask();
      const abandoned = Promise.withResolvers<never>();
      const workOrSettle = (tx: unknown): ReturnType<typeof work> =>
        work(tx).catch(async (error: unknown) => {
          if (dialect === "postgres") await whenResponsive(adapter, tx, () => abandoned.reject(error));
          throw error;
        });
      return await Promise.race([adapter.transaction(workOrSettle, mode), abandoned.promise]);
    },
    guard: (tx, gate) => new Handles(gate, dialect !== "postgres").wrap(tx),
    async isOpenAfter(outcome, tx) {
      if ("value" in outcome || dialect === "postgres") return true;
      try {
        await adapter.query(FAILS_IN_TRANSACTION[dialect], tx);
        return false;
      } catch {
        // Either the transaction is open, or the library knows that it has ended and rejects all statements.
        return true;
      }
    },
  };
}

/**
 * After the `query_timeout` of `pg` expires, the statement is still running. The library's ROLLBACK would time out waiting
 * for it, and the connection would return to the pool with its transaction open. This function therefore waits until the
 * connection responds or fails. It calls `onOverdue` after `TIMEOUTS_MAX` timeouts, so that the step can fail in the meantime.
 */
async function whenResponsive(
  adapter: DatabaseAdapter<unknown>,
  tx: unknown,
  onOverdue: () => void,
): Promise<void> {
  for (let count = 0; ; count++) {
    if (count === TIMEOUTS_MAX) onOverdue();
    try {
      return void (await adapter.query("SELECT 1", tx));
    } catch (error) {
      // This message belongs to `pg`, and libraries may wrap it. The error has no code or class, and neither has the error of
      // a closed connection, so only the message distinguishes them.
      const { cause } = Object(error) as { readonly cause?: unknown };
      if (!`${safeString(error)} ${safeString(cause)}`.includes("Query read timeout")) return;
    }
  }
}

class Handles {
  readonly #gate: SqlTxGuard;
  /** False for PostgreSQL, which itself rejects every statement after a failed one. */
  readonly #needsQueue: boolean;
  /** The number of queued statements for each builder. */
  readonly #queued = new Map<unknown, number>();
  readonly #startedIterators = new WeakSet<object>();
  readonly #proxies = new WeakMap<object, object>();
  readonly #targets = new WeakMap<object, object>();

  constructor(gate: SqlTxGuard, needsQueue: boolean) {
    this.#gate = gate;
    this.#needsQueue = needsQueue;
  }

  /** `name` is the property from which a function was read. */
  wrap(value: unknown, name = ""): unknown {
    if (isData(value) || this.#targets.has(value as object)) return value;
    const target = value as object;
    let proxy = this.#proxies.get(target);
    if (proxy === undefined) {
      proxy = new Proxy(target, {
        get: (_, key) => this.#get(target, key),
        set: (_, key, input) => Reflect.set(target, key, this.#unwrap(input)),
        apply: (_, self, args) => this.#call(target as AnyFunction, this.#unwrap(self), args, name),
      });
      this.#proxies.set(target, proxy);
      this.#targets.set(proxy, target);
    }
    return proxy;
  }

  #unwrap(value: unknown): unknown {
    return this.#targets.get(value as object) ?? value;
  }

  #get(target: object, key: string | symbol): unknown {
    const value: unknown = Reflect.get(target, key);
    if (key === "constructor" || key === "prototype" || isData(value)) return value;
    // JavaScript does not allow a proxy to replace a frozen property.
    const property = Reflect.getOwnPropertyDescriptor(target, key);
    if (property?.configurable === false && property.writable === false) return value;
    return this.wrap(value, String(key));
  }

  #call(method: AnyFunction, self: unknown, input: readonly unknown[], name: string): unknown {
    if (AWAITS.test(name)) {
      const start = (): unknown => new Promise((...settle) => callMethodOf(self as object, "then", settle));
      return callMethodOf(this.#send(self, start), name, input);
    }
    const gate = this.#gate;
    if (name === "$transaction" && Array.isArray(input[0]))
      throw this.#misuse(
        "Prisma runs $transaction([…]) outside of the transaction. Await each query, or pass a function.",
      );
    const takesCallback = TAKES_CALLBACK.test(name) && input.length > 1 && typeof input.at(-1) === "function";
    const args = input.map((arg) => this.#argument(arg, takesCallback ? "" : name));
    // The function passed to Kysely's executeTakeFirstOrThrow only creates an error.
    const hasCallback = name !== "executeTakeFirstOrThrow" && args.some((arg) => typeof arg === "function");
    const isStatement = SENDS_STATEMENT.test(name) && !hasCallback;
    if (isStatement && this.#needsQueue && !gate.isIdle) {
      const copies = args.map(deepCopy);
      return this.#send(self, () => Reflect.apply(method, self, copies));
    }
    if (!RELEASES.test(name) || gate.isFinished) gate.requireOpen();
    if (takesCallback) return this.#callWithCallback(method, self, args);
    if (name === "next") this.#startIterator(self as object);
    const isNested = hasCallback && PASSES_HANDLE.test(name);
    if (isNested) gate.recordBypass();
    const result = this.#apply(method, self, args);
    if (result === self && this.#queued.has(self)) throw this.#misuse(CHANGED_WHILE_QUEUED);
    // A nested transaction sends its own statements, so it must not block the queue.
    if (isNested && isThenable(result)) return gate.track(Promise.resolve(result));
    if (!isEagerPromise(result)) return isPlainData(result) ? result : this.wrap(result);
    if (isStatement) return this.#send(self, () => result);
    if (name === "next" || name === "return") return gate.track(result);
    return gate.trackUnqueued(
      RESOLVES_HANDLE.test(name) ? result.then((handle) => this.wrap(handle)) : result,
    );
  }

  /**
   * Calls a method, and reports a synchronous failure to the gate. A SQLite library may execute a statement synchronously,
   * and a failed statement may end the transaction.
   */
  #apply(method: AnyFunction, self: unknown, args: readonly unknown[]): unknown {
    try {
      return Reflect.apply(method, self, args);
    } catch (error) {
      this.#gate.recordFailure(error);
      throw error;
    }
  }

  #startIterator(iterator: object): void {
    if (this.#startedIterators.has(iterator) || !("return" in iterator)) return;
    this.#startedIterators.add(iterator);
    if (this.#needsQueue && Symbol.asyncIterator in iterator) this.#gate.recordStream();
    this.#gate.whenFunctionEnds(() => callMethodOf(iterator, "return", []));
  }

  #send(builder: unknown, start: () => unknown): Promise<unknown> {
    const gate = this.#gate;
    if (!this.#needsQueue) {
      const send = async (): Promise<unknown> => {
        gate.requireOpen();
        return await start();
      };
      return gate.track(send());
    }
    if (gate.isIdle) return gate.run(start);
    this.#queued.set(builder, (this.#queued.get(builder) ?? 0) + 1);
    return gate.run(() => {
      const count = (this.#queued.get(builder) ?? 1) - 1;
      if (count === 0) this.#queued.delete(builder);
      else this.#queued.set(builder, count);
      return start();
    });
  }

  /**
   * Creates a usage error and reports it to the gate, so that the transaction cannot commit even if the function catches the
   * error.
   */
  #misuse(message: string): UsageError {
    const error = new UsageError(message);
    this.#gate.fail(error);
    return error;
  }

  /**
   * Calls a callback-style method without queuing it, because the caller may need its return value. The callback runs after
   * the gate has seen the outcome.
   */
  #callWithCallback(method: AnyFunction, self: unknown, args: readonly unknown[]): unknown {
    const report = args.at(-1) as AnyFunction;
    const { promise, resolve, reject } = Promise.withResolvers<unknown[]>();
    const done: AnyFunction = (error, ...results) => (error ? reject(error) : resolve(results));
    const result: unknown = Reflect.apply(method, self, [...args.slice(0, -1), done]);
    promiseToCallback(report, this.#gate.trackUnqueued(promise));
    return result;
  }

  #argument(arg: unknown, name: string): unknown {
    if (typeof arg !== "function" || this.#targets.has(arg) || !PASSES_HANDLE.test(name))
      return this.#unwrap(arg);
    return (handle: unknown, ...rest: unknown[]) => {
      const result = (arg as AnyFunction)(this.wrap(handle), ...rest);
      // Wait for the queue to drain. The library releases its savepoint next, which must not overtake the statements inside
      // the savepoint.
      return isThenable(result) ? this.#afterQueue(result) : result;
    };
  }

  async #afterQueue(result: unknown): Promise<unknown> {
    try {
      return await result;
    } finally {
      await this.#gate.whenSent();
    }
  }
}

const DATA_CLASSES = [Array, Date, RegExp, Map, Set, Error, ArrayBuffer];

/** Returns true for a value that cannot be used to send a statement. */
function isData(value: unknown): boolean {
  if (typeof value === "function") return false;
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return true;
  return isEagerPromise(value) || DATA_CLASSES.some((dataClass) => value instanceof dataClass);
}

/** Returns true for a row or a compiled query. A plain object with methods is a builder or a lazy query. */
function isPlainData(value: unknown): boolean {
  if (typeof value !== "object" || value === null || "then" in value) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && prototype !== Object.prototype) return false;
  return !Object.values(value).some((member) => typeof member === "function");
}

/**
 * Returns true only for a native promise. A Promise subclass may be lazy, and awaiting it here could execute a fragment of
 * another query.
 */
function isEagerPromise(value: unknown): value is Promise<unknown> {
  return value instanceof Promise && Object.getPrototypeOf(value) === Promise.prototype;
}
