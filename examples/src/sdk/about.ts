// Deterministic time and random values, and information about the current invocation.

import { service } from "@holdfast/sdk/v1";

export const audits = service("audits", {
  start: async (ctx) => {
    ctx.log.info("audit started", { request: ctx.headers.get("x-request-id"), attempt: ctx.attempt });
    const id = ctx.uuid();
    const isSample = ctx.random() < 0.1;
    const at = new Date(await ctx.date.now());
    return { id, isSample, at };
  },
});
