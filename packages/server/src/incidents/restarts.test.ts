import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { HOUR, MINUTE } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";

import { WatchRig } from "./testing/watch-rig.ts";

/** Each call runs `steps` concurrent steps, which normally take two minutes. */
async function start(t: TestContext, steps: number) {
  const builds = service("builds", {
    build: async (ctx, minutes: number) => {
      const compile = (n: number) => ctx.run(`compile ${n}`, () => rig.takes(minutes * MINUTE));
      await Promise.all(Array.from({ length: steps }, (_, n) => compile(n)));
    },
  });
  const rig: WatchRig = await WatchRig.start(t, [builds]);
  const send = (count: number, minutes: number) =>
    Promise.all(Array.from({ length: count }, () => rig.past.client.send(builds.build, minutes)));
  await send(10, 2);
  await rig.after(10);
  return { rig, send, outage: (ms: number) => rig.outage(ms, "first", [builds]) };
}

test("steps that were running when the server stopped are not slow steps", async (t) => {
  const { rig, send, outage } = await start(t, 1);
  await send(10, 2);
  for (const ms of [2 * HOUR, MINUTE]) {
    await rig.after(0.5);
    await outage(ms);
    assert.deepEqual(await rig.kindsAfter(0), []);
  }
  assert.deepEqual(await rig.kindsAfter(10), []);
  assert.deepEqual(rig.taken, []);
});

test("concurrent steps that were running when the server stopped are not a slowdown", async (t) => {
  const { rig, send, outage } = await start(t, 8);
  await send(1, 2);
  await rig.after(0.5);
  await outage(2 * HOUR);
  assert.deepEqual(await rig.kindsAfter(3), []);
});

test("a step that hangs again after a restart is reported", async (t) => {
  const { rig, send, outage } = await start(t, 1);
  await send(1, 1_000);
  await rig.after(1);
  await outage(2 * HOUR);
  assert.match((await rig.after(21)).open[0].title, /has been running for 21m/);
});

test("a slow step stays in its incident across restarts, and healthy steps do not join it", async (t) => {
  const { rig, send, outage } = await start(t, 1);
  await send(1, 1_000);
  await rig.after(0);
  const [{ id }] = (await rig.after(25)).open;
  await send(10, 2);
  for (const ms of [2 * HOUR, MINUTE]) {
    await rig.after(0.5);
    await outage(ms);
    const { open } = await rig.after(0);
    assert.deepEqual(
      open.map((one) => [one.id, one.severity, one.calls]),
      [[id, "ticket", 1]],
    );
  }
});
