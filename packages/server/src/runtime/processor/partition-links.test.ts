import assert from "node:assert/strict";
import { it } from "node:test";

import { decodePartitionMessage, readPartitionMessageTime } from "@holdfast/engine";
import { RECEIVE_REPLY_BUDGET_BYTES, sendToPartition } from "@holdfast/engine/internals";

import { emitKeyed, KEYED_SERVICES, sendKeyed } from "../../../../engine/src/testing/business-keys.ts";
import { object, service } from "../../../../engine/src/testing/manifest-builders.ts";
import { Partitions } from "../../../../engine/src/testing/partitions.ts";
import { VirtualClock } from "../../base/virtual-clock.ts";
import { PartitionLinks } from "./partition-links.ts";

it("retries the removal of acknowledged messages if its record is rejected after waiting for the store", () => {
  const sender = new Partitions(2, [service("shop", ["buy"])]).at(0);
  sender.register([service("mail", ["send"])], { id: "mailer" });
  const { tables } = sender;
  const clock = new VirtualClock(0);
  let rejections = 1;
  const links = new PartitionLinks({
    isPassive: () => false,
    tables,
    clock,
    submit: (record, done) =>
      done(rejections-- > 0 ? { ok: false, code: "overloaded", message: "" } : sender.apply(record).outcome),
    whenDurable: (notify) => notify(),
    reservedIdFor: () => undefined,
  });
  const received = tables.partitions.link(1).tail - 1;
  const sentAt = readPartitionMessageTime(tables.partitions.message(1, received));
  links.openOutgoing(1, { send() {}, close() {} }).receive({ received, sentAt });
  while (clock.step(10_000));
  assert.equal(tables.partitions.link(1).head, received + 1);
});

/** Returns the links of a partition whose records are applied immediately. The test controls when they become durable. */
function linksOf(world) {
  const clock = new VirtualClock(0);
  const outcomes: Array<() => void> = [];
  const links = new PartitionLinks({
    isPassive: () => false,
    tables: world.tables,
    clock,
    submit: (record, done) => {
      const { outcome } = world.apply(record);
      outcomes.push(() => done(outcome));
    },
    whenDurable: (notify) => notify(),
    reservedIdFor: () => undefined,
  });
  const commit = () => outcomes.splice(0).forEach((notify) => notify());
  return { links, clock, commit };
}

it("keeps removing a backlog of acknowledged messages while further acknowledgements arrive", () => {
  const all = new Partitions(2, [service("shop", ["buy"])]);
  const sender = all.at(0);
  const { partitions } = sender.tables;
  // Bypass the records, because the tables are checked after each one.
  for (let count = 0; count < 1_100; count++)
    sendToPartition({ tables: sender.tables, at: 1, effects: [] }, 1, {
      kind: "stop-run",
      id: "",
      how: "kill",
    });
  const { links, clock, commit } = linksOf(sender);
  const { head, tail } = partitions.link(1);
  const progress = { received: tail - 1, sentAt: 1 };
  const endpoint = links.openOutgoing(1, { send() {}, close() {} });
  endpoint.receive(progress);
  while (clock.step(1_000));
  assert.equal(partitions.link(1).head - head, 1_000, "one record removes at most 1,000 messages");
  endpoint.receive(progress);
  commit();
  while (clock.step(1_500));
  assert.equal(partitions.link(1).bytes, 0);
});

it("spreads large replies over several records, and acknowledges only the requests that were applied", () => {
  const all = new Partitions(2, [service("shop", ["buy"]), object("cart", ["add"])]);
  const callee = all.invoke(`cart/${all.keyIn(1)}/add`);
  all.attempt(callee).return("x".repeat(RECEIVE_REPLY_BUDGET_BYTES / 2));
  const attempt = all.attempt(all.invoke("shop/buy"));
  const [sent, receiver] = all.worlds.map(({ tables }) => tables.partitions);
  const first = sent.link(1).tail;
  for (let count = 0; count < 4; count++) attempt.output(callee);
  const { links, clock, commit } = linksOf(all.at(1));
  const reports: number[] = [];
  const endpoint = links.openIncoming(0, {
    send: ({ received }) => reports.push(received - first + 1),
    close: () => assert.fail("the connection was closed"),
  });
  for (const numbers of [[first, first + 1, first + 2], [first + 3]])
    endpoint.receive({
      first: numbers[0],
      configVersion: 1,
      messages: numbers.map((number) => sent.message(1, number)),
    });
  const replies = () => receiver.link(0).tail - 1;
  assert.equal(replies(), 2);
  commit();
  while (clock.step(1_000));
  assert.deepEqual([replies(), reports], [4, [0]]);
  commit();
  while (clock.step(2_000));
  assert.deepEqual([replies(), reports], [4, [0, 4]]);
});

for (const completes of [true, false])
  it(`sends the ID of a callee ${completes ? "together with its result" : "alone if no result follows"}`, () => {
    const all = new Partitions(2, [service("shop", ["buy"]), object("cart", ["add"])]);
    const caller = all.attempt(all.invoke("shop/buy"));
    caller.call(`cart/${all.keyIn(1)}/add`);
    const [sender, receiver] = all.worlds;
    const { links, clock } = linksOf(receiver);
    const batches = [];
    const channel = {
      send: ({ messages }) => batches.push(messages.map(decodePartitionMessage)),
      close() {},
    };
    links.openOutgoing(0, channel).receive({ received: 0, sentAt: 0 });
    const first = sender.tables.partitions.link(1).tail - 1;
    const messages = [{ bytes: sender.tables.partitions.message(1, first) }];
    const { effects } = receiver.apply({ kind: "receive", from: 0, first, messages, acknowledged: 0 });
    links.send(effects.filter(({ kind }) => kind === "send-messages"));
    assert.deepEqual(batches, []);
    if (completes) {
      all.attempt(effects.find(({ kind }) => kind === "start-attempt").id).return("done");
      links.send([{ to: 0, tail: receiver.tables.partitions.link(0).tail, isDeferrable: false }]);
      assert.equal(batches.length, 1);
    }
    while (clock.step(1_000));
    const kinds = batches.map((batch) => batch.map(({ kind }) => kind));
    assert.deepEqual(kinds, [completes ? ["reply", "task"] : ["reply"]]);
  });

it("applies a message only after the events that its sender had applied", () => {
  const all = new Partitions(3, KEYED_SERVICES);
  emitKeyed(all.at(0), "stop", "a");
  all.deliver(0, 1);
  const from = sendKeyed(all.at(1), "sync/other");
  const callee = sendKeyed(all.at(1), `org/${all.keyIn(2)}/work`, { from });
  const { links, clock } = linksOf(all.at(2));
  const inbox = links.openIncoming(1, { send() {}, close() {} });
  const channel = { send: (batch) => inbox.receive(batch), close() {} };
  linksOf(all.at(1)).links.openOutgoing(2, channel).receive({ received: 0, sentAt: 0, flushed: 0 });
  while (clock.step(100));
  assert.equal(all.row(callee), undefined);
  all.deliver(0, 2);
  while (clock.step(200));
  assert.equal(all.row(callee).status, "running");
});

it("sends no flush request to an older coordinator, and waits for its acknowledgement instead", () => {
  const sender = new Partitions(2, KEYED_SERVICES).at(1);
  const from = sendKeyed(sender, "sync/other");
  emitKeyed(sender, "stop", "a", { from });
  const { links } = linksOf(sender);
  links.barrier.emitted(from);
  const outbox = links.openOutgoing(0, { send: ({ flush }) => assert.equal(flush, undefined), close() {} });
  const isHeld = () => links.barrier.holds(from, () => {});
  outbox.receive({ received: 0, sentAt: 0 });
  assert.equal(isHeld(), true);
  outbox.receive({ received: 1, sentAt: readPartitionMessageTime(sender.tables.partitions.message(0, 1)) });
  assert.equal(isHeld(), false);
});
