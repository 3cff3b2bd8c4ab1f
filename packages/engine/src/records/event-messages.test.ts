import assert from "node:assert/strict";
import { it } from "node:test";

import { MessageType } from "@holdfast/protocol";

import { verifyTables } from "../check/check-tables.ts";
import { sessionMessage } from "../testing/attempt.ts";
import { rowsUnder } from "../testing/dump-tables.ts";
import { fillOutbox } from "../testing/full-outbox.ts";
import { bytesOf, object } from "../testing/manifest-builders.ts";
import { Partitions } from "../testing/partitions.ts";

const handlers = [
  { name: "one", kind: "exclusive", on: ["paid"] },
  { name: "many", kind: "exclusive", on: ["paid"], batch: { size: 2, withinMs: 1_000 } },
] as const;
const SERVICES = [object("cart", ["add"]), { name: "books", kind: "object", handlers } as const];

/** The subscribers of the event "paid" belong to partition 2. */
function prepare(settings = {}) {
  const all = new Partitions(3, SERVICES, { settings });
  const key = all.keyIn(2);
  const topic = { event: "paid", key, scope: "" };
  const recipients = () =>
    handlers.map(({ name: handler }) => {
      const target = { service: "books", handler };
      return { ...target, id: all.at(0).idOf({ ...target, key }, undefined) };
    });
  let count = 0;
  const running = (partition: number) => all.invoke(`cart/${all.keyIn(partition, `c${count++}-`)}/add`);
  const emit = (sender: string, id: string) => {
    const messages = [sessionMessage({ type: MessageType.EmitEvent, ...topic, id, value: bytesOf("1") })];
    const childIds = [JSON.stringify(recipients())];
    all.ownerOf(sender).apply({ kind: "attempt-messages", id: sender, attempt: 1, messages, childIds });
    return all.row(sender).lastFailure?.code;
  };
  const emitOutside = (id: string) => {
    const event = { name: "paid", key, id, value: bytesOf("1") };
    return all.at(0).apply({ kind: "emit-event", event, recipients: recipients() }).outcome;
  };
  /** Starts a wait, and returns a function that tells whether it has completed. */
  const wait = (id: string, lookBackMs = 0) => {
    const completionId = all.ownerOf(id).takeCompletionId(id);
    all.attempt(id).send({ type: MessageType.RequestEvent, ...topic, after: 0, lookBackMs, completionId });
    return () => !all.row(id).open.has(completionId);
  };
  const started = () =>
    rowsUnder(all.at(2).tables.invocations, "")
      .filter(([, { target }]) => target.service === "books")
      .map(([id, { target, source }]) => ({ id, what: `${target.handler} ${source.id}` }));
  return { all, running, emit, emitOutside, wait, started };
}

it("accepts concurrent copies of an event once, starts each subscriber once, and wakes all partitions", () => {
  const { all, running, emit, emitOutside, wait, started } = prepare({ sliceSize: 1 });
  const waits = [0, 1, 2].map((partition) => wait(running(partition)));
  emit(running(1), "a");
  emit(running(2), "a");
  emit(running(1), "b");
  all.deliver(1, 0);
  all.recover();
  all.settle();
  assert.equal(emitOutside("b").detail.existed, true);
  all.settle();
  assert.deepEqual(
    started()
      .map(({ what }) => what)
      .toSorted(),
    ["many paid b", "one paid a", "one paid b"],
  );
  assert.deepEqual(
    waits.map((isDone) => isDone()),
    [true, true, true],
  );
  all.recover();
  for (const world of all.worlds) assert.deepEqual(verifyTables(world.tables).problems, []);
});

for (const hasEarlierEvent of [false, true])
  it(`shows a callee the event that overtook its call, ${hasEarlierEvent ? "after" : "without"} an earlier event`, () => {
    const { all, running, emit, emitOutside, wait } = prepare();
    if (hasEarlierEvent) emitOutside("earlier");
    all.settle();
    const sender = running(1);
    const [before, after] = ["x", "y"].map((prefix) => `cart/${all.keyIn(2, prefix)}/add`);
    const callee = all.attempt(sender).sendTo(before);
    emit(sender, "a");
    all.deliver(1, 0);
    all.deliver(0, 2);
    all.deliver(0, 1);
    const later = all.attempt(sender).sendTo(after);
    all.at(2).advance(5);
    all.settle();
    assert.deepEqual([wait(callee)(), wait(later)()], [true, false]);
  });

it("shows an invocation the later events although the clock of its partition is ahead", () => {
  const { all, running, emitOutside, wait } = prepare();
  all.at(1).advance(60_000);
  for (const id of ["first", "second"]) {
    const waiter = running(1);
    emitOutside(id);
    all.settle();
    assert.deepEqual([wait(waiter)(), wait(running(1))()], [true, false]);
  }
});

it("measures a look-back from the creation of the invocation, and hides from a subscriber its own event", () => {
  const { all, running, emitOutside, wait, started } = prepare();
  emitOutside("a");
  all.settle();
  assert.equal(wait(started()[0].id)(), false);
  all.at(1).advance(60_000);
  assert.deepEqual([wait(running(1), 30_000)(), wait(running(1), 90_000)()], [false, true]);
});

it("accepts an ID again whose retention has ended only in the coordinator", () => {
  const { all, emitOutside } = prepare({ eventRetentionMs: 1_000 });
  emitOutside("a");
  all.settle();
  all.at(0).advance(2_000);
  assert.equal(emitOutside("a").detail.existed, false);
  all.settle();
  all.at(1).advance(5_000);
  assert.deepEqual(rowsUnder(all.at(1).tables.events.ids, "event-ids/"), []);
});

it("rejects new events in all partitions while an outbox of the coordinator is full", () => {
  const { all, running, emit, emitOutside } = prepare();
  const drain = fillOutbox(all.at(0), 2);
  assert.equal(emitOutside("a").code, "overloaded");
  assert.equal(emit(running(1), "b"), undefined);
  all.settle();
  assert.equal(emit(running(1), "c"), "overloaded");
  drain();
  all.deliver(2, 0);
  all.settle();
  assert.equal(emit(running(1), "d"), undefined);
});
