import assert from "node:assert/strict";
import { it } from "node:test";

import { isRunning } from "@holdfast/testkit";

import { findInstances } from "../testing/find-instances.ts";
import { fetchPage, startLive, TestData, untilNothingRuns } from "../testing/slipway-process.ts";

const OPTIONS = { skip: process.platform !== "linux" && "processes are found in /proc" };

it(
  "kill -9 of Slipway and the keepers leaves programs behind, which the next start ends",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const { slipway } = await startLive(data);
    const { keepers, programs } = findInstances(data.directory);
    process.kill(slipway.pid, "SIGSTOP"); // It would start again what we kill.
    for (const pid of keepers) process.kill(pid, "SIGKILL");
    await slipway.kill();
    const { slipway: next, port } = await startLive(data);
    assert.equal((await fetchPage(port, "sample-app.localhost")).status, 200);
    assert.deepEqual(programs.filter(isRunning), []);
    await next.terminate();
    await untilNothingRuns(data);
  },
);

it("an update with --keep-apps leaves edge and applications to the next Slipway", OPTIONS, async () => {
  await using data = new TestData();
  const { slipway, port } = await startLive(data, "--keep-apps");
  const before = findInstances(data.directory);
  assert.equal(await slipway.terminate(), 0);
  assert.equal((await fetchPage(port, "sample-app.localhost")).status, 200);
  const { slipway: next } = await startLive(data);
  assert.deepEqual(findInstances(data.directory), before);
  assert.equal(await next.terminate(), 0);
  await untilNothingRuns(data);
});
