import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { event, handler, object, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { connectPartitions } from "../testing/partitions.ts";

const paid = event("paid", { key: (payment: { order: string }) => payment.order });
const receipts = service("receipts", { send: handler({ on: paid }, async (_ctx, { order }) => order) });
const order = workflow("order", { on: paid }, async (ctx) => ctx.invocationId);
const till = object("till", {
  pay: async (ctx, key: string) => ctx.emit(paid, { order: key }),
  relay: async (ctx, [key, ...rest]: string[]) =>
    key === undefined ? ctx.invocationId : await ctx.call(till.relay, key, rest),
});

const post = async (url: string, body: unknown) => {
  const headers = { "content-type": "application/json" };
  return await (await fetch(url, { method: "POST", headers, body: JSON.stringify(body) })).json();
};

it("starts the subscribers of an event in all partitions, and responds with IDs that exist", async (t) => {
  const { clients, ingressUrls, keyIn, partitionOf, stop, start } = await connectPartitions(t, [
    receipts,
    order,
    till,
  ]);
  const idsOf = ({ started }) => Object.fromEntries(started.map((each) => [each.service, each.invocationId]));
  const resultOf = async (id: string) => await (await fetch(`${ingressUrls[1]}/restate/attach/${id}`)).json();
  const reserve = async (key: string) => {
    const target = { target: "workflow", workflowName: "order", workflowKey: key };
    return (await post(`${ingressUrls[0]}/restate/lookup`, target)).invocationId;
  };

  const key = keyIn(2);
  const reserved = await reserve(key);
  const first = idsOf(await clients[1].emit(paid, { order: key }, { id: "one" }));
  assert.deepEqual([first.order, await resultOf(first.order)], [reserved, reserved]);
  assert.equal((await clients[2].emit(paid, { order: key }, { id: "one" })).status, "PreviouslyAccepted");

  const list = Array.from({ length: 60 }, () => ({ event: paid, payload: { order: key } }));
  const all = (await clients[2].emitAll(list)).map(idsOf);
  assert.deepEqual(new Set(all.map((ids) => ids.order)), new Set([reserved]));
  assert.equal(new Set(all.map((ids) => partitionOf(ids.receipts))).size, 3);
  assert.equal(await resultOf(all[0].receipts), key);

  // The handler's partition cannot know the ID that partition 0 has reserved.
  const inCoordinator = await reserve(keyIn(0));
  await clients[0].call(till.pay, keyIn(1), keyIn(0));
  await until(async () => (await resultOf(inCoordinator)) === inCoordinator);

  await stop(2);
  const late = await clients[1].emit(paid, { order: keyIn(2, "late") });
  assert.deepEqual([late.status, idsOf(late).order], ["Accepted", undefined]);
  await start(2);
  await until(
    async () => (await fetch(`${ingressUrls[2]}/restate/workflow/order/${keyIn(2, "late")}/output`)).ok,
  );
});

it("reads, shows and cancels a writer whose stream is in another partition", async (t) => {
  const gate = Promise.withResolvers<void>();
  const writer = object("writer", {
    write: async (ctx, name: string) => {
      ctx.stream(name).write("start");
      await ctx.run("talk", async (step) => {
        step.stream(name).write("word");
        await gate.promise;
      });
      await ctx.sleep("1h");
    },
    idle: async (ctx) => await ctx.sleep("1h"),
  });
  const { clients, ingressUrls, adminUrl, keyIn } = await connectPartitions(t, [writer]);
  const name = keyIn(2);
  const { invocationId } = await clients[0].send(writer.write, keyIn(1), name);
  const events = clients[0].stream(name, { invocationId });
  const next = async () => (await events.next()).value;
  const [start, word] = [await next(), await next()];
  assert.deepEqual([start.value, word.value], ["start", "word"]);
  const { items } = await (await fetch(`${adminUrl}/invocations/${invocationId}/step-output`)).json();
  assert.deepEqual(
    items.map((output) => [output.stream, output.items.length]),
    [[{ name }, 1]],
  );
  gate.resolve();
  assert.equal((await next()).type, "recorded");

  // An invocation that never writes cannot be cancelled through the stream, and its reader ends with its outcome.
  const idle = (await clients[0].send(writer.idle, keyIn(0))).invocationId;
  const token = await clients[0].streamToken(name, { cancel: true });
  const url = `${ingressUrls[1]}/restate/streams/${name}`;
  const silent = await fetch(`${url}?invocation=${idle}&token=${token}`);
  assert.equal(await clients[1].cancelStream(name, { invocationId: idle }), 0);
  await clients[0].admin.invocations.cancel(idle);
  assert.match(await silent.text(), /^retry: 1000\s+id: end\s+data: {"type":"end".*"cancelled"}\s+$/);

  const cancelled = await fetch(`${url}/cancel?token=${token}`, { method: "POST" });
  assert.deepEqual(await cancelled.json(), { cancelled: 1 });
  assert.equal((await next()).outcome, "cancelled");
  await events.return();
  const resumed = await fetch(`${url}?invocation=${invocationId}`, { headers: { "last-event-id": word.id } });
  assert.deepEqual((await resumed.text()).match(/(?<="type":")\w+/g), ["recorded", "end"]);
  const fromNow = await Array.fromAsync(clients[1].stream(name, { invocationId, from: "now" }));
  assert.deepEqual(
    fromNow.map(({ outcome }) => outcome),
    ["cancelled"],
  );
});

it("does not end a reader while the writer's last items are in an outbox", async (t) => {
  const writer = object("writer", {
    write: async (ctx, name: string) => {
      for (let item = 0; item < 300; item++) ctx.stream(name).write(item);
      return ctx.invocationId;
    },
  });
  const { clients, keyIn, stop, start } = await connectPartitions(t, [writer]);
  await stop(2);
  const invocationId = await clients[1].call(writer.write, keyIn(1), keyIn(2));
  const reading = Array.fromAsync(clients[0].stream(keyIn(2), { invocationId }));
  await start(2);
  assert.deepEqual(
    (await reading).map(({ value, outcome }) => value ?? outcome),
    [...Array.from({ length: 300 }).keys(), "succeeded"],
  );
});

for (const count of [0, 300])
  it(`gives a reader the ${count} items and the outcome of a writer that is not retained`, async (t) => {
    const gate = Promise.withResolvers<void>();
    const writer = object("writer", {
      write: async (ctx, name: string) => {
        await ctx.run("think", () => gate.promise);
        for (let item = 0; item < count; item++) ctx.stream(name).write(item);
      },
    });
    const { clients, keyIn, servers } = await connectPartitions(t, [writer], { "retention.journal": "0s" });
    const { invocationId } = await clients[1].send(writer.write, keyIn(1), keyIn(2));
    const waits = t.mock.method(servers[1].engine, "addWaiter");
    const reading = Array.fromAsync(clients[0].stream(keyIn(2), { invocationId }));
    await until(() => waits.mock.callCount() > 0);
    gate.resolve();
    assert.deepEqual(
      (await reading).map(({ value, outcome }) => value ?? outcome),
      [...Array.from({ length: count }).keys(), "succeeded"],
    );
  });

it("keeps the streams of different scopes apart, in the partitions of their scopes", async (t) => {
  const writer = service("writer", {
    write: async (ctx, other: string) => {
      ctx.stream("log").write("own");
      ctx.stream("log", { scope: other }).write("other");
    },
  });
  const { clients, keyIn, partitionWithStream } = await connectPartitions(t, [writer]);
  const scopes = [keyIn(1), keyIn(2)];
  const { invocationId } = await clients[0].send(writer.write, scopes[1], { scope: scopes[0] });
  const read = async (scope: string) => {
    const token = await clients[1].streamToken("log", { scope });
    const events = await Array.fromAsync(clients[0].stream("log", { scope, invocationId, token }));
    return events.map(({ value, outcome }) => value ?? outcome).join();
  };
  assert.deepEqual(await Promise.all(scopes.map(read)), ["own,succeeded", "other,succeeded"]);
  assert.deepEqual(
    scopes.map((scope) => partitionWithStream("log", scope)),
    [1, 2],
  );
});

it("lets only the principal who started a chain of calls read a callee in another partition", async (t) => {
  const [ada, bob] = ["a".repeat(32), "b".repeat(32)];
  const settings = {
    "ingress.auth": "token",
    "ingress.tokens": `ada=${hash("sha256", ada)},bob=${hash("sha256", bob)}`,
  };
  const { ingressUrls, keyIn } = await connectPartitions(t, [till], settings);
  const client = connect({ url: ingressUrls[0], token: ada });
  const id = await client.call(till.relay, keyIn(0), [keyIn(1), keyIn(1, "local"), keyIn(2)]);
  const statusFor = async (token: string) => {
    const headers = { authorization: `Bearer ${token}` };
    return (await fetch(`${ingressUrls[0]}/restate/output/${id}`, { headers })).status;
  };
  assert.deepEqual([await statusFor(ada), await statusFor(bob)], [200, 404]);
});
