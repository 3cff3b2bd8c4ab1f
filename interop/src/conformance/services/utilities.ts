/** The remaining services of Restate's service contract: `TestUtilsService` and `BlockAndWaitWorkflow`. */
import { setTimeout } from "node:timers/promises";

import * as restate from "@restatedev/restate-sdk";

import { isOpen, note } from "./ledger.ts";

type SignalOf = { readonly invocationId: string; readonly signalName: string };

function signal(
  ctx: restate.Context,
  { invocationId, signalName }: SignalOf,
): restate.SignalReference<string> {
  const id = restate.InvocationIdParser.fromString(invocationId);
  return ctx.invocation(id).signal<string>(signalName);
}

export const TestUtilsService = restate.service({
  name: "TestUtilsService",
  handlers: {
    echo: async (_ctx: restate.Context, input: string) => input,
    echoHeaders: async (ctx: restate.Context) => Object.fromEntries(ctx.request().headers),
    rawEcho: restate.createServiceHandler(
      { input: restate.serde.binary, output: restate.serde.binary },
      async (_ctx: restate.Context, input: Uint8Array) => input,
    ),
    /** Counts only the steps executed in this attempt. Replayed steps do not run. */
    countExecutedSideEffects: async (ctx: restate.Context, increments: number) => {
      let executed = 0;
      for (let step = 0; step < increments; step++) {
        await ctx.run("count", () => {
          executed += 1;
        });
      }
      return executed;
    },
    /** Each step records its name in the ledger and waits for the gate of that name. */
    gatedSteps: async (ctx: restate.Context, steps: readonly string[]) => {
      for (const step of steps) {
        await ctx.run("gated", async () => {
          note(step);
          while (!isOpen(step)) await setTimeout(5);
        });
      }
    },
    cancelInvocation: async (ctx: restate.Context, invocationId: string) => {
      ctx.cancel(restate.InvocationIdParser.fromString(invocationId));
    },
    resolveSignal: async (ctx: restate.Context, to: SignalOf & { readonly value: string }) => {
      signal(ctx, to).resolve(to.value);
    },
    rejectSignal: async (ctx: restate.Context, to: SignalOf & { readonly reason: string }) => {
      signal(ctx, to).reject(to.reason);
    },
  },
});

const STATE = "my-state";
const PROMISE = "durable-promise";

export const BlockAndWaitWorkflow = restate.workflow({
  name: "BlockAndWaitWorkflow",
  handlers: {
    run: async (ctx: restate.WorkflowContext, input: string) => {
      ctx.set(STATE, input);
      const value = await ctx.promise<string>(PROMISE);
      if ((await ctx.promise<string>(PROMISE).peek()) === undefined)
        throw new restate.TerminalError("The promise was resolved, but peek() returned no value.");
      return value;
    },
    unblock: restate.createWorkflowSharedHandler(
      async (ctx: restate.WorkflowSharedContext, value: string) => {
        await ctx.promise<string>(PROMISE).resolve(value);
      },
    ),
    getState: restate.createWorkflowSharedHandler(async (ctx: restate.WorkflowSharedContext) =>
      ctx.get<string>(STATE),
    ),
  },
});
