import assert from "node:assert/strict";
import { test } from "node:test";

import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

const mail = [service("mail", ["send"])];

/** Creates an invocation that sleeps on dp1, and a move record that matches its current state. */
function sleeping() {
  const w = new World({ services: mail });
  const id = w.invoke("mail/send");
  const attempt = w.attempt(id);
  attempt.suspend([attempt.sleep(10)]);
  w.register(mail, { id: "dp2" });
  const row = () => w.tables.invocations.get(id);
  const { journalLength } = row();
  const move = { kind: "move", id, deployment: "dp2", revision: 2, journalLength, resumes: false } as const;
  return { w, id, move, where: () => [row().deployment, row().status] };
}

test("a move pins a sleeping invocation to the deployment and starts an attempt there", () => {
  const { w, move, where } = sleeping();
  w.must(move);
  assert.deepEqual(where(), ["dp2", "running"]);
  assert.deepEqual([w.tables.deployments.get("dp1").live, w.tables.deployments.get("dp2").live], [0, 1]);
});

test("a move does nothing if the invocation has progressed or is running, or the code changed since the check", () => {
  const { w, id, move, where } = sleeping();
  const unchanged = { ok: true, detail: { unchanged: true } };
  assert.deepEqual(w.apply({ ...move, revision: 1 }).outcome, unchanged);
  w.advance(10);
  assert.deepEqual(w.apply({ ...move, journalLength: move.journalLength + 1 }).outcome, unchanged);
  const attempt = w.attempt(id);
  attempt.suspend([attempt.sleep(10)]);
  assert.deepEqual(w.apply(move).outcome, unchanged);
  assert.deepEqual(where(), ["dp1", "suspended"]);
});

test("a paused invocation is moved and stays paused, unless the record resumes it", () => {
  const { w, id, move, where } = sleeping();
  w.must({ kind: "pause", id });
  w.must(move);
  assert.deepEqual(where(), ["dp2", "paused"]);
  w.must({ ...move, resumes: true });
  assert.deepEqual(where(), ["dp2", "running"]);
});
