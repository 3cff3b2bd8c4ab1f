import assert from "node:assert/strict";
import { it } from "node:test";

import { SlipwayCli } from "./command-context.ts";
import { CommandHarness } from "./testing/command-harness.ts";
import { watchDeployment } from "./watch-deployment.ts";

it("deploy keeps waiting after a read request times out", async (test) => {
  await using harness = await CommandHarness.open();
  const id = await harness.api.world.deploy();
  const context = new SlipwayCli(harness.caller(), { json: true });
  const detail = await context.client.deployment(id);
  test.mock.method(AbortSignal, "timeout", () => AbortSignal.abort(), { times: 1 });
  assert.equal(await watchDeployment(context, detail), 0);
});

it("deploy succeeds if only the request for the address times out", async (test) => {
  await using harness = await CommandHarness.open();
  const id = await harness.api.world.deploy();
  const context = new SlipwayCli(harness.caller(), { json: true });
  const detail = await context.client.deployment(id);
  const status = context.client.status.bind(context.client);
  const request = test.mock.method(context.client, "status", () => {
    test.mock.method(AbortSignal, "timeout", () => AbortSignal.abort(), { times: 1 });
    return status();
  });
  assert.deepEqual([await watchDeployment(context, detail), request.mock.callCount()], [0, 1]);
});
