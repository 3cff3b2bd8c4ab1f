import assert from "node:assert/strict";
import { it } from "node:test";

import { connect } from "@holdfast/client";
import { event, object, serve, service } from "@holdfast/sdk";
import { freePort, TemporaryDirectory, until } from "@holdfast/testkit";

import { growData, serveUnpartitioned } from "../../../server/src/hosts/standalone/testing/partitions.ts";
import { connectPartitions } from "../testing/partitions.ts";

const KEYS = ["a", "b", "c", "d", "e", "f"];
const go = event("go", { key: (payload: { key: string }) => payload.key });
const QUICK = { inactivityTimeout: 0 };

it("resumes calls, queues, groups, lists and event waits after growth", { timeout: 60_000 }, async (t) => {
  const started: string[] = [];
  const cart = object("cart", QUICK, {
    wait: async (ctx, item: number) => {
      ctx.state.list("items").append(item);
      ctx.stream("progress").write(item);
      const before = await ctx.run("before", ({ fencingToken }) => fencingToken);
      if (item === 0) await ctx.waitFor(go, "all");
      const after = await ctx.run("after", ({ fencingToken }) => fencingToken);
      return {
        items: await ctx.state.list("items").read(),
        isFenced: after >= before && (item > 0 || after > before),
      };
    },
  });
  const desk = service("desk", QUICK, {
    gather: async (ctx) => await Promise.all(KEYS.map((key) => ctx.call(cart.wait, key, 0))),
    single: async (ctx) => (await ctx.waitFor(go, "all")).key,
    note: async (ctx, name: string) => await ctx.run("note", () => void started.push(name)),
  });
  const services = [cart, desk];
  const data = new TemporaryDirectory();
  const handlers = await serve({ services, port: await freePort(), log: () => {} });
  t.after(() => handlers.close());
  const old = await serveUnpartitioned(data.path);
  t.after(() => old.close());
  const client = connect({ url: old.ingressUrl, adminUrl: old.adminUrl });
  await client.admin.deployments.register({ url: handlers.url });
  await client.admin.limitRules.set({ pattern: "*", concurrency: 0 });
  const gathering = await client.send(desk.gather, undefined, { idempotencyKey: "once" });
  const suspended = () =>
    [...old.engine.tables.invocations.all()].filter(([, row]) => row.status === "suspended");
  await until(
    () =>
      suspended().filter(([, { open }]) => [...open.values()].some(({ kind }) => kind === "event")).length ===
      KEYS.length,
  );
  for (const key of KEYS) {
    for (const item of [1, 2]) await client.send(cart.wait, key, item);
    for (const item of [1, 2, 3]) await client.send(desk.note, key + item, { scope: key });
    await client.send(desk.single, undefined, { singleton: "drop", group: key });
  }
  await old.close();

  const [exception] = await growData(data.path, 3);
  assert.notEqual(exception, undefined);
  const { clients, servers } = await connectPartitions(t, services, { data: data.path });
  t.after(() => data[Symbol.dispose]());
  const [grown] = clients;
  for (const group of KEYS)
    await assert.rejects(grown.call(desk.single, undefined, { singleton: "drop", group }), { status: 409 });
  await grown.emit(go, { key: "all" });
  assert.equal((await grown.send(desk.gather, undefined, { idempotencyKey: "once" })).id, gathering.id);
  assert.deepEqual(
    await grown.call(desk.gather, undefined, { idempotencyKey: "once" }),
    KEYS.map(() => ({ items: [0], isFenced: true })),
  );
  for (const key of KEYS) assert.deepEqual((await grown.call(cart.wait, key, 3)).items, [0, 1, 2, 3]);
  const rule = { concurrency: 1, description: "", disabled: false };
  await servers[0].engine.propose({
    kind: "change-limit-rules",
    changes: [{ pattern: "*", rule, expectedVersion: -1 }],
  });
  const rows = () => servers.flatMap(({ engine }) => [...engine.tables.invocations.all()]);
  await until(() => rows().every(([, { status }]) => status === "completed"));
  await grown.admin.invocations.restart(exception);
  assert.equal(rows().filter(([, { source }]) => source.id === exception).length, 1);
  for (const key of KEYS)
    assert.deepEqual(
      started.filter((name) => name.startsWith(key)),
      [1, 2, 3].map((item) => key + item),
    );
  await until(() =>
    servers.some(
      ({ engine }) => engine.tables.sequences.streams.get("streams//progress")?.writers.size === 0,
    ),
  );
});
