/** Tests how a repair treats the failure handlers, callees and other restarts of a failure. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { event, handler, service, TerminalError } from "@holdfast/sdk";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { rowOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { runCallAction } from "../actions/invocation-actions.ts";
import { expectedFailureChange } from "../incidents/expected-failures.ts";
import { omittedKinds, openKinds, repairsOf } from "./testing/repair-harness.ts";

const PAUSES = { retry: { attempts: 1, whenExhausted: "pause" } };

it("asks about a reversal only after the failure handler has completed", async (t) => {
  const outage = new Outage();
  const refunds = service("refunds", {
    refund: handler(PAUSES, (ctx) => ctx.run("refund", () => outage.retryable("refund"))),
  });
  const shop = service("shop", {
    order: handler({ onFailure: refunds.refund }, async (ctx) => {
      await ctx.run("charge", () => void outage.done.push("charge"));
      await outage.step(ctx, "ship");
    }),
  });
  const { engine, send } = await outage.start(t, [shop, refunds]);
  const { plan, apply } = repairsOf(engine);
  await send(shop.order);
  outage.end();
  const first = await plan();
  assert.deepEqual([openKinds(first.repair), omittedKinds(first.repair)], [[], ["manual 1"]]);
  await apply(first);
  assert.deepEqual([openKinds((await plan()).repair), outage.done], [["reversed 1"], ["charge", "refund"]]);
});

it("does not resume a paused restart whose original was restarted again", async (t) => {
  const outage = new Outage();
  let isRejected = true;
  const ship = () => (isRejected ? Promise.reject(new TerminalError("closed")) : outage.retryable("ship"));
  const shop = service("shop", { order: handler(PAUSES, (ctx) => ctx.run("ship", ship)) });
  const { engine, send } = await outage.start(t, [shop]);
  const { repair } = repairsOf(engine);
  const id = await send(shop.order);
  isRejected = false;
  await repair();
  outage.end();
  await runCallAction(engine.engine, rowOf(engine, id), { action: "restart" });
  await engine.advance("1s");
  assert.deepEqual([omittedKinds(await repair()), outage.done], [["manual 1"], ["ship"]]);
});

const paid = event("paid");
const CONFIRMATIONS = {
  event: [(ctx) => ctx.waitFor(paid, "1"), (engine) => engine.emit(paid, true, { key: "1" })],
  callback: [
    (ctx, callback) => callback.promise,
    (engine, id) => assert.rejects(engine.resolveAwakeable(id, true)),
  ],
};
for (const [name, [wait, confirm]] of Object.entries(CONFIRMATIONS))
  it(`delivers a late ${name} to a callee whose caller has an undone step`, async (t) => {
    const outage = new Outage();
    const note = (ctx, step, options?) => ctx.run(step, () => void outage.done.push(step), options);
    let awakeable = "";
    const payments = service("payments", {
      pay: async (ctx) => {
        const callback = ctx.awakeable("paid");
        awakeable ||= callback.id;
        await note(ctx, "charge");
        if (!(await Promise.race([wait(ctx, callback), ctx.sleep("10s")])))
          throw new TerminalError("expired");
      },
    });
    const shop = service("shop", {
      order: async (ctx) => {
        await note(ctx, "reserve", { undo() {} });
        await ctx.call(payments.pay);
        await note(ctx, "ship");
      },
    });
    const { engine, send } = await outage.start(t, [shop, payments]);
    const { plan, apply } = repairsOf(engine);
    await send(shop.order);
    await engine.advance("1m");
    await confirm(engine, awakeable);
    const asked = new Set();
    for (const _ of ["callee", "caller"]) {
      let [answers, current] = [{}, await plan()];
      while (openKinds(current.repair).length > 0) {
        for (const {
          id,
          kind,
          answers: [{ value }],
        } of current.repair.questions) {
          asked.add(kind);
          answers = { ...answers, [id]: value };
        }
        current = await plan(answers);
      }
      await apply(current);
    }
    assert.ok(asked.has("lost-messages") && asked.has("callee-first"), [...asked].join());
    assert.deepEqual(outage.done, ["reserve", "charge", "reserve", "ship"]);
  });

it("asks before it restarts the caller of a failure that is marked as expected", async (t) => {
  const outage = new Outage();
  const payments = service("payments", { pay: (ctx) => outage.step(ctx, "pay") });
  const shop = service("shop", { order: (ctx) => ctx.call(payments.pay) });
  const { engine, send } = await outage.start(t, [shop, payments]);
  await send(shop.order);
  const mark = {
    id: "exp_1",
    service: "payments",
    handler: "pay",
    step: "request",
    code: "500",
    markedAt: "",
  };
  await engine.engine.propose({ kind: "keep-documents" }, [expectedFailureChange(mark.id, mark)]);
  outage.end();
  assert.deepEqual([openKinds(await repairsOf(engine).repair()), outage.done], [["expected-failure 1"], []]);
});
