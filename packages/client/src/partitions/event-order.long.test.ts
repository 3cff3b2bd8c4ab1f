import assert from "node:assert/strict";
import { it } from "node:test";

import { event, handler, object, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { connectPartitions } from "../testing/partitions.ts";

const paid = event<string>("paid", { key: (key) => key });
const viewed = event<string>("viewed", { key: (key) => key });
const returned = new Set<string>();
const ledger = object("ledger", {
  book: handler({ on: paid }, async (ctx) => ctx.state.set("isBooked", true)),
  isBooked: async (ctx) => (await ctx.state.get("isBooked")) === true,
  remind: handler({ cancelOn: paid }, async (ctx) => await ctx.sleep("20ms").then(() => "reminded")),
});
const waiter = workflow(
  "waiter",
  async (ctx, timeout: number) => (await ctx.waitFor(paid, ctx.key, { timeout })).ok,
);
const shop = object("shop", {
  pay: async (ctx, key: string) => {
    ctx.emit(paid, key);
    return await Promise.all([
      ctx.call(ledger.isBooked, key),
      ctx.call(ledger.remind, key),
      ctx.call(waiter, key, 20),
    ]);
  },
  announce: async (ctx, key: string) => {
    ctx.emit(paid, key);
    await ctx.run("print", () => 1);
    returned.add(key);
  },
  nap: async (ctx, ms: number) => await ctx.sleep(ms),
});
const services = [ledger, waiter, shop];

it("applies a handler's event before its calls, for each pair of partitions", async (t) => {
  const { clients, keyIn } = await connectPartitions(t, services);
  for (const from of [0, 1, 2])
    for (const to of [0, 1, 2])
      assert.deepEqual(await clients[0].call(shop.pay, keyIn(from), keyIn(to, `from${from}-`)), [
        true,
        "reminded",
        false,
      ]);
});

for (const from of [0, 1])
  it(`holds a result in partition ${from} until all partitions have the event, also after a restart`, async (t) => {
    const { clients, servers, keyIn, stop, start } = await connectPartitions(t, services);
    const key = keyIn(2);
    servers[2].engine.links.isPostponing = true;
    const { invocationId } = await clients[from].send(shop.announce, keyIn(from), key);
    const assertHeld = async () => {
      await until(() => returned.delete(key));
      await clients[from].call(shop.nap, keyIn(from, "other"), 20);
      assert.equal(servers[from].engine.tables.invocations.get(invocationId).status, "running");
    };
    await assertHeld();
    await stop(from);
    await start(from);
    await assertHeld();
    // The request for the flush is lost with this connection.
    await stop(2);
    await start(2);
    await clients[from].invocation(invocationId).attach();
    assert.equal(await clients[2].call(ledger.isBooked, key), true);
  });

it("does not time out a wait whose event has been accepted and is in transit", async (t) => {
  const { clients, servers, keyIn } = await connectPartitions(t, [
    waiter,
    object("shop", { nap: async (ctx, ms: number) => await ctx.sleep(ms) }),
  ]);
  const key = keyIn(1);
  servers[1].engine.links.isPostponing = true;
  await clients[0].emit(paid, key);
  const { invocationId } = await clients[1].send(waiter, key, 10);
  await until(() => servers[1].engine.tables.invocations.get(invocationId).commandCount > 2);
  await clients[1].call(shop.nap, key, 50);
  servers[1].engine.links.isPostponing = false;
  assert.equal(await clients[1].invocation(invocationId).attach(), true);
});

it("responds to a client's event when all partitions have it", async (t) => {
  const { clients, servers, keyIn } = await connectPartitions(t, services);
  const { engine } = servers[0];
  const whenFlushed = engine.links.whenFlushed.bind(engine.links);
  t.mock.method(engine.links, "whenFlushed", () => whenFlushed(600_000));
  servers[2].engine.links.isPostponing = true;
  const seen = clients[0].emit(paid, keyIn(0)).then(() => servers[2].engine.tables.events.log.position);
  await until(() => engine.tables.events.log.position > 0);
  await clients[0].call(shop.nap, keyIn(0), 20);
  servers[2].engine.links.isPostponing = false;
  assert.equal(await seen, engine.tables.events.log.position);
});

/** Starts a handler in partition 1 whose call and step are held, because partition 2 does not apply its event. */
async function holdStep(t, emitted: typeof paid) {
  const charge = t.mock.fn(() => 1);
  const checkout = object("checkout", {
    pay: async (ctx) => {
      ctx.emit(emitted, ctx.key);
      const reminder = ctx.call(ledger.remind, ctx.key);
      await ctx.run("charge", charge);
      return await reminder;
    },
  });
  const served = await connectPartitions(t, [...services, checkout], { "session.drainTimeout": "50ms" });
  const { clients, servers, keyIn } = served;
  servers[2].engine.links.isPostponing = true;
  const { invocationId } = await clients[1].send(checkout.pay, keyIn(1));
  await until(() => charge.mock.callCount() === 1);
  await clients[1].call(shop.nap, keyIn(1), 20);
  const release = () => {
    servers[2].engine.links.isPostponing = false;
    return clients[1].invocation(invocationId).attach();
  };
  return { ...served, invocationId, charge, release };
}

it("does not repeat a held step if its event is delivered during a graceful shutdown", async (t) => {
  const { servers, stop, start, charge, release } = await holdStep(t, viewed);
  const { engine } = servers[1];
  const drain = engine.drain.bind(engine);
  t.mock.method(engine, "drain", () => {
    servers[2].engine.links.isPostponing = false;
    return drain(20_000);
  });
  await stop(1);
  await start(1);
  await release();
  assert.equal(charge.mock.callCount(), 1);
});

for (const [kind, emitted] of Object.entries({ "a cancelOn": paid, "an ordinary": viewed }))
  it(`does not let a call overtake ${kind} event during a shutdown, and reports the held step`, async (t) => {
    const { servers, invocationId, lines, stop, start, release } = await holdStep(t, emitted);
    const commandCount = () => servers[1].engine.tables.invocations.get(invocationId).commandCount;
    const before = commandCount();
    await stop(1);
    await start(1);
    assert.equal(commandCount(), before);
    assert.ok(JSON.stringify(lines).includes(`${invocationId} was not recorded`));
    assert.equal(await release(), "reminded");
  });

it("pauses an invocation with a held step only after its event is delivered", async (t) => {
  const { servers, invocationId: id } = await holdStep(t, viewed);
  const { engine } = servers[1];
  const row = () => engine.tables.invocations.get(id);
  const before = row().commandCount;
  await assert.rejects(engine.propose({ kind: "pause", id }), { code: "partition-unavailable" });
  assert.deepEqual([row().status, row().commandCount], ["running", before]);
  const whenFlushed = engine.links.whenFlushed.bind(engine.links);
  t.mock.method(engine.links, "whenFlushed", () => whenFlushed(20_000));
  const pausing = engine.propose({ kind: "pause", id });
  servers[2].engine.links.isPostponing = false;
  await pausing;
  assert.deepEqual([row().status, row().commandCount], ["paused", before + 2]);
});
