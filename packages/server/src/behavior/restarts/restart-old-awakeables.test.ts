/** Tests the results that are sent to an original's awakeable IDs after its undone work has run again. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";

import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { engineWith, outcomeOf, REPAIR, warningsOf } from "./testing/message-repair.ts";

const OLD_ID = "awakeable 1 (old ID)";

/** Fails an order that has created an awakeable and run `work`. `sent` lists the IDs that the steps have handed out. */
async function failed(t, work, settings?) {
  const sent: string[] = [];
  const closed = new Set(["pack"]);
  const check = (ctx, name) =>
    ctx.run(name, () => (closed.has(name) ? Promise.reject(new TerminalError("closed")) : undefined));
  const steps = {
    check,
    charge: (ctx, id) => ctx.run("charge", () => void sent.push(id), { undo() {} }),
    ask: (ctx, id) => ctx.run("ask", () => void sent.push(id)),
    reserve: (ctx) => ctx.run("reserve", () => {}, { undo() {} }),
    log: (ctx) => ctx.run("log", () => {}),
  };
  const bank = service("bank", { pay: async (ctx, id) => (await steps.charge(ctx, id), check(ctx, "pack")) });
  const shop = service("shop", {
    order: async (ctx) => {
      await ctx.run("load", () => {});
      const { id, promise } = ctx.awakeable("payment");
      await work(ctx, id, { ...steps, bank });
      await check(ctx, "pack");
      return promise;
    },
  });
  const engine = await engineWith(t, { services: [shop, bank], settings });
  const { invocationId: id } = await engine.send(shop.order);
  await engine.advance("1m");
  closed.clear();
  const respond = async (awakeable, value) => {
    const status = await engine.resolveAwakeable(awakeable, value).then(
      () => "accepted",
      ({ code }) => code,
    );
    await engine.advance("1m");
    return status;
  };
  return { engine, id, sent, closed, respond };
}

const charges = (ctx, id, { charge }) => charge(ctx, id);

for (const isDiscarded of [false, true])
  test(`a repair ignores the callback of a refunded charge${isDiscarded ? " that is sent again" : ""}`, async (t) => {
    const { engine, id, sent, respond } = await failed(t, charges);
    if (isDiscarded) await respond(sent[0], "refunded");
    const newId = await restart(engine, id, { ...REPAIR, rerun: isDiscarded ? ["late awakeable 1"] : [] });
    assert.equal(await respond(sent[0], "refunded"), "invocation-completed");
    await respond(sent[1], "paid");
    assert.equal(outcomeOf(engine, newId), "paid");
  });

test("an old ID stays closed after another failure, which does not keep its result", async (t) => {
  const { engine, id, sent, closed, respond } = await failed(t, charges);
  closed.add("pack");
  const second = await restart(engine, id, REPAIR);
  await respond(sent[0], "first");
  closed.clear();
  const third = await restart(engine, second, REPAIR);
  for (const [index, value] of ["first", "second", "third"].entries()) await respond(sent[index], value);
  assert.equal(outcomeOf(engine, third), "third");
});

const MIXED = {
  "a kept step": [async (ctx, id, { charge, log }) => (await log(ctx), charge(ctx, id)), "rerun", "new"],
  "a failed callee": [(ctx, id, { bank }) => ctx.call(bank.pay, id), "rerun", "new"],
  "a kept request": [async (ctx, id, { ask, reserve }) => (await ask(ctx, id), reserve(ctx)), "keep", "old"],
};
for (const [name, [work, answer, expected]] of Object.entries(MIXED))
  test(`a repair asks if ${name} may have used the ID too`, async (t) => {
    const { engine, id, sent, respond } = await failed(t, work);
    const questions = await questionsOf(restart(engine, id, REPAIR));
    assert.deepEqual(questions, [`old-awakeable: ${OLD_ID}`]);
    const newId = await restart(engine, id, { ...REPAIR, [answer]: [OLD_ID] });
    await respond(sent[0], "old");
    await respond(sent.at(-1), "new");
    assert.equal(outcomeOf(engine, newId), expected);
  });

test("a repair asks if an earlier restart has failed before it reached the kept work", async (t) => {
  const { engine, id, sent, closed, respond } = await failed(t, async (ctx, id, { reserve, check, ask }) => {
    await reserve(ctx);
    await ctx.run("confirm", () => {}, { undo() {} });
    await check(ctx, "weigh");
    await ask(ctx, id);
  });
  closed.add("weigh");
  const second = await restart(engine, id, { ...REPAIR, keep: ["ask", OLD_ID], rerun: ["weigh"] });
  closed.clear();
  assert.deepEqual(await questionsOf(restart(engine, second, REPAIR)), [`old-awakeable: ${OLD_ID}`]);
  const third = await restart(engine, second, { ...REPAIR, keep: [OLD_ID] });
  await respond(sent[0], "approved");
  assert.equal(outcomeOf(engine, third), "approved");
});

test("a repair asks nothing more about a result that the operator keeps", async (t) => {
  const { engine, id, sent, respond } = await failed(t, MIXED["a kept request"][0]);
  await respond(sent[0], "approved");
  const newId = await restart(engine, id, { ...REPAIR, keep: ["late awakeable 1"] });
  assert.equal(outcomeOf(engine, newId), "approved");
});

test("a restart keeps the old ID with a warning, unless the operator closes it", async (t) => {
  for (const [rerun, expected] of [
    [[], "old"],
    [[OLD_ID], "new"],
  ]) {
    const { engine, id, sent, respond } = await failed(t, charges);
    assert.match(await warningsOf(engine, id), /old ID of awakeable 1 may be a response to step `charge`/);
    const newId = await restart(engine, id, { ...FROM_FAILED, rerun });
    await respond(sent[0], "old");
    await respond(sent[1], "new");
    assert.equal(outcomeOf(engine, newId), expected);
  }
});

test("before an upgrade is finished, a restart closes no ID", async (t) => {
  const { engine, id } = await failed(t, charges, { edition: 9 });
  await assert.rejects(restart(engine, id, { ...FROM_FAILED, rerun: [OLD_ID] }), {
    code: "restart-point-invalid",
  });
});
