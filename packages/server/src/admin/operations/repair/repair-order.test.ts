/** Tests that a repair keeps the order of a key's calls, or asks. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { object, service } from "@holdfast/sdk";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { request, rowOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { runCallAction } from "../actions/invocation-actions.ts";
import { answerAll, omittedKinds, openKinds, repairsOf } from "./testing/repair-harness.ts";

async function start(t) {
  const outage = new Outage();
  const plan = object("plan", { set: (ctx, value) => outage.step(ctx, value) });
  const order = async (ctx, { value, ...options }) => {
    await ctx.run("reserve", () => {}, { undo() {} });
    await ctx.call(plan.set, "ada", value, options);
  };
  const shop = service("shop", { order });
  const cart = object("cart", { order, close: () => {} });
  const { engine, send } = await outage.start(t, [plan, shop, cart]);
  const calls = {
    direct: (value) => send(plan.set, "ada", value),
    callee: (value) => send(shop.order, { value }),
    "keyed callee": (value) => send(shop.order, { value, idempotencyKey: value }),
  };
  return { outage, engine, send, cart, calls, ...repairsOf(engine) };
}

for (const [first, second] of [
  ["callee", "direct"],
  ["callee", "callee"],
  ["keyed callee", "direct"],
])
  it(`asks if the restart of a ${second} call could overtake an earlier ${first}`, async (t) => {
    const { outage, calls, repair } = await start(t);
    await calls[first]("old");
    await calls[second]("new");
    outage.end();
    const { questions } = await repair();
    const asked = questions.flatMap(({ kind, count }) => (kind === "call-order" ? count : []));
    assert.deepEqual([asked.reduce((a, b) => a + b), outage.done], [2, []]);
  });

it("keeps the order without a question if the callers are repaired one at a time", async (t) => {
  const { outage, calls, repair } = await start(t);
  const ids = [await calls.callee("first"), await calls.callee("second"), await calls.direct("third")];
  outage.end();
  for (const id of ids) await repair({}, { ids: [id] });
  assert.deepEqual(outage.done, ["first", "second", "third"]);
});

it("also asks if the callers share a key, because not every callee waits for their lock", async (t) => {
  const { outage, send, cart, repair } = await start(t);
  for (const value of ["old", "new"]) await send(cart.order, "eve", { value });
  outage.end();
  assert.deepEqual([openKinds(await repair()), outage.done], [["call-order 2"], []]);
});

for (const second of ["direct", "callee"])
  it(`needs no question if a direct call precedes a ${second} call`, async (t) => {
    const { outage, calls, repair } = await start(t);
    await calls.direct("old");
    await calls[second]("new");
    outage.end();
    assert.deepEqual([openKinds(await repair()), outage.done], [[], ["old", "new"]]);
  });

it("holds the later calls of a key behind one that cannot be restarted, until that is cancelled", async (t) => {
  const { outage, engine, calls, repair } = await start(t);
  const id = await calls.direct("old");
  await calls.direct("new");
  await request(engine, { kind: "purge", id, journalOnly: true });
  outage.end();
  assert.deepEqual([omittedKinds(await repair()).sort(), outage.done], [["manual 1", "waiting 1"], []]);
  await assert.rejects(runCallAction(engine.engine, rowOf(engine, id), { action: "cancel" }), {
    code: "invocation-completed",
  });
  await repair();
  assert.deepEqual(outage.done, ["new"]);
});

it("asks the questions of a caller before it restarts the callee that the caller needs", async (t) => {
  const { outage, send, cart, plan, repair } = await start(t);
  await send(cart.order, "eve", { value: "pay", idempotencyKey: "pay" });
  await send(cart.close, "eve");
  outage.end();
  const report = (await plan()).repair;
  assert.deepEqual(openKinds(report), ["later-call 1", "callee-first 1"]);
  await repair({ ...answerAll(report, "restart"), [report.questions[0].id]: "skip" });
  assert.deepEqual(outage.done, []);
});

it("leaves the failed restarts of an original that an operator has restarted again", async (t) => {
  const { outage, engine, calls, repair } = await start(t);
  const id = await calls.callee("ship");
  for (const _ of ["first", "second"]) await repair();
  outage.end();
  await runCallAction(engine.engine, rowOf(engine, id), { action: "restart" });
  await engine.advance("1s");
  const { omitted } = await repair();
  const { examples, reason } = omitted.find(({ kind }) => kind === "manual");
  assert.match(reason, /restarted again as .*cancel this restart/);
  await assert.rejects(runCallAction(engine.engine, rowOf(engine, examples[0].id), { action: "cancel" }));
  const { restarted, outcome } = await repair();
  assert.deepEqual([restarted, outcome, outage.done], [0, "complete", ["ship"]]);
});
