import assert from "node:assert/strict";
import { it } from "node:test";

import { isRunning } from "@holdfast/testkit";

import { findInstances } from "../testing/find-instances.ts";
import { fetchPage, startLive, TestData, untilNothingRuns } from "../testing/slipway-process.ts";

const HOST = "sample-app.localhost";
const OPTIONS = { skip: process.platform !== "linux" && "processes are found in /proc" };

it(
  "the next Slipway takes over what --keep-apps has left, and ends programs whose keepers were killed",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const { slipway, port } = await startLive(data, "--keep-apps");
    const { keepers, programs } = findInstances(data.directory);
    assert.equal(await slipway.terminate(), 0);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    const { slipway: updated } = await startLive(data);
    assert.deepEqual(findInstances(data.directory), { keepers, programs });

    process.kill(updated.pid, "SIGSTOP"); // It would start again what we kill.
    for (const pid of keepers) process.kill(pid, "SIGKILL");
    await updated.kill();
    const { slipway: last } = await startLive(data);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    assert.deepEqual(programs.filter(isRunning), []);
    assert.equal(await last.terminate(), 0);
    await untilNothingRuns(data);
  },
);
