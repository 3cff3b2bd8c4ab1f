import assert from "node:assert/strict";
import { it } from "node:test";

import { MINUTE, UNLIMITED } from "@holdfast/protocol";

import { VirtualClock } from "../base/virtual-clock.ts";
import { FormatUpgrade } from "./format-upgrade.ts";

const upgraded = (name, finishUpgradeAfterMs = 10 * MINUTE) => ({
  name,
  formatMax: 11,
  finishUpgradeAfterMs,
});
const [A, B, OLD] = [upgraded("a"), upgraded("b"), { name: "old" }];

function watched(info, changes = {}) {
  const clock = new VirtualClock(0);
  const cluster = {
    info,
    isStalled: false,
    switches: 0,
    warnings: [],
    status: () => cluster.upgrade.status(cluster.info),
    async advance(ms) {
      const end = clock.elapsed() + ms;
      do await new Promise(setImmediate);
      while (clock.step(end));
    },
    async finish() {
      await Promise.all([cluster.upgrade.finish(), cluster.advance(4_000)]);
    },
  };
  cluster.upgrade = new FormatUpgrade({
    clock,
    format: 11,
    describe: async () => cluster.info,
    isStalled: () => cluster.isStalled,
    switchFormat: async () => {
      cluster.switches += 1;
      for (const log of [cluster.info, ...(cluster.info.partitions ?? [])]) log.format = 11;
    },
    onWarning: (message) => cluster.warnings.push(message),
    ...changes,
  });
  cluster.stop = cluster.upgrade.watch();
  return cluster;
}

async function assertSwitchesAfter(cluster, ms) {
  await cluster.advance(ms - 2_000);
  assert.equal(cluster.switches, 0);
  await cluster.advance(8_000);
  assert.deepEqual([cluster.switches, cluster.status()], [1, undefined]);
}

it("the new format starts ten minutes after the last report of an older server", async () => {
  const cluster = watched({ format: 10, servers: [A, B] });
  await cluster.advance(9 * MINUTE);
  assert.equal(cluster.status().startsAt, new Date(10 * MINUTE).toISOString());
  cluster.info.servers = [A, OLD];
  await cluster.advance(5_000);
  assert.deepEqual(cluster.status(), {
    format: 11,
    olderServers: ["old"],
    reason: "old runs an older version",
  });
  cluster.info.servers = [A];
  await assertSwitchesAfter(cluster, 10 * MINUTE);
});

for (const [title, partitions, members, reason] of [
  ["follows another partition", [{ servers: [B, OLD], format: 10 }], [], /^old runs/],
  ["leads another partition", [{ servers: [OLD] }], [], /^old runs/],
  ["holds no partition", [], [{ ...OLD, status: "up" }], /^old runs/],
  ["may lead a silent partition", [{ id: 1, servers: [] }], [], /partition 1 did not respond/],
] as const)
  it(`an older server that ${title} holds the format back, also against an operator`, async () => {
    const first = { format: 10, servers: [A] };
    const cluster = watched({ ...first, partitions: [first, ...partitions], members });
    await cluster.advance(20 * MINUTE);
    assert.match(cluster.status().reason, reason);
    await assert.rejects(cluster.finish(), { code: "upgrade-blocked" });
    assert.equal(cluster.switches, 0);
    Object.assign(cluster.info, { partitions: [first], members: [{ ...OLD, status: "down" }] });
    await assertSwitchesAfter(cluster, 10 * MINUTE);
  });

it("an outage of the log does not count toward the wait", async () => {
  const cluster = watched({ format: 10, servers: [A] });
  cluster.isStalled = true;
  await cluster.advance(20 * MINUTE);
  await assert.rejects(cluster.finish(), { code: "upgrade-blocked" });
  cluster.isStalled = false;
  await assertSwitchesAfter(cluster, 10 * MINUTE);
});

it("the setting of one follower makes the cluster wait for the operator, whose request can be repeated", async () => {
  const cluster = watched({ format: 10, servers: [A, upgraded("b", UNLIMITED)] });
  await cluster.advance(60 * MINUTE);
  assert.match(cluster.status().reason, /waits for an operator/);
  assert.equal(cluster.switches, 0);
  await cluster.finish();
  await cluster.finish();
  assert.equal(cluster.switches, 1);
});

it("a request directly after an election waits for the followers' first reports", async () => {
  const cluster = watched({ format: 10, servers: [A] });
  const rejected = assert.rejects(cluster.upgrade.finish(), { code: "upgrade-blocked" });
  await cluster.advance(1_000);
  cluster.info.servers = [A, OLD];
  await Promise.all([rejected, cluster.advance(3_000)]);
  assert.equal(cluster.switches, 0);
});

it("a new leader completes a switch that reached only some partitions", async () => {
  const servers = [upgraded("a", UNLIMITED)];
  const partitions = [11, 10].map((format) => ({ format, servers }));
  await assertSwitchesAfter(watched({ ...partitions[0], partitions }), 4_000);
});

it("a failed switch is retried with one warning, until the term ends", async (t) => {
  const switchFormat = t.mock.fn(() => Promise.reject(new Error("the log is full")));
  const cluster = watched({ format: 10, servers: [A] }, { switchFormat });
  await cluster.advance(11 * MINUTE);
  const attempts = switchFormat.mock.callCount();
  assert.ok(attempts > 1);
  assert.equal(cluster.warnings.length, 1);
  cluster.stop();
  await cluster.advance(MINUTE);
  assert.equal(switchFormat.mock.callCount(), attempts);
});

it("a request fails if the term ends during its wait, although the next engine lists no older server", async () => {
  const cluster = watched({ format: 10, servers: [A] });
  const rejected = assert.rejects(cluster.upgrade.finish(), { message: /the leader is changing/ });
  await cluster.advance(1_000);
  cluster.stop();
  await Promise.all([rejected, cluster.advance(3_000)]);
  assert.equal(cluster.switches, 0);
});

for (const longestMs of [UNLIMITED, 120 * MINUTE])
  it(`the wait starts again when the member with the longest setting (${longestMs} ms) stops reporting`, async () => {
    const cautious = upgraded("b", longestMs);
    const cluster = watched({ format: 10, servers: [A, cautious] });
    for (const servers of [[A], [A, cautious]]) {
      await cluster.advance(servers.length === 1 ? 60 * MINUTE : 9 * MINUTE);
      cluster.info.servers = servers;
    }
    await cluster.advance(20 * MINUTE);
    cluster.info.servers = [A];
    await assertSwitchesAfter(cluster, 10 * MINUTE);
  });
