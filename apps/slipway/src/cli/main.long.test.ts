import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { it } from "node:test";

import { isRunning, until } from "@holdfast/testkit";

import { findInstances } from "../testing/find-instances.ts";
import { fetchPage, startLive, TestData, untilNothingRuns } from "../testing/slipway-process.ts";

const HOST = "sample-app.localhost";
const OPTIONS = { skip: process.platform !== "linux" && "processes are found in /proc" };

it(
  "a restart adopts the processes left by --keep-apps, and kills programs whose supervisors were killed",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const { slipway, port } = await startLive(data, "--keep-apps");
    const { supervisors, programs } = findInstances(data.directory);
    assert.equal(await slipway.terminate(), 0);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    const { slipway: updated } = await startLive(data);
    assert.deepEqual(findInstances(data.directory), { supervisors, programs });

    process.kill(updated.pid, "SIGSTOP"); // Otherwise Slipway would restart the processes that the test kills.
    for (const pid of supervisors) process.kill(pid, "SIGKILL");
    await updated.kill();
    const { slipway: last } = await startLive(data);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    assert.deepEqual(programs.filter(isRunning), []);
    assert.equal(await last.terminate(), 0);
    await untilNothingRuns(data);
  },
);

it(
  "applications keep running after a crash until end-apps runs or the data directory is deleted",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const endApps = async () => {
      const command = data.start("end-apps");
      return [await command.exited, command.output.trim()];
    };
    const { slipway, port } = await startLive(data, "--linger", "");
    assert.match((await endApps()).join(), /^1,Slipway is already running/);
    await slipway.kill();
    for (const pid of findInstances(data.directory).supervisors)
      assert.match(readFileSync(`/proc/${pid}/cmdline`, "utf8"), /\0Infinity\0/);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    await data.start("status").says(/Applications keep running without Slipway.*end-apps/);
    assert.deepEqual(await endApps(), [0, "Stopped the edge proxy and 2 instances."]);
    await untilNothingRuns(data);
    assert.deepEqual(await endApps(), [0, `Nothing is running on ${data.directory}.`]);

    await (await startLive(data, "--linger", "")).slipway.kill();
    rmSync(data.directory, { recursive: true });
    await untilNothingRuns(data);
  },
);

it("startup does not report a project that is pending deletion as missing", OPTIONS, async () => {
  await using data = new TestData();
  const { slipway } = await startLive(data);
  assert.equal(await data.start("delete", "sample-app", "--yes").exited, 0);
  await slipway.terminate();
  const next = data.start("serve");
  await next.says(/Dashboard/);
  assert.doesNotMatch(next.output, /did not restart/);
});

it(
  "processes left paused by a killed backup resume at the next start, and end-apps stops them",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const { slipway, port } = await startLive(data);
    const { supervisors, programs } = findInstances(data.directory);
    const pause = () => [...supervisors, ...programs].forEach((pid) => process.kill(pid, "SIGSTOP"));
    await slipway.kill();
    pause();
    const { slipway: next } = await startLive(data);
    assert.equal((await fetchPage(port, HOST)).status, 200);
    await next.kill();
    pause();
    assert.equal(await data.start("end-apps").exited, 0);
    await untilNothingRuns(data);
  },
);

it(
  "all processes exit even if Slipway is killed while its shutdown waits for a request",
  OPTIONS,
  async () => {
    await using data = new TestData();
    const { slipway, port } = await startLive(data, "--linger", "");
    const client = connect(port, "127.0.0.1").on("error", () => undefined);
    client.write("GET / HTTP/1.1\r\n");
    await fetchPage(port, HOST);
    void slipway.terminate();
    await until(() =>
      fetchPage(port, HOST).then(
        () => false,
        () => true,
      ),
    );
    await slipway.kill();
    client.destroy();
    await untilNothingRuns(data);
  },
);
