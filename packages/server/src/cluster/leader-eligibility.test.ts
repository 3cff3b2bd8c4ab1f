import assert from "node:assert/strict";
import { it } from "node:test";

import { LeaderEligibility } from "./leader-eligibility.ts";

/** Simulates a process whose timers the test can delay by any amount. */
function machine() {
  const state = {
    elapsed: 0,
    usedMs: 0,
    freeBytes: undefined,
    checkpoints: { position: 0, failure: undefined },
  };
  let timer;
  const eligibility = new LeaderEligibility({
    clock: { elapsed: () => state.elapsed, after: (ms, wake) => ((timer = { ms, wake }), () => {}) },
    takeOverMs: 1_500,
    usedMs: () => state.usedMs,
    freeBytes: () => state.freeBytes,
    engine: () => state,
  });
  const run = (seconds, { lateMs = 0, isComputing = false } = {}) => {
    for (const until = state.elapsed + seconds * 1_000; state.elapsed < until; timer.wake()) {
      state.elapsed += timer.ms + lateMs;
      if (isComputing) state.usedMs += lateMs;
    }
    return eligibility.whyIneligible();
  };
  return { state, run };
}

it("a server that is stalled most of the time becomes unfit, and remains unfit for minutes", () => {
  const { run } = machine();
  assert.equal(run(10, { lateMs: 900 }), undefined);
  assert.match(run(10, { lateMs: 900 }), /stalled/);
  assert.match(run(290), /stalled/);
  assert.equal(run(20), undefined);
});

it("a loaded machine, heavy computation and isolated freezes do not make a server unfit", () => {
  const { run } = machine();
  assert.equal(run(3_600, { lateMs: 150 }), undefined);
  assert.equal(run(3_600, { lateMs: 1_200, isComputing: true }), undefined);
  for (let freeze = 0; freeze < 20; freeze++) assert.equal(run(60, { lateMs: 60_000 }) ?? run(5), undefined);
});

it("a full disk makes a server unfit until there is free space", () => {
  const { state, run } = machine();
  state.freeBytes = 4_096;
  assert.match(run(0), /disk is full/);
  state.freeBytes = 5_000_000;
  assert.equal(run(0), undefined);
});

it("a failed checkpoint makes a server unfit until a later one is written", () => {
  const { state, run } = machine();
  state.checkpoints = { position: 7, failure: "I/O error" };
  assert.match(run(0), /I\/O error/);
  // The new engine with which the server follows after a handover.
  state.checkpoints = { position: 7, failure: undefined };
  assert.match(run(60), /I\/O error/);
  state.checkpoints = { position: 9, failure: undefined };
  assert.equal(run(0), undefined);
});
