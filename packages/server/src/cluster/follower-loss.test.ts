import assert from "node:assert/strict";
import { test } from "node:test";

import { FollowerLossWatch } from "./follower-loss.ts";

function createWatch() {
  let now = 0;
  const watch = new FollowerLossWatch({ elapsed: () => now }, "own");
  const problemsAt = (seconds: number, ...followers: string[]) => {
    now = seconds * 1_000;
    return watch.problems(followers);
  };
  return {
    watch,
    problemsAt,
    followAt: (seconds: number, leader: string) => {
      now = seconds * 1_000;
      watch.recordLeader(leader, 1);
    },
    isReportedWhenAlone: () => [...problemsAt(10_000), ...problemsAt(10_060)].length > 0,
  };
}

test("the loss of the last follower is reported after an uninterrupted minute, until a follower joins", () => {
  const { problemsAt } = createWatch();
  assert.deepEqual([problemsAt(0, "a", "b"), problemsAt(1, "b"), problemsAt(100, "b")], [[], [], []]);
  assert.deepEqual([problemsAt(101), problemsAt(160)], [[], []]);
  const [problem] = problemsAt(161);
  assert.equal(problem.code, "cluster-no-followers");
  assert.match(problem.message, /^The leader own has no followers left.*Check b,/);
  assert.equal(problemsAt(1_000_000).length, 1);
  assert.deepEqual([problemsAt(1_000_001, "c"), problemsAt(1_000_002), problemsAt(1_000_061)], [[], [], []]);
});

test("a server that has always been alone is not reported, even after its own crash", () => {
  const { watch, followAt, isReportedWhenAlone } = createWatch();
  watch.recordCrash();
  followAt(0, "own");
  assert.equal(isReportedWhenAlone(), false);
});

test("the replacement of a single server is not reported, whether the old one stops as the leader or as a follower", () => {
  for (const followers of [[], ["old"]]) {
    const { followAt, problemsAt, isReportedWhenAlone } = createWatch();
    followAt(1_000, "old");
    problemsAt(1_599, ...followers);
    assert.equal(isReportedWhenAlone(), false);
  }
});

test("a successor that is alone is reported if its leader crashed, was not replaced, or was not the only other server", () => {
  for (const proceed of [
    ({ watch }) => watch.recordCrash(),
    ({ followAt }) => followAt(600, "old"),
    ({ followAt }) => followAt(1, "third"),
    ({ watch }) => watch.recordLeader("old", 2),
    ({ problemsAt }) => problemsAt(1, "third"),
  ]) {
    const fixture = createWatch();
    fixture.followAt(0, "old");
    proceed(fixture);
    assert.equal(fixture.isReportedWhenAlone(), true, String(proceed));
  }
});

test("the minute starts again after another server has led", () => {
  const { followAt, problemsAt } = createWatch();
  problemsAt(0, "a");
  problemsAt(1);
  followAt(2, "a");
  assert.deepEqual([problemsAt(100).length, problemsAt(160).length], [0, 1]);
});
