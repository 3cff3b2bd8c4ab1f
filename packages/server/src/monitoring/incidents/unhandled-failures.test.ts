import assert from "node:assert/strict";
import { test } from "node:test";

import { event, handler, object, service, TerminalError } from "@holdfast/sdk";
import { z } from "zod";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

const DAY_MINUTES = 24 * 60;

async function start(t) {
  const bank = { isDown: true };
  const charge = () => {
    if (bank.isDown) throw new TerminalError("declined");
  };
  const billing = service("billing", { charge: (ctx) => ctx.run("charge", charge) });
  const shop = service("shop", {
    order: (ctx) => ctx.call(billing.charge),
    fallBack: (ctx) => ctx.call(billing.charge).catch(() => "invoice"),
    later: async (ctx) => void ctx.send(billing.charge),
    wait: (ctx) => ctx.sleep("1d"),
  });
  const account = object("account", {
    deposit: async (ctx) => {
      const balance = (await ctx.state.get("balance")) ?? 0;
      await ctx.run("reserve", () => balance);
      await ctx.run("charge", charge);
      ctx.state.set("balance", balance + 10);
    },
    adjust: async (ctx) => {
      await ctx.sleep("1m");
      ctx.state.set("balance", 5);
    },
  });
  const services = [billing, shop, account];
  const harness = await WatchHarness.start(t, services);
  const send = async (...call) => (await harness.past.client.send(...call)).invocationId;
  const act = (id, request) => {
    const { engine } = harness.past;
    return runCallAction(engine, engine.tables.invocations.get(id), request);
  };
  const restart = async (id, request = {}) =>
    (await act(id, { action: "restart", fromCommand: "failed", ...request })).newInvocationId;
  const listed = async (minutes = 0) =>
    (await harness.after(minutes)).failed.flatMap(({ invocations }) => invocations);
  return { harness, bank, billing, shop, account, services, send, act, restart, listed };
}

test("one failure is a note for longer than a weekend, until a restart succeeds", async (t) => {
  const { harness, bank, billing, services, send, restart, listed } = await start(t);
  const id = await send(billing.charge);
  const [note] = (await harness.after(0)).failed;
  assert.deepEqual(
    [note.severity, note.handler, note.cause, note.invocations],
    ["note", "charge", "declined", [id]],
  );

  await harness.outage(4 * DAY_MINUTES * 60_000, "first", services);
  assert.equal((await harness.after(1)).failed[0].id, note.id);
  const again = await restart(id);
  assert.deepEqual(await listed(), [again]);
  bank.isDown = false;
  await restart(again);
  assert.deepEqual(await listed(), []);
  assert.deepEqual(harness.taken, []);
});

test("a failure is listed until it expires", async (t) => {
  const { harness, billing, services, send, listed } = await start(t);
  const id = await send(billing.charge);
  assert.deepEqual(await listed(), [id]);
  await harness.outage(7 * DAY_MINUTES * 60_000, "first", services);
  // The harness applies retention every 12 hours.
  assert.deepEqual(await listed(13 * 60), []);
});

test("an acknowledgement hides the listed failures, but not one that followed the last check", async (t) => {
  const { harness, billing, services, send, listed } = await start(t);
  const first = await send(billing.charge);
  const [{ id }] = (await harness.after(0)).failed;
  const unseen = await send(billing.charge);
  await harness.past.advanceTo(harness.past.clock.now() + 1);
  assert.deepEqual((await harness.acknowledge(id)).invocations, [first]);
  await harness.release("first", services);
  assert.deepEqual(await listed(), [unseen]);
});

test("a failed send is listed, but not a callee whose caller received the failure, or a cancelled call", async (t) => {
  const { harness, shop, send, act } = await start(t);
  for (const handler of [shop.order, shop.fallBack, shop.later]) await send(handler);
  const waiting = await send(shop.wait);
  await harness.after(0);
  await act(waiting, { action: "cancel" });
  const { failed } = await harness.after(0);
  const unrepaired = failed.filter(({ title }) => !title.endsWith("their callers succeeded"));
  assert.deepEqual(unrepaired.map(({ handler, calls }) => `${handler} ${calls}`).toSorted(), [
    "charge 1",
    "order 1",
  ]);
});

test("a restart that is cancelled leaves the failure listed", async (t) => {
  const { harness, account, send, act, restart, listed } = await start(t);
  const id = await send(account.deposit, "ada");
  await harness.after(0);
  await send(account.adjust, "ada");
  await act(await restart(id, { fromCommand: 0 }), { action: "cancel" });
  assert.deepEqual(await listed(), [id]);
});

test("an outdated restart is listed with its remedy, even after its original was acknowledged", async (t) => {
  const { harness, bank, account, send, restart, listed } = await start(t);
  const id = await send(account.deposit, "ada");
  await harness.acknowledge((await harness.after(0)).failed[0].id);
  bank.isDown = false;
  await send(account.adjust, "ada");
  const outdated = await restart(id);
  const [note] = (await harness.after(2)).failed;
  assert.deepEqual(note.invocations, [outdated]);
  assert.match(note.outlook, /--from failed --reread-state/);
  await restart(outdated, { rereadState: true });
  assert.deepEqual(await listed(), []);
});

test("a burst of failures is a ticket for a handler that has no failure rate of its own", async (t) => {
  const names = Array.from({ length: 100 }, (_, n) => `ok${n}`);
  const metered = service("metered", Object.fromEntries(names.map((name) => [name, async () => {}])));
  const late = service("late", { fail: () => Promise.reject(new TerminalError("declined")) });
  const harness = await WatchHarness.start(t, [metered, late]);
  await Promise.all(names.map((name) => harness.past.client.send(metered[name])));
  await harness.after(1);
  for (let n = 0; n < 4; n++) await harness.past.client.send(late.fail);
  assert.equal((await harness.after(1)).failed[0].severity, "note");
  await harness.past.client.send(late.fail);
  assert.equal((await harness.after(5)).failed[0].severity, "ticket");
  assert.deepEqual(await harness.sent(1), ["began failed ticket"]);
});

for (const batch of [undefined, { size: 2, within: "1s" }]) {
  test(`events that a schema rejected are a ticket ${batch ? "with" : "without"} batches`, async (t) => {
    const mail = (schema) => [
      service("mail", { thank: handler({ on: event("paid", { schema }), batch }, async () => {}) }),
    ];
    const harness = await WatchHarness.start(t, mail(z.number()));
    for (const order of ["a", "b"]) await harness.past.client.emit(event("paid"), order);
    await harness.after(1);
    await harness.release("corrected", mail(z.string()));
    const [{ severity, calls, actions }] = (await harness.after(1)).failed;
    assert.deepEqual([severity, calls], ["ticket", 2]);
    assert.equal(actions[0].kind, "repair");
  });
}

test("the result of a slow search is reused for at most a minute", async (t) => {
  const { harness, billing, send, listed } = await start(t);
  const { clock, store } = harness.past.engine;
  const [elapsed, search] = [clock.elapsed.bind(clock), store.searchInvocations.bind(store)];
  let searchMs = 0;
  t.mock.method(clock, "elapsed", () => elapsed() + searchMs);
  t.mock.method(store, "searchInvocations", async (query) => {
    const hits = await search(query);
    if (hits.length > 0 && query.containing?.includes("isUnhandledFailure")) searchMs = 5_000;
    return hits;
  });
  const first = await send(billing.charge);
  assert.deepEqual(await listed(), [first]);
  const second = await send(billing.charge);
  assert.deepEqual(await listed(), [first]);
  assert.deepEqual(await listed(1), [first, second]);
});
