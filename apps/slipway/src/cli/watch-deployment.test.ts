import assert from "node:assert/strict";
import { appendFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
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

it("deploy prints each build line once, before the build's result, if the stream is lost", async (test) => {
  await using harness = await CommandHarness.open();
  const id = await harness.api.world.deploy();
  mkdirSync(join(harness.api.logs, id), { recursive: true });
  const append = (text: string) => appendFileSync(join(harness.api.logs, id, "build.log"), text);
  let output = "";
  const context = new SlipwayCli(harness.caller({ write: (text) => (output += text) }), {});
  const { client } = context;
  const detail = await client.deployment(id);
  const followLog = client.followLog.bind(client);
  const steps = [{ ...detail.steps[0], name: "build" }];
  let isLost = false;
  test.mock.method(client, "followLog", async function* (...input: Parameters<typeof followLog>) {
    if (isLost) return;
    append("line 1\n");
    for await (const lines of followLog(...input)) {
      yield lines;
      append("line 2\nline 3\n");
      isLost = true;
      throw new Error("The stream was lost.");
    }
  });
  test.mock.method(client, "withoutRetries", () => client);
  test.mock.method(client, "deployment", async () =>
    isLost ? { ...detail, steps } : { ...detail, status: "building", steps: [] },
  );
  assert.equal(await watchDeployment(context, detail), 0);
  assert.deepEqual(output.match(/line \d|✓ build/g), ["line 1", "line 2", "line 3", "✓ build"]);
});
