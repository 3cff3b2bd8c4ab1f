/** Like suggested-fixes.long.test.ts, but for a state that only server crashes can produce. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { CommandHarness } from "./testing/command-harness.ts";

let executions = 0;
const busy = service("busy", {
  go: (ctx) =>
    ctx.run("work", ({ signal }) =>
      ++executions > 1 ? "done" : new Promise((_, reject) => signal.addEventListener("abort", reject)),
    ),
});
const harness = await CommandHarness.open([busy], { settings: { "retry.crashesMax": 1 } });

test("the suggested fix for crash-loop works", async () => {
  const { invocationId: id } = await harness.client.send(busy.go);
  await until(() => executions === 1);
  await harness.server.kill();
  await harness.start(harness.data);
  const { status, lastFailure } = await harness.client.admin.invocations.get(id);
  assert.deepEqual([status, lastFailure.errorCode], ["paused", "crash-loop"]);
  const [, words] = lastFailure.hint.match(/\(holdfast (.*)\)/);
  await harness.commands.text(...words.replace("<id>", id).split(" "));
  assert.equal(await harness.client.invocation(id).attach(), "done");
});
