/** Tests the warnings of a restart about UUIDs, signals and timers, whose use it cannot read from the journal. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { FROM_FAILED } from "../../hosts/embedded/testing/bank.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const ship = (ctx) => ctx.run("ship", () => Promise.reject(new TerminalError("the carrier is down")));
const reserve = (ctx, id) => ctx.run("reserve", () => id, { undo() {} });

/** Runs `before` and a step that fails. Returns the warnings of a dry run, joined into one string. */
async function warningsAfter(before, { inCallee = false, settings = {} } = {}): Promise<string> {
  const shop = service("shop", {
    order: async (ctx) => (await before(ctx), await ship(ctx)),
    // The undone step makes the restart issue the call again.
    checkout: async (ctx) => (await reserve(ctx, "cart"), await ctx.call(shop.order)),
  });
  await using engine = await createTestEngine({ services: [shop], log: () => {}, settings });
  const { invocationId } = await engine.send(inCallee ? shop.checkout : shop.order);
  await engine.advance("1m");
  const request = { ...FROM_FAILED, others: "keep", dryRun: true };
  const { plan } = await runCallAction(engine.engine, rowOf(engine, invocationId), request);
  return plan.table.warnings.join("\n");
}

test("a restart warns if an undone step runs again with the same UUIDs", async () => {
  const withUuid = async (ctx) => {
    const id = ctx.uuid();
    await ctx.run("announce", () => id);
    await reserve(ctx, id);
  };
  const warning = /step `reserve` was undone, and runs again with the same UUIDs.*restart from the beginning/;
  assert.match(await warningsAfter(withUuid), warning);
  assert.match(await warningsAfter(withUuid, { inCallee: true }), warning);
});

test("a restart does not warn about UUIDs that are new, or that followed the undone step", async () => {
  assert.equal(await warningsAfter((ctx) => reserve(ctx, ctx.uuid())), "");
  assert.equal(
    await warningsAfter(async (ctx) => (await ctx.date.now(), await reserve(ctx, "1"), ctx.uuid())),
    "",
  );
});

/** Since the tenth edition, a failure records the messages that it has missed. */
const BEFORE_UPGRADE = { settings: { edition: 9 } };

test("a restart of an older failure warns that it may have missed an awakeable's result or a signal", async () => {
  const warning = /were not delivered.*send them again after the restart/;
  const ask = async (ctx) => {
    const { id } = ctx.awakeable("approval");
    await ctx.run("ask", () => id);
  };
  assert.match(await warningsAfter(ask, BEFORE_UPGRADE), warning);
  const receive = async (ctx) => (ctx.sendSignal(ctx.invocationId, "item", 1), await ctx.signal("item"));
  assert.match(await warningsAfter(receive, BEFORE_UPGRADE), warning);
});

test("a restart does not warn about an awakeable that has its result", async () => {
  const approve = async (ctx) => {
    const { id, promise } = ctx.awakeable("approval");
    await ctx.run("ask", () => id);
    ctx.resolveAwakeable(id, true);
    await promise;
  };
  assert.equal(await warningsAfter(approve, BEFORE_UPGRADE), "");
});

test("a warning with a callee's command number names the callee", async () => {
  const shop = service("shop", {
    order: async (ctx) => {
      await ctx.sleep("1s");
      throw new TerminalError("too late");
    },
    checkout: (ctx) => ctx.call(shop.order),
  });
  await using engine = await createTestEngine({ services: [shop], log: () => {} });
  const { invocationId } = await engine.send(shop.checkout);
  await engine.advance("1m");
  const request = { ...FROM_FAILED, dryRun: true };
  const { plan } = await runCallAction(engine.engine, rowOf(engine, invocationId), request);
  assert.match(plan.table.warnings.join("\n"), /restart the invocation of shop\/order from command 0/);
});
