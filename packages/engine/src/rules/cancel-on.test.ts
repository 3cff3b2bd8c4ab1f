import assert from "node:assert/strict";
import { it } from "node:test";

import { Tables } from "../tables/tables.ts";
import { emitKeyed, KEYED_SERVICES, sendKeyed } from "../testing/business-keys.ts";
import { rowsUnder } from "../testing/dump.ts";
import { growInMemory } from "../testing/grow-in-memory.ts";
import { MemoryRows } from "../testing/memory-rows.ts";
import { Partitions } from "../testing/partitions.ts";
import { World } from "../testing/world.ts";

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
  it(`cancels only the send before a handler's event if the ${isEventFirst ? "event" : "send"} arrives first`, () => {
    const all = new Partitions(3, KEYED_SERVICES);
    const key = all.keyIn(2);
    const from = sendKeyed(all.at(1), "sync/other");
    const send = () => sendKeyed(all.at(1), `org/${key}/work`, { from, delayMs: 1_000 });
    const ids = [send(), ...emitKeyed(all.at(1), "stop", key, { from })];
    if (!isEventFirst) all.deliver(1, 2);
    all.deliver(1, 0);
    // The server proposes the handler's next send only after these deliveries.
    for (const to of [1, 2]) all.deliver(0, to);
    ids.push(send());
    all.recover();
    all.settle();
    assert.deepEqual(
      ids.map((id) => stateOf(all.row(id))),
      ["never ran", "scheduled"],
    );
  });

it("applies an event that is in transit when the number of partitions grows", () => {
  const logs = new Map();
  const applied = (record, _, tables) => void logs.set(tables, [...(logs.get(tables) ?? []), record]);
  const all = new Partitions(2, KEYED_SERVICES, { watcher: { applied } });
  const from = sendKeyed(all.at(1), "sync/other");
  const earlier = sendKeyed(all.at(1), "sync/page", { from, group: "a" });
  emitKeyed(all.at(1), "stop", "a", { from });
  const stores = Array.from({ length: 4 }, () => new MemoryRows());
  const old = all.worlds.map(({ tables }) => ({ rows: new MemoryRows(), records: logs.get(tables) }));
  growInMemory(all.layout, old, stores);

  const grown = stores.map((rows) => new Tables(rows));
  assert.deepEqual(
    grown.flatMap(({ invocations }) => invocations.get(earlier)?.cancelledInAttempt ?? []),
    [1],
  );
  assert.equal(new Set(grown.map(({ events }) => events.log.position)).size, 1);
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
