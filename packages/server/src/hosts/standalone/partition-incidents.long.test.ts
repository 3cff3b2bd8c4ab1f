import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttp2Server } from "node:http2";
import { json } from "node:stream/consumers";
import { it } from "node:test";

import { handler as withOptions, object, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { adminRequests, sendTo } from "./testing/admin-requests.ts";
import { servePartitions } from "./testing/partitions.ts";

const node = object("node", {
  visit: async (ctx, [next, ...rest]: string[]) =>
    next === undefined ? "done" : await ctx.call(node.visit, next, rest),
  sleep: async (ctx) => await ctx.sleep("1h"),
  callSleeper: async (ctx, key: string) => await ctx.call(node.sleep, key),
  stuck: withOptions({ retry: { attempts: 1, whenExhausted: "pause" } }, async () => {
    throw new Error("the bank is down");
  }),
  callStuck: async (ctx, key: string) => await ctx.call(node.stuck, key),
  broken: async () => {
    throw new Error("the bank is down");
  },
  charge: async (_ctx, isBroken: boolean) => {
    if (isBroken) throw new Error("the card is invalid");
  },
  bill: withOptions(
    { tags: ({ customer }) => ({ customer }) },
    async (_ctx, _input: { customer: string }) => {
      throw new Error("the account is closed");
    },
  ),
  decline: async () => {
    throw new TerminalError("declined", { code: "card-declined" });
  },
  settle: async (ctx, { keys, fails }: { keys: string[]; fails?: boolean }) => {
    await Promise.allSettled(keys.map((key) => ctx.call(node.decline, key)));
    if (fails) throw new TerminalError("nothing was charged");
  },
  refund: async (ctx) => {
    const undo = () => {
      throw new TerminalError("the refund was rejected");
    };
    await ctx.run("charge", () => 1, { undo });
    throw new TerminalError("out of stock");
  },
});

async function world(t, settings = {}) {
  const partitions = await servePartitions(t, [node], settings);
  const { servers, ingressUrls, keyIn, partitionOf } = partitions;
  const admin = adminRequests(partitions.adminUrl);
  const rowOf = (id: string) => servers[partitionOf(id)].engine.tables.invocations.get(id);
  const begin = (partition: number, prefix: string, handler: string, input?: unknown) =>
    sendTo(`${ingressUrls[0]}/node/${keyIn(partition, prefix)}/${handler}`, input);
  const openWhen = async (isReady) => {
    let open;
    const look = async () => {
      await Promise.all(servers.map((server) => server?.engine.checkpoint()));
      ({ open } = await admin.ok("GET", "/incidents"));
      return isReady(open);
    };
    await until(look, () => JSON.stringify(open), { pauseMs: 200 });
    return open;
  };
  return { ...partitions, ...admin, rowOf, begin, openWhen };
}

/** The server does not break a cycle that consists only of Restate SDK handlers. */
const ring = restate.object({
  name: "ring",
  handlers: {
    visit: async (ctx, [next, ...rest]) => await ctx.objectClient(ring, next).visit(rest),
    attach: async (ctx, id) => await ctx.attach(id),
    sendAndAttach: async (ctx, key) =>
      await ctx.attach(await ctx.objectSendClient(ring, key).attach(ctx.request().id).invocationId),
  },
});

it("reports cycles of calls, locks and attaches across partitions, but not long waits", async (t) => {
  const { begin, keyIn, openWhen, ok, rowOf, stop, ingressUrls } = await world(t);
  const server = createHttp2Server(restate.createEndpointHandler({ services: [ring], logger: () => {} }));
  server.on("session", (session) => session.unref());
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => void server.close());
  await ok("POST", "/deployments", { url: `http://127.0.0.1:${server.address().port}` });
  await begin(1, "long", "callSleeper", keyIn(2, "long"));
  await begin(1, "long", "visit", []);
  const holder = await sendTo(`${ingressUrls[0]}/ring/${keyIn(1, "a")}/visit`, [
    keyIn(2, "a"),
    keyIn(0, "a"),
    keyIn(1, "a"),
  ]);
  await sendTo(`${ingressUrls[0]}/ring/${keyIn(0, "b")}/sendAndAttach`, keyIn(2, "b"));
  const open = await openWhen((all) => all.length >= 2);
  assert.deepEqual(
    open.map(({ kind, calls }) => [kind, calls]),
    [
      ["deadlock", 4],
      ["deadlock", 2],
    ],
  );
  const [{ cause, actions }] = open;
  for (const partition of [0, 1, 2])
    assert.ok(cause.includes(`ring/${keyIn(partition, "a")}/visit (inv_`), cause);
  const [victim] = actions[0].filter.ids;
  assert.equal(rowOf(victim).status, "queued");
  await ok("POST", `/invocations/${victim}/cancel`, {});
  await until(() => rowOf(holder).status === "completed");
  assert.equal((await openWhen((all) => all.length === 1))[0].id, open[1].id);

  // The lock holder in partition 1 waits for partition 2, which must not make partition 1 look unavailable.
  await stop(2);
  const [worst] = await openWhen((all) => all.length > 1);
  assert.equal(worst.title, "Partition 2 is not responding");
});

it("reports one incident for calls that fail in several partitions, and keeps it while they are down", async (t) => {
  const { begin, openWhen, stop, ok } = await world(t);
  const ids = await Promise.all([1, 2].map((partition) => begin(partition, "a", "broken")));
  const [incident] = await openWhen((all) => all.length === 1 && all[0].calls === 2);
  assert.match(incident.impact, /^2 calls are affected in 2 partitions/);
  const retry = incident.actions.find(({ kind }) => kind === "retry");
  assert.deepEqual(retry.filter.ids.toSorted(), ids.toSorted());

  const { series } = await ok("GET", "/history?last=10m&kinds=calls&by=server");
  assert.deepEqual(
    series.map(({ points }) => points.reduce((sum, [, count]) => sum + count, 0)),
    [2],
  );

  await Promise.all([stop(1), stop(2)]);
  const open = await openWhen((all) => all.length > 1);
  assert.deepEqual([open[0].title, open[0].severity], ["Partitions 1, 2 are not responding", "page"]);
  assert.ok(open.some(({ id }) => id === incident.id));
});

it("counts the paused calls of all partitions in the title, and says that remote callers are omitted", async (t) => {
  const { begin, keyIn, openWhen } = await world(t);
  await begin(1, "a", "stuck");
  await begin(2, "caller", "callStuck", keyIn(2, "a"));
  const pausedWhen = async (count: number) => {
    const isPaused = ({ title }) =>
      title.startsWith(`${count} calls to node/stuck have been paused by an error`);
    return (await openWhen((all) => all.some(isPaused))).find(isPaused);
  };
  const exact = await pausedWhen(2);
  assert.deepEqual([exact.calls, exact.impact.includes("lower bounds")], [3, false]);
  await begin(0, "caller", "callStuck", keyIn(1, "b"));
  assert.match((await pausedWhen(3)).impact, /callers in other partitions are not counted/);
});

it("rates a handler's failures by the successes and the customers of all partitions", async (t) => {
  const { begin, rowOf, servers, ok } = await world(t);
  const run = async (partition: number, prefix: string, name: string, input: unknown, status: string) => {
    const id = await begin(partition, prefix, name, input);
    await until(() => rowOf(id).status === status);
  };
  for (const prefix of "abc") {
    await run(1, prefix, "charge", true, "backing-off");
    await run(2, prefix, "charge", false, "completed");
    await run(1, `bill-${prefix}`, "bill", { customer: "acme" }, "backing-off");
  }
  await run(2, "bill", "bill", { customer: "acme" }, "backing-off");
  await Promise.all(servers.map(({ engine }) => engine.checkpoint()));
  let report;
  // Each partition sees the samples of the previous check, so the one with most failures ages last.
  for (const { engine } of [servers[2], servers[1]]) {
    const now = engine.now.bind(engine);
    t.mock.method(engine, "now", () => now() + 120_000);
    const times = new Set();
    const hasChecked = async () => times.add((report = await ok("GET", "/incidents")).at).size > 3;
    await until(hasChecked, () => JSON.stringify(report), { pauseMs: 100 });
  }
  assert.deepEqual(
    report.open.map(({ handler, kind, severity }) => [handler, kind, severity]),
    [
      ["bill", "failing", "ticket"],
      ["charge", "poisoned", "note"],
    ],
  );
});

it("alerts once about failed undo steps in several partitions, and closes all parts on acknowledgement", async (t) => {
  const alerts = [];
  const take = async (req, res) => {
    alerts.push(await json(req));
    res.end();
  };
  const receiver = createServer((req, res) => void take(req, res)).listen(0, "127.0.0.1");
  await once(receiver, "listening");
  t.after(() => receiver.close());
  const { begin, openWhen, ok, send, rowOf, stop, start } = await world(t, {
    "incidents.webhook": `http://127.0.0.1:${receiver.address().port}/`,
  });
  const refund = async (partition: number, prefix: string) => {
    const id = await begin(partition, prefix, "refund");
    await until(() => rowOf(id).status === "completed");
    return id;
  };
  const undos = async (calls: number) => {
    const isUndo = ({ kind }) => kind === "undo";
    return (await openWhen((all) => (all.find(isUndo)?.calls ?? 0) === calls)).find(isUndo);
  };
  const ids = [await refund(0, "a"), await refund(1, "a"), await refund(2, "a")];
  const { id, invocations } = await undos(3);
  assert.deepEqual(invocations.toSorted(), ids.toSorted());
  await until(() => alerts.length > 0);

  await stop(1);
  await start(1);
  await refund(2, "b");
  assert.equal((await undos(4)).id, id);
  assert.match((await send("POST", `/incidents/${id}/acknowledge`, { calls: 3 })).text, /incident-changed/);
  await ok("POST", `/incidents/${id}/acknowledge`, { calls: 4 });
  await until(() => alerts.some(({ event }) => event === "healed"));
  assert.deepEqual(
    alerts.map(({ event }) => event),
    ["began", "healed"],
  );

  await ok("POST", `/incidents/${id}/unacknowledge`, {});
  await refund(1, "c");
  assert.equal((await undos(5)).id, id);
  await ok("POST", `/incidents/${id}/acknowledge`, {});
  await refund(1, "d");
  assert.notEqual((await undos(1)).id, id);
});

it("merges the unreceived failures of all partitions, and applies a mark to all of them", async (t) => {
  const { begin, keyIn, openWhen, ok, ingressUrls } = await world(t);
  const summarize = (all) =>
    all
      .filter(({ kind }) => kind === "failed")
      .map(({ severity, calls }) => `${severity} ${calls}`)
      .join();
  // Partition 0 forwards this call, and partition 2 records its receipt.
  const response = await fetch(`${ingressUrls[0]}/node/${keyIn(2, "called")}/decline`, { method: "POST" });
  assert.match(await response.text(), /card-declined/);
  for (const partition of [1, 2]) await begin(partition, "sent", "decline");
  const [ticket] = await openWhen((all) => summarize(all) === "ticket 2,note 1");
  assert.deepEqual(
    new Set(Object.values(ticket.invocationKeys)),
    new Set([keyIn(1, "sent"), keyIn(2, "sent")]),
  );

  await ok("POST", "/expected-failures", { service: "node", handler: "decline", code: "card-declined" });
  await openWhen((all) => summarize(all) === "note 3");
});

it("lists the failures that a caller in another partition survived", async (t) => {
  const { begin, keyIn, openWhen, rowOf } = await world(t);
  await begin(1, "failing", "settle", { keys: [keyIn(2, "other")], fails: true });
  await openWhen((all) => all.some(({ handler }) => handler === "settle"));
  const caller = await begin(1, "surviving", "settle", { keys: [keyIn(0, "card"), keyIn(2, "card")] });
  const isComplete = ({ handler, calls }) => handler === "decline" && calls >= 2;
  const { severity, invocations } = (await openWhen((all) => all.some(isComplete))).find(isComplete);
  assert.deepEqual(
    [severity, ...invocations.map((id) => rowOf(id).extras.handledBy)],
    ["note", caller, caller],
  );
});
