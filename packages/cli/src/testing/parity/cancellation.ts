/** Scenarios for cancellation, deadlines and failure handlers. */
import { handler, object, type FailedInvocation, type Servable } from "@holdfast/sdk";

import { inHandler, nextReport, outcomeOf, report, type Scenario } from "./scenario.ts";

const builds = object("builds", {
  run: handler({ cancellation: "strict" }, async (ctx, scenario: string) => {
    try {
      report(ctx, scenario, "started");
      await ctx.sleep("1d");
    } finally {
      await ctx.cleanup(async (cleanup) => {
        await cleanup.sleep("1ms");
        report(cleanup, scenario, { isCancelled: ctx.cancelSignal.aborted });
      });
    }
  }),
  hang: (ctx) => ctx.sleep("1d"),
  overrun: handler({ timeout: "20ms", onFailure: "failed" }, (ctx, _scenario: string) => ctx.sleep("1d")),
  failed: handler({ ingressPrivate: true }, async (ctx, failed: FailedInvocation<string>) => {
    report(ctx, failed.input, [failed.handler, failed.key === ctx.key, failed.failure.cancelReason]);
  }),
});

const pipelines = object("pipelines", {
  run: (ctx, [key, scenario]: [string, string]) => ctx.call(builds.run, key, scenario),
});

export const services: readonly Servable[] = [builds, pipelines];

export const scenarios: readonly Scenario[] = [
  inHandler(
    "a cancellation reaches the callee of a callee",
    async (ctx, peer) => {
      const pipeline = await ctx.send(pipelines.run, peer, [ctx.key, ctx.invocationId]);
      await nextReport(ctx);
      ctx.cancel(pipeline.invocationId);
      return [await outcomeOf(ctx.attach(pipeline)), await nextReport(ctx)];
    },
    [{ failed: "callee" }, { isCancelled: true }],
  ),
  inHandler(
    "a race cancels the losing call",
    async (ctx, peer) => [
      await ctx.race([ctx.call(builds.run, peer, ctx.invocationId), nextReport(ctx)], { cancelLosers: true }),
      await nextReport(ctx),
    ],
    ["started", { isCancelled: true }],
  ),
  inHandler(
    "deadlines cancel the callee and start its failure handler",
    async (ctx, peer) => [
      await outcomeOf(ctx.call(builds.hang, peer, undefined, { timeout: "20ms" })),
      await outcomeOf(ctx.call(builds.overrun, peer, ctx.invocationId)),
      await nextReport(ctx),
    ],
    [{ failed: "callee-timeout" }, { failed: "callee-timeout" }, ["overrun", true, "timeout"]],
  ),
];
