/** Tests listing, deleting and redelivering events. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { event, handler, object, service, type Context } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { partitionedAdmin } from "../../server/src/admin/testing/partitioned-admin.ts";
import { serveTestEngine } from "../../server/src/admin/testing/test-engine-admin.ts";
import { emit, leftovers } from "../../server/src/hosts/embedded/testing/stream-harness.ts";

const said = event<string>("said");
const paid = event<string>("paid");
const reader = service("reader", {
  first: async (ctx: Context, key: string) => {
    const result = await ctx.waitFor(said, key, { lookBack: "1d", timeout: "1s" });
    return result.ok ? result.value : result.reason;
  },
});

async function engineWithAdmin(...provided: Parameters<typeof serveTestEngine>) {
  const { engine, adminUrl } = await serveTestEngine(...provided);
  return { engine, admin: connect({ adminUrl }).admin };
}

test("events are listed by page and by filter", async (t) => {
  const { engine, admin } = await engineWithAdmin(t, [service("a", { on: handler({ on: paid }, () => {}) })]);
  await emit(engine, said, "bob", "b1");
  await emit(engine, said, "ada b", "a1", { id: "one" });
  await engine.advance("1h");
  const middle = new Date(engine.engine.now()).toISOString();
  await emit(engine, said, "ada b", "a2");
  await emit(engine, paid, "ada b", "a3");
  await emit(engine, said, "ada b", "a4", { scope: "acme" });
  const payloads = async (filter) => {
    const found: unknown[] = [];
    for (let cursor: string | undefined; ;) {
      const page = await admin.events.list(filter, { limit: 1, cursor });
      found.push(...page.items.map(({ value }) => value.json));
      if ((cursor = page.nextCursor) === undefined) return found.join();
    }
  };
  assert.equal(await payloads({}), "a3,a1,a2,b1,a4");
  assert.equal(await payloads({ key: "ada b" }), "a3,a1,a2,a4");
  assert.equal(await payloads({ key: "ada" }), "");
  assert.equal(await payloads({ name: "said", scope: "" }), "a1,a2,b1");
  assert.equal(await payloads({ before: middle }), "a1,b1");
  assert.equal(await payloads({ after: middle }), "a3,a2,a4");
  assert.equal(await payloads({ id: "one" }), "a1");
  const sort = "time";
  assert.equal(await payloads({ sort }), "a4,a3,a2,a1,b1");
  assert.equal(await payloads({ sort, name: "said", scope: "" }), "a2,a1,b1");
  assert.equal(await payloads({ sort, before: middle }), "a1,b1");
  assert.equal(await payloads({ sort, after: middle }), "a4,a3,a2");
  assert.equal(await payloads({ sort, id: "one" }), "a1");
  await assert.rejects(payloads({ sort: "size" }), { code: "request-invalid" });
  assert.deepEqual((await admin.events.list({ name: "paid" })).items[0]?.deliveredTo, ["a/on"]);
  await assert.rejects(admin.events.list({}, { cursor: "x" }), { code: "request-invalid" });
});

test("a list by time merges the keys, and skips deleted events and later ones", async (t) => {
  const { engine, admin } = await engineWithAdmin(t, [reader]);
  const ids = Array.from({ length: 60 }, (_, index) => String(index));
  for (const id of ids) await emit(engine, said, `key${Number(id) ** 2 % 7}`, id, { id });
  const deleted = ["0", "31", "59"];
  for (const id of deleted) await admin.events.delete({ name: "said", id });
  const listed: string[] = [];
  for await (const { id } of admin.events.each({ sort: "time" })) {
    listed.push(id);
    await emit(engine, said, "key0", "later");
  }
  assert.deepEqual(listed, ids.filter((id) => !deleted.includes(id)).toReversed());
});

test("the event filter finds single and batched invocations in all partitions", async (t) => {
  const books = object("books", {
    single: handler({ on: paid }, () => {}),
    batched: handler({ on: paid, batch: { size: 2, within: "1h" } }, () => {}),
  });
  const { ingressUrls, adminUrl } = await partitionedAdmin(t, [books]);
  const client = connect({ url: ingressUrls[0], adminUrl });
  const startedBy = async (text: string) =>
    (await client.admin.invocations.list({ event: text, result: "success" })).items
      .map(({ target }) => target)
      .toSorted();
  for (const key of "abcde") for (const id of [key, `${key} 2`]) await client.emit(paid, "", { key, id });
  await until(async () => (await startedBy("paid")).length === 15);
  for (const key of "abcde")
    assert.deepEqual(await startedBy(`paid ${key}`), [`books/${key}/batched`, `books/${key}/single`]);
  for (const other of ["", "pai", "said a", "paid f"]) assert.deepEqual(await startedBy(other), []);
});

test("deleting a key erases its events of all names, also in open batches", async (t) => {
  const batches: unknown[] = [];
  const book = handler({ on: [said, paid], batch: { size: 500, within: "1h" } }, (ctx: Context, all) =>
    ctx.run("book", () => void batches.push(all)),
  );
  const { engine, admin } = await engineWithAdmin(t, [reader, service("books", { book })]);
  await Promise.all(Array.from({ length: 150 }, () => emit(engine, said, "ada", "Elm Street")));
  await emit(engine, paid, "ada", "Elm Street", { id: "p1" });
  await emit(engine, said, "bob", "Oak Street");
  await assert.rejects(admin.events.delete({ key: "" }), { code: "request-invalid" });
  for (const dryRun of [true, false])
    assert.deepEqual(await admin.events.delete({ key: "ada", dryRun }), {
      deleted: 151,
      removedFromBatches: 151,
    });
  assert.deepEqual(await admin.events.delete({ key: "ada" }), { deleted: 0, removedFromBatches: 0 });
  assert.deepEqual(
    (await admin.events.list()).items.map(({ key }) => key),
    ["bob"],
  );
  assert.deepEqual(
    (await admin.audit({ action: "delete events" })).items.map(({ target, detail, outcome }) => [
      target,
      detail,
      outcome,
    ]),
    [["key=ada", "deleted 151; removed 151 from batches", "done"]],
  );
  await using next = await engine.restart();
  assert.equal((await emit(next, paid, "ada", "Elm Street", { id: "p1" })).existed, true);
  await next.advance("8d");
  assert.deepEqual(batches, [["Oak Street"]]);
  assert.deepEqual(leftovers(next), []);
});

test("a wait skips deleted events", async (t) => {
  const both = service("both", {
    read: async (ctx: Context) => [
      await ctx.waitFor(said, "k", { lookBack: "1d" }),
      await ctx.waitFor(said, "k"),
    ],
  });
  const { engine, admin } = await engineWithAdmin(t, [both]);
  for (const id of ["1", "2", "3", "4"]) await emit(engine, said, "k", id, { id });
  for (const id of ["3", "1"]) await admin.events.delete({ name: "said", id });
  assert.deepEqual(await engine.call(both.read), ["2", "4"]);
});

test("a redelivery reaches one subscriber once, in order", async (t) => {
  const seen: string[] = [];
  const take = handler({ on: paid }, (ctx: Context, text) =>
    ctx.run("take", () => void seen.push(`${ctx.key}${text}`)),
  );
  const { engine: first } = await engineWithAdmin(t, [service("old", { take })]);
  for (const [key, text] of [
    ["k", "1"],
    ["k", "2"],
    ["", "3"],
  ] as const)
    await emit(first, paid, key, text, { id: text });
  await first.settle();
  const { engine, admin } = await engineWithAdmin(
    t,
    await first.restart([service("old", { take }), object("ledger", { take })]),
  );
  const redeliver = async (more) => {
    seen.length = 0;
    const result = await admin.events.redeliver({
      name: "paid",
      service: "ledger",
      handler: "take",
      ...more,
    });
    await engine.settle();
    return [result.delivered, result.skipped.alreadyDelivered, result.skipped.withoutKey, seen.join()];
  };
  assert.deepEqual(await redeliver({ dryRun: true }), [2, 0, 1, ""]);
  assert.deepEqual(await redeliver({}), [2, 0, 1, "k1,k2"]);
  assert.deepEqual(await redeliver({}), [0, 2, 1, ""]);
  assert.deepEqual(await redeliver({ service: "old" }), [0, 3, 0, ""]);
  assert.deepEqual(await redeliver({ id: "2", again: true }), [1, 0, 0, "k2"]);
  await assert.rejects(redeliver({ name: "said" }), { code: "request-invalid" });
  assert.equal((await admin.audit({ action: "redeliver events" })).items.length, 2);
});

test("a redelivery skips the events that the handler received under its former name", async (t) => {
  const before = service("mail", { send: handler({ on: paid }, () => {}) });
  const after = service("mail", { receipt: handler({ on: paid, renamedFrom: "send" }, () => {}) });
  const { engine: first } = await engineWithAdmin(t, [before]);
  await emit(first, paid, "k", "1");
  await first.settle();
  const { admin } = await engineWithAdmin(t, await first.restart([after]));
  const result = await admin.events.redeliver({ name: "paid", service: "mail", handler: "receipt" });
  assert.deepEqual([result.delivered, result.skipped.alreadyDelivered], [0, 1]);
});

test("an event stays missed until every subscriber has received it", async (t) => {
  const take = handler({ on: paid }, () => {});
  const subscribed = [service("shop", { bill: take, ship: take }), object("ledger", { take })];
  const { engine: first } = await engineWithAdmin(t, subscribed);
  const second = await first.restart([
    service("shop", { bill: () => {}, ship: () => {} }),
    object("ledger", { take: () => {} }),
  ]);
  // The object cannot receive an event without a key.
  await emit(second, paid, "", "1");
  const { admin } = await engineWithAdmin(t, await second.restart(subscribed));
  const missed = { name: "paid", missed: true };
  const delivered: number[] = [];
  for (const name of ["bill", "bill", "ship"])
    delivered.push((await admin.events.redeliver({ ...missed, service: "shop", handler: name })).delivered);
  assert.deepEqual(delivered, [1, 0, 1]);
  assert.deepEqual((await admin.events.list(missed)).items, []);
});

test("with partitions, a deletion and a redelivery reach every partition", async (t) => {
  let runs = 0;
  const count = handler({ on: said }, (ctx: Context) => ctx.run("count", () => void (runs += 1)));
  const served = await partitionedAdmin(t, [reader, service("counter", { count })]);
  const client = connect({ url: served.ingressUrls[0], adminUrl: served.adminUrl });
  for (const text of Array.from({ length: 6 }, () => "Elm Street"))
    await client.emit(said, text, { key: "ada" });
  await client.admin.events.redeliver({ name: "said", service: "counter", handler: "count", again: true });
  await until(() => runs === 12);
  await client.admin.events.delete({ key: "ada" });
  await client.emit(said, "later", { key: "ada" });
  const read = await Promise.all(Array.from({ length: 12 }, () => client.call(reader.first, "ada")));
  assert.deepEqual([...new Set(read)], ["later"]);
});

test("deleting a key also removes the marker that contains it", async (t) => {
  const idle = service("idle", { sleep: (ctx: Context) => ctx.sleep("14d") });
  const { engine, admin } = await engineWithAdmin(t, [idle]);
  await engine.send(idle.sleep);
  for (const key of ["ada", "bob"]) await emit(engine, said, key, "one");
  await engine.advance("8d");
  await admin.events.delete({ key: "ada" });
  assert.deepEqual(leftovers(engine), ["expired-events/topics/ said bob"]);
});
