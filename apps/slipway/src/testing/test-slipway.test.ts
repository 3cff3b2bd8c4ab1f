import assert from "node:assert/strict";
import { it } from "node:test";

import { service } from "@holdfast/sdk/v1";

import { TestSlipway } from "./test-slipway.ts";

it("a development warning fails the test, also after a restart", async () => {
  const mistakes = service("mistakes", {
    run: async (ctx) => {
      ctx.awakeable("approval");
      const now = Date.now();
      await ctx.run("store", () => now);
    },
  });
  const world = await TestSlipway.open();
  await world.restart([mistakes]);
  await world.engine.call(mistakes.run);
  await assert.rejects(world[Symbol.asyncDispose](), /Date\.now.*never awaited/s);
});
