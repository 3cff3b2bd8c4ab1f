/**
 * Notifies listeners when code in this process reads the clock or a random number. The built-in functions are patched only
 * while there is a listener.
 */

import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";

/**
 * `callers` returns the stack frames, starting with the one that made the read. It is slow, and only works during the
 * listener call.
 */
export type NondeterminismListener = (read: NondeterministicRead, callers: () => readonly string[]) => void;

export type NondeterministicRead = { readonly name: string; readonly of: "the clock" | "chance" };

type AnyFunction = (...args: never[]) => unknown;

const FRAMES_MAX = 30;

const listeners = new Set<NondeterminismListener>();
let restore: Array<() => void> = [];

/** Adds a listener, and returns a function that removes it. */
export function watchNondeterminism(listener: NondeterminismListener): () => void {
  if (listeners.size === 0) replaceAll();
  listeners.add(listener);
  return () => {
    if (!listeners.delete(listener) || listeners.size > 0) return;
    for (const undo of restore.toReversed()) undo();
    restore = [];
    syncBuiltinESMExports();
  };
}

function replaceAll(): void {
  watchCalls(Date, "now", { name: "Date.now()", of: "the clock" });
  watchCalls(performance, "now", { name: "performance.now()", of: "the clock" });
  watchCalls(process.hrtime, "bigint", { name: "process.hrtime.bigint()", of: "the clock" });
  watchCalls(process, "hrtime", { name: "process.hrtime()", of: "the clock" });
  watchCalls(Math, "random", { name: "Math.random()", of: "chance" });
  for (const name of ["randomUUID", "getRandomValues"])
    watchCalls(globalThis.crypto, name, { name: `crypto.${name}()`, of: "chance" });
  for (const name of ["randomUUID", "randomBytes", "randomInt", "randomFillSync"])
    watchCalls(crypto, name, { name: `${name}()`, of: "chance" });
  syncBuiltinESMExports();
  const construct = (target: DateConstructor, args: unknown[], newTarget: AnyFunction): object => {
    if (args.length === 0) notifyListeners({ name: "new Date()", of: "the clock" }, construct);
    return Reflect.construct(target, args, newTarget) as object;
  };
  const apply = (target: DateConstructor): string => {
    notifyListeners({ name: "Date()", of: "the clock" }, apply);
    return target();
  };
  const watched = new Proxy(Date, { construct, apply });
  replace(Date.prototype, "constructor", watched);
  replace(globalThis, "Date", watched);
}

function watchCalls(owner: object, name: string, read: NondeterministicRead): void {
  const apply = (target: AnyFunction, self: unknown, args: unknown[]): unknown => {
    notifyListeners(read, apply);
    return Reflect.apply(target, self, args);
  };
  replace(owner, name, new Proxy(Reflect.get(owner, name) as AnyFunction, { apply }));
}

function replace(owner: object, name: string, value: unknown): void {
  const before = Object.getOwnPropertyDescriptor(owner, name);
  Object.defineProperty(owner, name, {
    value,
    writable: true,
    configurable: true,
    enumerable: before?.enumerable === true,
  });
  restore.push(() => {
    // The test may have installed its own fake in the meantime.
    if (Reflect.get(owner, name) !== value) return;
    if (before === undefined) Reflect.deleteProperty(owner, name);
    else Object.defineProperty(owner, name, before);
  });
}

function notifyListeners(read: NondeterministicRead, entry: AnyFunction): void {
  const callers = (): readonly string[] => {
    const holder = { stack: "" };
    const limit = Error.stackTraceLimit;
    Error.stackTraceLimit = FRAMES_MAX;
    Error.captureStackTrace(holder, entry);
    Error.stackTraceLimit = limit;
    return holder.stack.split("\n").slice(1);
  };
  for (const listener of listeners) listener(read, callers);
}
