import assert from "node:assert/strict";
import { it } from "node:test";

import { Tables } from "../../tables/tables.ts";
import { emitKeyed, KEYED_SERVICES, sendKeyed } from "../../testing/business-keys.ts";
import { rowsUnder } from "../../testing/dump-tables.ts";
import { growInMemory } from "../../testing/grow-in-memory.ts";
import { MemoryRows } from "../../testing/memory-rows.ts";
import { Partitions } from "../../testing/partitions.ts";
import { World } from "../../testing/test-world.ts";
import { vectorClockCoversEvent } from "../partitions/cancel-event-vector-clock.ts";

function stateOf({ status, attempt, cancelledInAttempt }): string {
  if (status === "completed" && attempt === 0) return "never ran";
  return cancelledInAttempt > 0 ? "cancelled" : status;
}

function prepare(settings = {}) {
  const w = new World({ services: KEYED_SERVICES, settings });
  return { w, states: (...ids: string[]) => ids.map((id) => stateOf(w.tables.invocations.get(id))) };
}

it("cancels the running, queued and delayed invocations of one key and scope, and no later ones", () => {
  const { w, states } = prepare();
  const earlier = [
    ...emitKeyed(w, "page", "a"),
    w.invoke("org/a/work"),
    w.invoke("org/a/work"),
    sendKeyed(w, "sync/page", { group: "a", delayMs: 5 }),
  ];
  const others = [
    w.invoke("org/b/work"),
    w.invoke("org/a/work", { scope: "s" }),
    w.invoke("sync/page"),
    sendKeyed(w, "sync/other", { group: "a" }),
  ];
  emitKeyed(w, "stop", "");
  emitKeyed(w, "stop", "a", { id: "e" });
  others.push(...emitKeyed(w, "page", "a"));
  emitKeyed(w, "stop", "a", { id: "e" });
  assert.deepEqual(states(...earlier), ["cancelled", "cancelled", "never ran", "never ran"]);
  assert.deepEqual(new Set(states(...others)), new Set(["running"]));
  for (const id of [...earlier, ...others]) w.apply({ kind: "kill", id });
  assert.deepEqual(rowsUnder(w.tables.events.cancelLinks, "cancel-links/"), []);
});

it("cancels successors until their sender has received the cancellation, even without event retention", () => {
  const { w, states } = prepare({ eventRetentionMs: 0 });
  const [from] = emitKeyed(w, "page", "a");
  emitKeyed(w, "stop", "a");
  w.advance(60_000);
  const successors = (cancelsBefore: number) =>
    states(
      ...emitKeyed(w, "page", "a", { from, cancelsBefore }),
      ...["sync/page", "org/a/work"].map((to) => sendKeyed(w, to, { from, cancelsBefore })),
    );
  assert.deepEqual(successors(0), ["never ran", "never ran", "never ran"]);
  assert.deepEqual(states(...emitKeyed(w, "page", "b", { from })), ["running"]);
  assert.deepEqual(successors(1), ["running", "running", "running"]);
});

it("does not cancel the invocation that the event starts", () => {
  const { w, states } = prepare();
  const [from] = emitKeyed(w, "edit", "a");
  assert.deepEqual(states(from, ...emitKeyed(w, "edit", "a", { from })), ["cancelled", "running"]);
});

it("cancels a restart only for a later event", () => {
  const { w, states } = prepare();
  const [id] = emitKeyed(w, "page", "a");
  emitKeyed(w, "stop", "a");
  w.must({ kind: "kill", id });
  w.must({ kind: "restart", id, newId: "again", fromCommand: 0, deployment: undefined });
  assert.deepEqual(states("again"), ["running"]);
  emitKeyed(w, "stop", "a");
  assert.deepEqual(states("again"), ["cancelled"]);
});

it("works in slices that survive a crash, and starts no cancelled call between them", () => {
  const { w, states } = prepare({ sliceSize: 1 });
  const [holder, ...queued] = Array.from({ length: 60 }, () => w.invoke("org/a/work"));
  const keyed = { idempotencyKey: "k", delayMs: 9_000 };
  w.invoke("org/a/work", keyed);
  w.touchedMax = 0;
  emitKeyed(w, "stop", "a");
  queued.push(w.invoke("org/a/work"));
  emitKeyed(w, "stop", "a");
  const newer = [w.invoke("org/a/work"), w.invoke("org/a/work", keyed)];
  w.attempt(holder).return("done");
  w.checkpoint();
  w.restart();
  w.finishSlices();
  assert.deepEqual(new Set(states(...queued)), new Set(["never ran"]));
  assert.deepEqual(states(...newer), ["running", "scheduled"]);
  assert.ok(w.touchedMax < 100, `${w.touchedMax} row accesses`);
});

it("cancels successors that the event overtakes on their way to another partition", () => {
  const all = new Partitions(3, KEYED_SERVICES);
  const key = all.keyIn(2);
  const from = sendKeyed(all.at(1), "sync/page", { group: key });
  emitKeyed(all.at(0), "stop", key);
  all.deliver(0, 2);
  const ids = [
    sendKeyed(all.at(1), `org/${key}/work`, { from }),
    ...emitKeyed(all.at(1), "page", key, { from }),
  ];
  all.attempt(from).return("done");
  all.settle();
  assert.deepEqual(
    ids.map((id) => stateOf(all.row(id))),
    ["never ran", "never ran"],
  );
  all.recover();
});

for (const isEventFirst of [true, false])
  it(`keeps a handler's order of sends and events if the ${isEventFirst ? "event arrives" : "sends arrive"} first`, () => {
    const all = new Partitions(3, KEYED_SERVICES);
    const key = all.keyIn(2);
    const from = sendKeyed(all.at(1), "sync/other");
    const send = () => sendKeyed(all.at(1), `org/${key}/work`, { from, delayMs: 1_000 });
    const ids = [send(), ...emitKeyed(all.at(1), "stop", key, { from }), send()];
    all.deliver(1, isEventFirst ? 0 : 2);
    all.deliver(0, 2);
    all.recover();
    all.settle();
    assert.deepEqual(
      ids.map((id) => stateOf(all.row(id))),
      ["never ran", "scheduled"],
    );
  });

for (const path of [
  [1, 2],
  [1, 2, 0],
  [1, 2, 3],
  [0, 1, 2],
])
  it(`spares work that follows the event through the partitions ${path.join(", ")}`, () => {
    const all = new Partitions(4, KEYED_SERVICES);
    const last = all.at(path.at(-1));
    const earlier = sendKeyed(last, "sync/page", { group: "a" });
    let from = sendKeyed(all.at(path[0]), "sync/other");
    emitKeyed(all.at(path[0]), "stop", "a", { from });
    for (const [index, to] of path.slice(1).entries()) {
      from = sendKeyed(all.at(path[index]), `org/${all.keyIn(to)}/work`, { from });
      all.deliver(path[index], to);
    }
    const later = [
      sendKeyed(last, "sync/page", { from, group: "a" }),
      ...emitKeyed(last, "page", "a", { from }),
    ];
    if (path.at(-1) !== 0) all.deliver(path.at(-1), 0);
    const states = () => {
      all.settle();
      return [earlier, ...later].map((id) => stateOf(all.row(id)));
    };
    assert.deepEqual(states(), ["cancelled", "running", "running"]);
    emitKeyed(last, "stop", "a", { from });
    assert.deepEqual(states(), ["cancelled", "cancelled", "cancelled"]);
    all.recover();
  });

it("counts the clock as a message, as the acknowledgments in existing logs do", () => {
  const all = new Partitions(3, KEYED_SERVICES);
  const from = sendKeyed(all.at(1), "sync/other");
  emitKeyed(all.at(1), "stop", "a", { from });
  sendKeyed(all.at(1), `org/${all.keyIn(2)}/work`, { from });
  all.deliver(1, 2);
  assert.equal(all.at(2).tables.partitions.link(1).received, 2);
});

it("keeps the order of events and calls when the number of partitions grows", () => {
  const logs = new Map();
  const applied = (record, _, tables) => void logs.set(tables, [...(logs.get(tables) ?? []), record]);
  const all = new Partitions(2, KEYED_SERVICES, { watcher: { applied } });
  const from = sendKeyed(all.at(1), "sync/other");
  const earlier = sendKeyed(all.at(1), "sync/page", { from, group: "a" });
  emitKeyed(all.at(1), "stop", "a", { from });
  const later = sendKeyed(all.at(1), "sync/page", { from, group: "a" });
  const stores = Array.from({ length: 4 }, () => new MemoryRows());
  const old = all.worlds.map(({ tables }) => ({ rows: new MemoryRows(), records: logs.get(tables) }));
  growInMemory(all.layout, old, stores);

  const grown = stores.map((rows) => new Tables(rows));
  const rows = [earlier, later].flatMap((id) =>
    grown.flatMap(({ invocations }) => invocations.get(id) ?? []),
  );
  assert.deepEqual(
    rows.map(({ cancelledInAttempt }) => cancelledInAttempt),
    [1, 0],
  );
  const clocks = [
    rows[1].extras.cancelKey.events[0].clock,
    ...grown.map(({ events }) => events.log.cancelClock),
  ];
  for (const partition of [1, 2, 3]) {
    const next = {
      position: grown[0].events.log.position + 1,
      origin: [partition, grown[partition].meta.nextTimerSeq],
    };
    assert.ok(
      !clocks.some((clock) => vectorClockCoversEvent(clock, next)),
      `the next event of partition ${partition}`,
    );
  }
});

it("applies neither cancelOn nor replacement on acceptance in the seventh edition", () => {
  const { w, states } = prepare({ edition: 7 });
  const ids = [1, 2].map((delayMs) => sendKeyed(w, "org/a/work", { delayMs, singleton: "replace" }));
  emitKeyed(w, "stop", "a");
  assert.deepEqual(states(...ids), ["scheduled", "scheduled"]);
});

it("applies the singleton policy of a handler rule only when a call is due", () => {
  const { w, states } = prepare();
  const rule = {
    concurrency: undefined,
    description: "",
    disabled: false,
    queueing: { singleton: "replace" },
  };
  w.must({
    kind: "change-limit-rules",
    changes: [{ pattern: "handler:sync/other", rule, expectedVersion: -1 }],
  });
  const ids = [1, 2].map((delayMs) => sendKeyed(w, "sync/other", { delayMs }));
  assert.deepEqual(states(...ids), ["scheduled", "scheduled"]);
  w.advance(2);
  assert.deepEqual(states(...ids), ["cancelled", "ready"]);
});
