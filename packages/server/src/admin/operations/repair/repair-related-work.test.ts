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

const [approved, paid] = [event("approved"), event("paid")];

/** Repairs until nothing is left. `answerOf` returns the answer for a question's text, unless it is the first one. */
async function repairFully(engine, answerOf) {
  const { plan, apply } = repairsOf(engine);
  for (let round = 0; round < 3; round++) {
    let [given, current] = [{}, await plan()];
    while (openKinds(current.repair).length > 0) {
      for (const { id, text, answers } of current.repair.questions)
        given = { ...given, [id]: answerOf(text) ?? answers[0].value };
      current = await plan(given);
    }
    if (current.done > 0) await apply(current);
  }
}

for (const failsAt of ["prepare", "timeout", "book"])
  it(`gives a new callee the valid events of its predecessor, which has failed at "${failsAt}"`, async (t) => {
    const outage = new Outage();
    const booked: unknown[] = [];
    const step = (ctx, name) => (name === failsAt ? outage.step(ctx, name) : undefined);
    const books = service("books", {
      book: async (ctx) => {
        await ctx.sleep("5s");
        await step(ctx, "prepare");
        const approval = await ctx.waitFor(approved, "1", { timeout: "10s" });
        if (!approval.ok) throw new TerminalError("expired");
        const payment = await ctx.waitFor(paid, "1");
        await step(ctx, "book");
        await ctx.run("note", () => void booked.push(approval.value, payment));
      },
    });
    const shop = service("shop", {
      order: (ctx) => ctx.run("charge", () => {}, { undo() {} }).then(() => ctx.call(books.book)),
    });
    const { engine, send } = await outage.start(t, [shop, books]);
    await send(shop.order);
    await engine.emit(paid, "refunded", { key: "1" });
    if (failsAt === "timeout") await engine.advance("1m");
    await engine.emit(approved, "yes", { key: "1" });
    await engine.advance("1m");
    outage.end();
    const answerOf = (text) => (text.includes("`paid`") ? "rerun" : undefined);
    await repairFully(engine, answerOf);
    await engine.advance("6s");
    await repairFully(engine, answerOf);
    await engine.emit(paid, "new", { key: "1" });
    await engine.advance("1s");
    assert.deepEqual(booked, ["yes", "new"]);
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
