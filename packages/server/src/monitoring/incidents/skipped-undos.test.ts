import assert from "node:assert/strict";
import { test } from "node:test";

import { OutcomeUnknownError, service } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { WatchHarness } from "./testing/watch-harness.ts";

async function start(t) {
  const bank = { isDown: true };
  const shop = service("shop", {
    order: async (ctx) => {
      await ctx.run("reserve", () => 1, { undo: () => {} });
      const charge = () => assert.ok(!bank.isDown, "no response");
      await ctx.run("charge", charge, { undo: () => {}, retry: { attempts: 2, initialInterval: "1ms" } });
    },
  });
  const harness = await WatchHarness.start(t, [shop]);
  const order = async () => (await harness.past.client.send(shop.order)).invocationId;
  const act = (id, request) => {
    const { engine } = harness.past;
    return runCallAction(engine, engine.tables.invocations.get(id), request);
  };
  const record = (id, step, outcome) => act(id, { action: "record-outcome", step, outcome });
  return { harness, bank, shop, order, act, record };
}

test("one unknown step that was not undone is a ticket, until its outcome is recorded", async (t) => {
  const { harness, shop, order, record } = await start(t);
  const ada = await order();
  const [first] = (await harness.after(1)).open;
  assert.deepEqual(
    [first.kind, first.severity, first.cause],
    ["undo", "ticket", "step charge may have taken effect"],
  );
  assert.equal(first.actions[1].command, `holdfast invocations record-outcome ${ada} charge OUTCOME`);

  const bo = await order();
  await record(ada, "reserve", "undone");
  assert.deepEqual((await harness.after(1)).open[0].invocations, [ada, bo]);
  await record(ada, "charge", "no-effect");
  const [rest] = (await harness.after(0)).open;
  assert.deepEqual([rest.id, rest.calls, rest.invocations], [first.id, 1, [bo]]);
  assert.match(rest.actions[1].command, new RegExp(bo));

  await harness.release("first", [shop]);
  await record(bo, "charge", "undone");
  assert.deepEqual(await harness.kindsAfter(6), []);
  assert.deepEqual(await harness.sent(2), ["began undo ticket", "healed undo ticket"]);
});

test("a resolved incident does not return when its invocation is purged", async (t) => {
  const { harness, order, act, record } = await start(t);
  const id = await order();
  await harness.after(1);
  await record(id, "charge", "done");
  assert.deepEqual(await harness.kindsAfter(0), []);
  await act(id, { action: "purge" });
  assert.deepEqual(await harness.kindsAfter(0), []);
});

for (const ending of ["succeeds", "gets a recorded outcome"])
  test(`the incident is resolved when the newest restart ${ending}`, async (t) => {
    const { harness, bank, order, act, record } = await start(t);
    const restart = async (id) =>
      (await act(id, { action: "restart", fromCommand: "failed" })).newInvocationId;
    const id = await order();
    await harness.after(1);
    const second = await restart(id);
    const [{ invocations, actions }] = (await harness.after(1)).open;
    assert.deepEqual(invocations, [id, second]);
    assert.match(actions[1].command, new RegExp(second));
    bank.isDown = false;
    await (ending === "succeeds" ? restart(second) : record(second, "charge", "no-effect"));
    assert.deepEqual(await harness.kindsAfter(0), []);
  });

test("an incident names a step whose undo reports that the outcome is still unknown", async (t) => {
  const report = () => Promise.reject(new OutcomeUnknownError());
  const shop = service("shop", {
    order: (ctx) => ctx.run("charge", report, { undo: report, undoIfUnknown: true }),
  });
  const harness = await WatchHarness.start(t, [shop]);
  await harness.past.client.send(shop.order);
  const [{ kind, cause }] = (await harness.after(1)).open;
  assert.deepEqual([kind, cause], ["undo", "step charge may have taken effect"]);
});
