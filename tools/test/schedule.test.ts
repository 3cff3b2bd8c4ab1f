import assert from "node:assert/strict";
import { test } from "node:test";

import { phaseOf } from "./file-kinds.ts";
import { schedule, scheduledSeconds } from "./schedule.ts";

const filesOf = (workspace: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${workspace}/src/${index}.test.ts`);

test("every unit test file runs once, and a large workspace is split evenly", () => {
  const [small, large] = [filesOf("packages/small", 3), filesOf("packages/large", 161)];
  const [{ processes: groups }] = schedule("unit", [...small, ...large], {});
  assert.deepEqual(groups.flat(), [...large, ...small]);
  assert.deepEqual(
    groups.map(({ length }) => length),
    [54, 54, 53, 3],
  );
});

test("heavy files run alone, and the longest files start first", () => {
  const [seeds, cluster] = [
    "packages/simulator/src/batch/a.long.test.ts",
    "fault-tests/src/cluster.long.test.ts",
  ];
  const durations = { [seeds]: 10, [cluster]: 20, short: 30, long: 100, medium: 70 };
  const queues = schedule("long", [seeds, "short", "unmeasured", cluster, "medium", "long"], durations);
  assert.deepEqual(queues, [
    { concurrency: 1, processes: [[cluster], [seeds]] },
    { concurrency: 2, processes: [["long"], ["medium"], ["unmeasured"], ["short"]] },
  ]);
  assert.equal(scheduledSeconds(queues, durations), 20 + 10 + 130);
});

test("the suffix of a file selects its phase", () => {
  const names = [
    "slow.test.ts",
    "a.process.test.ts",
    "a.slow.test.ts",
    "a.slow.process.test.ts",
    "a.long.test.ts",
    "a.slow.ts",
  ];
  assert.deepEqual(names.map(phaseOf), ["unit", "process", "slow", "slow", "long", undefined]);
});
