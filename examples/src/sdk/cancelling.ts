// Part of docs/sdk.md: a loop that ignores the errors of its steps, and still stops when it is cancelled.

import { service } from "@holdfast/sdk";

import { smtp } from "./outside.ts";

export const newsletters = service("newsletters", {
  send: async (ctx, readers: readonly string[]) => {
    for (const reader of readers) {
      await ctx.run(`send to ${reader}`, () => smtp.send(reader, "News")).catch(() => {});
      ctx.cancelSignal.throwIfAborted();
    }
  },
});
