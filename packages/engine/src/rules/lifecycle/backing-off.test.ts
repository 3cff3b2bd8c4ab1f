import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../../testing/manifest-builders.ts";
import { World } from "../../testing/test-world.ts";

const retryPolicy = { initialIntervalMs: 60_000, factor: 1, maxIntervalMs: 60_000, maxAttempts: 2 };

function world(onMaxAttempts: "pause" | "kill" = "pause"): World {
  return new World({
    services: [service("mail", ["send"], { retryPolicy: { ...retryPolicy, onMaxAttempts } })],
  });
}

test("a backing-off invocation resumes when a result arrives that its handler awaits alongside the failed step", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const sleep = a.sleep(5_000);
  const awaiting = { completions: [sleep], signals: [1], namedSignals: [] };
  a.error("503", { awaiting });
  w.checkpoint();
  w.restart();
  assert.equal(w.tables.invocations.get(id)?.status, "backing-off");
  w.advance(5_000);
  assert.deepEqual([w.tables.invocations.get(id)?.status, w.attempt(id).number], ["running", 2]);
});

test("a result that the handler does not await leaves the invocation backing off", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  a.sleep(5_000);
  a.error("503");
  w.advance(5_000);
  assert.equal(w.tables.invocations.get(id)?.status, "backing-off");
});

test("a result that arrived while the failure was in flight starts the next attempt immediately", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const sleep = a.sleep(5_000);
  w.advance(5_000);
  a.error("503", { awaiting: { completions: [sleep], signals: [1], namedSignals: [] } });
  assert.deepEqual([w.tables.invocations.get(id)?.status, w.attempt(id).number], ["running", 2]);
});

test("an invocation paused after its last retry resumes when another awaited result arrives", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const sleep = w.attempt(id).sleep(3_600_000);
  const awaiting = { completions: [sleep], signals: [1], namedSignals: [] };
  w.attempt(id).error("503", { awaiting });
  w.advance(80_000);
  w.attempt(id).error("503", { awaiting });
  assert.equal(w.tables.invocations.get(id)?.status, "paused");
  w.checkpoint();
  w.restart();
  w.advance(3_600_000);
  assert.deepEqual([w.tables.invocations.get(id)?.status, w.attempt(id).number], ["running", 3]);
});

test("a result that races with the final failure prevents a pause, but not a kill", () => {
  for (const [policy, status] of [
    ["pause", "running"],
    ["kill", "completed"],
  ] as const) {
    const w = world(policy);
    const id = w.invoke("mail/send");
    const sleep = w.attempt(id).sleep(90_000);
    const awaiting = { completions: [sleep], signals: [1], namedSignals: [] };
    w.attempt(id).error("503");
    w.advance(80_000);
    w.advance(10_000);
    w.attempt(id).error("503", { awaiting });
    assert.equal(w.tables.invocations.get(id)?.status, status);
  }
});

test("a cancel starts exactly one attempt, whatever the invocation waits for", () => {
  for (const failures of [1, 2]) {
    const w = world();
    const id = w.invoke("mail/send");
    const sleep = w.attempt(id).sleep(3_600_000);
    for (let count = 1; count <= failures; count++) {
      w.attempt(id).error("503", { awaiting: { completions: [sleep], signals: [1], namedSignals: [] } });
      if (count < failures) w.advance(80_000);
    }
    assert.equal(w.tables.invocations.get(id)?.status, failures === 1 ? "backing-off" : "paused");
    w.must({ kind: "cancel", id });
    assert.equal(w.attempt(id).number, failures + 1);
  }
});
