import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { HOUR, MINUTE } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";

import { WatchHarness } from "./testing/watch-harness.ts";

/** Each call runs `steps` concurrent steps, which normally take two minutes. */
async function start(t: TestContext, steps: number) {
  const builds = service("builds", {
    build: async (ctx, minutes: number) => {
      const compile = (n: number) => ctx.run(`compile ${n}`, () => harness.takes(minutes * MINUTE));
      await Promise.all(Array.from({ length: steps }, (_, n) => compile(n)));
    },
  });
  const harness: WatchHarness = await WatchHarness.start(t, [builds]);
  const send = (count: number, minutes: number) =>
    Promise.all(Array.from({ length: count }, () => harness.past.client.send(builds.build, minutes)));
  await send(10, 2);
  await harness.after(10);
  return { harness, send, outage: (ms: number) => harness.outage(ms, "first", [builds]) };
}

test("steps that were running when the server stopped are not slow steps", async (t) => {
  const { harness, send, outage } = await start(t, 1);
  await send(10, 2);
  for (const ms of [2 * HOUR, MINUTE]) {
    await harness.after(0.5);
    await outage(ms);
    assert.deepEqual(await harness.kindsAfter(0), []);
  }
  assert.deepEqual(await harness.kindsAfter(10), []);
  assert.deepEqual(harness.taken, []);
});

test("concurrent steps that were running when the server stopped are not a slowdown", async (t) => {
  const { harness, send, outage } = await start(t, 8);
  await send(1, 2);
  await harness.after(0.5);
  await outage(2 * HOUR);
  assert.deepEqual(await harness.kindsAfter(3), []);
});

test("a step that hangs again after a restart is reported", async (t) => {
  const { harness, send, outage } = await start(t, 1);
  await send(1, 1_000);
  await harness.after(1);
  await outage(2 * HOUR);
  assert.match((await harness.after(21)).open[0].title, /has been running for 21m/);
});

test("a slow step stays in its incident across restarts, and healthy steps do not join it", async (t) => {
  const { harness, send, outage } = await start(t, 1);
  await send(1, 1_000);
  await harness.after(0);
  const [{ id }] = (await harness.after(25)).open;
  await send(10, 2);
  for (const ms of [2 * HOUR, MINUTE]) {
    await harness.after(0.5);
    await outage(ms);
    const { open } = await harness.after(0);
    assert.deepEqual(
      open.map((one) => [one.id, one.severity, one.calls]),
      [[id, "ticket", 1]],
    );
  }
});
