import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { partitionOfId } from "../partition-placement.ts";
import { originOf } from "../rules/core/origins.ts";
import { object, service, workflow } from "../testing/manifest-builders.ts";
import { Partitions } from "../testing/partitions.ts";

const SERVICES = [service("shop", ["buy"]), object("cart", ["add"]), workflow("order", [])];

describe("a schedule whose runs belong to another partition", () => {
  function prepare(fields = {}, options = {}) {
    const all = new Partitions(3, SERVICES, options);
    const settings = { service: "cart", handler: "add", key: all.keyIn(1), every: "1h", ...fields };
    const change = (what) => all.at(0).must({ kind: "change-schedule", name: "job", change: what });
    change({ op: "create", settings, replace: false, paused: false });
    const time = (due: number) => ({ due, id: all.at(0).idOf({ ...settings, key: "" }, undefined) });
    const run = (overlap: string, due = all.at(0).now) => change({ op: "run", overlap, times: [time(due)] });
    const { schedules } = all.at(0).tables;
    const row = () => schedules.get("job");
    const history = () =>
      schedules
        .history(row(), 10)
        .map(({ outcome, why, result }) => why ?? result ?? outcome)
        .toReversed();
    const settle = () => {
      all.settle();
      all.at(0).must({ kind: "schedules-due", ticks: [{ timer: row().timer, times: [] }] });
      all.settle();
    };
    return { all, change, time, run, row, history, settle };
  }

  it("skips an overlapping occurrence until it learns that the run has ended", () => {
    const { all, run, row, history } = prepare({ pauseOnFailure: true });
    run("skip");
    run("skip");
    all.settle();
    assert.deepEqual(history(), ["ran", "overlap"]);
    const [{ id }] = row().running;
    all.attempt(id).return({ code: 500, message: "broken" });
    all.settle();
    assert.deepEqual(
      [history(), row().running, row().paused],
      [["failed", "overlap"], [], `${id} failed: broken`],
    );
    all.recover();
  });

  it("gives a run the origin by which a restore recognizes its occurrence", () => {
    const { all, run, row } = prepare({}, { settings: { restoreWindowMs: 60_000 } });
    run("allow", 1_000);
    all.settle();
    assert.equal(originOf(all.row(row().running[0].id)).id, '["schedule","job",1000]');
  });

  it("kills a run that has not arrived yet, and then starts the next one", () => {
    const { run, history, settle } = prepare();
    run("kill");
    run("kill");
    settle();
    assert.deepEqual(history(), ["cancelled", "ran"]);
  });

  it("places a waiting run by the key that it starts with", () => {
    const { all, change, run, row, settle } = prepare();
    run("queue");
    run("queue");
    all.settle();
    change({ op: "update", set: { key: all.keyIn(2) }, unset: [] });
    all.attempt(row().running[0].id).return("");
    settle();
    const [{ id }] = row().running;
    assert.deepEqual([partitionOfId(all.layout, id), all.row(id).target.key], [2, all.keyIn(2)]);
  });

  it("does not repeat a backfill that is still in an outbox", () => {
    const { change, time } = prepare();
    const backfill = () => change({ op: "backfill", overlap: "allow", once: true, times: [time(1_000)] });
    backfill();
    assert.deepEqual(backfill().detail, { leftOut: [1_000] });
  });

  it("records a workflow that has already run", () => {
    const { all, run, row, history } = prepare({ service: "order", handler: "run" });
    const dues = [1, 2, 3, 4].map((second) => 1_000 * second);
    for (const due of [...dues, ...dues]) run("allow", due);
    assert.ok(all.undelivered > 0);
    all.settle();
    assert.deepEqual(history(), [...dues.map(() => "ran"), ...dues.map(() => "exists")]);
    assert.deepEqual([row().counts.ran, row().running.length], [4, 4]);
  });
});

describe("a restart with callees in another partition", () => {
  function prepare() {
    const all = new Partitions(3, SERVICES);
    const id = all.invoke("shop/buy");
    const newId = all.at(0).idOf({ service: "shop", handler: "buy", key: "" }, undefined);
    const restart = () =>
      all.at(0).apply({ kind: "restart", id, newId, fromCommand: 1, deployment: undefined }).outcome;
    return { all, id, newId, restart, cart: `cart/${all.keyIn(1)}/add` };
  }

  it("keeps a send that was confirmed only after the original had completed", () => {
    const { all, id, newId, restart, cart } = prepare();
    const callee = all.attempt(id).sendTo(cart);
    all.attempt(id).return({ code: 500, message: "broken" });
    all.recover();
    assert.equal(restart().code, "invocation-not-completed");
    all.settle();
    all.recover();
    assert.equal(restart().ok, true);
    assert.match(all.at(0).journal(newId).at(-1), new RegExp(callee));
  });

  for (const ending of ["result", "early result", "kill"])
    it(`waits for a kept call until its ${ending}`, () => {
      const { all, id, newId, restart, cart } = prepare();
      const callee = all.attempt(id).call(cart).id;
      all.attempt(id).return({ code: 500, message: "broken" });
      all.settle();
      assert.equal(restart().ok, true);
      if (ending === "result") all.settle();
      if (ending === "kill") all.at(0).must({ kind: "kill", id: newId });
      else all.attempt(callee).return("done");
      all.settle();
      if (ending === "kill") assert.equal(all.row(callee).result.failure.message, "killed");
      else assert.match(all.at(0).journal(newId).at(-1), /^CallCompletion.*done/);
      all.recover();
    });
});
