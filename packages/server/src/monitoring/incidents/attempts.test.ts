import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { MINUTE } from "@holdfast/protocol";
import { handler, service } from "@holdfast/sdk";

import { findFailingOrPausedCalls } from "./failing-calls.ts";
import { InvocationScan } from "./invocation-scan.ts";
import { START, WatchHarness } from "./testing/watch-harness.ts";

/** Sends one call whose step takes `minutes` in each of ten attempts, and then fails. */
async function startCall(t: TestContext, minutes: number) {
  const retry = { attempts: 10, initial: "1m", max: "1m" } as const;
  const build = handler({ retry }, (ctx) =>
    ctx.run("compile", async () => {
      await harness.takes(minutes * MINUTE);
      throw new Error("timed out");
    }),
  );
  const builds = service("builds", { build });
  const harness: WatchHarness = await WatchHarness.start(t, [builds]);
  const { invocationId } = await harness.past.client.send(builds.build);
  return { harness, builds, invocationId };
}

test("the forecast of the last retry includes the duration of attempts", async (t) => {
  const { harness } = await startCall(t, 4);
  // Ten attempts, and nine delays of 60 to 80 seconds.
  for (const minutes of [4, 3]) {
    const [{ outlook }] = (await harness.after(minutes)).open;
    const end = (Date.parse(/at about (\S+Z)/.exec(outlook)[1]) - START) / MINUTE;
    assert.ok(end >= 49 && end <= 52, outlook);
  }
});

test("a failing call stays in its incident if an attempt starts during the check", async (t) => {
  const { harness, invocationId } = await startCall(t, 4);
  const { engine } = harness.past;
  await harness.after(4);
  const [finding] = await findFailingOrPausedCalls(new InvocationScan(engine, new Map()), new Set());
  const scan = new InvocationScan(engine, new Map([[finding.identity, { since: finding.since, finding }]]));
  await harness.after(2);
  assert.equal(engine.tables.invocations.get(invocationId).status, "running");
  const found = await findFailingOrPausedCalls(scan, new Set());
  assert.deepEqual(found[0]?.callIds, [invocationId]);
});
