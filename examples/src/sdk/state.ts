// A virtual object with typed state.

import { object, shared } from "@holdfast/sdk/v1";
import { z } from "zod";

export const counter = object(
  "counter",
  { state: { count: z.number() } },
  {
    add: async (ctx, amount: number) => {
      const count = ((await ctx.state.get("count")) ?? 0) + amount;
      ctx.state.set("count", count);
      return count;
    },
    reset: async (ctx) => ctx.state.clear("count"),
    read: shared({}, (ctx) => ctx.state.get("count")),
  },
);
