/** Schemas whose defaults are others each time that they run, and the node that shows it if a handler gets two of them. */

import type { StandardSchema } from "@holdfast/sdk";

import type { ProgramHost } from "./host.ts";
import type { Program } from "./program.ts";
import { duration, ledgerStep, type Scope } from "./scope.ts";

export type WithDefault = Program & { readonly drawn?: string };

/** The schemas of the two versions differ, so an invocation that moves to the other one meets a changed schema. */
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

/** Tells the outside the default of the input and that of a signal, and puts both into the journal. */
export async function useDefaults(scope: Scope, place: string): Promise<string> {
  const { ctx, host, drawn = "none" } = scope;
  await tell(scope, `input default ${place}`, drawn);
  const name = `default ${place}`;
  // It answers later and cannot describe itself, so every other process runs it again.
  const schema: StandardSchema<unknown, string> = {
    "~standard": { validate: () => Promise.resolve({ value: host.draw() }) },
  };
  ctx.sendSignal(ctx.invocationId, name);
  const signal = await ctx.signal(name, { schema, timeout: duration(SIGNAL_WAIT_MS) });
  const value = signal.ok ? signal.value : signal.reason;
  if (signal.ok) await tell(scope, `signal default ${place}`, value);
  await ctx.sleep(duration(1), `defaults ${drawn} and ${value} at ${place}`);
  return "used";
}

async function tell(scope: Scope, name: string, value: string): Promise<void> {
  const { ctx, host } = scope;
  const work = (): void => {
    const first = host.firstTold(ctx.invocationId, name, value);
    if (first !== value)
      host.violated("SDK-1", ctx.invocationId, `${name} was ${first}, and is ${value} now`);
  };
  await ctx.run(name, ledgerStep(scope, name, work));
}
