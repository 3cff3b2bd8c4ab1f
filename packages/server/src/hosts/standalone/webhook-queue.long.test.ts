/** Tests the queue of webhook deliveries that cannot be verified when they arrive. */

import assert from "node:assert/strict";
import fs, { cpSync } from "node:fs";
import { createServer } from "node:http";
import { syncBuiltinESMExports } from "node:module";
import { test } from "node:test";

import {
  fetchHandler,
  handler,
  object,
  raw,
  service,
  toNodeHandler,
  verifier,
  verifyGitHub,
  workflow,
} from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { listen } from "../../base/http/testing/loopback.ts";
import { listDocuments } from "../../runtime/engine/documents.ts";
import { Holdfast } from "../embedded/holdfast.ts";
import { servePartitions } from "./testing/partitions.ts";
import { request, signedByGitHub, startWebhookServer } from "./testing/webhook-server.ts";

const NO_WAIT = { "ingress.verificationWait": 0 };

function fixture() {
  const state = { secret: "secret", ran: [], arrivals: [], gate: Promise.resolve() };
  const github = verifyGitHub({ secret: () => state.secret });
  const verify = verifier({ secretHeaders: ["x-token"], queue: true }, async (delivery) => {
    state.arrivals.push([delivery.receivedAt, delivery.url, delivery.headers.get("x-token")]);
    await state.gate;
    if (delivery.headers.has("x-poison")) throw new Error("cannot parse");
    return github(delivery);
  });
  const record = async (ctx) => {
    assert.deepEqual([ctx.headers.has("x-token"), ctx.headers.has("x-forwarded-for")], [false, false]);
    await ctx.run("record", () => void state.ran.push(ctx.headers.get("x-github-delivery")));
  };
  const services = [
    service("hooks", { push: handler({ verify }, record), bytes: handler({ input: raw, verify }, record) }),
    object("repo", { push: handler({ verify }, record) }),
    workflow("build", { verify }, record),
  ];
  return { state, services };
}

function withHeaders(init, headers) {
  return { ...init, headers: { ...init.headers, ...headers } };
}

const stored = ({ engine }) => listDocuments(engine.tables, "webhook-queue/", 1_000);
const statuses = async (app) => (await app.get("/webhook-queue")).items.map(({ status }) => status);
const problems = async (app) => (await app.get("/health")).problems.map(({ code }) => code);

test("queued deliveries survive a restart, and run once if they are genuine", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  await app.stopHandlers();
  const secrets = { "x-token": "hunter2", authorization: "Basic hunter2", "x-forwarded-for": "proxy" };
  const send = (path, init) => app.post(`${path}/send?a=1`, withHeaders(init, secrets));
  const responses = [
    // The forged request comes first, and has the ID and the body of a genuine one.
    await send("/hooks/push", signedByGitHub("a", { secret: "guess" })),
    await send("/hooks/push", signedByGitHub("a")),
    await send("/hooks/push", signedByGitHub("a")),
    await send("/hooks/push", signedByGitHub("b")),
    await send("/hooks/bytes", signedByGitHub("c", { body: "é".repeat(5_000_000) })),
    await send("/repo/x/push", signedByGitHub("d")),
    await send("/build/x/run", signedByGitHub("e")),
    await send("/build/x/run", signedByGitHub("e")),
  ];
  for (const { status, json } of responses) assert.deepEqual([status, json.status], [202, "Queued"]);
  assert.equal((await app.post("/hooks/push", signedByGitHub("call"))).status, 503);
  assert.deepEqual((await app.get("/invocations")).items, []);

  await app.restartServer();
  const first = await app.get("/webhook-queue?limit=5");
  const items = [...first.items, ...(await app.get(`/webhook-queue?cursor=${first.nextCursor}`)).items];
  assert.deepEqual(
    items.map(({ id }) => id),
    responses.map(({ json }) => json.deliveryId),
  );
  assert.doesNotMatch(JSON.stringify(items), /hunter2/);
  await app.startHandlers();
  await until(async () => state.ran.length >= 5 && (await statuses(app)).length === 1);
  assert.deepEqual(state.ran.map(String).toSorted(), ["a", "b", "c", "d", "e"]);
  assert.equal((await app.get("/invocations")).items.length, 5);
  assert.deepEqual(
    state.arrivals.find(([, url]) => url.startsWith("/repo")),
    [Date.parse(items[5].receivedAt), "/repo/x/push/send?a=1", "hunter2"],
  );
  assert.deepEqual([await statuses(app), await problems(app)], [["rejected"], ["webhook-queue-rejected"]]);
  assert.doesNotMatch(JSON.stringify(stored(app.server)), /hunter2/);
  assert.equal((await app.post("/hooks/push/send", signedByGitHub("b"))).json.status, "PreviouslyAccepted");
  assert.equal((await app.post("/hooks/push/send", signedByGitHub("f", { secret: "guess" }))).status, 401);

  const later = app.server.engine.now() + 3 * 86_400_000;
  t.mock.method(app.server.engine, "now", () => later);
  await until(() => stored(app.server).length === 0, "the expiry of the rejected delivery");
});

test("a delivery that makes the verifier throw delays no other, and a rejected one can be retried", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  await app.post("/hooks/push/send", withHeaders(signedByGitHub("a"), { "x-poison": "1" }));
  await app.stopHandlers();
  await app.post("/hooks/push/send", signedByGitHub("b"));
  state.secret = "wrong";
  await app.startHandlers();
  await until(async () => (await statuses(app)).includes("rejected"));
  await app.restartServer();
  state.secret = "secret";
  assert.deepEqual((await app.admin("POST", "/webhook-queue/retry?service=hooks", {})).json, { count: 1 });
  await until(() => state.ran.includes("b"));
  const later = app.server.engine.now() + 300_000;
  t.mock.method(app.server.engine, "now", () => later);
  assert.deepEqual(await problems(app), ["webhook-queue-stuck"]);
  const incident = (await app.get("/incidents")).open.find(({ title }) => title.includes("stuck"));
  assert.match(incident.cause, /^1 queued delivery to hooks\/push .* verifier failed/);
});

test("a live delivery that a wrong secret rejects gets 401, and runs once after a retry", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  state.secret = "wrong";
  const secrets = { "x-token": "hunter2", authorization: "Basic hunter2" };
  for (const path of ["/hooks/push/send", "/hooks/push/send", "/hooks/push"])
    assert.equal((await app.post(path, withHeaders(signedByGitHub("a"), secrets))).status, 401);
  await app.post("/hooks/push/send", signedByGitHub("forged", { secret: "guess" }));
  await app.restartServer();
  assert.deepEqual(await statuses(app), ["rejected", "rejected", "rejected"]);
  assert.doesNotMatch(JSON.stringify(stored(app.server)), /hunter2/);
  assert.deepEqual(
    (await app.get("/incidents")).open.map(({ severity }) => severity),
    ["ticket"],
  );
  state.secret = "secret";
  assert.deepEqual((await app.admin("POST", "/webhook-queue/retry", {})).json, { count: 3 });
  await until(async () => state.ran.length > 0 && (await statuses(app)).join() === "rejected");
  assert.deepEqual([state.ran, (await app.get("/invocations")).items.length], [["a"], 1]);
});

test("a live delivery that is rejected evicts no other delivery", async (t) => {
  const app = await startWebhookServer(t, fixture().services, {
    ...NO_WAIT,
    "ingress.webhookQueueBytesMax": 35_000,
  });
  const signed = signedByGitHub("a", { secret: "guess", body: "x".repeat(10_000) });
  const send = async (headers = {}) =>
    (await app.post("/hooks/bytes/send", withHeaders(signed, headers))).status;
  const ids = async () => (await app.get("/webhook-queue")).items.map(({ id }) => id);
  assert.deepEqual([await send({ "x-poison": "1" }), await send()], [202, 401]);
  assert.deepEqual(await statuses(app), ["waiting", "rejected"]);
  const before = await ids();
  assert.deepEqual([await send(), await ids()], [401, before]);
  assert.ok((await problems(app)).includes("webhook-queue-full"));
  assert.deepEqual([await send({ "x-poison": "1" }), await statuses(app)], [202, ["waiting", "waiting"]]);
});

test("a full queue evicts only rejected deliveries, and then responds with 503", async (t) => {
  const { services } = fixture();
  const app = await startWebhookServer(t, services, { ...NO_WAIT, "ingress.webhookQueueBytesMax": 35_000 });
  const send = async (id: string, secret = "secret") =>
    (await app.post("/hooks/bytes/send", signedByGitHub(id, { secret, body: "x".repeat(10_000) }))).status;
  await app.stopHandlers();
  await send("forged", "guess");
  await app.startHandlers();
  await until(async () => (await statuses(app)).includes("rejected"));
  await app.stopHandlers();
  const concurrent = await Promise.all(["a", "b", "c", "d"].map((id) => send(id)));
  assert.deepEqual(
    concurrent.toSorted((a, b) => a - b),
    [202, 202, 503, 503],
  );
  assert.deepEqual(
    [await statuses(app), await problems(app)],
    [["waiting", "waiting"], ["webhook-queue-full"]],
  );
  await app.restartServer();
  assert.equal(await send("e"), 503);
  assert.equal((await app.admin("DELETE", "/webhook-queue")).status, 400);
  assert.deepEqual((await app.admin("DELETE", "/webhook-queue?all=true")).json, { count: 2 });
  assert.deepEqual([stored(app.server), await send("f")], [[], 202]);
  assert.equal((await app.get("/audit")).items[0].action, "delete queued webhooks");
});

test("the queue does not use the disk reserve", async (t) => {
  const app = await startWebhookServer(t, fixture().services, NO_WAIT);
  await app.stopHandlers();
  const statfs = t.mock.method(fs, "statfsSync", () => ({ blocks: 1_000_000, bavail: 1, bsize: 4_096 }));
  syncBuiltinESMExports();
  t.after(() => (statfs.mock.restore(), syncBuiltinESMExports()));
  const send = () => app.post("/hooks/bytes/send", signedByGitHub("a", { body: "x".repeat(300_000) }));
  // The size of this delivery makes the server read the free space.
  await send();
  await until(() => app.server.engine.health().refusal !== undefined);
  const before = await statuses(app);
  assert.deepEqual([(await send()).status, await statuses(app)], [503, before]);
  await app.startHandlers();
  const forge = () => app.post("/hooks/push/send", signedByGitHub("b", { secret: "guess" }));
  await until(async () => (await forge()).status === 401);
  assert.deepEqual((await app.get("/webhook-queue?handler=push")).items, []);
});

test("the eviction of a rejected delivery is a problem, because it may have been genuine", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, { ...NO_WAIT, "ingress.webhookQueueBytesMax": 20_000 });
  const send = (id: string, secret: string) =>
    app.post("/hooks/bytes/send", signedByGitHub(id, { secret, body: "x".repeat(10_000) }));
  await app.stopHandlers();
  await send("genuine", "secret");
  state.secret = "wrong";
  await app.startHandlers();
  await until(async () => (await statuses(app)).includes("rejected"));
  await app.stopHandlers();
  await send("forged", "guess");
  assert.deepEqual([await statuses(app), await problems(app)], [["waiting"], ["webhook-queue-full"]]);
});

test("a delivery that the endpoint rejects as too large delays no other", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  const mounted = toNodeHandler(fetchHandler(services, { bodyBytesMax: 5_000, log: () => {} }));
  await using endpoint = await listen(createServer((req, res) => void mounted(req, res)));
  await app.register({ url: endpoint.url });
  await app.post("/hooks/bytes/send", signedByGitHub("large", { secret: "guess", body: "x".repeat(10_000) }));
  // A verifier without a secret throws.
  state.secret = "";
  assert.equal((await app.post("/hooks/bytes/send", signedByGitHub("a"))).json.status, "Queued");
  state.secret = "secret";
  await until(() => state.ran.includes("a"));
  assert.match((await app.get("/webhook-queue")).items[0].error, /too large/);
});

test("deliveries that look like an outage delay no other, and a real outage preserves the order", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  const mounted = toNodeHandler(fetchHandler(services, { log: () => {} }));
  const proxy = { isDown: false, failures: 0 };
  await using endpoint = await listen(
    createServer((req, res) => {
      if (!proxy.isDown && Number(req.headers["content-length"] ?? 0) < 10_000) return void mounted(req, res);
      proxy.failures += 1;
      req.resume().on("end", () => res.writeHead(502).end());
    }),
  );
  await app.register({ url: endpoint.url });
  const queue = async (id: string, body = "{}") => {
    const { json } = await app.post("/repo/x/push/send", signedByGitHub(id, { body }));
    assert.equal(json.status, "Queued");
  };
  const recoverAfter = async (count: number) => {
    const failures = proxy.failures + count;
    await until(() => proxy.failures >= failures);
    proxy.isDown = false;
  };
  proxy.isDown = true;
  for (const id of ["a", "b", "c", "d"]) await queue(id);
  await recoverAfter(2);
  await until(() => state.ran.length === 4);
  proxy.isDown = true;
  for (const id of ["x", "y"]) await queue(id, JSON.stringify("x".repeat(10_000)));
  for (const id of ["e", "f"]) await queue(id);
  await recoverAfter(0);
  await until(() => state.ran.length === 6, "the deliveries after those that the proxy fails");
  assert.deepEqual([state.ran.join(""), await statuses(app)], ["abcdef", ["waiting", "waiting"]]);
});

test("a delivery that is deleted during its verification does not run", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  await app.stopHandlers();
  for (const key of ["ada", "bob"]) await app.post(`/repo/${key}/push/send`, signedByGitHub(key));
  const gate = Promise.withResolvers<void>();
  state.gate = gate.promise;
  await app.startHandlers();
  await until(() => state.arrivals.length > 0);
  assert.deepEqual((await app.admin("DELETE", "/webhook-queue?key=ada")).json, { count: 1 });
  gate.resolve();
  await until(() => state.ran.length > 0);
  assert.deepEqual([state.ran, (await app.get("/invocations")).items.length], [["bob"], 1]);
});

test("a queued delivery waits while its handler has no verifier", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  await app.post("/hooks/push/send", withHeaders(signedByGitHub("a"), { "x-poison": "1" }));
  await app.stopHandlers();
  await app.startHandlers([service("hooks", { push: async () => state.ran.push("unverified") })]);
  await app.register({ force: true, breaking: true });
  await until(async () => /no longer has a verifier/.test((await app.get("/webhook-queue")).items[0].error));
  assert.deepEqual([state.ran, await statuses(app)], [[], ["waiting"]]);
});

test("an embedded engine processes the queue that a server has left", async (t) => {
  const { state, services } = fixture();
  const app = await startWebhookServer(t, services, NO_WAIT);
  await app.stopHandlers();
  await app.post("/hooks/push/send", signedByGitHub("a"));
  // The copy of a running server's directory is the state after a crash.
  const dir = temporaryDirectory(t);
  cpSync(app.dir, dir, { recursive: true, filter: (path) => !/lock/.test(path.slice(app.dir.length)) });
  await using embedded = await Holdfast.open({ dir, services, onWarning: () => {} });
  await until(() => state.ran.length > 0);
  assert.deepEqual([state.ran, stored(embedded)], [["a"], []]);
});

test("with partitions, a queued delivery runs once in the partition of its key", async (t) => {
  const { state, services } = fixture();
  const { ingressUrls, adminUrl, keyIn, servers, stop, start } = await servePartitions(t, services, NO_WAIT);
  // A verifier without a secret throws.
  state.secret = "";
  const paths = ["/hooks/push", `/repo/${keyIn(2)}/push`, "/build/x/run"];
  for (const url of ingressUrls)
    for (const [id, path] of paths.entries()) await request(`${url}${path}/send`, signedByGitHub(String(id)));
  await request(`${ingressUrls[1]}/repo/erased/push/send`, signedByGitHub("erased"));
  const queue = (query = "", method = "GET") => request(`${adminUrl}/webhook-queue${query}`, { method });
  assert.deepEqual((await queue("?key=erased", "DELETE")).json, { count: 1 });
  assert.equal((await queue()).json.items.length, 9);
  await stop(2);
  state.secret = "secret";
  await until(() => stored(servers[1]).some(({ key }) => key.includes("/replies/")));
  await stop(1);
  await Promise.all([start(1), start(2)]);
  await until(() => state.ran.length >= 3 && servers.every((server) => stored(server).length === 0));
  assert.deepEqual(state.ran.map(String).toSorted(), ["0", "1", "2"]);
  assert.equal((await request(`${adminUrl}/invocations`, { method: "GET" })).json.items.length, 3);
});
