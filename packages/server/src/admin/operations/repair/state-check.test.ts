/** Tests that the restarts of an object key keep their order if one of them can stop when it gets the lock. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { object } from "@holdfast/sdk";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { answerAll, omittedKinds, openKinds, repairsOf } from "./testing/repair-harness.ts";

/** Fails the given calls of one key, and ends the outage. Each restart of a call with an amount holds the lock for a minute. */
async function afterFailures(t, calls) {
  const outage = new Outage();
  const balanceOf = async (ctx) => (await ctx.state.get("balance")) ?? 0;
  const ship = async (ctx, amount) => {
    await outage.step(ctx, amount);
    await ctx.sleep("1m");
  };
  const account = object("account", {
    async add(ctx, amount) {
      const balance = await balanceOf(ctx);
      await ctx.run("debit", () => {});
      await ship(ctx, amount);
      ctx.state.set("balance", balance + amount);
    },
    async addWithoutDebit(ctx, amount) {
      const balance = await balanceOf(ctx);
      await ship(ctx, amount);
      ctx.state.set("balance", balance + amount);
    },
    async quote(ctx, amount) {
      await balanceOf(ctx);
      await ctx.run("price", () => {});
      await ship(ctx, amount);
    },
    async close(ctx) {
      await outage.step(ctx, "close");
      const balance = await balanceOf(ctx);
      await ctx.run("pay out", () => void outage.done.push(`pay out ${balance}`));
    },
  });
  const { engine, send } = await outage.start(t, [account]);
  for (const [name, amount] of calls) await send(account[name], "ada", amount);
  outage.end();
  return { outage, engine, ...repairsOf(engine) };
}

// With 50 more calls, the repair has several slices.
for (const closes of [1, 51])
  it(`queues none of ${closes} later calls behind a restart that may stop`, async (t) => {
    const later = Array.from({ length: closes }, () => ["close"]);
    const { outage, engine, repair } = await afterFailures(t, [["add", 1], ["add", 10], ...later]);
    for (const restarted of [2, 0]) {
      const report = await repair();
      assert.deepEqual(
        [report.restarted, omittedKinds(report), report.outcome],
        [restarted, [`waiting ${closes}`], "incomplete"],
      );
    }
    await engine.advance("5m");
    const asked = await repair();
    assert.deepEqual([openKinds(asked), outage.done], [["state-changed 1"], [1]]);
    assert.equal((await repair(answerAll(asked, "reread-state"))).outcome, "complete");
    await engine.advance("5m");
    assert.deepEqual(outage.done, [1, 10, ...later.flatMap(() => ["close", "pay out 11"])]);
  });

it("continues with the later calls when a restart has found its state unchanged", async (t) => {
  const { outage, engine, repair } = await afterFailures(t, [["quote", 1], ["quote", 10], ["close"]]);
  assert.equal((await repair()).outcome, "incomplete");
  await engine.advance("5m");
  assert.equal((await repair()).outcome, "complete");
  assert.deepEqual(outage.done, [1, 10, "close", "pay out 0"]);
});

it("needs one repair if no kept work depends on state", async (t) => {
  const additions = [1, 10, 100].map((amount) => ["addWithoutDebit", amount]);
  const { outage, engine, repair } = await afterFailures(t, [...additions, ["close"]]);
  assert.equal((await repair()).outcome, "complete");
  await engine.advance("5m");
  assert.deepEqual(outage.done, [1, 10, 100, "close", "pay out 111"]);
});
