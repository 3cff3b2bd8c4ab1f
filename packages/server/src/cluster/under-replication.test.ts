import assert from "node:assert/strict";
import { test } from "node:test";

import { UnderReplicationWatch } from "./under-replication.ts";

test("a missing copy is reported after an uninterrupted minute, and a move is not", () => {
  let now = 0;
  const watch = new UnderReplicationWatch({ elapsed: () => now }, 0);
  const problemsAt = (seconds: number, ...running: string[]) => {
    now = seconds * 1_000;
    return watch.problems(["a", "b"], running);
  };
  assert.deepEqual([problemsAt(100, "a"), problemsAt(159, "a")], [[], []]);
  const [problem] = problemsAt(160, "a");
  assert.equal(problem?.code, "partition-under-replicated");
  assert.match(problem.message, /^Only 1 of 2 copies is running.*Check b,/);
  assert.deepEqual([problemsAt(161, "a", "c"), problemsAt(300, "a", "c")], [[], []]);
  assert.deepEqual([problemsAt(301, "a"), problemsAt(360, "a")], [[], []]);
});

test("a cluster with fewer servers than an explicit cluster.replicas is reported", () => {
  let now = 0;
  const watches = [0, 2, 3].map((replicas) => new UnderReplicationWatch({ elapsed: () => now }, replicas));
  const check = () => watches.map((watch) => watch.problems(["a", "b"], ["a", "b"])[0]?.message);
  assert.deepEqual(check(), [undefined, undefined, undefined]);
  now = 60_000;
  const [unset, met, unmet] = check();
  assert.deepEqual([unset, met], [undefined, undefined]);
  assert.match(unmet, /^Only 2 of 3 copies are running.*cluster\.replicas/);
  assert.deepEqual(watches[2].problems([], ["a"]), [], "a server without partitions has no assignment");
});
