import assert from "node:assert/strict";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { event, handler, object, service, workflow } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { defaultCallLimits } from "../../ingress/ingress-settings.ts";
import { consumerConfig } from "../../ingress/kafka/properties.ts";
import { KafkaDispatcher } from "../../ingress/kafka/record-dispatcher.ts";
import { subscriptionRemovalChanges } from "../../ingress/kafka/stored-documents.ts";
import { listDocuments } from "../../runtime/engine/documents.ts";
import { servePartitions } from "./testing/partitions.ts";

const post = async (url: string, body?: unknown, headers = {}) => {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body ?? null),
  });
  return await response.json().catch(() => undefined);
};

async function serveNotes(t, settings = {}) {
  const notes = [];
  const gate = { open: Promise.resolve() };
  const note = (ctx, input) =>
    ctx.run("note", async () => {
      await gate.open;
      notes.push(input);
    });
  const hooks = service("hooks", {
    receive: handler({ verify: () => ({ ok: true, id: "delivery" }) }, note),
  });
  const services = [
    service("mail", { send: note }),
    object("cart", { add: note }),
    workflow("order", note),
    hooks,
  ];
  return { ...(await servePartitions(t, services, settings)), notes, gate };
}

it("starts operator sends, manual runs and redelivered webhooks once, in their partitions", async (t) => {
  const { adminUrl, ingressUrls, keyIn, partitionOf, notes } = await serveNotes(t);
  const send = () =>
    post(`${adminUrl}/services/cart/handlers/add/send?key=${keyIn(2)}&idempotencyKey=a`, "sent");
  const [first, second] = [await send(), await send()];
  assert.deepEqual([partitionOf(first.invocationId), second.status], [2, "PreviouslyAccepted"]);
  const settings = { service: "cart", handler: "add", key: keyIn(1), every: "365d", input: "run" };
  await post(`${adminUrl}/schedules`, { name: "job", ...settings });
  const run = await post(`${adminUrl}/schedules/job/run`, {});
  assert.deepEqual([run.outcome, partitionOf(run.invocationId)], ["ran", 1]);
  for (const [at, url] of ingressUrls.entries()) await post(`${url}/hooks/receive`, `hook ${at}`);
  await until(() => notes.length >= 3);
  assert.deepEqual(notes.map(String).toSorted(), ["hook 0", "run", "sent"]);
});

it("deletes an outbox row only after its partition has accepted it", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  const db = new DatabaseSync(path, { timeout: 5_000 });
  const settings = { "outbox.url": `sqlite:${path}`, "outbox.table": "jobs", "outbox.interval": "10ms" };
  const { keyIn, notes, stop, start, servers } = await serveNotes(t, settings);
  t.after(() => db.close());
  await until(() => db.prepare("SELECT 1 FROM sqlite_master WHERE name = 'jobs'").get());
  const rows = () => db.prepare("SELECT input, error FROM jobs").all();
  await stop(2);
  const values = [1, 1, 2].map((input) => `('cart/add', '${keyIn(2)}', 'a', '${input}')`);
  db.exec(`INSERT INTO jobs (handler, object_key, idempotency_key, input) VALUES ${values.join()}`);
  await until(() => servers[0].engine.tables.partitions.link(2).bytes > 0);
  await stop(0);
  assert.equal(rows().length, 3);
  await Promise.all([start(0), start(2)]);
  await until(() => rows().length === 1 && rows()[0].error !== null && notes.length > 0);
  assert.match(rows()[0].error, /^idempotency-conflict: /);
  assert.deepEqual([rows()[0].input, notes], ["2", [1]]);
  db.exec(
    `INSERT INTO jobs (handler, object_key, idempotency_key, input) VALUES ('cart/add', '${keyIn(2)}', 'a', '{')`,
  );
  await until(() => rows()[1].error !== null);
  assert.match(rows()[1].error, /^idempotency-conflict: .* Its key belongs to inv_/);
});

it("keeps idempotency keys in other partitions until the outbox has been checked", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  const retention = { "retention.idempotency": "10ms", "retention.interval": "100ms" };
  const { ingressUrls, keyIn, servers } = await serveNotes(t, {
    "outbox.url": `sqlite:${path}`,
    ...retention,
  });
  const { engine } = servers[1];
  const call = async (headers) => {
    const { invocationId } = await post(`${ingressUrls[1]}/cart/${keyIn(1)}/add/send`, 1, headers);
    await until(() => engine.tables.invocations.get(invocationId)?.status === "completed");
    return invocationId;
  };
  const id = await call({ "idempotency-key": "a" });
  await engine.checkpoint();
  // The outbox fails while its database is missing. The lookup throws if the key is removed too early.
  await until(() => engine.tables.invocations.get(id).keptUntil + 1_200 < engine.now());
  using db = new DatabaseSync(path);
  db.exec("CREATE TABLE other (id)");
  await until(() => engine.tables.invocations.get(id) === undefined);
});

it("delivers Kafka records in order, with back-pressure, and records conflicts", async (t) => {
  const { servers, keyIn, notes, gate } = await serveNotes(t);
  const failures = [];
  const { signal } = t;
  const subscribe = (name: string, sink: string, consumption) => {
    const subscription = { id: `sub_${name}`, topic: "t", service: name, handler: sink };
    const parts = { engine: servers[0].engine, limits: defaultCallLimits, subscription };
    const delivery = new KafkaDispatcher(
      { ...parts, onFailure: (one) => failures.push(one) },
      { ...consumerConfig({}), ...consumption },
    );
    const deliver = async (...offsets: number[]) => {
      for (const offset of offsets) {
        const [key, value] = [Buffer.from(keyIn(1)), Buffer.from(String(offset))];
        await delivery.deliver(
          "topic",
          { partition: 0, offset: BigInt(offset), timestamp: 0n, key, value, headers: [] },
          signal,
          {},
        );
      }
    };
    return { delivery, deliver };
  };
  for (const [consumption, reason] of [
    [{ backlogMax: 2, isOrdered: false }, /holdfast.backlog.max/],
    [{ backlogMax: 100, isOrdered: true }, /must wait until/],
  ]) {
    const { promise, resolve } = Promise.withResolvers<void>();
    gate.open = promise;
    const { delivery, deliver } = subscribe("cart", "add", consumption);
    const delivered = deliver(0, 1, 2, 3, 4);
    await until(() => delivery.stall);
    assert.match(delivery.stall.message, reason);
    resolve();
    await delivered;
    await until(() => notes.length === 5);
    assert.deepEqual(notes.splice(0), [0, 1, 2, 3, 4]);
  }
  const { delivery, deliver } = subscribe("order", "run", { backlogMax: 100, isOrdered: false });
  await deliver(7, 8);
  await until(() => delivery.recordConflicts(signal).then(() => failures.length > 0 && notes.length > 0));
  assert.deepEqual([failures.map(({ offset }) => offset), notes], [["8"], [7]]);
});

it("does not let an invalid Kafka record take the key of a workflow in another partition", async (t) => {
  const { servers, keyIn, notes } = await serveNotes(t);
  const failures = [];
  const subscription = { id: "sub_1", topic: "t", service: "order", handler: "run" };
  const parts = { engine: servers[0].engine, limits: defaultCallLimits, subscription };
  const delivery = new KafkaDispatcher(
    { ...parts, onFailure: (one) => failures.push(one) },
    consumerConfig({}),
  );
  const common = { partition: 0, timestamp: 0n, key: Buffer.from(keyIn(1)), headers: [] };
  for (const [offset, text] of ["{", "2", "3"].entries())
    await delivery.deliver(
      "topic",
      { ...common, offset: BigInt(offset), value: Buffer.from(text) },
      t.signal,
      {},
    );
  await until(() => delivery.recordConflicts(t.signal).then(() => failures.length > 1));
  assert.deepEqual(
    failures.map(({ offset }) => offset),
    ["0", "2"],
  );
  await until(() => notes.length > 0);
  assert.deepEqual(notes, [2]);
});

it("discards a conflict that arrives after its subscription was deleted", async (t) => {
  const { servers, keyIn, stop, start } = await serveNotes(t);
  const { engine } = servers[0];
  const subscription = { id: "sub_1", topic: "t", service: "order", handler: "run" };
  const parts = { engine, limits: defaultCallLimits, subscription, onFailure: () => {} };
  const delivery = new KafkaDispatcher(parts, consumerConfig({}));
  const record = { partition: 0, timestamp: 0n, key: Buffer.from(keyIn(1)), value: Buffer.from("1") };
  await stop(1);
  for (const offset of [0n, 1n])
    await delivery.deliver("topic", { ...record, offset, headers: [] }, t.signal, {});
  await engine.propose(
    { kind: "keep-documents" },
    subscriptionRemovalChanges(engine.tables, subscription.id),
  );
  const { received } = engine.tables.partitions.link(1);
  await start(1);
  await until(() => engine.tables.partitions.link(1).received > received);
  assert.deepEqual(listDocuments(engine.tables, "kafka/", 10), []);
});

it("sends the event of an outbox row once, to a subscriber whose partition is unavailable", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  const db = new DatabaseSync(path, { timeout: 5_000 });
  const seen = [];
  const paid = event("paid", { key: (payment: { order: string }) => payment.order });
  const books = object("books", {
    add: handler({ on: paid }, (ctx, { amount }) => ctx.run("note", () => void seen.push(amount))),
  });
  const settings = { "outbox.url": `sqlite:${path}`, "outbox.table": "jobs", "outbox.interval": "10ms" };
  const { keyIn, stop, start } = await servePartitions(t, [books], settings);
  t.after(() => db.close());
  await until(() => db.prepare("SELECT 1 FROM sqlite_master WHERE name = 'jobs'").get());
  await stop(2);
  const insert = db.prepare(
    "INSERT INTO jobs (handler, object_key, idempotency_key, input) VALUES ('event:paid', ?, ?, ?)",
  );
  for (const amount of [1, 1, 2])
    insert.run(keyIn(2), `id${amount}`, JSON.stringify({ order: keyIn(2), amount }));
  await until(() => db.prepare("SELECT 1 FROM jobs").get() === undefined);
  await start(2);
  await until(() => seen.includes(2));
  assert.deepEqual(seen, [1, 2]);
});
