/** Scenarios for events, including their order relative to calls. */
import { event, handler, object, type Context, type ObjectContext, type Servable } from "@holdfast/sdk";

import { inHandler, nextReport, outcomeOf, report, text, type Scenario } from "./scenario.ts";

const posted = event("posted", { schema: text });
const measured = event("measured", { schema: text });
const changed = event("changed", { schema: text });
const closed = event("closed", { schema: text, key: (account) => account });

const accounts = object("accounts", {
  post: handler({ on: posted }, async (ctx: ObjectContext, item) => {
    ctx.state.list("items").append(`${ctx.events[0]?.name ?? "called"} ${item}`);
    return ctx.state.list("items").read();
  }),
  collect: handler(
    { on: measured, batch: { size: 3, within: "1h" } },
    async (ctx: Context, [scenario = "", ...items]) => {
      report(ctx, scenario, items);
    },
  ),
  remind: handler({ cancelOn: closed }, async () => "reminded"),
  watch: async (ctx, scenario: string) => {
    report(ctx, scenario, "started");
    return ctx.waitFor(changed, ctx.key);
  },
  next: (ctx) => ctx.waitFor(changed, ctx.key),
  recall: (ctx) => ctx.waitFor(changed, ctx.key, { lookBack: "1h", scope: ctx.key }),
});

export const services: readonly Servable[] = [accounts];

export const scenarios: readonly Scenario[] = [
  inHandler(
    "waits receive each event once and in order",
    async (ctx, key) => {
      ctx.emit(changed, "a", { key, id: key });
      ctx.emit(changed, "duplicate", { key, idempotencyKey: key });
      ctx.emit(changed, "b", { key });
      return [
        await ctx.waitFor(changed, key),
        await ctx.waitFor(changed, key),
        await ctx.waitFor(changed, key, { timeout: "1ms" }),
      ];
    },
    ["a", "b", { ok: false, reason: "timeout" }],
  ),
  inHandler(
    "a wait looks back within its scope",
    async (ctx, key) => {
      ctx.emit(changed, "unscoped", { key });
      ctx.emit(changed, "scoped", { key, scope: key });
      return ctx.call(accounts.recall, key);
    },
    "scoped",
  ),
  inHandler(
    "a batch has its events in order",
    async (ctx, key) => {
      for (const item of [ctx.invocationId, "a", "b"]) ctx.emit(measured, item, { key });
      return nextReport(ctx);
    },
    ["a", "b"],
  ),
  inHandler(
    "a call does not overtake an earlier event",
    async (ctx, key) => {
      ctx.emit(posted, "a", { key });
      return ctx.call(accounts.post, key, "b");
    },
    ["posted a", "called b"],
  ),
  inHandler(
    "a callee does not see an event from before its call",
    async (ctx, key) => {
      ctx.emit(changed, "before", { key });
      const watcher = await ctx.send(accounts.watch, key, ctx.invocationId);
      await nextReport(ctx);
      ctx.emit(changed, "after", { key });
      return ctx.attach(watcher);
    },
    "after",
  ),
  inHandler(
    "a callee sees an event from after its call",
    async (ctx, key) => {
      const call = ctx.call(accounts.next, key);
      ctx.emit(changed, "after", { key });
      return call;
    },
    "after",
  ),
  inHandler(
    "an event cancels earlier invocations only",
    async (ctx, key) => {
      const earlier = await ctx.send(accounts.remind, key, undefined, { delay: "1d" });
      ctx.emit(closed, key);
      const later = await ctx.send(accounts.remind, key, undefined, { delay: "1d" });
      const cancelled = await outcomeOf(ctx.attach(earlier));
      await later.reschedule("1ms");
      return [cancelled, await outcomeOf(ctx.attach(later))];
    },
    [{ failed: "callee" }, "reminded"],
  ),
  {
    name: "a client's call follows its acknowledged events",
    run: async (caller, key) => {
      const first = await caller.emit(posted, "a", { key, id: key });
      const others = await caller.emitAll([
        { event: posted, payload: "duplicate", key, id: key },
        { event: posted, payload: "b", key },
      ]);
      return [[first, ...others].map(({ status }) => status), await caller.call(accounts.post, key, "c")];
    },
    expected: [
      ["Accepted", "PreviouslyAccepted", "Accepted"],
      ["posted a", "posted b", "called c"],
    ],
  },
];
