/**
 * Defines the driver interface, which extends an adapter with the extra methods that `transaction` needs. Also contains
 * helpers shared by the drivers.
 */
import type { DatabaseAdapter } from "../database.ts";
import type { StatementGate, StatementOutcome } from "../statement-gate.ts";

export interface Driver<Tx = unknown> extends DatabaseAdapter<Tx> {
  /** True if `transaction` resolves only after the database has confirmed the commit. An application's adapter might not. */
  readonly confirmsCommit: boolean;
  /** Returns the handle for the transaction function. It behaves like `tx`, but its statements pass through the gate. */
  guard(tx: Tx, gate: StatementGate): Tx;
  /** Returns false if the statement with this outcome has ended the transaction. */
  isOpenAfter(outcome: StatementOutcome, tx: Tx): boolean | Promise<boolean>;
  /** Closes the connection at the end of the transaction instead of reusing it. An application's adapter cannot do that. */
  discard?(tx: Tx): void;
}

export type Method = (...args: unknown[]) => unknown;

/** Calls the method `name` of `target`. */
export function invokeMethod(target: object, name: PropertyKey, args: readonly unknown[]): unknown {
  return Reflect.apply(Reflect.get(target, name) as Method, target, args);
}

/** Returns a view of `target` in which `overrides` replace members. All other methods throw once the gate has closed. */
export function withOverrides<Target extends object>(
  target: Target,
  gate: StatementGate,
  overrides: object = {},
): Target {
  const view: Target = new Proxy(target, {
    get(_, name) {
      if (Object.hasOwn(overrides, name) && name in target) return Reflect.get(overrides, name) as unknown;
      const value: unknown = Reflect.get(target, name);
      if (typeof value !== "function" || name === "constructor" || name === "Promise") return value;
      return (...args: unknown[]): unknown => {
        gate.requireOpen();
        const result = invokeMethod(target, name, args);
        return result === target ? view : result;
      };
    },
  });
  return view;
}

/** Returns the SQL text from the first argument of a driver's `query`. */
export function querySql(query: unknown): unknown {
  const { sql, text } = Object(query) as { readonly sql?: unknown; readonly text?: unknown };
  return text ?? sql ?? query;
}

/** Calls `send` with a Node-style callback, and resolves with the results that the callback receives. */
export function withCallback(send: (done: Method) => void): Promise<unknown[]> {
  return new Promise((resolve, reject) =>
    send((error, ...results) => (error ? reject(error) : resolve(results))),
  );
}

/** Forwards the outcome of `withCallback` to the caller's own callback. */
export function forwardToCallback(report: Method, outcome: Promise<unknown>): void {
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
