/** Scenarios for the state of objects and workflows, and for workflow promises. */
import { object, shared, workflow, type Servable } from "@holdfast/sdk";

import { inHandler, nextReport, outcomeOf, report, text, type Scenario } from "./scenario.ts";

const profiles = object(
  "profiles",
  { state: { name: text, city: text }, lazyState: true },
  {
    fill: async (ctx) => {
      ctx.state.set("city", "Paris");
      ctx.state.clearAll();
      ctx.state.set("name", "Ada");
      ctx.state.set("city", "London");
      ctx.state.clear("city");
      ctx.state.list("visits").append(1, 2);
    },
    read: shared({}, async (ctx) => [
      await ctx.state.get("name"),
      await ctx.state.keys(),
      await ctx.state.list("visits").read(),
    ]),
  },
);

const reviews = workflow(
  "reviews",
  { promises: { approval: text, budget: text }, workflowRetention: "1h" },
  async (ctx, scenario: string) => {
    ctx.state.list("stages").append("waiting");
    const approval = ctx.promise("approval");
    report(ctx, scenario, [await approval.peek(), await approval.get({ timeout: "1ms" })]);
    return [await approval, await outcomeOf(ctx.promise("budget"))];
  },
  {
    decide: async (ctx) => {
      const stages = await ctx.state.list("stages").read();
      const approved = await ctx.promise("approval").resolve("yes");
      const repeated = await ctx.promise("approval").resolve("no");
      await ctx.promise("budget").reject("Too expensive");
      return [stages, approved.first, repeated.first, repeated.outcome];
    },
  },
);

const signups = workflow(
  "signups",
  { input: text, output: text, key: (name) => name, promises: { code: text } },
  async (ctx) => await ctx.promise("code"),
);

export const services: readonly Servable[] = [profiles, reviews, signups];

export const scenarios: readonly Scenario[] = [
  inHandler(
    "state and lists",
    async (ctx) => {
      const list = ctx.state.list<number>("list");
      list.append(1, 2, 3, 4);
      const reads = [
        await list.length(),
        await list.read({ from: 1, limit: 2 }),
        await list.read({ last: 1 }),
      ];
      list.clear();
      ctx.state.set("a", 1);
      ctx.state.set("b", 2);
      ctx.state.clear("b");
      const before = [await ctx.state.get("a"), await ctx.state.keys()];
      ctx.state.clearAll();
      return [reads, before, await ctx.state.keys()];
    },
    [[4, [2, 3], [4]], [1, ["a"]], []],
  ),
  inHandler(
    "a shared handler reads typed state lazily",
    async (ctx, peer) => {
      await ctx.call(profiles.fill, peer);
      return ctx.call(profiles.read, peer);
    },
    ["Ada", ["name"], [1, 2]],
  ),
  inHandler(
    "a workflow runs once and its promises settle once",
    async (ctx, peer) => {
      await ctx.send(reviews, peer, ctx.invocationId);
      return {
        pending: await nextReport(ctx),
        decision: await ctx.call(reviews.handlers.decide, peer),
        result: await ctx.attach({ workflow: reviews, key: peer }),
        secondRun: await outcomeOf(ctx.call(reviews, peer, ctx.invocationId)),
      };
    },
    {
      pending: [
        { ok: false, reason: "pending" },
        { ok: false, reason: "timeout" },
      ],
      decision: [["waiting"], true, false, { ok: true, value: "yes" }],
      result: ["yes", { failed: 500 }],
      secondRun: { failed: 409 },
    },
  ),
  {
    name: "a client resolves the promise of a workflow with a derived key",
    run: async (caller, key) => {
      const signup = await caller.send(signups, key);
      const pending = await signup.output();
      await caller.promise(signups, key, "code").resolve("1234");
      return [pending, await signup.attach(), await caller.workflow(signups, key).output()];
    },
    expected: [undefined, "1234", { value: "1234" }],
  },
];
