/** Tests the signals and awakeable results that arrive between a failure and its repair. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { MessageType, parseAwakeableId } from "@holdfast/protocol";
import { aesGcmCodec, inProcessEndpoint, service, TerminalError } from "@holdfast/sdk";

import { FROM_FAILED, questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { journalOf, request, rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { engineWith, outcomeOf, REPAIR, warningsOf } from "./testing/message-repair.ts";

const BOTH = ["late awakeable 1", "late signal approval"];
const CONFIRMED = { ...REPAIR, keep: BOTH };

/** Fails an order that has asked for a callback and an approval. */
async function failed(t, { codec, settings } = {}) {
  let [awakeable, isFixed] = ["", false];
  const shop = service("shop", {
    order: async (ctx) => {
      const { id, promise } = ctx.awakeable("payment");
      await ctx.run("ask", () => void (awakeable = id));
      await ctx.run("pack", () => (isFixed ? undefined : Promise.reject(new TerminalError("closed"))));
      return [await promise, await ctx.signal("approval")];
    },
    resolve: (ctx, value) => ctx.resolveAwakeable(awakeable, value),
    signal: (ctx, { to, values }) => values.forEach((value) => ctx.sendSignal(to, "approval", value)),
  });
  const endpoints = new Map([["embedded", inProcessEndpoint([shop], { log: () => {}, codec })]]);
  const engine = await engineWith(t, { services: codec ? [] : [shop], settings }, codec && { endpoints });
  const { invocationId: id } = await engine.send(shop.order);
  await engine.advance("1m");
  const approve = (...values) => engine.call(shop.signal, { to: id, values });
  const respond = async (value) => (await engine.call(shop.resolve, value), await approve("yes"));
  return { engine, id, awakeable, approve, respond, fix: () => void (isFixed = true) };
}

function signalCount(engine, id): number {
  return journalOf(engine, id).filter(({ type, note }) => type === MessageType.Signal && !note).length;
}

test("a repair delivers the late messages that the operator confirms, also after a crash and a duplicate", async (t) => {
  const site = await failed(t);
  const { id, awakeable, approve, fix } = site;
  // The sender gets the same error as from any completed invocation.
  for (const value of ["paid", "duplicate"])
    await assert.rejects(site.engine.resolveAwakeable(awakeable, value), { code: "invocation-completed" });
  await approve("yes");
  fix();
  const engine = await site.engine.restart();
  t.after(() => engine.close());
  assert.deepEqual(
    await questionsOf(restart(engine, id, { ...REPAIR, others: "keep" })),
    BOTH.map((name) => `late-signal: ${name}`),
  );
  assert.deepEqual(outcomeOf(engine, await restart(engine, id, CONFIRMED)), ["paid", "yes"]);
});

test("a repair discards the late messages that the operator rejects", async (t) => {
  const { engine, id, awakeable, respond, fix } = await failed(t);
  await respond("old");
  fix();
  const newId = await restart(engine, id, { ...REPAIR, keep: [BOTH[1]], rerun: [BOTH[0]] });
  await engine.resolveAwakeable(awakeable, "new");
  await engine.advance("1m");
  assert.deepEqual(outcomeOf(engine, newId), ["new", "yes"]);
});

test("the question about a late rejection differs from that about a result", async (t) => {
  const { engine, id, awakeable } = await failed(t);
  await assert.rejects(engine.rejectAwakeable(awakeable, "declined"), { code: "invocation-completed" });
  await assert.rejects(restart(engine, id, REPAIR), /the rejection of awakeable 1 arrived/);
});

const TIMED_WAITS = {
  "late signal approval": (ctx) => ctx.signal("approval", { timeout: "10s" }).then(({ value }) => value),
  "late awakeable 1": (ctx, { promise }) => Promise.race([promise, ctx.sleep("10s")]),
};
for (const [name, wait] of Object.entries(TIMED_WAITS))
  test(`a confirmed message ends the wait whose timeout has caused the failure: ${name}`, async (t) => {
    let awakeable = "";
    const shop = service("shop", {
      order: async (ctx) => {
        const callback = ctx.awakeable("payment");
        await ctx.run("ask", () => void (awakeable = callback.id));
        return (await wait(ctx, callback)) ?? Promise.reject(new TerminalError("expired"));
      },
      respond: (ctx, to) =>
        name.includes("signal")
          ? ctx.sendSignal(to, "approval", "yes")
          : ctx.resolveAwakeable(awakeable, "yes"),
    });
    const engine = await engineWith(t, { services: [shop] });
    const outcomes = {};
    for (const answer of ["keep", "rerun"]) {
      const { invocationId: id } = await engine.send(shop.order);
      await engine.advance("1m");
      await engine.call(shop.respond, id);
      const how = { ...REPAIR, [answer]: [name] };
      const warns = /remains expired/.test(await warningsOf(engine, id, how));
      outcomes[answer] = [outcomeOf(engine, await restart(engine, id, how)), warns];
    }
    assert.deepEqual(outcomes, { keep: ["yes", false], rerun: ["expired", true] });
  });

test("a confirmed message does not change the path of a handler that has acted on its timeout", async (t) => {
  let isFixed = false;
  const shop = service("shop", {
    order: async (ctx) => {
      if ((await ctx.signal("stop", { timeout: "10s" })).ok) return "refunded";
      await ctx.send(shop.ship);
      return isFixed ? "shipped" : Promise.reject(new TerminalError("bug"));
    },
    ship: () => {},
    stop: (ctx, to) => ctx.sendSignal(to, "stop", true),
  });
  const engine = await engineWith(t, { services: [shop] });
  const { invocationId: id } = await engine.send(shop.order);
  await engine.advance("1m");
  await engine.call(shop.stop, id);
  isFixed = true;
  const newId = await restart(engine, id, { ...REPAIR, keep: ["late signal stop"] });
  assert.equal(outcomeOf(engine, newId), "shipped");
});

test("a restart delivers no late message, and warns only about those that have arrived", async (t) => {
  const { engine, id, respond, fix } = await failed(t);
  assert.equal(await warningsOf(engine, id), "");
  await respond("paid");
  fix();
  assert.match(
    await warningsOf(engine, id),
    /awakeable 1 arrived after the failure, and is not.*\nsignal `approval`/,
  );
  await assert.rejects(restart(engine, id, { ...FROM_FAILED, keep: BOTH }), {
    code: "restart-point-invalid",
  });
  assert.equal(signalCount(engine, await restart(engine, id)), 0);
});

test("a restart from the last command of a killed invocation delivers no late message", async (t) => {
  const { engine, id, approve, fix } = await failed(t);
  fix();
  const killed = await restart(engine, id);
  await request(engine, { kind: "kill", id: killed });
  await approve("yes");
  assert.equal(signalCount(engine, killed), 1);
  const fromCommand = rowOf(engine, killed).commandCount - 1;
  assert.equal(signalCount(engine, await restart(engine, killed, { action: "restart", fromCommand })), 0);
});

test("a repair delivers a late signal to an invocation that had not started", async (t) => {
  const shop = service("shop", {
    order: (ctx) => ctx.signal("approval"),
    approve: (ctx, id) => ctx.sendSignal(id, "approval", "yes"),
  });
  const engine = await engineWith(t, { services: [shop] });
  const { invocationId: id } = await engine.send(shop.order, undefined, { delay: "10s" });
  await request(engine, { kind: "kill", id });
  await engine.call(shop.approve, id);
  assert.equal(outcomeOf(engine, await restart(engine, id, { ...REPAIR, keep: [BOTH[1]] })), "yes");
});

test("late messages reach the newest failure, and a confirmed one survives another failure", async (t) => {
  const { engine, id, respond, fix } = await failed(t);
  const second = await restart(engine, id, REPAIR);
  await respond("paid");
  assert.deepEqual([signalCount(engine, id), signalCount(engine, second)], [0, 2]);
  const third = await restart(engine, id, CONFIRMED);
  fix();
  assert.deepEqual(outcomeOf(engine, await restart(engine, third, REPAIR)), ["paid", "yes"]);
});

test("a message that arrives while the restart is proposed raises its question", async (t) => {
  const { engine, id, awakeable } = await failed(t);
  const propose = engine.engine.propose.bind(engine.engine);
  const { signalIndex: index } = parseAwakeableId(awakeable);
  t.mock.method(engine.engine, "propose", async (body, documents) => {
    await propose({ kind: "signal", id, index, name: undefined, result: { kind: "void" }, cause: "ingress" });
    return propose(body, documents);
  });
  assert.deepEqual(await questionsOf(restart(engine, id, REPAIR)), [`late-signal: ${BOTH[0]}`]);
});

test("a failure keeps a limited number of messages, and a repair reports the rest", async (t) => {
  const { engine, id, approve } = await failed(t);
  await approve(...Array.from({ length: 105 }, (_, index) => index));
  assert.equal(signalCount(engine, id), 100);
  const questions = await questionsOf(restart(engine, id, { ...REPAIR, keep: [BOTH[1]] }));
  assert.deepEqual(questions, ["late-signal: other late signals"]);
});

test("a failure keeps a limited number of bytes", async (t) => {
  const { engine, id, approve } = await failed(t);
  for (let count = 0; count < 3; count++) await approve("x".repeat(1_500_000));
  assert.deepEqual([signalCount(engine, id), rowOf(engine, id).extras.lateSignals.isIncomplete], [2, true]);
});

test("late messages are purged with the journal, and none is kept afterward", async (t) => {
  const { engine, id, respond } = await failed(t);
  await respond("paid");
  await request(engine, { kind: "purge", id, journalOnly: true });
  await respond("paid");
  assert.deepEqual([rowOf(engine, id).journalLength, rowOf(engine, id).extras.lateSignals], [0, undefined]);
});

test("a failure keeps nothing once a restart from the beginning has replaced it", async (t) => {
  const { engine, id, approve } = await failed(t);
  const newId = await restart(engine, id, { action: "restart" });
  await approve("yes");
  assert.deepEqual([signalCount(engine, id), signalCount(engine, newId)], [0, 0]);
});

test("a failure from before the upgrade keeps nothing, so its restart warns that it may have missed a message", async (t) => {
  const { engine, id, respond } = await failed(t, { settings: { edition: 9 } });
  await respond("paid");
  assert.equal(signalCount(engine, id), 0);
  assert.match(await warningsOf(engine, id), /were not delivered.*send them again after the restart/);
});

test("a restart decrypts the messages that were addressed to any of its originals", async (t) => {
  const codec = aesGcmCodec({ keys: { a: new Uint8Array(32) }, current: "a", acceptPlain: ["input"] });
  const { engine, id, respond, fix } = await failed(t, { codec });
  await respond("paid");
  const second = await restart(engine, id, CONFIRMED);
  fix();
  const third = await restart(engine, second);
  const place = { kind: "output", invocationId: third };
  assert.deepEqual(codec.decode(rowOf(engine, third).result.value, place), ["paid", "yes"]);
});
