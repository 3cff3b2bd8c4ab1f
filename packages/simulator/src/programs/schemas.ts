/**
 * Schemas that generate a different default each time they run, and the node that detects a handler seeing two different
 * defaults.
 */

import type { StandardSchema } from "@holdfast/sdk";

import type { ProgramHost } from "./host.ts";
import type { Program } from "./program.ts";
import { duration, ledgerStep, type Scope } from "./scope.ts";

export type WithDefault = Program & { readonly drawn?: string };

/** Returns the input schema. It differs between the two versions, so an invocation that is moved encounters a changed schema. */
export function programSchema(host: ProgramHost, version: number): StandardSchema<Program, WithDefault> {
  const describe = (): object => ({ type: "object", properties: { [`of ${version}`]: { type: "boolean" } } });
  const standard = {
    validate: (value: unknown) => ({
      value: { ...(value as Program), drawn: host.draw(), [`of ${version}`]: true },
    }),
    jsonSchema: { input: describe, output: describe },
  };
  return { "~standard": standard };
}

const SIGNAL_WAIT_MS = 1_000;

/** Reports the defaults of the input and of a signal to the host, and records both in the journal. */
export async function useDefaults(scope: Scope, path: string): Promise<string> {
  const { ctx, host, drawn = "none" } = scope;
  await reportDefault(scope, `input default ${path}`, drawn);
  const name = `default ${path}`;
  // This schema is asynchronous and has no JSON Schema, so it is run again whenever a different process replays the
  // invocation.
  const schema: StandardSchema<unknown, string> = {
    "~standard": { validate: () => Promise.resolve({ value: host.draw() }) },
  };
  ctx.sendSignal(ctx.invocationId, name);
  const signal = await ctx.signal(name, { schema, timeout: duration(SIGNAL_WAIT_MS) });
  const value = signal.ok ? signal.value : signal.reason;
  if (signal.ok) await reportDefault(scope, `signal default ${path}`, value);
  await ctx.sleep(duration(1), `defaults ${drawn} and ${value} at ${path}`);
  return "used";
}

async function reportDefault(scope: Scope, name: string, value: string): Promise<void> {
  const { ctx, host } = scope;
  const work = (): void => {
    const first = host.firstReported(ctx.invocationId, name, value);
    if (first !== value)
      host.violated("SDK-1", ctx.invocationId, `${name} changed from ${first} to ${value}`);
  };
  await ctx.run(name, ledgerStep(scope, name, work));
}
