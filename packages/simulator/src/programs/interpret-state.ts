/** Interprets state reads and writes. Every read is checked against the earlier writes of the same invocation. */

import { COUNTER, type StateNode } from "./program.ts";
import { requireFeature, type Scope } from "./scope.ts";

export async function touchState(scope: Scope, { op, key, size }: StateNode): Promise<unknown> {
  switch (op) {
    case "get":
      return (await read<string>(scope, key))?.length ?? "absent";
    case "keys": {
      const check = scope.writes?.keysCheck();
      const keys = await requireFeature(scope, "view").keys();
      report(scope, check?.(keys));
      return keys;
    }
    case "set":
      write(scope, key, "s".repeat(size));
      return "set";
    case "clear":
      requireFeature(scope, "state").clear(key);
      scope.writes?.clear(key);
      return "cleared";
    case "clear-all":
      requireFeature(scope, "state").clearAll();
      scope.writes?.clearAll();
      return "cleared";
  }
}

export async function increment(scope: Scope): Promise<number> {
  const count = ((await read<number>(scope, COUNTER)) ?? 0) + 1;
  write(scope, COUNTER, count);
  return count;
}

async function read<Value>(scope: Scope, key: string): Promise<Value | undefined> {
  // Capture the expected value now. A write from a concurrent branch during the read comes after the read in the journal.
  const own = scope.writes?.read(key);
  const value = await requireFeature(scope, "view").get<Value>(key);
  if (own !== undefined && own.json !== JSON.stringify(value))
    report(
      scope,
      `The handler read ${JSON.stringify(value)} from state key ${key} after setting it to ${own.json}`,
    );
  return value;
}

function write(scope: Scope, key: string, value: unknown): void {
  requireFeature(scope, "state").set(key, value);
  scope.writes?.set(key, value);
}

function report({ ctx, host }: Scope, problem: string | undefined): void {
  if (problem !== undefined) host.violated("KEY-3", ctx.invocationId, problem);
}
