// The handlers for `judge.ts`. When run as a program, this file serves them and prints their URL.

import { serve, service, type Context, type Servable } from "@holdfast/sdk";

const STEPS = Number(process.env["BENCH_STEPS"]);
/** The new version has an extra step for every hundredth order. */
const IS_NEW = process.env["BENCH_VERSION"] === "new";

export const orders: Servable = service("orders", {
  ship: async (ctx: Context, number: number) => {
    for (let step = 0; step < STEPS; step++) {
      if (IS_NEW && step === STEPS - 1 && number % 100 === 0) await ctx.run("insure", () => true);
      await ctx.run(`step ${step}`, () => ({ number, step, note: "a result of the usual size" }));
    }
    await ctx.sleep("30d");
  },
  quote: (ctx: Context) => ctx.run("price", () => 5),
});

if (import.meta.main) console.log(`serving at ${(await serve({ services: [orders], port: 0 })).url}`);
