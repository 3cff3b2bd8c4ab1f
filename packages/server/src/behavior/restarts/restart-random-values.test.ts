/** Tests which random values a restart changes, and that every later run sees the same ones. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { replayCheckStartMessage } from "@holdfast/engine";
import { decodeMessage, encodeMessage, MessageType } from "@holdfast/protocol";
import { event, inProcessEndpoint, object, service, TerminalError } from "@holdfast/sdk";
import { decodeWithProto } from "@holdfast/testkit/protocol-schema";

import { TestEngine } from "../../hosts/embedded/test-engine.ts";
import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const REPAIR = { ...FROM_FAILED, isRepair: true };
const ASKED = ["reused-random: reserve (reused random values)"];
const noted = event("noted");

/** Runs `body` and then `ship`, which fails. The provider rejects an ID that an undo has cancelled. */
async function failed(t, body, { inCallee = false } = {}) {
  const [reserved, cancelled, broken, drawn] = [[], new Set(), new Set(["ship"]), new Map()];
  const order = async (ctx) => {
    const step = (name, options) =>
      ctx.run(
        name,
        () => (broken.has(name) ? Promise.reject(new TerminalError("down")) : undefined),
        options,
      );
    const reserve = (id, name = "reserve") =>
      ctx.run(
        name,
        () => (cancelled.has(id) ? Promise.reject(new TerminalError("cancelled")) : void reserved.push(id)),
        {
          undo: () => void cancelled.add(id),
        },
      );
    const draw = (name, method = "uuid") => {
      const value = ctx[method]();
      drawn.set(name, (drawn.get(name) ?? new Set()).add(value));
      return value;
    };
    await body({ ctx, step, reserve, draw, other });
    await step("ship");
  };
  const other = service("other", {
    note: () => {},
    checkout: (ctx) => ctx.run("hold", () => {}, { undo() {} }).then(() => ctx.call(shop.order, "k")),
  });
  const shop = object("shop", { order });
  const endpoint = inProcessEndpoint([shop, other], { log: () => {} });
  const engine = await TestEngine.open(
    { services: [], log: () => {} },
    { endpoints: new Map([["embedded", endpoint]]) },
  );
  t.after(() => engine.close());
  const { invocationId: id } = await (inCallee ? engine.send(other.checkout) : engine.send(shop.order, "k"));
  await engine.advance("1m");
  return {
    engine,
    endpoint,
    id,
    broken,
    reserved,
    /** The number of different values that each draw has had in all attempts. */
    counts: () => Object.fromEntries([...drawn].map(([name, values]) => [name, values.size])),
    async finish(order = REPAIR, which = id) {
      broken.clear();
      assert.equal(rowOf(engine, await restart(engine, which, order)).result?.kind, "value");
    },
  };
}

const afterKeptStep = async ({ step, reserve, draw }) => {
  await step("charge");
  await reserve(draw("id"));
};

for (const [situation, body, options] of [
  ["after a kept step", afterKeptStep],
  ["in a callee that is called again", afterKeptStep, { inCallee: true }],
  ["after a read of the clock", ({ ctx, reserve, draw }) => ctx.date.now().then(() => reserve(draw("id")))],
  ["that is a number", ({ step, reserve, draw }) => step("charge").then(() => reserve(draw("id", "random")))],
  [
    "in the name of a step",
    async ({ step, reserve, draw }) => {
      await step("charge");
      const id = draw("id");
      await reserve(id, `reserve ${id}`);
    },
  ],
  [
    "before reads and a sleep",
    async ({ ctx, step, reserve, draw }) => {
      await step("charge");
      const id = draw("id");
      await ctx.date.now();
      await ctx.state.get("stock");
      await reserve(id);
      await ctx.sleep("1s");
    },
  ],
  ["before a step without effect", ({ step, draw }) => step("charge").then(() => draw("id"))],
] as const)
  test(`a repair changes a value ${situation}, without a question`, async (t) => {
    const site = await failed(t, body, options);
    await site.finish({ ...REPAIR, others: "keep" });
    assert.deepEqual(site.counts(), { id: 2 });
  });

for (const [user, use] of [
  ["a kept step", ({ step }) => step("charge")],
  ["a call", ({ ctx, other }) => ctx.call(other.note)],
  ["a send", ({ ctx, other }) => ctx.send(other.note)],
  ["an event", ({ ctx }, id) => ctx.emit(noted, id)],
  ["a state write", ({ ctx }, id) => ctx.state.set("id", id)],
  ["a sleep that has ended", ({ ctx }) => ctx.sleep("1s")],
])
  test(`a value stays if ${user} followed its draw, and a repair asks`, async (t) => {
    const site = await failed(t, async (tools) => {
      await use(tools, tools.draw("key"));
      await tools.reserve(tools.draw("id"));
    });
    assert.deepEqual(await questionsOf(restart(site.engine, site.id, REPAIR)), ASKED);
    await site.finish({ ...REPAIR, keep: ["reserve (reused random values)"] });
    assert.deepEqual(site.counts(), { key: 1, id: 2 });
  });

for (const [user, use] of [
  ["a concurrent step", ({ step }) => step("charge")],
  [
    "a step with an unknown outcome",
    ({ ctx }) =>
      ctx.run("charge", () => Promise.reject(new Error("lost")), { retry: { attempts: 1 } }).catch(() => {}),
  ],
])
  test(`a value stays if ${user} may have used it`, async (t) => {
    const site = await failed(t, (tools) => Promise.all([tools.reserve(tools.draw("id")), use(tools)]));
    assert.deepEqual(await questionsOf(restart(site.engine, site.id, REPAIR)), ASKED);
    await restart(site.engine, site.id);
    assert.deepEqual(site.counts(), { id: 1 });
  });

test("each restart changes an undone value again, even a second restart of the original", async (t) => {
  const site = await failed(t, afterKeptStep);
  await restart(site.engine, site.id, REPAIR);
  await restart(site.engine, site.id, REPAIR);
  await site.finish({ ...REPAIR, repeat: true });
  assert.equal(new Set(site.reserved).size, 4);
});

for (const [form, order, later, options] of [
  ["from the failed step", REPAIR, 2],
  ["from the failed step of a callee", REPAIR, 2, { inCallee: true }],
  ["from a command", { action: "restart", fromCommand: 2 }, 1],
] as const)
  test(`a restart ${form} keeps the new value that an earlier restart has used`, async (t) => {
    let isDeclined = true;
    const body = async ({ ctx, step, draw }) => {
      await step("charge");
      draw("key");
      await ctx.run("pay", () => (isDeclined ? Promise.reject(new TerminalError("declined")) : undefined));
      await ctx.sleep("10s");
      draw("later");
    };
    const site = await failed(t, body, options);
    isDeclined = false;
    const first = await restart(site.engine, site.id, { ...REPAIR, others: "keep" });
    assert.deepEqual(site.counts(), { key: 2, later: 1 });
    await site.finish(order === REPAIR ? { ...order, others: "keep" } : order, first);
    assert.deepEqual(site.counts(), { key: 2, later });
  });

test("a value stays if the work that an earlier restart did not reach may have used it", async (t) => {
  const site = await failed(t, async ({ step, draw }) => {
    await step("charge");
    draw("key");
    await step("hold", { undo() {} });
    await step("pay");
  });
  site.broken.add("hold");
  await restart(site.engine, site.id, { ...FROM_FAILED, others: "keep" });
  await site.finish({ ...FROM_FAILED, others: "keep" });
  assert.deepEqual(site.counts(), { key: 1 });
});

function registerOlderSdk({ engine, endpoint }) {
  const { takesNewSeeds: _, ...manifest } = endpoint.manifest;
  const [[id, { url }]] = engine.engine.tables.deployments.all();
  const flags = { force: true, breaking: false, dryRun: false };
  return request(engine, {
    kind: "register-deployment",
    id,
    url,
    manifest,
    metadata: {},
    headers: {},
    ...flags,
  });
}

test("all values stay on an older SDK, and a repair asks", async (t) => {
  const site = await failed(t, afterKeptStep);
  await registerOlderSdk(site);
  assert.deepEqual(await questionsOf(restart(site.engine, site.id, REPAIR)), ASKED);
  await restart(site.engine, site.id);
  assert.deepEqual(site.counts(), { id: 1 });
});

test("all values stay while a cluster writes the previous format, and a repair asks", async (t) => {
  const site = await failed(t, afterKeptStep);
  const { tables } = site.engine.engine;
  const { settings } = tables;
  Object.assign(settings, { edition: 9 });
  assert.deepEqual(await questionsOf(restart(site.engine, site.id, REPAIR)), ASKED);
  assert.equal(rowOf(site.engine, await restart(site.engine, site.id)).inherited.newSeeds, undefined);
});

for (const [how, rollBack] of [
  ["is registered", registerOlderSdk],
  ["replaces the code", ({ endpoint }) => delete endpoint.manifest.takesNewSeeds],
])
  test(`a restart with new values does not continue if an older SDK ${how}`, async (t) => {
    const site = await failed(t, (tools) => afterKeptStep(tools).then(() => tools.ctx.sleep("30m")));
    await site.engine.advance("1h");
    site.broken.clear();
    const id = await restart(site.engine, site.id, REPAIR);
    await rollBack(site);
    await site.engine.advance("31m");
    const row = rowOf(site.engine, id);
    assert.deepEqual([row.result, site.counts()], [undefined, { id: 2 }]);
    assert.match(row.lastFailure.message, /too old for the new random values/);
  });

test("the Start message of a replay check has the new seed, and hides the handler from an older SDK", async (t) => {
  const site = await failed(t, afterKeptStep);
  const row = rowOf(site.engine, await restart(site.engine, site.id, REPAIR));
  const { tables } = site.engine.engine;
  const body = encodeMessage(replayCheckStartMessage(tables, row, tables.journal(row), 0));
  const { handler, strictHandler = handler, newSeeds } = decodeWithProto("Start", body).fields;
  assert.deepEqual([handler === "order", strictHandler === "order", newSeeds.length], [false, false, 1]);
  assert.equal(decodeMessage(MessageType.Start, body).handler, "order");
});
