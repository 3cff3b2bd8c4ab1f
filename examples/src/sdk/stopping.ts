// A race against a timer, and cleanup that also runs after a cancellation.

import { service } from "@holdfast/sdk/v1";

import { mirrors, stock } from "./outside.ts";

export const downloads = service("downloads", {
  read: async (ctx, file: string) => {
    try {
      await ctx.run("reserve", () => stock.reserve("license", ctx.invocationId));
      const read = ctx.run("read", () => mirrors.read("eu", file));
      return await ctx.race([read, ctx.sleep("10m").then(() => "too slow")]);
    } finally {
      await ctx.cleanup((c) => c.run("release", () => stock.release(ctx.invocationId)));
    }
  },
});
