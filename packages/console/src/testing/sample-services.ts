/** Handlers that wait, fail and complete in every way that the console can show. */
import { object, service, TerminalError, workflow, type Servable } from "@holdfast/sdk";
import { z } from "zod";

/** A hostile shop name: it has markup, right-to-left text, a direction override character, and a long run without spaces. */
export const HOSTILE = `<img src=x onerror="document.title='taken'">שלום\u202Egnp.exe${"w".repeat(300)}`;
export const LARGE = 9_000_000;

const bank = service("bank", {
  charge: async (ctx) => {
    await ctx.run("ask the bank", () => {
      throw new Error(`connection refused ${HOSTILE}`);
    });
  },
  refuse: async () => {
    throw new TerminalError(`card declined ${HOSTILE}`, { code: "declined", status: 402 });
  },
  statement: async (ctx) => {
    const text = await ctx.run("print", () => "y".repeat(LARGE));
    return text.length;
  },
  add: async (_ctx, a: number) => a + 1,
});

const shop = object("shop", {
  open: async (ctx) => ctx.sleep("2h"),
  sell: async () => "sold",
});

const deploy = workflow(
  "deploy",
  { promises: { approval: z.object({ ok: z.boolean() }) } },
  async (ctx, app: string) => {
    await ctx.run("build", () => ({ image: `${app}:1` }));
    await ctx.call(bank.add, 1);
    await ctx.promise("approval");
    return "live";
  },
);

export const sampleServices: readonly Servable[] = [bank, shop, deploy];
