/** Tests that an operator can supply the result of a step in a Restate SDK handler. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";
import { ref, World } from "./world.ts";

const shop = restate.service({
  name: "shop",
  options: { retryPolicy: { maxAttempts: 1, onMaxAttempts: "pause" } },
  handlers: {
    order: async (ctx: restate.Context) => [
      await ctx.run("charge", () => Promise.reject(new Error("the bank is down"))),
      await ctx.run("ship", () => "shipped"),
    ],
  },
});

for (const serve of [serveOverHttp2, serveOverHttp1]) {
  it(`a paused Restate SDK handler resumes after a step that an operator completed (${serve.name})`, async () => {
    const world = await World.open([await serve({ services: [shop] })]);
    const run = await world.client.send(ref("shop/order"));
    await until(
      () => world.engine.tables.invocations.get(run.invocationId)?.status === "paused",
      "the pause",
    );
    await run.act("complete-step", { step: "charge", value: { receipt: 17 } });
    assert.deepEqual(await run.attach(), [{ receipt: 17 }, "shipped"]);
  });
}
