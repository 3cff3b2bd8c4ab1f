import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";

import { WatchRig } from "./testing/watch-rig.ts";

/** Every booking fails after its deposit, so `refund` runs. */
function bookings(refund: () => void, options = {}) {
  const book = handler({ tags: (customer: string) => ({ customer }), ...options }, async (ctx) => {
    await ctx.run("deposit", () => 1, { undo: refund });
    throw new TerminalError("no courier");
  });
  return service("bookings", { book });
}

const rejected = () => {
  throw new TerminalError("balance too low");
};

test("one failed undo stays open across restarts and retention, until an acknowledgement closes it", async (t) => {
  const shop = bookings(rejected);
  const rig = await WatchRig.start(t, [shop]);
  const book = async (customer: string) => (await rig.past.client.send(shop.book, customer)).invocationId;
  const ada = await book("ada");
  const [first] = (await rig.after(0)).open;
  assert.deepEqual([first.kind, first.severity, first.cause], ["undo", "ticket", "deposit: balance too low"]);
  assert.deepEqual(await rig.sent(1), ["began undo ticket"]);

  // The process stops after a checkpoint, and before a check has seen this one.
  rig.watch.close();
  const bo = await book("bo");
  await rig.past.advanceTo(rig.past.clock.now());
  await rig.past.engine.checkpoint();
  await rig.release("first", [shop]);
  await rig.after(0);
  await rig.release("first", [shop]);
  const [{ id, calls, invocations, tags }] = (await rig.after(26 * 60)).open;
  assert.deepEqual([id, calls, invocations, tags[0].distinct], [first.id, 2, [ada, bo], 2]);

  await assert.rejects(rig.acknowledge(id, { calls: 1 }), { code: "incident-changed" });
  assert.ok((await rig.acknowledge(id, { calls: 2, note: "refunded" })).healedAt);
  assert.deepEqual(await rig.sent(2), ["began undo ticket", "healed undo ticket"]);
  await rig.release("first", [shop]);
  const { open, healed } = await rig.after(1);
  assert.deepEqual([open, healed[0].acknowledged.note], [[], "refunded"]);

  await rig.unacknowledge(id);
  assert.deepEqual((await rig.after(1)).open[0].invocations, [ada, bo]);
  await rig.acknowledge(id);
  const cy = await book("cy");
  const [next] = (await rig.after(0)).open;
  assert.deepEqual([next.id === id, next.invocations], [false, [cy]]);
  await assert.rejects(rig.unacknowledge(id), { code: "incident-changed" });
});

test("a failed undo is found although the invocation is not retained, and a successful undo is no incident", async (t) => {
  let refund = () => {};
  const shop = bookings(() => refund(), { journalRetention: 0 });
  const rig = await WatchRig.start(t, [shop]);
  await rig.past.client.send(shop.book, "ada");
  assert.deepEqual(await rig.kindsAfter(2), []);
  refund = rejected;
  await rig.past.client.send(shop.book, "bo");
  assert.deepEqual(await rig.kindsAfter(0), ["undo ticket"]);
});

for (const ending of ["succeeds", "is killed"]) {
  test(`one undo that keeps failing is a ticket, until it ${ending}`, async (t) => {
    let isDown = true;
    const refund = () => assert.ok(!isDown, "the bank is down");
    const shop = bookings(refund, {
      retry: { attempts: 4, initial: "1m", max: "1m", whenExhausted: "kill" },
    });
    const rig = await WatchRig.start(t, [shop]);
    await rig.past.client.send(shop.book, "ada");
    const { open } = await rig.after(1);
    assert.deepEqual(
      open.map(({ kind, severity }) => `${kind} ${severity}`),
      ["undo ticket"],
    );
    assert.deepEqual(
      open[0].actions.map(({ kind }) => kind),
      ["open"],
    );
    isDown = ending === "is killed";
    const later = (await rig.after(10)).open.map(({ title }) => title);
    assert.deepEqual(later, isDown ? ["An undo step of bookings/book failed permanently"] : []);
  });
}
