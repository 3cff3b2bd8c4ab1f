/**
 * The driver for an application's own adapter. Its `tx` belongs to a library that the SDK does not know, and some libraries keep
 * sending statements after their transaction has ended. So the function receives a proxy. Everything that it derives from
 * that proxy is a proxy too: builders, repositories, prepared statements, nested transactions. The library itself runs on its own objects.
 */
import type { DatabaseAdapter } from "../database.ts";
import { exclusiveTask } from "../event-loop.ts";
import type { StatementGate } from "../statement-gate.ts";
import type { Driver, Method } from "./driver.ts";

/** Methods that send one statement and return a promise. Only these can be queued: other methods may return a builder. */
const SENDS_STATEMENT = /^(?:execute\w*|query)$/;
/** Methods that pass another handle to a callback. */
const PASSES_HANDLE = /^(?:\$?transaction|savepoint|execute)$/;
/** Methods that resolve with another handle, unless they take a callback. */
const RESOLVES_HANDLE = /^(?:prepare|transaction)$/;
/** Methods that start a lazy query. */
const AWAITS = /^(?:then|catch|finally)$/;

export function custom(adapter: DatabaseAdapter<unknown>): Driver {
  const { dialect } = adapter;
  return {
    dialect,
    confirmsCommit: false,
    query: (text, tx) => adapter.query(text, tx),
    async transaction(work, mode) {
      if (dialect === "sqlite") await exclusiveTask();
      return await adapter.transaction(work, mode);
    },
    guard: (tx, gate) => new Handles(gate).wrap(tx),
    isOpenAfter: (outcome) => ("value" in outcome || dialect === "postgres" ? true : undefined),
  };
}

class Handles {
  readonly #gate: StatementGate;
  readonly #proxies = new WeakMap<object, object>();
  readonly #targets = new WeakMap<object, object>();

  constructor(gate: StatementGate) {
    this.#gate = gate;
  }

  /** `name`: the property from which a function was read. */
  wrap(value: unknown, name = ""): unknown {
    if (isData(value) || this.#targets.has(value as object)) return value;
    const target = value as object;
    let proxy = this.#proxies.get(target);
    if (proxy === undefined) {
      proxy = new Proxy(target, {
        get: (_, key) => this.#get(target, key),
        set: (_, key, given) => Reflect.set(target, key, this.#unwrap(given)),
        apply: (_, self, args) => this.#call(target as Method, this.#unwrap(self), args, name),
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
    // The language forbids a proxy to replace a frozen property.
    const property = Reflect.getOwnPropertyDescriptor(target, key);
    if (property?.configurable === false && property.writable === false) return value;
    return this.wrap(value, String(key));
  }

  #call(method: Method, self: unknown, given: readonly unknown[], name: string): unknown {
    const gate = this.#gate;
    if (AWAITS.test(name)) {
      const statement = gate.run(() => self);
      return Reflect.apply(statement[name as "then"], statement, given);
    }
    const args = given.map((arg) => this.#argument(arg, name));
    const call = (): unknown => Reflect.apply(method, self, args);
    // The function that Kysely's executeTakeFirstOrThrow takes only creates an error.
    const hasCallback = name !== "executeTakeFirstOrThrow" && args.some((arg) => typeof arg === "function");
    const isStatement = SENDS_STATEMENT.test(name) && !hasCallback;
    if (isStatement && !gate.isIdle) return gate.run(call);
    gate.requireOpen();
    const result = call();
    if (!isEagerPromise(result)) return isPlainData(result) ? result : this.wrap(result);
    if (isStatement) return gate.run(() => result);
    return gate.track(
      RESOLVES_HANDLE.test(name) && !hasCallback ? result.then((handle) => this.wrap(handle)) : result,
    );
  }

  #argument(arg: unknown, name: string): unknown {
    if (typeof arg !== "function" || this.#targets.has(arg) || !PASSES_HANDLE.test(name))
      return this.#unwrap(arg);
    return (handle: unknown, ...rest: unknown[]) => (arg as Method)(this.wrap(handle), ...rest);
  }
}

const DATA_CLASSES = [Array, Date, RegExp, Map, Set, Error, ArrayBuffer];

/** True for a value through which no statement can be sent. */
function isData(value: unknown): boolean {
  if (typeof value === "function") return false;
  if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) return true;
  return isEagerPromise(value) || DATA_CLASSES.some((dataClass) => value instanceof dataClass);
}

/** True for a row or a compiled query. A plain object with methods is a builder or a lazy query. */
function isPlainData(value: unknown): boolean {
  if (typeof value !== "object" || value === null || "then" in value) return false;
  const prototype: unknown = Object.getPrototypeOf(value);
  if (prototype !== null && prototype !== Object.prototype) return false;
  return !Object.values(value).some((member) => typeof member === "function");
}

/** A subclass of Promise may be lazy: awaiting it here would execute a query that is only a fragment of another one. */
function isEagerPromise(value: unknown): value is Promise<unknown> {
  return value instanceof Promise && Object.getPrototypeOf(value) === Promise.prototype;
}
