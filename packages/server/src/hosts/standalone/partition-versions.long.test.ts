import assert from "node:assert/strict";
import { it } from "node:test";

import { JOURNAL_EXPORT_END } from "@holdfast/protocol";
import { object, serve, TerminalError } from "@holdfast/sdk";
import { freePort, until } from "@holdfast/testkit";

import { isRollingBack } from "../../admin/operations/rollback/rollback-executor.ts";
import { adminRequests, sendTo } from "./testing/admin-requests.ts";
import { servePartitions } from "./testing/partitions.ts";

function shop(code: { step: string }) {
  const definition = object("shop", {
    wait: async (ctx) => {
      await ctx.run(code.step, () => 1);
      await ctx.sleep("1h");
    },
    quick: async () => 1,
    fail: async () => {
      throw new TerminalError("declined");
    },
    pay: async (ctx) =>
      await ctx.run("pay", () => {
        if (code.step === "broken") throw new TerminalError("declined");
      }),
    call: async (ctx, [key, handler]) => await ctx.call(definition[handler], key),
    send: async (ctx, key) => void (await ctx.send(definition.fail, key)),
  });
  return definition;
}

async function world(t) {
  const partitions = await servePartitions(t, [shop({ step: "a" })], { "session.inactivityTimeout": "50ms" });
  const { servers, ingressUrls, keyIn, partitionOf } = partitions;
  const admin = adminRequests(partitions.adminUrl);
  const rowOf = (id: string) => servers[partitionOf(id)].engine.tables.invocations.get(id);
  const start = async (partition: number, prefix: string, handler = "wait", input?: unknown) => {
    const id = await sendTo(`${ingressUrls[0]}/shop/${keyIn(partition, prefix)}/${handler}`, input);
    await until(() => ["suspended", "completed"].includes(rowOf(id).status));
    return id;
  };
  const handlersOf = async (step: string) => {
    const code = { step };
    const handlers = await serve({ services: [shop(code)], port: await freePort(), log: () => {} });
    t.after(() => handlers.close());
    return { url: handlers.url, code };
  };
  const register = async (url: string) => (await admin.ok("POST", "/deployments", { url })).deployment.id;
  const [{ id: first }] = (await admin.ok("GET", "/deployments")).items;
  return { ...partitions, ...admin, rowOf, begin: start, handlersOf, register, first };
}

it("counts, checks and protects the invocations of all partitions, and never reports only a part", async (t) => {
  const { ok, send, begin, handlersOf, register, first, stop } = await world(t);
  const ids = [await begin(1, "a"), await begin(2, "b"), await begin(2, "c")];
  await begin(1, "q", "quick");
  await begin(2, "q", "quick");
  const [release] = (await ok("GET", "/services/shop/releases")).releases;
  assert.deepEqual([release.health, release.calls.succeeded], ["healthy", 2]);

  const { url } = await handlersOf("b");
  const report = await ok("POST", "/check", { url });
  assert.deepEqual([report.total, report.incompatible, report.groups.map(({ count }) => count)], [3, 3, [3]]);
  assert.equal((await ok("POST", "/check", { url, filter: { ids: [ids[1].slice(0, 30)] } })).total, 1);
  const lines = (await ok("POST", "/journals", {})).trim().split("\n");
  assert.equal(lines.pop(), JOURNAL_EXPORT_END);
  assert.deepEqual(lines.map((line) => JSON.parse(line).id).toSorted(), ids.toSorted());

  await register(url);
  const { status, activeInvocations } = await ok("GET", `/deployments/${first}`);
  assert.deepEqual([status, activeInvocations], ["draining", 3]);
  assert.equal(
    (await ok("GET", "/services/shop")).deployments.find(({ id }) => id === first).activeInvocations,
    3,
  );
  assert.match((await send("DELETE", `/deployments/${first}`)).text, /deployment-in-use.*3 in-flight/);
  assert.equal((await send("DELETE", `/v4/deployments/${first}`)).status, 409);
  const bulk = await ok("POST", "/deployments/bulk-delete", { deployment_ids: [first] });
  assert.equal(bulk.failed[0].reason, "in_use");
  assert.equal((await ok("DELETE", `/deployments/${first}?force=true`)).invocationsLeft, 3);
  await until(async () => (await ok("GET", "/deployments/unserved")).groups[0]?.count === 3);

  const drained = (await ok("GET", "/deployments")).items[0].id;
  await register((await handlersOf("b")).url);
  await stop(2);
  const responses = await Promise.all([
    send("DELETE", `/deployments/${drained}`),
    send("GET", "/deployments"),
    send("GET", "/deployments/since"),
    send("GET", "/deployments/unserved"),
    send("POST", "/check", { url }),
    send("POST", "/journals", {}),
    send("POST", "/services/shop/roll-back", { to: drained, reason: "test" }),
    send("GET", "/history"),
  ]);
  for (const { text } of responses) assert.match(text, /partition-unavailable/);
});

it("rolls back the invocations of all partitions, and lists the outermost failed callers", async (t) => {
  const { ok, begin, handlersOf, register, first, rowOf, keyIn, servers } = await world(t);
  await begin(1, "q", "quick");
  await register((await handlersOf("a")).url);
  const ids = [await begin(0, "a"), await begin(1, "b"), await begin(2, "c")];
  const caller = await begin(1, "d", "call", [keyIn(2, "d"), "fail"]);
  await begin(1, "e", "send", keyIn(2, "e"));
  // The callee of this caller is cancelled, so a restart would repeat cancelled work.
  const calledOff = await begin(0, "f", "call", [keyIn(2, "f"), "wait"]);
  const callee = await until(
    () => [...rowOf(calledOff).open.values()].find(({ kind }) => kind === "call")?.detail ?? false,
  );
  await until(() => rowOf(callee)?.status === "suspended");
  await ok("POST", `/invocations/${callee}/cancel`, {});
  await until(() => [caller, calledOff].every((id) => rowOf(id).status === "completed"));
  await until(() => servers[2].engine.meters.of({ service: "shop", handler: "fail" }).ended.failed === 2);

  const plan = await ok("POST", "/services/shop/roll-back", { dryRun: true });
  assert.deepEqual([plan.to.id, plan.releases.to.health, plan.going.count], [first, "healthy", 3]);
  const others = plan.failed.ids.filter((id) => id !== caller);
  assert.equal(plan.failed.count, 2);
  assert.deepEqual(
    others.map((id) => rowOf(id).target.key),
    [keyIn(2, "e")],
  );
  assert.equal((await ok("POST", "/services/shop/roll-back", { reason: "test" })).going.count, 3);
  assert.deepEqual(
    ids.map((id) => rowOf(id).deployment),
    [first, first, first],
  );
});

it("finishes a rollback after partition 0 and another partition were down", async (t) => {
  const { send, begin, handlersOf, register, first, rowOf, servers, start, stop } = await world(t);
  await register((await handlersOf("a")).url);
  const id = await begin(2, "a");
  const { engine } = servers[0];
  const propose = engine.propose.bind(engine);
  const stored = Promise.withResolvers<void>();
  t.mock.method(engine, "propose", async (body, documents) => {
    const outcome = await propose(body, documents);
    if (isRollingBack(engine.tables)) await stop(2).then(stored.resolve);
    return outcome;
  });
  const response = send("POST", "/services/shop/roll-back", { to: first, reason: "test" }).catch(() => {});
  await stored.promise;
  await stop(0);
  await response;
  await start(0);
  assert.ok(isRollingBack(servers[0].engine.tables));
  await start(2);
  await until(() => rowOf(id).deployment === first && !isRollingBack(servers[0].engine.tables));
});

it("checks the invocations of another partition when their code is replaced under the same manifest", async (t) => {
  const { ok, begin, handlersOf, register } = await world(t);
  const { url, code } = await handlersOf("a");
  await register(url);
  const id = await begin(2, "a");
  code.step = "b";
  await ok("POST", "/deployments", { url, force: true });
  const { groups } = await ok("GET", "/deployments/unserved");
  assert.deepEqual(
    groups.map(({ cause, invocations }) => [cause, invocations[0].id]),
    [["replaced", id]],
  );
});

it("checks the invocations of another partition when the replacement adds a first service", async (t) => {
  const { ok, begin, register } = await world(t);
  const [audit, billing] = ["audit", "billing"].map((name) => object(name, { get: async () => 1 }));
  const options = { port: await freePort(), log: () => {} };
  let handlers = await serve({ ...options, services: [billing, shop({ step: "a" })] });
  t.after(() => handlers.close());
  await register(handlers.url);
  const id = await begin(2, "a");
  await ok("GET", "/deployments/unserved");
  await handlers.close();
  // The first service has release 1 both before and after the replacement.
  handlers = await serve({ ...options, services: [audit, billing, shop({ step: "b" })] });
  await ok("POST", "/deployments", { url: handlers.url, force: true });
  const { groups } = await ok("GET", "/deployments/unserved");
  assert.deepEqual(
    groups.map(({ cause, invocations }) => [cause, invocations[0].id]),
    [["replaced", id]],
  );
});

it("restarts the failures that a rollback lists, together with their remote callees", async (t) => {
  const { ok, begin, handlersOf, register, rowOf, keyIn, servers } = await world(t);
  await begin(1, "q", "quick");
  await register((await handlersOf("broken")).url);
  const caller = await begin(1, "a", "call", [keyIn(2, "a"), "pay"]);
  await until(() => rowOf(caller).status === "completed");
  const { ids } = (await ok("POST", "/services/shop/roll-back", { reason: "test" })).failed;
  assert.deepEqual(ids, [caller]);
  await ok("POST", "/invocations/bulk", { action: "restart", fromCommand: "failed", filter: { ids } });
  const endedIn = (partition: number, handler: string) =>
    servers[partition].engine.meters.of({ service: "shop", handler }).ended;
  await until(
    () => endedIn(1, "call").succeeded === 1,
    () => JSON.stringify(endedIn(1, "call")),
  );
  assert.deepEqual([endedIn(2, "pay").failed, endedIn(2, "pay").succeeded], [1, 1]);
  assert.equal((await ok("POST", "/services/shop/roll-back", { dryRun: true })).failed.count, 0);
});

it("says that a rollback continues if a partition stops responding after it has started", async (t) => {
  const { send, handlersOf, register, first, servers, stop } = await world(t);
  await register((await handlersOf("a")).url);
  const { engine } = servers[0];
  const propose = engine.propose.bind(engine);
  t.mock.method(engine, "propose", async (body, documents) => {
    const outcome = await propose(body, documents);
    if (isRollingBack(engine.tables)) await stop(2);
    return outcome;
  });
  const { text } = await send("POST", "/services/shop/roll-back", { to: first, reason: "test" });
  assert.match(text, /partition-unavailable.*The rollback has started/);
});
