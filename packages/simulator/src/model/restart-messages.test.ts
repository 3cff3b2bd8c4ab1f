/** Runs late signals and the events of undone work on the engine, across checkpoints, and compares every record with the model. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { bytesOf, service } from "../../../engine/src/testing/manifest-builders.ts";
import { World } from "../../../engine/src/testing/test-world.ts";
import { modelWatcher } from "./histories.ts";

function failed() {
  const world = new World({
    services: [service("shop", ["order"])],
    historic: true,
    watcher: modelWatcher(),
  });
  const id = world.invoke("shop/order");
  world.apply({ kind: "kill", id });
  const rowOf = (each) => world.tables.invocations.get(each);
  const restart = ({ lateSignalsVersion, undoneEvents }) => {
    const record = { kind: "restart", id, newId: "inv_restart", fromCommand: 0, deployment: undefined };
    const expected = { createdAt: rowOf(id).createdAt, restart: "", needsLock: false, lateSignalsVersion };
    return world.apply({ kind: "restart-slice", restarts: [{ record, expected, undoneEvents }] }).outcome.ok;
  };
  return { world, id, rowOf, restart };
}

test("a stored failure keeps awakeable results and the signals of handlers, and they outdate a plan", () => {
  const { world, id, rowOf, restart } = failed();
  world.checkpoint();
  world.restart();
  assert.deepEqual(world.signal(id, 17, "paid"), { ok: true, detail: { isLate: true } });
  for (const to of [17, "approval"]) assert.equal(world.signal(id, to, "other").code, "invocation-completed");
  world.checkpoint();
  world.attempt(world.invoke("shop/order")).signal(id, "approval", "yes");
  const journal = world.journal(id);
  assert.equal(journal.length, 3);
  world.checkpoint();
  world.restart();
  world.checkStore();
  assert.deepEqual(world.journal(id), journal);
  assert.deepEqual([restart({ lateSignalsVersion: 1 }), restart({ lateSignalsVersion: 2 })], [false, true]);
  assert.equal(world.signal(id, 18, "after the restart").ok, false);
  assert.equal(rowOf(id).journalLength, 3);
});

test("a wait that a cancellation interrupts neither pauses nor receives an old event", () => {
  const { world, rowOf, restart } = failed();
  world.must({ kind: "emit-event", event: { name: "paid", key: "", value: bytesOf("old") }, recipients: [] });
  const period = { after: 0, until: world.tables.events.log.position, labels: ["a"], keep: [], rerun: [] };
  restart({ undoneEvents: { periods: [period], asks: true } });
  const id = "inv_restart";
  const request = { type: MessageType.RequestEvent, event: "paid", key: "", scope: "", after: 0 };
  const wait = () => world.attempt(id).send({ ...request, lookBackMs: 0, completionId: 1 });
  wait();
  assert.equal(rowOf(id).status, "paused");
  world.must({ kind: "cancel", id });
  wait();
  assert.deepEqual([rowOf(id).status, [...rowOf(id).open.keys()]], ["running", [1]]);
});

for (const [answer, expected] of Object.entries({ keep: /old/, rerun: /new/ }))
  test(`a callee of a repair pauses at an old event, and continues with "${answer}"`, () => {
    const { world, rowOf, restart } = failed();
    const emit = (value) =>
      world.must({
        kind: "emit-event",
        event: { name: "paid", key: "", value: bytesOf(value) },
        recipients: [],
      });
    emit("old");
    const period = { after: 0, until: world.tables.events.log.position, labels: ["a"], keep: [], rerun: [] };
    restart({ undoneEvents: { periods: [period], asks: true } });
    const id = world.attempt("inv_restart").sendTo("shop/order");
    const request = { type: MessageType.RequestEvent, event: "paid", key: "", scope: "", after: 0 };
    const wait = () => world.attempt(id).send({ ...request, lookBackMs: 1_000, completionId: 1 });
    wait();
    assert.deepEqual([rowOf(id).status, rowOf(id).lastFailure.code], ["paused", "event-unconfirmed"]);
    emit("new");
    world.checkpoint();
    world.restart();
    const respond = (event) => world.apply({ kind: "answer-event-question", id, event, answer }).outcome.ok;
    assert.deepEqual([respond("other"), respond("paid"), respond("paid")], [false, true, false]);
    wait();
    assert.match(Buffer.from(world.tables.journal(rowOf(id)).at(-1).body).toString(), expected);
  });
