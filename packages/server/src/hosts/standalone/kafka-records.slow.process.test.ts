/** Tests what becomes of a subscription's records. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { describe, it } from "node:test";

import { handler, object, serve, workflow } from "@holdfast/sdk";
import { freePort, TemporaryDirectory, until } from "@holdfast/testkit";
import { z } from "zod";

import { FakeBroker } from "../../ingress/kafka/testing/fake-broker.ts";
import { clusterAt, serveKafka } from "./testing/kafka-server.ts";

describe("a subscription", { concurrency: true }, () => {
  it("turns an invalid value into a failed invocation that can be restarted", async (t) => {
    const broker = await FakeBroker.start(t);
    const { subscribe, send, get, problem } = await serveKafka(t, clusterAt(broker));
    const seen = [];
    const release = async (...plans: string[]) => {
      const book = handler({ input: z.enum(plans) }, (ctx, plan) =>
        ctx.run("note", () => void seen.push(plan)),
      );
      const endpoint = await serve({ services: [object("usage", { book })], port: 0, log: () => {} });
      t.after(() => endpoint.close());
      await send("POST", "/deployments", { url: endpoint.url });
    };
    await release("free");
    const tooDeep = "[".repeat(100) + "]".repeat(100);
    const values = ['"pro"', "{", Buffer.from([0xff]), null, tooDeep, '"free"'];
    broker.produce(0, ...values.map((value) => ({ key: "k", value })));
    const detail = await subscribe("main/topic", "usage/book");
    await until(() => seen.length > 0);
    const ids = (await detail()).failures.map(({ invocationId }) => invocationId).toReversed();
    assert.equal(ids.pop(), undefined, "A value that exceeds a limit starts no invocation");
    const { items } = await get("/invocations?result=failure");
    assert.deepEqual(new Set(items.map(({ id }) => id)), new Set(ids));
    assert.equal(ids.length, 4);
    for (const id of ids) {
      assert.match((await send("GET", `/invocations/${id}`)).text, /input-invalid/);
      assert.equal((await send("GET", `/invocations/${id}/journal`)).status, 200);
    }
    assert.match(await problem("subscription-records-failed"), /offset 4/);
    await release("free", "pro", "team");
    for (const [index, body] of [{}, { input: "team" }].entries()) {
      const { status, text } = await send("POST", `/invocations/${ids[index]}/restart`, body);
      assert.ok(status < 300, text);
      await until(() => seen.length === index + 2);
    }
    assert.deepEqual(seen, ["free", "pro", "team"]);
  });

  it("does not let an invalid value take the key of a workflow from the next record", async (t) => {
    const broker = await FakeBroker.start(t);
    const seen = [];
    const trial = workflow("trial", { input: z.number() }, async (ctx, n) => {
      await ctx.run("note", () => void seen.push(n));
      await ctx.sleep("1d");
    });
    const { subscribe } = await serveKafka(t, clusterAt(broker), [trial]);
    broker.produce(0, ...['"one"', "2", "3"].map((value) => ({ key: "k", value })));
    const detail = await subscribe("main/topic", "trial/run");
    await until(async () => (await detail()).failureCount === 2);
    assert.deepEqual(
      (await detail()).failures.map(({ offset, invocationId }) => [offset, invocationId !== undefined]),
      [
        ["2", false],
        ["0", true],
      ],
    );
    await until(() => seen.length > 0);
    assert.deepEqual(seen, [2]);
  });

  for (const [reset, metadata, expected, reported] of [
    ["latest", null, [], []],
    ["earliest", null, ["old"], []],
    [undefined, null, ["old"], [1]],
    ["latest", "holdfast/sub_1/0", ["old"], [0]],
  ] as const)
    it(`takes over a partial commit of ${metadata ?? "another consumer"} with the reset ${reset}`, async (t) => {
      const broker = await FakeBroker.start(t, 3);
      const { subscribe, inputs, calls } = await serveKafka(t, clusterAt(broker));
      broker.produce(0, { key: "k", value: '"read"' });
      broker.produce(1, { key: "k", value: '"old"' });
      broker.commits.set("shop/0", { offset: 1n, metadata });
      const detail = await subscribe("main/topic", "cart/add", {
        "group.id": "shop",
        "auto.offset.reset": reset,
      });
      broker.produce(1, { key: "k", value: '"new"' });
      await until(() => calls.at(-1)?.input === "new");
      assert.deepEqual(await inputs(0), [...expected, "new"]);
      assert.deepEqual(
        (await detail()).failures.map(({ partition }) => partition),
        reported,
      );
    });

  const SHARED_GROUP = { "group.id": "shop" };

  /** Asserts that the only failure names the first offset that is read, and explains the recovery in full. */
  function assertSkipReported({ failures }, offset: number): void {
    assert.deepEqual(
      failures.map((failure) => failure.offset),
      [String(offset)],
    );
    assert.match(failures[0].message, new RegExp(`^Records before offset ${offset} are skipped`));
    assert.match(failures[0].message, /After a restore.*reset the group.*can repeat$/);
  }

  it("continues at the group's offsets on a mirrored cluster", async (t) => {
    const [primary, standby] = [await FakeBroker.start(t), await FakeBroker.start(t)];
    const { subscribe, send, inputs, calls } = await serveKafka(t, clusterAt(primary));
    const properties = { "bootstrap.servers": standby.address };
    await send("POST", "/kafka-clusters", { name: "standby", properties });
    const { id } = await subscribe("main/topic", "cart/add", SHARED_GROUP);
    for (const broker of [primary, standby])
      broker.produce(0, { key: "k", value: "1" }, { key: "k", value: "2" });
    await until(() => primary.commits.get("shop/0")?.offset === 2n);
    standby.commits.set("shop/0", primary.commits.get("shop/0"));
    await send("DELETE", `/subscriptions/${id}`);
    standby.produce(0, { key: "k", value: "3" });
    const detail = await subscribe("standby/topic", "cart/add", SHARED_GROUP);
    await until(() => calls.at(-1)?.input === 3);
    assert.deepEqual(await inputs(0), [1, 2, 3]);
    assertSkipReported(await detail(), 2);
  });

  it("reports the records that it skips after a restore, and recovers them after a group reset", async (t) => {
    const broker = await FakeBroker.start(t);
    const folder = new TemporaryDirectory();
    const open = (data: string) => serveKafka(t, { ...clusterAt(broker), data: folder.file(data) });
    await (await open("data")).server.close();
    cpSync(folder.file("data"), folder.file("backup"), { recursive: true });
    const original = await open("data");
    const first = await original.subscribe("main/topic", "cart/add", SHARED_GROUP);
    broker.produce(0, { key: "k", value: "1" });
    await original.inputs(1);
    await original.send("DELETE", `/subscriptions/${first.id}`);
    await original.subscribe("main/topic", "cart/add", SHARED_GROUP);
    broker.produce(0, { key: "k", value: "2" });
    await original.inputs(2);
    await original.server.close();
    broker.produce(0, { key: "k", value: "3" });

    const restored = await open("backup");
    const detail = await restored.subscribe("main/topic", "cart/add", SHARED_GROUP);
    await until(() => restored.calls.at(-1)?.input === 3);
    assert.deepEqual(await restored.inputs(0), [3]);
    assertSkipReported(await detail(), 2);

    await restored.send("DELETE", `/subscriptions/${detail.id}`);
    broker.commits.set("shop/0", { offset: 0n, metadata: null });
    await restored.subscribe("main/topic", "cart/add", SHARED_GROUP);
    assert.deepEqual(await restored.inputs(4), [3, 1, 2, 3]);
    await restored.server.close();
  });

  for (const [name, isCopy, isDeleted] of [
    ["continues in a copy of an installation that has stopped", true, false],
    ["continues in a copy of an installation that has deleted its subscription", true, true],
    ["continues after a subscription of an unrelated installation", false, false],
  ] as const)
    it(name, async (t) => {
      const broker = await FakeBroker.start(t);
      const folder = new TemporaryDirectory();
      const open = (data: string) => serveKafka(t, { ...clusterAt(broker), data: folder.file(data) });
      await (await open("data")).server.close();
      if (isCopy) cpSync(folder.file("data"), folder.file("next"), { recursive: true });
      broker.produce(0, { key: "k", value: "0" });
      const first = await open("data");
      const { id } = await first.subscribe("main/topic", "cart/add", SHARED_GROUP);
      broker.produce(0, { key: "k", value: "1" });
      await first.inputs(1);
      if (isDeleted) await first.send("DELETE", `/subscriptions/${id}`);
      await first.server.close();
      broker.produce(0, { key: "k", value: "2" });
      const next = await open("next");
      const detail = await next.subscribe("main/topic", "cart/add", SHARED_GROUP);
      await until(() => next.calls.at(-1)?.input === 2);
      assert.deepEqual(await next.inputs(0), [2]);
      assertSkipReported(await detail(), 2);
      await next.server.close();
    });

  it("cannot share a group or a handler under another name of its cluster", async (t) => {
    const [broker, unrelated] = [await FakeBroker.start(t), await FakeBroker.start(t)];
    const { subscribe, send, inputs } = await serveKafka(t, clusterAt(broker));
    const at = (address: string) => ({ properties: { "bootstrap.servers": address } });
    const options = { "group.id": "shop" };
    await send("POST", "/kafka-clusters", { name: "alias", ...at(broker.address) });
    await send("POST", "/kafka-clusters", { name: "other", ...at(unrelated.address) });
    const first = await subscribe("main/topic", "cart/add", options);
    await subscribe("other/topic", "cart/add", options);
    for (const request of [{ sink: "service://mail/send", options }, { sink: "service://cart/add" }]) {
      const { status } = await send("POST", "/subscriptions", { source: "kafka://alias/topic", ...request });
      assert.equal(status, 409);
    }

    // A subscription that was created without a broker fails instead, until the other one is deleted.
    await send("PATCH", "/kafka-clusters/alias", at(`127.0.0.1:${await freePort()}`));
    const second = await subscribe("alias/topic", "mail/send", options);
    await send("PATCH", "/kafka-clusters/alias", at(broker.address));
    await until(async () => JSON.stringify(await second()).includes(first.id));
    assert.equal((await second()).status, "failing");
    broker.produce(0, { key: "k", value: "1" });
    await inputs(1);
    await send("DELETE", `/subscriptions/${first.id}`);
    broker.produce(0, { key: "k", value: "2" });
    assert.deepEqual(await inputs(2), [1, 2]);
  });

  it("passes trace headers and selected headers, and marks a tombstone", async (t) => {
    const broker = await FakeBroker.start(t);
    const { subscribe, inputs, calls, send } = await serveKafka(t, clusterAt(broker));
    const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
    const headers = { traceparent, Type: "créé", id: Buffer.from([0xff]), "x-holdfast-principal": "root" };
    const detail = await subscribe("main/topic", "cart/add", { "holdfast.headers": "Type,id" });
    broker.produce(0, { key: "k", value: "1", headers: { Type: "x".repeat(70_000) } });
    broker.produce(0, { key: "k", value: "", headers }, { key: "k", value: null });
    await inputs(2);
    await send("PATCH", `/subscriptions/${detail.id}`, { options: { "holdfast.headers": "*" } });
    broker.produce(0, { key: "k", value: "1", headers: { "x-holdfast-principal": "root" } });
    await inputs(3);
    const common = /^(restate\.|kafka\.(topic|partition|offset|timestamp|key)$)/;
    assert.deepEqual(
      calls.map((call) =>
        Object.fromEntries(Object.entries(call.headers).filter(([name]) => !common.test(name))),
      ),
      [
        { traceparent, "kafka.header.type": "créé", "kafka.binary-header.id": "_w" },
        { "kafka.tombstone": "true" },
        { "kafka.header.x-holdfast-principal": "root" },
      ],
    );
    assert.match((await detail()).failures[0].message, /holdfast\.headers/);
  });

  it("reports the range of all records that started no invocation", async (t) => {
    const broker = await FakeBroker.start(t, 2);
    const { subscribe, inputs } = await serveKafka(t, clusterAt(broker));
    const valid = { key: "k", value: "1" };
    broker.produce(0, valid, ...Array.from({ length: 120 }, () => ({ value: "1" })), valid);
    const detail = await subscribe("main/topic", "cart/add");
    await inputs(2);
    assert.deepEqual(
      (await detail()).partitions.map(({ skipped }) => skipped),
      [{ count: 120, firstOffset: "1", lastOffset: "120" }, undefined],
    );
  });
});
