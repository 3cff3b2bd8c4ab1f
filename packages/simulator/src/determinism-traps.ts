/**
 * Replaces the sources of nondeterminism with functions that throw: the real clock, real randomness and real timers. The
 * stack trace identifies the caller. This catches uses that a lint rule on imports would miss.
 *
 * The SDK includes stack traces in its messages, and the length of a message affects how the network splits it. During a
 * run, all other stack traces are therefore replaced with fixed text that does not depend on the checkout path or on line
 * numbers.
 */

import crypto from "node:crypto";
import { syncBuiltinESMExports } from "node:module";
import timers from "node:timers";
import timersPromises from "node:timers/promises";

type TrapTarget = { readonly owner: Record<string, unknown>; readonly name: string };

const TIMERS = ["setTimeout", "setInterval", "setImmediate"] as const;

const TRAP_TARGETS: readonly TrapTarget[] = [
  ...trapTargets(Date, ["now"]),
  ...trapTargets(Math, ["random"]),
  ...trapTargets(performance, ["now"]),
  ...trapTargets(process.hrtime, ["bigint"]),
  ...trapTargets(globalThis, [...TIMERS, "fetch"]),
  ...trapTargets(timers, TIMERS),
  ...trapTargets(timersPromises, TIMERS),
  ...trapTargets(crypto, ["randomBytes", "randomFillSync", "randomFill", "randomUUID", "randomInt"]),
  // `getRandomValues` in node:crypto cannot be replaced, but it delegates to this one.
  ...trapTargets(globalThis.crypto, ["getRandomValues", "randomUUID"]),
];

function trapTargets(owner: object, names: readonly string[]): TrapTarget[] {
  return names.map((name) => ({ owner: owner as Record<string, unknown>, name }));
}

/** `Date` is trapped only partly, because constructing a date from an explicit time is deterministic. */
const DATE: TrapTarget = { owner: globalThis as never, name: "Date" };
const HRTIME: TrapTarget = { owner: process as never, name: "hrtime" };
const STACK_FORMAT: TrapTarget = { owner: Error as never, name: "prepareStackTrace" };

class TrapError extends Error {}

/** Installs the traps. Returns a function that removes them. */
export function setTraps(): () => void {
  const taken = [...TRAP_TARGETS, DATE, HRTIME, STACK_FORMAT].map(({ owner, name }) => ({
    owner,
    name,
    before: Object.getOwnPropertyDescriptor(owner, name),
  }));
  for (const { owner, name } of TRAP_TARGETS) put({ owner, name }, () => spring(name));
  put(
    DATE,
    new Proxy(Date, {
      construct: (target, args, newTarget) =>
        args.length === 0 ? spring("new Date()") : (Reflect.construct(target, args, newTarget) as Date),
      apply: () => spring("Date()"),
    }),
  );
  put(HRTIME, new Proxy(process.hrtime, { apply: () => spring("hrtime") }));
  put(STACK_FORMAT, formatStack);
  syncBuiltinESMExports();
  return () => {
    for (const { owner, name, before } of taken) {
      if (before === undefined) delete owner[name];
      else Object.defineProperty(owner, name, before);
    }
    syncBuiltinESMExports();
  };
}

function put({ owner, name }: TrapTarget, value: unknown): void {
  Object.defineProperty(owner, name, { configurable: true, writable: true, value });
}

/** Called when a stack trace is first read. A stack trace that is first read after the run keeps its real frames. */
function formatStack(error: unknown, frames: readonly { toString(): string }[]): string {
  const shown = error instanceof TrapError ? frames.map(String) : ["handler (program.ts:1:1)"];
  return [Error.prototype.toString.call(error), ...shown].join("\n    at ");
}

function spring(name: string): never {
  throw new TrapError(
    `${name} was used in a simulation: use the injected clock or random number generator instead`,
  );
}
