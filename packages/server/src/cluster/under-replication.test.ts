import assert from "node:assert/strict";
import { test } from "node:test";

import { UnderReplicationWatch } from "./under-replication.ts";

test("a missing copy is reported after an uninterrupted minute, and a move is not", () => {
  let now = 0;
  const watch = new UnderReplicationWatch({ elapsed: () => now });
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
