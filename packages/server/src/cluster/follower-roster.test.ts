import assert from "node:assert/strict";
import { test } from "node:test";

import { freePort, until } from "@holdfast/testkit";

import { type Clock, systemClock } from "../base/clock.ts";
import { startFollowerReports, receiveFollowerReports, FollowerRoster } from "./follower-roster.ts";
import { pingLeader } from "./leader-append-probe.ts";
import { LeaderWatch } from "./leader-watch.ts";
import { PeerClient, PeerServer } from "./peer-link.ts";

const SECRET = Buffer.alloc(32, 7);
const SPEED = 100;
const hurried: Clock = {
  ...systemClock,
  elapsed: () => systemClock.elapsed() * SPEED,
  after: (ms, wake) => systemClock.after(ms / SPEED, wake),
};
const follower = { name: "two", host: "127.0.0.1", port: 2 };

test("only the leader confirms a report, and not another server at its address", async () => {
  const roster = new FollowerRoster(systemClock, () => 9);
  const listen = (port: number, name: string): Promise<PeerServer> =>
    PeerServer.listen(
      { host: "127.0.0.1", port, secret: SECRET, name },
      receiveFollowerReports(roster, () => assert.fail()),
    );
  const port = await freePort();
  const other = await listen(port, "two");
  const watch = new LeaderWatch(hurried);
  const leader = { name: "one", host: "127.0.0.1", port };
  watch.update({ leader, epoch: 1 });
  const client = new PeerClient(SECRET);
  const lostCounts: number[] = [];
  let followers: number | undefined;
  const stop = startFollowerReports({
    node: follower,
    version: "1.0.0",
    watch,
    client,
    own: () => ({ since: 0, position: 7 }),
    onOutcome: ({ lostCount, followerCount }) => {
      lostCounts.push(lostCount);
      followers = followerCount;
    },
  });
  await until(() => lostCounts.length >= 3);
  const isPinged = await pingLeader(client, leader);
  await other.close();
  const second = await listen(port, "one");
  await until(() => lostCounts.includes(0));
  roster.take({ "x-holdfast-report": JSON.stringify({ name: "zero", position: 9 }) });
  await until(() => followers === 2);
  stop();
  assert.deepEqual([lostCounts.slice(0, 3), isPinged], [[1, 2, 3], false]);
  assert.equal(roster.present[0]?.behind, 2);
  client.close();
  await second.close();
});

test("clock skew that exceeds a report's transit time is reported as a problem", () => {
  const now = 1_000_000_000_000;
  const roster = new FollowerRoster({ ...systemClock, now: () => now }, () => 0);
  for (const [name, aheadMs] of [
    ["right", 2_000],
    ["fast", 60_000],
    ["slow", -3_600_000],
    ["old", undefined],
  ] as const) {
    const time = aheadMs === undefined ? {} : { now: now + aheadMs };
    const report = { name, address: "one:1", version: "1.0.0", since: now, position: 0, ...time };
    assert.ok(roster.take({ "x-holdfast-report": JSON.stringify(report) }));
  }
  const problems = roster.problems("me");
  assert.deepEqual(
    problems.map(({ code, message }) => [code, message.replace(/\. If .*/, "")]),
    [
      ["clocks-differ", "The clock of fast is 1m ahead of the clock of the leader me"],
      ["clocks-differ", "The clock of slow is 1h behind the clock of the leader me"],
    ],
  );
});

test("an unfit follower is reported as a problem, and does not count as a successor", () => {
  const roster = new FollowerRoster(systemClock, () => 50_000);
  const report = (name, more) => {
    const said = { name, address: "one:1", version: "1.0.0", since: 0, position: 50_000, ...more };
    roster.take({ "x-holdfast-report": JSON.stringify(said) });
  };
  report("full", { unfit: "its disk is full", lastFreeBytes: 0 });
  report("late", { position: 1 });
  assert.equal(roster.hasSuccessor, false);
  report("tight", { lastFreeBytes: 50_000_000 });
  assert.equal(roster.hasSuccessor, true);
  assert.deepEqual(
    roster.problems("me").map(({ code }) => code),
    ["server-unfit", "follower-disk-nearly-full"],
  );
});
