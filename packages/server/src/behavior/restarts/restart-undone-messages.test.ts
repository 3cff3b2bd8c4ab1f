/** Tests how restarts and repairs treat the events, signals and callbacks that may be responses to undone work. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { readRestartQuestions } from "@holdfast/protocol";
import { event, service, TerminalError, workflow } from "@holdfast/sdk";
import { z } from "zod";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { answerEventQuestion, pendingEventQuestion } from "../../admin/operations/restart/event-question.ts";
import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { engineWith, outcomeOf, REPAIR, warningsOf } from "./testing/message-repair.ts";

const [debited, approved] = [event("debited"), event("approved")];
const DEBITED = "received event debited";

/** Starts `order`, and gives it a minute to reach its first wait. `check` sleeps for an hour, and fails until `fix` is called. */
async function start(t, order, options = {}) {
  let [debits, isFixed] = [0, false];
  const steps = {
    debit: (ctx) => ctx.run("debit", () => `debit ${++debits}`, { undo() {} }),
    ship: (ctx) => ctx.run("ship", () => (isFixed ? undefined : Promise.reject(new TerminalError("closed")))),
    check: async (ctx) => (await ctx.sleep("1h"), await steps.ship(ctx)),
  };
  const bank = service("bank", {
    pay: async (ctx) => (await steps.debit(ctx), await steps.check(ctx)),
    confirm: (ctx) => ctx.waitFor(debited, "1", { lookBack: "1d" }),
    signal: (ctx, { id, name, value }) => ctx.sendSignal(id, name, value),
  });
  const run = workflow("order", { promises: { paid: z.boolean() } }, (ctx) => order(ctx, { ...steps, bank }));
  const engine = await engineWith(t, { services: [run, bank], ...options });
  const { invocationId: id } = await engine.send(run, "1");
  await engine.advance("1m");
  const advanceAfter = async (sending) => (await sending, await engine.advance("1m"));
  return {
    engine,
    id,
    fix: () => void (isFixed = true),
    emit: (value, key = "1", kind = debited) => advanceAfter(engine.emit(kind, value, { key })),
    signal: (name, value) => advanceAfter(engine.send(bank.signal, { id, name, value })),
    /** Restarts, and waits until `check` has passed. */
    again: async (original, how) => {
      const newId = await restart(engine, original, how);
      await engine.advance("2h");
      return newId;
    },
  };
}

async function answer(engine, id, choice) {
  await answerEventQuestion(engine.engine, id, pendingEventQuestion(rowOf(engine, id)).question.name, choice);
  await engine.advance("1m");
}

const receives = async (ctx, { debit, ship }) => {
  await ctx.run("create invoice", () => {}, { undo() {} });
  await debit(ctx);
  const confirmation = await ctx.waitFor(debited, ctx.key);
  await ship(ctx);
  return confirmation;
};
const failsBeforeWait = async (ctx, { debit, check }) => {
  await debit(ctx);
  await check(ctx);
  return (await ctx.waitFor(debited, ctx.key, { timeout: "1d" })).value;
};

/** Fails an order after the event "old" has arrived. */
async function failed(t, order, options) {
  const site = await start(t, order, options);
  await site.emit("old");
  await site.engine.advance("2h");
  assert.equal(outcomeOf(site.engine, site.id), "closed");
  site.fix();
  return site;
}

for (const [name, how] of Object.entries({ restart: FROM_FAILED, repair: REPAIR }))
  for (const choice of [DEBITED, "received events"])
    test(`a ${name} asks about a received event, and "${choice}" gives either answer`, async (t) => {
      const kept = await failed(t, receives);
      assert.deepEqual(await questionsOf(restart(kept.engine, kept.id, how)), [`old-signal: ${DEBITED}`]);
      assert.equal(outcomeOf(kept.engine, await kept.again(kept.id, { ...how, keep: [choice] })), "old");

      const { engine, id, emit, again } = await failed(t, receives);
      const newId = await again(id, { ...how, rerun: [choice] });
      assert.equal(outcomeOf(engine, newId), "suspended");
      await emit("new");
      assert.equal(outcomeOf(engine, newId), "new");
    });

test("the question names the latest undone step first, and the table shows what happens to the wait", async (t) => {
  const { engine, id } = await failed(t, receives);
  const [{ reason }] = readRestartQuestions(await restart(engine, id).catch((error) => error));
  assert.equal(
    reason,
    "event `debited` may be a response to step `debit` or step `create invoice`, which run again",
  );
  for (const [list, actions] of Object.entries({ keep: { keep: 1 }, rerun: { repeat: 1 } })) {
    const dryRun = { ...FROM_FAILED, [list]: [DEBITED], dryRun: true };
    const { plan } = await runCallAction(engine.engine, rowOf(engine, id), dryRun);
    assert.deepEqual(plan.table.rows.find(({ name }) => name === "wait for event debited").actions, actions);
  }
});

const ORDERS = {
  "a wait that the original never reached": failsBeforeWait,
  "a wait in the caller of the undone work": async (ctx, { bank }) => {
    await ctx.call(bank.pay);
    return ctx.waitFor(debited, ctx.key);
  },
};
for (const [name, order] of Object.entries(ORDERS))
  for (const [choice, expected] of Object.entries({ keep: "old", rerun: "new" }))
    test(`a repair pauses at ${name}, and accepts "${choice}"`, async (t) => {
      const { engine, id, emit, again } = await failed(t, order);
      const newId = await again(id, REPAIR);
      const { question } = pendingEventQuestion(rowOf(engine, newId));
      assert.deepEqual([question.name, question.answers], [DEBITED, ["keep", "rerun"]]);
      assert.match(question.reason, /arrived before the restart.* the undone execution of step `debit`/);
      const [, arrival] = /arrived at (\S+),/.exec(JSON.stringify(rowOf(engine, newId).events));
      const { createdAt, completedAt } = rowOf(engine, id);
      assert.ok(Date.parse(arrival) > createdAt && Date.parse(arrival) < completedAt, arrival);
      await emit("new");
      // A resume does not decide the question.
      await request(engine, { kind: "resume", id: newId, deployment: undefined });
      await engine.advance("1m");
      assert.equal(outcomeOf(engine, newId), "paused");
      await answer(engine, newId, choice);
      assert.equal(outcomeOf(engine, newId), expected);
      await assert.rejects(answerEventQuestion(engine.engine, newId, DEBITED, "keep"));
    });

test("a cancellation ends an invocation that a question has paused", async (t) => {
  const { engine, id, again } = await failed(t, failsBeforeWait);
  const newId = await again(id, REPAIR);
  await runCallAction(engine.engine, rowOf(engine, newId), { action: "cancel" });
  await engine.advance("1m");
  assert.match(outcomeOf(engine, newId), /cancelled/i);
});

test("the question and its answer survive a crash", async (t) => {
  const site = await failed(t, failsBeforeWait);
  const newId = await site.again(site.id, REPAIR);
  let engine = await site.engine.restart();
  await answer(engine, newId, "rerun");
  engine = await engine.restart();
  t.after(() => engine.close());
  await engine.emit(debited, "new", { key: "1" });
  await engine.advance("1m");
  assert.equal(outcomeOf(engine, newId), "new");
});

test("a new callee pauses if it looks back to an event of its caller's undone work", async (t) => {
  const order = async (ctx, { debit, check, bank }) => (
    await debit(ctx),
    await check(ctx),
    ctx.call(bank.confirm)
  );
  const { engine, id, emit, again } = await failed(t, order);
  const newId = await again(id, REPAIR);
  const [{ detail: callee }] = rowOf(engine, newId).open.values();
  await answer(engine, callee, "rerun");
  await emit("new");
  assert.equal(outcomeOf(engine, newId), "new");
});

const CONCURRENT = {
  "its own wait": (ctx) => ctx.waitFor(debited, ctx.key),
  "the wait of a callee": (ctx, { bank }) => ctx.call(bank.confirm),
};
for (const [name, wait] of Object.entries(CONCURRENT))
  test(`a repair asks about an event that arrived after the failure, if it copies ${name}`, async (t) => {
    const { engine, id, emit, fix, again } = await start(t, async (ctx, steps) => {
      const confirmation = wait(ctx, steps);
      confirmation.catch(() => {});
      await steps.debit(ctx);
      await steps.check(ctx);
      return confirmation;
    });
    await engine.advance("2h");
    await emit("old");
    fix();
    assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), [`old-signal: ${DEBITED}`]);
    const newId = await again(id, { ...REPAIR, rerun: [DEBITED] });
    await emit("new");
    assert.equal(outcomeOf(engine, newId), "new");
  });

test("a copied wait gives up the event that it had received", async (t) => {
  const { engine, id, emit, again } = await failed(t, async (ctx, { debit, check }) => {
    await ctx.date.now();
    const confirmation = ctx.waitFor(debited, ctx.key);
    await debit(ctx);
    await check(ctx);
    return confirmation;
  });
  const newId = await again(id, { ...REPAIR, rerun: [DEBITED] });
  await emit("new");
  assert.equal(outcomeOf(engine, newId), "new");
});

test("waiting for a new event keeps the events with other names", async (t) => {
  const { engine, id, emit, fix, again } = await start(t, async (ctx, steps) => [
    await failsBeforeWait(ctx, steps),
    await ctx.waitFor(approved, ctx.key),
  ]);
  await emit("old");
  await emit("yes", "1", approved);
  await engine.advance("2h");
  fix();
  const newId = await again(id, { ...REPAIR, rerun: [DEBITED] });
  await emit("new");
  await answer(engine, newId, "keep");
  assert.deepEqual(outcomeOf(engine, newId), ["new", "yes"]);
});

test("a repair does not ask about an event that preceded the undone step, or that has another key", async (t) => {
  const { engine, id, emit, fix, again } = await start(t, async (ctx, steps) => {
    await ctx.sleep("10m");
    return failsBeforeWait(ctx, steps);
  });
  await emit("early");
  await engine.advance("20m");
  await emit("unrelated", "2");
  await engine.advance("2h");
  fix();
  assert.equal(outcomeOf(engine, await again(id, REPAIR)), "early");
});

test("a repair does not ask if the key of the wait is the result of the undone step", async (t) => {
  const { engine, id, emit, fix, again } = await start(t, async (ctx, { debit, ship }) => {
    const confirmation = await ctx.waitFor(debited, await debit(ctx));
    await ship(ctx);
    return confirmation;
  });
  await emit("old", "debit 1");
  fix();
  const newId = await again(id, REPAIR);
  await emit("new", "debit 2");
  assert.equal(outcomeOf(engine, newId), "new");
});

for (const [name, how] of Object.entries({ "failed step": FROM_FAILED, beginning: { action: "restart" } }))
  test(`a restart from the ${name} warns about an unreached wait, and accepts an answer`, async (t) => {
    const warned = await failed(t, failsBeforeWait);
    assert.match(await warningsOf(warned.engine, warned.id, how), /event may be a response to step `debit`/);
    assert.equal(outcomeOf(warned.engine, await warned.again(warned.id, how)), "old");

    const { engine, id, emit, again } = await failed(t, failsBeforeWait);
    const newId = await again(id, { ...how, rerun: [DEBITED] });
    await emit("new");
    assert.equal(outcomeOf(engine, newId), "new");
  });

test("a second repair keeps the first answer, and asks about the second event", async (t) => {
  const { engine, id, emit, fix, again } = await start(t, receives);
  await emit("first");
  const second = await again(id, { ...REPAIR, rerun: [DEBITED] });
  await emit("second");
  assert.equal(outcomeOf(engine, second), "closed");
  fix();
  assert.deepEqual(await questionsOf(restart(engine, second, REPAIR)), [`old-signal: ${DEBITED}`]);
  assert.equal(outcomeOf(engine, await again(second, { ...REPAIR, keep: [DEBITED] })), "second");
});

test("an invocation stores a bounded number of periods, and still skips all of their events", async (t) => {
  const { engine, id, emit, fix, again } = await start(t, receives);
  let newest = id;
  for (let count = 0; count < 10; count++) {
    await emit("old");
    if (count === 9) fix();
    newest = await again(newest, { ...REPAIR, rerun: [DEBITED] });
  }
  assert.equal(rowOf(engine, newest).extras.undoneEvents.periods.length, 8);
  await emit("new");
  assert.equal(outcomeOf(engine, newest), "new");
});

test("before an upgrade is finished, a repair can only confirm the old events, and stores nothing new", async (t) => {
  const { engine, id, again } = await failed(t, failsBeforeWait, { settings: { edition: 9 } });
  assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), ["old-signal: other events"]);
  await assert.rejects(restart(engine, id, { ...FROM_FAILED, rerun: [DEBITED] }), {
    code: "restart-point-invalid",
  });
  const newId = await again(id, { ...REPAIR, keep: ["other events"] });
  assert.deepEqual([outcomeOf(engine, newId), rowOf(engine, newId).extras.undoneEvents], ["old", undefined]);
});

const SIGNALLED = {
  "its own step": [(ctx, steps) => steps.debit(ctx).then(() => steps.check(ctx)), /waits for a new one/],
  "a callee": [(ctx, { bank }) => ctx.call(bank.pay), /receives it again/],
};
for (const [name, [pay, warning]] of Object.entries(SIGNALLED))
  test(`a repair asks about each signal that followed the undone work of ${name}`, async (t) => {
    const { engine, id, signal, fix, again } = await start(t, async (ctx, steps) => {
      await pay(ctx, steps);
      return [await ctx.signal("paid"), await ctx.signal("approval")];
    });
    await signal("paid", "old");
    await signal("approval", "yes");
    await engine.advance("2h");
    fix();
    assert.match(await warningsOf(engine, id), warning);
    assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), [
      "old-signal: received signal paid",
      "old-signal: received signal approval",
    ]);
    const newId = await again(id, {
      ...REPAIR,
      keep: ["received signal approval"],
      rerun: ["received signal paid"],
    });
    await signal("paid", "new");
    assert.deepEqual(outcomeOf(engine, newId), ["new", "yes"]);
  });

const RECEIVERS = {
  [DEBITED]: [(ctx) => ctx.waitFor(debited, ctx.key), ({ emit }, value) => emit(value)],
  "received signal paid": [(ctx) => ctx.signal("paid"), ({ signal }, value) => signal("paid", value)],
};
for (const [name, [receive, send]] of Object.entries(RECEIVERS))
  test(`the work that followed a discarded message is in doubt: ${name}`, async (t) => {
    const failedAfterBooking = async () => {
      const site = await start(t, async (ctx, { bank }) => {
        const payment = ctx.call(bank.pay);
        const confirmation = await receive(ctx);
        const booked = await ctx.run("book", () => confirmation);
        await payment;
        return booked;
      });
      await send(site, "old");
      await site.engine.advance("2h");
      site.fix();
      return site;
    };
    const doubt = "book (outdated result)";
    const [asked, warned] = [await failedAfterBooking(), await failedAfterBooking()];
    assert.deepEqual(await questionsOf(restart(asked.engine, asked.id, { ...REPAIR, rerun: [name] })), [
      `outdated-result: ${doubt}`,
    ]);
    const newId = await asked.again(asked.id, { ...REPAIR, rerun: [name, doubt] });
    await send(asked, "new");
    assert.equal(outcomeOf(asked.engine, newId), "new");
    const warnings = await warningsOf(warned.engine, warned.id, { ...FROM_FAILED, rerun: [name] });
    assert.match(warnings, /step `book` is kept/);
  });

test("a repair asks about a promise that was resolved after the undone step had started", async (t) => {
  const { engine, id } = await start(
    t,
    async (ctx, { debit, check }) => (await debit(ctx), await check(ctx)),
  );
  const result = { kind: "value", value: new TextEncoder().encode("true") };
  await request(engine, { kind: "complete-promise", service: "order", key: "1", name: "paid", result });
  await engine.advance("2h");
  assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), ["old-signal: received promise paid"]);
});
