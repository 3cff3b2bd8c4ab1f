// The Holdfast version of the example in docs/guides/migrate-from-temporal.md.

import { workflow } from "@holdfast/sdk/v1";
import { z } from "zod";

import { bank, type Order } from "../sdk/outside.ts";

export const purchase = workflow(
  "purchase",
  { promises: { approved: z.boolean() } },
  async (ctx, order: Order) => {
    ctx.state.set("stage", "waiting");
    const approved = await ctx.promise("approved").get({ timeout: "3d" });
    if (!approved.ok || !approved.value) {
      ctx.state.set("stage", "declined");
      return;
    }
    await ctx.run("charge", ({ idempotencyKey, signal }) => bank.charge(order, { idempotencyKey, signal }), {
      timeout: "30s",
      retry: { attempts: 5, initial: "1s" },
    });
    ctx.state.set("stage", "paid");
  },
  {
    decide: (ctx, approved: boolean) => ctx.promise("approved").resolve(approved),
    stage: (ctx) => ctx.state.get<string>("stage"),
  },
);
