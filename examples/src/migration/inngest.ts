// The Holdfast versions of the examples in docs/guides/migrate-from-inngest.md.

import { object, workflow, type ObjectContext } from "@holdfast/sdk";
import { z } from "zod";

import { smtp } from "../sdk/outside.ts";

const retry = { attempts: 5, initial: "10s" } as const;

export const invitation = workflow(
  "invitation",
  { promises: { accepted: z.boolean() } },
  async (ctx, email: string) => {
    await ctx.run("invite", () => smtp.send(email, "Join your team."), { retry });
    const accepted = await ctx.promise("accepted").get({ timeout: "2d" });
    if (!accepted.ok) await ctx.run("remind", () => smtp.send(email, "Your team is waiting."), { retry });
  },
);

export const digest = object("digest", {
  add: async (ctx: ObjectContext, line: string): Promise<void> => {
    ctx.state.set("lines", [...((await ctx.state.get<string[]>("lines")) ?? []), line]);
    await ctx.send(digest.flush, ctx.key, undefined, { debounce: "10s", debounceMax: "1m" });
  },
  flush: async (ctx: ObjectContext): Promise<void> => {
    const lines = await ctx.state.get<string[]>("lines");
    if (lines === undefined) return;
    await ctx.run("send", () => smtp.send(ctx.key, lines.join("\n")));
    ctx.state.clear("lines");
  },
});
