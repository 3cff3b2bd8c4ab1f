import assert from "node:assert/strict";
import { test } from "node:test";

import { describeEffect } from "../testing/format-values.ts";
import { service } from "../testing/manifest-builders.ts";
import { World } from "../testing/test-world.ts";

function world(): World {
  return new World({ services: [service("mail", ["send"])] });
}

function status(w: World, id: string): string | undefined {
  return w.tables.invocations.get(id)?.status;
}

function code(w: World, body: Parameters<World["apply"]>[0]): string {
  const { outcome } = w.apply(body);
  return outcome.ok ? "" : outcome.code;
}

test("a pause aborts a running attempt, and the attempt's later messages are rejected", () => {
  const w = world();
  const id = w.invoke("mail/send", { as: "a" });
  const attempt = w.attempt(id);
  const step = attempt.run("smtp");
  const { effects } = w.apply({ kind: "pause", id });
  assert.deepEqual(effects.map(describeEffect), ['abort-attempt a#1 "paused"']);
  assert.equal(attempt.batch(() => attempt.propose(step, "sent")).ok, false);
  w.must({ kind: "resume", id, deployment: undefined });
  assert.equal(w.attempt(id).number, 2);
  assert.deepEqual(
    w.tables.invocations.get(id)?.events.map(({ kind }) => kind),
    ["paused", "resumed"],
  );
});

test("a paused invocation stays paused when notifications arrive, and receives them when it is resumed", () => {
  const w = world();
  const id = w.invoke("mail/send");
  const a = w.attempt(id);
  const sleep = a.sleep(10);
  a.suspend([sleep], { signals: [17] });
  w.must({ kind: "pause", id });
  w.advance(10);
  w.signal(id, 17, "x");
  w.restart();
  assert.equal(status(w, id), "paused");
  const { effects } = w.apply({ kind: "resume", id, deployment: undefined });
  assert.match(effects.map(describeEffect).join(), /#2 on dp1: 4 entries/);
});

test("a pause of a backing-off invocation removes its timer", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).error("no");
  w.must({ kind: "pause", id });
  assert.equal(w.nextDue(), undefined);
  const again = w.apply({ kind: "pause", id }).outcome;
  assert.deepEqual(again, { ok: true, detail: { unchanged: true } });
});

for (const [edition, detail, expected] of [
  [9, { unchanged: true }, "running"],
  [10, { wasPaused: true }, "paused"],
] as const)
  test(`in edition ${edition}, a notification leaves an invocation ${expected} after an error and a request have paused it`, () => {
    const w = world();
    const retryPolicy = { ...w.tables.settings.retryPolicy, maxAttempts: 1, onMaxAttempts: "pause" };
    w.must({ kind: "engine-started", epoch: 2, settings: { ...w.tables.settings, edition, retryPolicy } });
    const id = w.invoke("mail/send");
    const sleep = w.attempt(id).sleep(10);
    w.attempt(id).error("no", { awaiting: { completions: [sleep], signals: [], namedSignals: [] } });
    assert.deepEqual(w.apply({ kind: "pause", id }).outcome.detail, detail);
    assert.deepEqual(w.apply({ kind: "pause", id }).outcome.detail, { unchanged: true });
    w.advance(10);
    assert.equal(status(w, id), expected);
  });

test("a resume starts a backing-off or suspended invocation immediately", () => {
  const w = world();
  const failing = w.invoke("mail/send");
  w.attempt(failing).error("no");
  const waiting = w.invoke("mail/send");
  w.attempt(waiting).suspend([w.attempt(waiting).sleep(10)]);
  for (const id of [failing, waiting]) {
    w.must({ kind: "resume", id, deployment: undefined });
    assert.equal(w.attempt(id).number, 2);
    const again = w.apply({ kind: "resume", id, deployment: undefined }).outcome;
    assert.deepEqual(again, { ok: true, detail: { unchanged: true } }, "it runs");
    const elsewhere = code(w, { kind: "resume", id, deployment: "dp-other" });
    assert.equal(elsewhere, "invocation-runs-elsewhere", "and is not moved while it does");
  }
  w.attempt(waiting).suspend([1]);
  w.advance(10);
  assert.equal(w.attempt(waiting).number, 3, "the sleep goes on all the while");
});

test("an invocation that has not started or has completed can be neither paused nor resumed", () => {
  const w = world();
  const scheduled = w.invoke("mail/send", { delayMs: 10 });
  const done = w.invoke("mail/send");
  w.attempt(done).return("sent");
  for (const kind of ["pause", "resume"] as const) {
    const codes = [scheduled, done, "nobody"].map((id) => code(w, { kind, id, deployment: undefined }));
    assert.deepEqual(codes, ["invocation-not-started", "invocation-completed", "invocation-not-found"]);
  }
});

test("a resume may move an invocation to another deployment that serves it", () => {
  const w = world();
  const id = w.invoke("mail/send");
  w.attempt(id).run("smtp");
  w.must({ kind: "pause", id });
  w.register([service("mail", ["send"])], { id: "fixed" });
  w.register([service("other", ["x"])], { id: "foreign" });
  assert.equal(code(w, { kind: "resume", id, deployment: "nowhere" }), "deployment-not-found");
  assert.equal(code(w, { kind: "resume", id, deployment: "foreign" }), "handler-not-found");
  assert.equal(status(w, id), "paused");
  const { effects } = w.apply({ kind: "resume", id, deployment: "fixed" });
  assert.match(effects.map(describeEffect).join(), /#2 on fixed: 2 entries, recorded on dp1/);
  const live = ["dp1", "fixed"].map((each) => w.tables.deployments.get(each)?.live);
  assert.deepEqual(live, [0, 1]);
  w.attempt(id).run("now here");
  assert.equal(w.tables.invocations.get(id)?.recordedOn, "fixed");
});
