// AsyncLocalStorage in a handler.

import { AsyncLocalStorage } from "node:async_hooks";

import { service } from "@holdfast/sdk/v1";

const tenant = new AsyncLocalStorage<string>();

export const books = service("books", {
  close: (ctx, name: string) =>
    tenant.run(name, async () => {
      await ctx.sleep("6h");
      return ctx.run("write", () => `written for ${tenant.getStore()}`);
    }),
});
