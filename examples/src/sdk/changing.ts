// A handler that was changed while invocations were in flight.

import { workflow } from "@holdfast/sdk/v1";

export const subscription = workflow("subscription", { versioning: "newest" }, async (ctx) => {
  let total = await ctx.run("charge", () => 100);
  if (ctx.since("charge-tax")) total += await ctx.run("charge tax", () => 19);
  await ctx.sleep("30d");
  return total;
});
