import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { handler, service, TerminalError } from "@holdfast/sdk";

import { serveAdmin } from "../../../monitoring/incidents/testing/harness-admin.ts";
import { WatchHarness } from "../../../monitoring/incidents/testing/watch-harness.ts";
import { adminAt } from "../../testing/admin-reader.ts";

const retry = { attempts: 100, initial: "1h", max: "1h" } as const;
const leaf = service("leaf", {
  work: handler({ retry }, async (ctx, how: string) => {
    if (how === "fail") throw new TerminalError("sold out");
    if (how === "retry") await ctx.run("charge", () => Promise.reject(new Error("bank is down")));
    if (how === "wait") await ctx.sleep("1d");
  }),
});
const flow = service("flow", {
  order: async (ctx) => {
    await ctx.call(flow.share);
    await ctx.send(leaf.work, "retry");
    await ctx.call(flow.share);
    await ctx.call(leaf.work, "wait");
  },
  share: async (ctx) => ctx.call(leaf.work, "ok", { idempotencyKey: "once" }),
  /** The last three callees are in flight, retrying and failed. */
  fan: async (ctx, count: number) => {
    for (let n = count; n > 0; n--) void ctx.send(leaf.work, ["fail", "retry", "wait"][n - 1] ?? "ok");
  },
  batch: async (ctx, count: number) => {
    await ctx.send(flow.fan, count);
    await ctx.send(flow.chain, 3);
  },
  loop: async (ctx, left: number) => {
    for (let n = 0; n < 4; n++) await ctx.send(leaf.work, "ok");
    if (left > 0) await ctx.send(flow.loop, left - 1);
  },
  chain: async (ctx, left: number) => {
    if (left > 0) await ctx.send(flow.chain, left - 1);
  },
});

async function run(t: TestContext, target, input?: number) {
  const harness = await WatchHarness.start(t, [flow, leaf]);
  const admin = adminAt(await serveAdmin(t, harness));
  const { client, clock, engine } = harness.past;
  const { invocationId: id } = await client.send(target, input);
  await harness.past.advanceTo(clock.now() + 5_000);
  const tree = (of: string, query = "") => admin(`/invocations/${of}/tree${query}`);
  return { id, tree, admin, engine };
}

const linesOf = ({ nodes }) => nodes.map(({ depth, via, target }) => `${depth} ${via ?? "root"} ${target}`);

test("the tree is the same from every invocation, and lists a shared callee once", async (t) => {
  const { id, tree, engine } = await run(t, flow.order);
  const whole = await tree(id);
  assert.deepEqual(linesOf(whole), [
    "0 root flow/order",
    "1 call flow/share",
    "2 call leaf/work",
    "1 send leaf/work",
    "1 call flow/share",
    "1 call leaf/work",
  ]);
  const [, first, shared, retrying, second, waiting] = whole.nodes;
  assert.deepEqual([whole.root, whole.isTruncated, shared.parent], [id, false, first.id]);
  assert.deepEqual(
    [second.sharedChildren, retrying.failure, waiting.reason.kind],
    [1, "bank is down", "timer"],
  );

  await engine.checkpoint();
  for (const node of whole.nodes) assert.deepEqual(await tree(node.id), whole);
  const part = await tree(second.id, "?root=true");
  assert.deepEqual(linesOf(part), ["0 root flow/share", "1 call leaf/work"]);
  assert.deepEqual([part.caller, part.isTruncated], [{ id, isRetained: true }, false]);
});

test("the tree reports purged callers, callees and journals", async (t) => {
  const { id, tree, admin } = await run(t, flow.chain, 3);
  const [, second, third] = (await tree(id)).nodes.map((node) => node.id);
  await admin(`/invocations/${second}/purge`, {});
  assert.deepEqual(
    (await tree(id)).nodes.map(({ notRetained }) => notRetained),
    [1],
  );
  const { root, caller, isTruncated } = await tree(third);
  assert.deepEqual([root, caller, isTruncated], [third, { id: second, isRetained: false }, false]);
  await admin(`/invocations/${third}/purge`, { journalOnly: true });
  assert.deepEqual(
    (await tree(third)).nodes.map(({ journalKept }) => journalKept),
    [false],
  );
  await assert.rejects(tree(second), /404 .*invocation-not-found/);
  await assert.rejects(tree(id, "?limit=1001"), /limit-exceeded/);
});

test("a long chain is cut above and below the requested invocation", async (t) => {
  const { id, tree } = await run(t, flow.chain, 150);
  const ids = (await tree(id)).nodes.map((node) => node.id);
  assert.equal((await tree(ids[150])).root, ids[50]);
  const { nodes, caller, isTruncated } = await tree(ids[70], "?limit=10");
  assert.deepEqual(
    nodes.map((node) => node.id),
    ids.slice(65, 75),
  );
  assert.deepEqual(
    [caller, isTruncated, nodes[9].moreChildren],
    [{ id: ids[64], isRetained: true }, true, 1],
  );
  assert.deepEqual((await tree(ids[70], "?limit=1")).root, ids[70]);
});

test("the callees of distant callers do not displace those of the requested invocation", async (t) => {
  const { id, tree } = await run(t, flow.loop, 120);
  const last = (await tree(id, "?limit=1000")).nodes.findLast(({ handler: name }) => name === "loop");
  const { nodes } = await tree(last.id);
  const childrenOf = (parent: string) => nodes.filter((node) => node.parent === parent).length;
  assert.deepEqual([nodes.length, childrenOf(last.id), childrenOf(last.parent)], [300, 4, 5]);
  assert.deepEqual([childrenOf(nodes[0].id), nodes[0].moreChildren], [1, 4]);
});

for (const [count, isCounted] of [
  [200, true],
  [5_500, false],
] as const) {
  test(`a fan-out of ${count} hides neither its siblings nor its failed and in-flight callees`, async (t) => {
    const { id, tree, engine } = await run(t, flow.batch, count);
    await engine.checkpoint();
    const { nodes, isTruncated } = await tree(id, "?limit=30");
    assert.deepEqual([nodes.length, isTruncated], [30, true]);
    assert.equal(nodes.filter(({ handler: name }) => name === "chain").length, 4);
    const fan = nodes[1];
    const callees = nodes.filter(({ parent }) => parent === fan.id);
    const unusual = callees.slice(-3).map(({ failure, reason }) => failure ?? reason?.kind);
    assert.deepEqual(new Set(unusual), new Set(["timer", "bank is down", "sold out"]));
    assert.equal(fan.hasUncountedChildren, isCounted ? undefined : true);
    assert.equal(fan.moreChildren === count - callees.length, isCounted);

    const shown = new Set(nodes.map((node) => node.id));
    const [hidden] = [...engine.tables.invocations.all()].findLast(([each]) => !shown.has(each));
    const focused = await tree(hidden, "?limit=30");
    assert.equal(focused.nodes.find((node) => node.id === hidden).parent, fan.id);
  });
}
