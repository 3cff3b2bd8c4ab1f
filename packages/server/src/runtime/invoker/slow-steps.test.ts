import assert from "node:assert/strict";
import { it } from "node:test";

import { waitForSlowSteps } from "./slow-steps.ts";

/** Each step is a start and an end time. Returns when the drain starts, and the invocations that were deferred. */
async function stop(steps: Record<string, [number, number]>, timeoutMs = 10_000) {
  let now = 0;
  const deferred = new Set();
  const after = (ms: number, wake: () => void) => {
    now += ms;
    wake();
  };
  const running = () =>
    Object.entries(steps).flatMap(([id, [from, to]]) =>
      from <= now && now < to ? [{ id, handler: id, steps: [1] }] : [],
    );
  await waitForSlowSteps(
    { clock: { elapsed: () => now, after }, running, defer: (id) => deferred.add(id), deferHandler() {} },
    timeoutMs,
  );
  return [now, ...deferred];
}

it("drains immediately without attempts or without a timeout", async () => {
  assert.deepEqual(await stop({}), [0]);
  assert.deepEqual(await stop({ slow: [0, 5_000] }, 0), [0]);
});

it("serves until the slow steps have finished, and defers only their invocations", async () => {
  assert.deepEqual(await stop({ slow: [0, 3_000], quick: [0, 100], late: [2_900, 3_100] }), [3_000, "slow"]);
});

it("leaves time for the steps that started during the stop", async () => {
  assert.deepEqual(await stop({ endless: [0, Infinity] }), [8_000, "endless"]);
  assert.deepEqual(await stop({ slow: [0, 3_000], late: [2_000, 9_000] }), [5_000, "slow"]);
});

/** One handler starts a step every 100 ms until it is deferred. Another has one step that ends at `otherEndMs`. */
async function stopUnderTraffic(stepMs: number, otherEndMs = 0) {
  let [now, isDeferred] = [0, false];
  const ends = [stepMs];
  const after = (ms: number, wake: () => void) => {
    now += ms;
    if (now % 100 === 0 && !isDeferred) ends.push(now + stepMs);
    wake();
  };
  const running = () =>
    [otherEndMs, ...ends].flatMap((end, index) =>
      now < end ? [{ id: `${index}`, handler: index === 0 ? "other" : "busy", steps: [1] }] : [],
    );
  const deferHandler = (handler: string) => (isDeferred ||= handler === "busy");
  await waitForSlowSteps({ clock: { elapsed: () => now, after }, running, defer() {}, deferHandler }, 10_000);
  return { drainAt: now, lastStepEndsAt: ends.at(-1), isDeferred };
}

it("continuous traffic starts no steps that the timeout would interrupt", async () => {
  for (const [stepMs, otherEndMs] of [[6_000], [7_000], [3_000, Infinity]]) {
    const { lastStepEndsAt } = await stopUnderTraffic(stepMs, otherEndMs);
    assert.ok(lastStepEndsAt <= 10_000, `A step of ${stepMs} ms ends at ${lastStepEndsAt}`);
  }
});

it("continuous traffic does not prolong the stop, and leaves no slow step to the drain", async () => {
  assert.deepEqual(await stopUnderTraffic(1_000), {
    drainAt: 2_400,
    lastStepEndsAt: 2_400,
    isDeferred: true,
  });
});

it("a handler whose steps fit into the drain keeps running during another handler's long step", async () => {
  assert.equal((await stopUnderTraffic(1_000, Infinity)).isDeferred, false);
});
