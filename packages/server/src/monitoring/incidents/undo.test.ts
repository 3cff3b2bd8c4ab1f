import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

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
  const harness = await WatchHarness.start(t, [shop]);
  const book = async (customer: string) => (await harness.past.client.send(shop.book, customer)).invocationId;
  const ada = await book("ada");
  const [first] = (await harness.after(0)).open;
  assert.deepEqual([first.kind, first.severity, first.cause], ["undo", "ticket", "deposit: balance too low"]);
  assert.deepEqual(await harness.sent(1), ["began undo ticket"]);

  // Stop the process after a checkpoint, before a check has seen this invocation.
  harness.watch.close();
  const bo = await book("bo");
  await harness.past.advanceTo(harness.past.clock.now());
  await harness.past.engine.checkpoint();
  await harness.release("first", [shop]);
  await harness.after(0);
  await harness.release("first", [shop]);
  const [{ id, calls, invocations, tags }] = (await harness.after(26 * 60)).open;
  assert.deepEqual([id, calls, invocations, tags[0].distinct], [first.id, 2, [ada, bo], 2]);

  await assert.rejects(harness.acknowledge(id, { calls: 1 }), { code: "incident-changed" });
  assert.ok((await harness.acknowledge(id, { calls: 2, note: "refunded" })).healedAt);
  assert.deepEqual(await harness.sent(2), ["began undo ticket", "healed undo ticket"]);
  await harness.release("first", [shop]);
  const { open, healed } = await harness.after(1);
  assert.deepEqual([open, healed[0].acknowledged.note], [[], "refunded"]);

  await harness.unacknowledge(id);
  assert.deepEqual((await harness.after(1)).open[0].invocations, [ada, bo]);
  await harness.acknowledge(id);
  const cy = await book("cy");
  const [next] = (await harness.after(0)).open;
  assert.deepEqual([next.id === id, next.invocations], [false, [cy]]);
  await assert.rejects(harness.unacknowledge(id), { code: "incident-changed" });
});

test("a failed undo is found even if the invocation is not retained, and a successful undo is not an incident", async (t) => {
  let refund = () => {};
  const shop = bookings(() => refund(), { journalRetention: 0 });
  const harness = await WatchHarness.start(t, [shop]);
  await harness.past.client.send(shop.book, "ada");
  assert.deepEqual(await harness.kindsAfter(2), []);
  refund = rejected;
  await harness.past.client.send(shop.book, "bo");
  assert.deepEqual(await harness.kindsAfter(0), ["undo ticket"]);
});

for (const ending of ["succeeds", "is killed"]) {
  test(`one undo that keeps failing is a ticket, until it ${ending}`, async (t) => {
    let isDown = true;
    const refund = () => assert.ok(!isDown, "the bank is down");
    const shop = bookings(refund, {
      retry: { attempts: 4, initial: "1m", max: "1m", whenExhausted: "kill" },
    });
    const harness = await WatchHarness.start(t, [shop]);
    await harness.past.client.send(shop.book, "ada");
    const { open } = await harness.after(1);
    assert.deepEqual(
      open.map(({ kind, severity }) => `${kind} ${severity}`),
      ["undo ticket"],
    );
    assert.deepEqual(
      open[0].actions.map(({ kind }) => kind),
      ["open"],
    );
    isDown = ending === "is killed";
    const later = (await harness.after(10)).open.map(({ title }) => title);
    assert.deepEqual(later, isDown ? ["An undo step or cleanup of bookings/book failed permanently"] : []);
  });
}

test("a failed undo leaves its incident when a restart has kept the step and succeeded", async (t) => {
  let ship: () => void = rejected;
  const shop = service("shop", {
    order: async (ctx) => {
      await ctx.run("reserve", () => 1, { undo() {} });
      await ctx.run("charge", () => 1, { undo: rejected });
      await ctx.run("ship", () => ship());
    },
  });
  const harness = await WatchHarness.start(t, [shop]);
  const { engine, client } = harness.past;
  const ids = [(await client.send(shop.order)).invocationId, (await client.send(shop.order)).invocationId];
  assert.equal((await harness.after(0)).open[0].calls, 2);
  ship = () => {};
  for (const [index, choice] of [{ keep: ["charge"] }, { rerun: ["charge"] }].entries())
    await runCallAction(engine, engine.tables.invocations.get(ids[index]), {
      action: "restart",
      fromCommand: "failed",
      ...choice,
    });
  assert.deepEqual((await harness.after(5)).open[0].invocations, [ids[1]]);
});
