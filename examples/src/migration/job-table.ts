// The example in docs/guides/migrate-from-a-job-table.md.

import { workflow } from "@holdfast/sdk/v1";

import { bank, type Order, smtp } from "../sdk/outside.ts";

const BILLING = "billing@example.com";

export const invoice = workflow("invoice", async (ctx, order: Order) => {
  await ctx.run("charge", ({ idempotencyKey }) => bank.charge(order, { idempotencyKey }));
  await ctx.run("receipt", ({ idempotencyKey }) => smtp.send(BILLING, order.id, idempotencyKey));
});
