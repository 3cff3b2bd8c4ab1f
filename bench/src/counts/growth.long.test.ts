/** Checks that an operation costs about the same when its workload is ten times as large. No check depends on a duration. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { temporaryDirectory } from "@holdfast/testkit";

import { readControl } from "../contenders/contender.ts";
import { readMetrics } from "../machine/metrics.ts";
import { fillObject, readsOfAllEntries, updatesOfOneEntry } from "../scenarios/growth/large-state.ts";
import { runPollingLoop } from "../scenarios/growth/polling-loop.ts";
import { post } from "../scenarios/post.ts";
import { startProbed, totalCalls } from "./probed-processes.ts";

const CHECKOUT = fileURLToPath(new URL("../../..", import.meta.url));

/** Counts the function calls of both processes, the bytes that the handlers receive, and the appends to the log. */
function counterOf(processes) {
  const bytes = async () => (await readControl(processes.controlPort)).receivedBytes;
  const appends = async () => (await readMetrics(processes.adminUrl))("holdfast_log_append_seconds_count");
  const counts = { bytes: 0, calls: 0, appends: 0 };
  return {
    counts,
    async start() {
      counts.appends = -(await appends());
      await processes.probe();
      counts.bytes = -(await bytes());
    },
    async stop() {
      counts.bytes += await bytes();
      const [server, handler] = await processes.probe();
      counts.calls = totalCalls(server) + totalCalls(handler);
      counts.appends += await appends();
    },
  };
}

/** Counts `count` calls to an object, after one that may load its state. */
async function countStateCalls(processes, callsOf, entries, count) {
  const key = `${callsOf.name}-${entries}`;
  const { request, echoed = [], expect } = callsOf(key, entries);
  const call = async (index) =>
    assert.equal(await post(processes, request.path, echoed[index]), expect ?? echoed[index]);
  await fillObject(processes, key, entries);
  await call(0);
  const counter = counterOf(processes);
  await counter.start();
  for (let index = 1; index <= count; index++) await call(index);
  await counter.stop();
  return counter.counts;
}

function assertGrowth(t, [small, large], factors) {
  t.diagnostic(JSON.stringify({ small, large }));
  const excesses = Object.entries(factors).flatMap(([name, factor]) =>
    small[name] > 0 && large[name] <= small[name] * factor
      ? []
      : [`${name} grew from ${small[name]} to ${large[name]}, and may grow ${factor} times`],
  );
  assert.deepEqual(excesses, []);
}

describe("at ten times the size", { concurrency: true }, () => {
  it("an update of one state entry needs at most twice the bytes and function calls", async (t) => {
    await using processes = await startProbed(CHECKOUT);
    const count = (entries) => countStateCalls(processes, updatesOfOneEntry, entries, 10);
    assertGrowth(t, [await count(1_000), await count(10_000)], { bytes: 2, calls: 2 });
  });

  it("reading every state entry costs at most twice as much per entry, and does not append for each", async (t) => {
    await using processes = await startProbed(CHECKOUT, { keepsTimers: true });
    const count = (entries) => countStateCalls(processes, readsOfAllEntries, entries, 1);
    const [small, large] = [await count(1_000), await count(10_000)];
    assertGrowth(t, [small, large], { bytes: 20, calls: 20 });
    assert.ok(large.appends <= 1_000, `reading 10,000 entries took ${large.appends} appends`);
  });

  it("a wake-up of a polling loop needs at most twice the bytes and function calls", async (t) => {
    const directory = temporaryDirectory(t);
    const count = async (steps) => {
      await using processes = await startProbed(CHECKOUT, { keepsTimers: true });
      const counter = counterOf(processes);
      // The first wake-up starts an attempt. The server searches for replicas once in the next ten seconds, which must not be counted.
      const options = { key: `loop-${steps}`, directory, steps, discarded: 3, measured: 2 };
      await runPollingLoop(processes, options, counter);
      return counter.counts;
    };
    assertGrowth(t, await Promise.all([count(1_000), count(10_000)]), { bytes: 2, calls: 2 });
  });
});
