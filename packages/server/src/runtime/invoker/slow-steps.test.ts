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
      from <= now && now < to ? [{ id, steps: [1] }] : [],
    );
  await waitForSlowSteps(
    { clock: { elapsed: () => now, after }, running, defer: (id) => deferred.add(id) },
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
