import assert from "node:assert/strict";
import { test } from "node:test";

import { ErrorBehavior } from "@holdfast/protocol";

import { drive, errorIn, valueOf } from "../testing/drive-handler.ts";

test("without asynchronous contexts, a point of no return accepts only the context that it passes", async () => {
  const options = { environment: { contexts: undefined }, service: { cancellation: "strict" } } as const;
  const passed = drive(async (ctx) => {
    const shipment = await ctx.pointOfNoReturn((c) => c.run("ship", () => "shipped"));
    return await ctx.run("notify", () => shipment);
  }, options);
  assert.equal(valueOf(await passed.engine.run()), "shipped");

  const outer = drive((ctx) => ctx.pointOfNoReturn(() => ctx.run("ship", () => assert.fail())), options);
  const error = errorIn(await outer.engine.attempt());
  assert.equal(error.behavior, ErrorBehavior.Pause);
  assert.match(error.message, /ctx\.run was called on the handler's ctx during a point of no return/);
});
