/** The services of the workload. Each writes events to the ledger, against which the engine's guarantees are checked. */
import { object, service, workflow, type StandardSchema } from "@holdfast/sdk";

import type { LedgerWriter } from "./ledger-file.ts";

const STEPS = 4;

const anyText: StandardSchema<string> = {
  "~standard": {
    validate: (value) =>
      typeof value === "string" ? { value } : { issues: [{ message: "a text is expected" }] },
  },
};

/** `hasUniqueTags` means that each increment has its own tag, so two invocations with one tag are a duplicate. */
export function workloadServices(ledger: LedgerWriter, { hasUniqueTags = false } = {}) {
  let serial = 0;
  // Every execution of a step returns a different result, so that a changed result is detected.
  const unique = (): string => `${process.pid}-${(serial += 1)}`;

  const counter = object("counter", {
    add: async (ctx, tag: string) => {
      if (hasUniqueTags && tag !== "check")
        ledger.add({ kind: "observed", step: `the increment for ${tag}`, result: ctx.invocationId });
      const value = ((await ctx.state.get<number>("value")) ?? 0) + 1;
      ctx.state.set("value", value);
      ledger.add({ kind: "counted", invocation: ctx.invocationId, counter: `counter/${ctx.key}`, value });
      return value;
    },
  });

  const flow = service("flow", {
    steps: async (ctx, tag: string) => {
      const results: string[] = [];
      for (let i = 0; i < STEPS; i++) {
        const step = `${ctx.invocationId}/${i}`;
        const result = await ctx.run(`step-${i}`, () => {
          ledger.add({ kind: "executed", step });
          return unique();
        });
        ledger.add({ kind: "observed", step, result });
        results.push(result);
      }
      return { tag, results };
    },
    nap: async (ctx, ms: number) => {
      const due = await ctx.run("due", () => Date.now() + ms);
      await ctx.sleep(`${ms}ms`);
      ledger.add({ kind: "woke", invocation: ctx.invocationId, early: due - Date.now() });
      return "rested";
    },
    /** Runs a step that fails once and then succeeds. */
    flaky: async (ctx, tag: string) => {
      const step = `${ctx.invocationId}/flaky`;
      const execute = ({ attempt }: { readonly attempt: number }): string => {
        ledger.add({ kind: "executed", step });
        if (attempt === 1) throw new Error("the first execution fails");
        return unique();
      };
      const result = await ctx.run("flaky", execute, { retry: { initial: "50ms" } });
      ledger.add({ kind: "observed", step, result });
      return tag;
    },
    /** Accepts a large input and returns a small result. */
    swallow: async (_ctx, text: string) => text.length,
    /** Calls an object and waits for the result. The outcomes of the two invocations must match. */
    relay: async (ctx, key: string) => {
      const value = await ctx.call(counter.add, key, ctx.invocationId);
      return await ctx.run("note", () => value);
    },
  });

  const gate = workflow("gate", { promises: { go: anyText } }, (ctx) => ctx.promise("go"));

  return [counter, flow, gate];
}
