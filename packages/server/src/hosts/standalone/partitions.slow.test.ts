import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { object, service, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { LeaderWatch } from "../../cluster/leader-watch.ts";
import { servePartitions } from "./testing/partitions.ts";

const list = object("list", {
  add: async (ctx, item: unknown) => {
    const items = [...((await ctx.state.get<unknown[]>("items")) ?? []), item];
    ctx.state.set("items", items);
    return items;
  },
});
const sender = object("sender", {
  send: async (ctx, { to, items }) => {
    for (const item of items) void ctx.send(list.add, to, item);
  },
  start: async (ctx, key: string) => await ctx.call(job, key),
});
const job = workflow("job", async (ctx) => ctx.invocationId);
const plain = service("plain", { id: async (ctx) => ctx.invocationId });
const SERVICES = [list, sender, job, plain];

const post = async (url: string, body?: unknown, headers = {}) => {
  const response = await fetch(url, {
    method: "POST",
    headers: { "content-type": "application/json", ...headers },
    body: JSON.stringify(body ?? null),
  });
  return await response.json().catch(() => undefined);
};

it("delivers an outbox in order after its receiver was down, and then empties it", async (t) => {
  const {
    ingressUrls: [url],
    keyIn,
    stop,
    start,
    servers,
  } = await servePartitions(t, SERVICES);
  const items = Array.from({ length: 500 }, (_, item) => item);
  await stop(2);
  await post(`${url}/sender/${keyIn(1)}/send`, { to: keyIn(2), items });
  await stop(1);
  await Promise.all([start(1), start(2)]);
  await until(() => servers[1].engine.tables.partitions.link(2).bytes === 0);
  assert.deepEqual(await post(`${url}/list/${keyIn(2)}/add`, "last"), [...items, "last"]);
});

for (const restored of [1, 2])
  it(`stops a link whose ${restored === 1 ? "sender" : "receiver"} was restored alone`, async (t) => {
    const {
      ingressUrls: [url],
      keyIn,
      stop,
      start,
      servers,
      folder,
    } = await servePartitions(t, SERVICES);
    const send = (item: string) => post(`${url}/sender/${keyIn(1)}/send`, { to: keyIn(2), items: [item] });
    const [data, copy] = [folder.file(String(restored)), folder.file("copy")];
    await stop(restored);
    cpSync(data, copy, { recursive: true });
    await start(restored);
    await send("before");
    await until(() => servers[1].engine.tables.partitions.link(2).head === 2);
    await Promise.all([stop(1), stop(2)]);
    rmSync(data, { recursive: true });
    cpSync(copy, data, { recursive: true });
    await start(1);
    // A restored sender reuses the number of the first message.
    await send("after");
    await start(2);
    const outbox = await until(
      () => servers[1].engine.links.outboxes().find(({ hasDiverged }) => hasDiverged) ?? false,
    );
    assert.deepEqual([outbox.to, outbox.messages], [2, 1]);
  });

it("gives a workflow that another partition starts the ID that was looked up before", async (t) => {
  const {
    ingressUrls: [url],
    keyIn,
  } = await servePartitions(t, SERVICES);
  const { invocationId } = await post(`${url}/restate/lookup`, {
    target: "workflow",
    workflowName: "job",
    workflowKey: keyIn(2),
  });
  assert.equal(await post(`${url}/sender/${keyIn(1)}/start`, keyIn(2)), invocationId);
});

it("keeps a call where it arrives, and a group in one partition", async (t) => {
  const { ingressUrls, partitionOf } = await servePartitions(t, SERVICES);
  const ownersOf = (headers) =>
    Promise.all(
      ingressUrls.map(async (url) =>
        partitionOf((await post(`${url}/plain/id/send`, null, headers)).invocationId),
      ),
    );
  assert.deepEqual(
    await Promise.all(ingressUrls.map(async (url) => partitionOf(await post(`${url}/plain/id`)))),
    [0, 1, 2],
  );
  const queue = { "x-holdfast-queue": "debounce=1h" };
  assert.equal(new Set(await ownersOf(queue)).size, 1);
  const both = await post(`${ingressUrls[0]}/plain/id/send`, null, { ...queue, "idempotency-key": "once" });
  assert.match(both.message, /cannot have both/);
});

it("spreads sends only over the partitions that have a leader", async (t) => {
  const { ingressUrls, partitionOf, stop } = await servePartitions(t, SERVICES);
  await stop(2);
  const sent = await Promise.all(Array.from({ length: 40 }, () => post(`${ingressUrls[0]}/plain/id/send`)));
  assert.deepEqual(new Set(sent.map(({ invocationId }) => partitionOf(invocationId))), new Set([0, 1]));
});

it("names an unavailable partition in the rejection, but not its address", async (t) => {
  const { ingressUrls, keyIn, stop } = await servePartitions(t, SERVICES, { "partitions.count": 2 });
  await stop(1);
  t.mock.method(LeaderWatch.prototype, "next", async () => undefined, { times: 1 });
  const { error, message } = await post(`${ingressUrls[0]}/list/${keyIn(1)}/add`);
  assert.deepEqual([error, message], ["not-ready", "Partition 1 is unavailable"]);
});

it("calls procedures in all partitions, and passes on their errors", async (t) => {
  const { servers, stop } = await servePartitions(t, SERVICES);
  const procedure = { name: "test" };
  for (const [number, { engine }] of servers.entries())
    engine.partitions.serve(procedure, (bytes) => {
      if (number === 1) throw new HoldfastError("disk-full");
      return bytes;
    });
  const { partitions } = servers[0].engine;
  const bytes = new Uint8Array([1, 2]);
  const results = await partitions.callAll(procedure, bytes);
  assert.deepEqual(
    results.map(({ value, reason }) => value?.join() ?? reason.code),
    ["1,2", "disk-full", "1,2"],
  );
  await stop(2);
  await assert.rejects(partitions.call(2, procedure, bytes, { timeoutMs: 10 }), {
    code: "partition-unavailable",
  });
});

it("sends the CORS headers once, whichever partition owns the call", async (t) => {
  const origin = "https://app.example";
  const { ingressUrls, keyIn } = await servePartitions(t, SERVICES, { "ingress.corsOrigins": origin });
  for (const owner of [0, 1]) {
    const url = `${ingressUrls[0]}/list/${keyIn(owner)}/add`;
    const headers = { origin, "content-type": "application/json" };
    const response = await fetch(url, { method: "POST", headers, body: "1" });
    assert.deepEqual(
      [await response.json(), response.headers.get("access-control-allow-origin")],
      [[1], origin],
    );
  }
});

it("completes the dry run of a registration while a partition has undelivered messages", async (t) => {
  const { ingressUrls, keyIn, stop, servers } = await servePartitions(t, SERVICES);
  await stop(2);
  await post(`${ingressUrls[0]}/sender/${keyIn(0)}/send`, { to: keyIn(2), items: [1] });
  const { engine } = servers[0];
  const deployment = engine.tables.deployments.get(engine.tables.service("list").deployment);
  const { id, url, manifest, headers, metadata } = deployment;
  const record = {
    kind: "register-deployment",
    id,
    url,
    manifest,
    headers,
    metadata,
    force: false,
    breaking: false,
  };
  assert.equal((await engine.propose({ ...record, dryRun: true })).ok, true);
});

it("counts a message's wait only from the start of its sender", async (t) => {
  const { servers, ingressUrls, keyIn, start, stop } = await servePartitions(t, SERVICES);
  await stop(2);
  const body = JSON.stringify({ to: keyIn(2), items: [1] });
  const headers = { "content-type": "application/json" };
  assert.ok((await fetch(`${ingressUrls[1]}/sender/${keyIn(1)}/send`, { method: "POST", headers, body })).ok);
  const waitingSince = () => servers[1].engine.links.outboxes().find(({ to }) => to === 2).oldestSentAt;
  const sentAt = await until(waitingSince, "the message");
  await until(() => Date.now() > sentAt, "the clock to advance");
  await stop(1);
  await start(1);
  assert.ok(waitingSince() > sentAt);
});
