import assert from "node:assert/strict";
import { test } from "node:test";

import { seededRandom } from "@holdfast/testkit";

import { EdgeUpstreamLoadTracker } from "./instance-load.ts";

const targetsOf = (count) =>
  Array.from({ length: count }, (_, port) => ({
    id: `fra-${port}`,
    region: "fra",
    address: { host: "::1", port },
  }));

/** Sends one request per millisecond for 20 seconds, and returns each instance's share. An instance returns [ms, hasFailed]. */
function shares(t, ...instances) {
  let now = 0;
  const clock = t.mock.method(performance, "now", () => now);
  const [loads, targets, counts, due] = [
    new EdgeUpstreamLoadTracker(),
    targetsOf(instances.length),
    instances.map(() => 0),
    [],
  ];
  loads.keep(targets);
  for (; now < 20_000; now++) {
    for (const [target, hasFailed] of due[now] ?? []) loads.end(target, hasFailed);
    const target = loads.leastBusy(targets, now);
    const [ms, hasFailed] = instances[target.address.port](now);
    loads.begin(target);
    (due[now + ms] ??= []).push([target, hasFailed]);
    counts[target.address.port]++;
  }
  clock.mock.restore();
  return counts.map((count) => count / now);
}

const takes = (ms) => () => [ms, false];

test("idle instances receive equal shares, and a slow instance receives a smaller share", (t) => {
  assert.deepEqual(shares(t, takes(1), takes(1), takes(1), takes(1)), [0.25, 0.25, 0.25, 0.25]);
  assert(shares(t, takes(200), takes(20))[0] < 0.12);
});

test("an instance that fails quickly does not attract requests", (t) => {
  for (const ms of [1, 50, 5_000]) assert(shares(t, () => [1, true], takes(ms))[0] < 0.01, `${ms} ms`);
  const random = seededRandom(1);
  assert(shares(t, () => [1, random() < 0.3], takes(50), takes(50))[0] < 1 / 3);
});

test("an instance that recovers receives its share again", (t) => {
  assert(shares(t, (now) => [5, now < 2_000], takes(5))[0] > 0.35);
});

test("errors that affect all instances do not concentrate the requests", (t) => {
  const random = seededRandom(2);
  for (const rate of [0.005, 1]) {
    const instance = () => [10, random() < rate];
    for (const share of shares(t, instance, instance))
      assert(Math.abs(share - 0.5) < 0.05, `${rate}: ${share}`);
  }
});

test("requests in flight are still counted after a new snapshot", () => {
  const [loads, before, after] = [new EdgeUpstreamLoadTracker(), targetsOf(2), targetsOf(2)];
  loads.keep(before);
  for (const index of [0, 0, 1]) loads.begin(before[index]);
  loads.keep(after);
  assert.equal(loads.leastBusy(after, 0), after[1]);
  for (const index of [0, 0]) loads.end(before[index], false);
  assert.equal(loads.leastBusy(after, 0), after[0]);
});
