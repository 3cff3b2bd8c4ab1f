// A handler that has changed while invocations were under way.

import { workflow } from "@holdfast/sdk";

export const subscription = workflow("subscription", { versioning: "newest" }, async (ctx) => {
  let total = await ctx.run("charge", () => 100);
  if (ctx.since("charge-tax")) total += await ctx.run("charge tax", () => 19);
  await ctx.sleep("30d");
  return total;
});
