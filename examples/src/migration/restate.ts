// The Holdfast version of the example in docs/guides/migrate-from-restate.md.

import { object, shared } from "@holdfast/sdk/v1";

import { bank } from "../sdk/outside.ts";

export const usage = object("usage", {
  add: async (ctx, cents: number) => {
    ctx.state.set("due", ((await ctx.state.get<number>("due")) ?? 0) + cents);
  },
  bill: async (ctx) => {
    const order = { id: ctx.key, item: "usage", cents: (await ctx.state.get<number>("due")) ?? 0 };
    await ctx.run("charge", ({ idempotencyKey }) => bank.charge(order, { idempotencyKey }), {
      retry: { attempts: 5 },
    });
    ctx.state.clear("due");
  },
  due: shared({}, async (ctx) => (await ctx.state.get<number>("due")) ?? 0),
});
