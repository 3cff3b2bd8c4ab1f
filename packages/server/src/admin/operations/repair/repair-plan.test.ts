/** Tests what a repair selects, what it asks, and to which invocations an answer applies. */
import assert from "node:assert/strict";
import { it } from "node:test";

import { event, handler, object, PauseError, service, shared, TerminalError, workflow } from "@holdfast/sdk";
import { service as currentService } from "@holdfast/sdk/v1";

import { Outage } from "../../../hosts/embedded/testing/outage.ts";
import { request, rowOf, statusOf } from "../../../hosts/embedded/testing/semantics-harness.ts";
import { runCallAction } from "../actions/invocation-actions.ts";
import { expectedFailureChange } from "../incidents/expected-failures.ts";
import { answerAll, omittedKinds, openKinds, OPERATOR, repairsOf } from "./testing/repair-harness.ts";

async function start(t, servicesOf) {
  const outage = new Outage();
  const services = servicesOf(outage);
  const { engine, send } = await outage.start(t, Object.values(services));
  return { outage, engine, send, ...services, ...repairsOf(engine) };
}

const plainShop = (outage) => ({
  shop: service("shop", {
    fail: async (ctx, name) => {
      await ctx.run("reserve", () => void outage.done.push(`reserve ${name}`));
      await outage.step(ctx, name);
    },
    failLater: (ctx, name) => ctx.sleep("2h").then(() => outage.step(ctx, name)),
    retry: handler({ retry: { initial: "1d", max: "1d" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
    pause: handler({ retry: { attempts: 1, whenExhausted: "pause" } }, (ctx, name) =>
      ctx.run("request", () => outage.retryable(name)),
    ),
  }),
});

it("resumes, retries and restarts after a plain outage, without a question and only once", async (t) => {
  const { outage, send, shop, plan, apply } = await start(t, plainShop);
  for (const name of ["fail", "retry", "pause"]) await send(shop[name], name);
  outage.end();
  const first = await plan();
  assert.deepEqual(first.repair.work.map(({ action, handler: name }) => `${action} ${name}`).sort(), [
    "restart shop/fail",
    "resume shop/pause",
    "retry shop/retry",
  ]);
  assert.deepEqual(outage.done, ["reserve fail"]);
  const { resumed, restarted, outcome } = await apply(first);
  assert.deepEqual([resumed, restarted, outcome], [2, 1, "complete"]);
  assert.deepEqual(outage.done.toSorted(), ["fail", "pause", "reserve fail", "retry"]);
  const { done, repair } = await plan();
  assert.deepEqual([done, repair.omitted, repair.restarts], [0, [], { inFlight: 0, succeeded: 1 }]);
});

it("selects by the time of the failure, and follows a restart that fails after the period", async (t) => {
  const { outage, engine, send, shop, repair } = await start(t, plainShop);
  await send(shop.fail, "before");
  await send(shop.pause, "paused before");
  await send(shop.failLater, "within");
  await engine.advance("1h");
  const since = engine.clock.now();
  await engine.advance("2h");
  const period = { since, until: engine.clock.now() };
  await engine.advance("1h");
  await send(shop.fail, "after");
  assert.equal((await repair({}, period)).restarted, 1);
  outage.end();
  assert.equal((await repair({}, period)).restarted, 1);
  assert.deepEqual(outage.done, ["reserve before", "reserve after", "within"]);
});

it("leaves what an operator has paused or cancelled, even if the request names it", async (t) => {
  const { outage, engine, send, shop, repair } = await start(t, plainShop);
  const [paused, cancelled] = [await send(shop.retry, "a"), await send(shop.failLater, "b")];
  await request(engine, { kind: "pause", id: paused });
  await request(engine, { kind: "cancel", id: cancelled });
  await engine.advance("1s");
  outage.end();
  const byPeriod = await repair();
  assert.deepEqual([omittedKinds(byPeriod), byPeriod.outcome], [["paused 1", "excluded 1"], "complete"]);
  assert.equal(byPeriod.omitted[0].command, `holdfast invocations resume ${paused}`);
  const byId = await repair({}, { ids: [paused, cancelled] });
  assert.deepEqual([omittedKinds(byId), byId.outcome], [["manual 1", "paused 1"], "incomplete"]);
  assert.deepEqual([outage.done, statusOf(engine, paused)], [[], "paused"]);
});

for (const kind of ["single", "bulk"])
  it(`leaves an invocation that an error and then a ${kind} request have paused, until it is resumed`, async (t) => {
    const { outage, engine, send, shop, bulk, finished, repair } = await start(t, plainShop);
    const id = await send(shop.pause, "a");
    const act = (action) => runCallAction(engine.engine, rowOf(engine, id), { action });
    const events = structuredClone(rowOf(engine, id).events);
    if (kind === "single") assert.equal((await act("pause")).outcome, "unchanged");
    else
      await finished(
        await bulk.start({
          request: { action: "pause" },
          filter: { status: ["paused"] },
          operator: OPERATOR,
        }),
      );
    assert.deepEqual(rowOf(engine, id).events, events);
    const { resumed, omitted } = await repair();
    assert.deepEqual([resumed, omitted[0]?.command], [0, `holdfast invocations resume ${id}`]);
    await act("resume");
    await engine.advance("1s");
    assert.equal(statusOf(engine, id), "paused");
    outage.end();
    assert.deepEqual([(await repair()).resumed, outage.done], [1, ["a"]]);
  });

it("asks before it runs the other open steps of an invocation whose step an operator has completed", async (t) => {
  const { engine, send, shop, repair } = await start(t, () => {
    const stuck = (ctx, name) => ctx.run(name, () => Promise.reject(new PauseError("no token")));
    return { shop: service("shop", { order: (ctx) => Promise.all([stuck(ctx, "a"), stuck(ctx, "b")]) }) };
  });
  const id = await send(shop.order);
  await runCallAction(engine.engine, rowOf(engine, id), { action: "complete-step", step: "a" });
  assert.deepEqual(openKinds(await repair()), ["manual-step 1"]);
});

it("resumes the callee for which a named workflow is waiting", async (t) => {
  const { outage, send, order, repair } = await start(t, (own) => {
    const { shop } = plainShop(own);
    return { shop, order: workflow("order", (ctx) => ctx.call(shop.pause, ctx.key)) };
  });
  const [, id] = [await send(order, "by key"), await send(order, "by ID"), await send(order, "other")];
  outage.end();
  await repair({}, { service: "order", key: "by key" });
  await repair({}, { ids: [id] });
  assert.deepEqual(outage.done, ["by key", "by ID"]);
});

it("asks before it repeats a step that has taken effect, and asks again if that did not help", async (t) => {
  const { outage, send, invoices, plan, repair } = await start(t, (own) => ({
    invoices: service("invoices", {
      create: (ctx) => ctx.run("insert", () => (own.done.push("insert"), Symbol("9.90"))),
    }),
  }));
  await send(invoices.create);
  const asked = await repair();
  assert.deepEqual([openKinds(asked), asked.outcome], [["unstored-result 1"], "needs-answers"]);
  assert.equal((await repair(answerAll(asked, "skip"))).outcome, "complete");
  assert.equal(outage.done.length, 1);
  await repair(answerAll(asked, "resume"));
  const repeated = await plan(answerAll(asked, "resume"));
  assert.deepEqual([outage.done.length, repeated.done, repeated.repair.invalidAnswers], [2, 0, []]);
  assert.deepEqual(openKinds(repeated.repair), ["unstored-result 1"]);
});

it("asks about failures that are marked as expected, even if their request has received them", async (t) => {
  const { outage, engine, send, shop, repair } = await start(t, plainShop);
  await send(shop.fail, "sent");
  await assert.rejects(engine.call(shop.fail, "called"));
  await send(shop.failLater, "unmarked");
  await engine.advance("3h");
  const mark = { id: "exp_1", service: "shop", handler: "fail", step: "request", code: "500", markedAt: "" };
  await engine.engine.propose({ kind: "keep-documents" }, [expectedFailureChange(mark.id, mark)]);
  outage.end();
  const asked = await repair();
  assert.deepEqual([openKinds(asked), outage.done.slice(2)], [["expected-failure 2"], ["unmarked"]]);
  await repair(answerAll(asked, "restart"));
  assert.deepEqual(outage.done.slice(3), ["sent", "called"]);
});

/** The handlers continue after the failure, so the planner asks about `notify`. */
const notifyingShop = (outage) => {
  const order = async (ctx, name) => {
    await ctx.run("reserve", () => {});
    try {
      await outage.step(ctx, name);
    } finally {
      await ctx.run("notify", () => void outage.done.push(`notify ${name}`));
    }
  };
  const pay = (ctx, name) => outage.step(ctx, name);
  return { shop: service("shop", { order, refund: order }), cart: object("cart", { order, pay }) };
};

it("groups equal questions, and applies an answer only to its group", async (t) => {
  const { outage, send, shop, plan, revise, apply } = await start(t, notifyingShop);
  for (const name of ["a", "b"]) await send(shop.order, name);
  await send(shop.refund, "c");
  outage.end();
  outage.done.length = 0;
  const first = await plan();
  assert.deepEqual((await plan()).repair.questions, first.repair.questions);
  const question = (name, step) =>
    first.repair.questions.find((each) => each.handler === name && each.step === step);
  const notify = question("shop/order", "notify");
  assert.deepEqual([notify.count, notify.answers.map(({ value }) => value)], [2, ["keep", "rerun", "skip"]]);
  const partly = await revise(first, { [notify.id]: "rerun" });
  assert.equal(partly.done, 0);
  const answers = { [notify.id]: "rerun", [question("shop/order", "earlier steps").id]: "keep" };
  const report = await apply(await revise(partly, answers));
  assert.deepEqual(outage.done.toSorted(), ["a", "b", "notify a", "notify b"]);
  assert.deepEqual([report.undecided, report.outcome], [1, "needs-answers"]);
});

it("does not count a skipped invocation for another answered question", async (t) => {
  const { outage, engine, send, cart, plan, revise } = await start(t, notifyingShop);
  await send(cart.order, "ada", "first");
  await send(cart.order, "bob", "second");
  outage.end();
  await engine.call(cart.pay, "bob", "later");
  const first = await plan();
  const answers = Object.fromEntries(
    first.repair.questions.map(({ id, kind }) => [id, kind === "later-call" ? "skip" : "keep"]),
  );
  const keysOf = ({ repair }, wanted) =>
    repair.questions.find(({ step }) => step === wanted).examples.map(({ key }) => key);
  assert.deepEqual(keysOf(first, "notify"), ["ada", "bob"]);
  const revised = await revise(first, answers);
  assert.deepEqual([keysOf(revised, "notify"), revised.repair.invalidAnswers], [["ada"], []]);
});

it("rejects a plan with an answer that matches no question, or that its question does not allow", async (t) => {
  const { send, shop, plan, apply } = await start(t, notifyingShop);
  await send(shop.order, "a");
  const [{ id }] = (await plan()).repair.questions;
  const invalid = await plan({ [id]: "restart", q0000000: "keep" });
  assert.deepEqual(invalid.repair.invalidAnswers, [id, "q0000000"]);
  await assert.rejects(apply(invalid), { code: "request-invalid" });
});

it("lets the later calls of a key wait for an answer", async (t) => {
  const { outage, send, cart, repair } = await start(t, notifyingShop);
  await send(cart.order, "ada", "first");
  await send(cart.pay, "ada", "second");
  await send(cart.pay, "bob", "other");
  outage.end();
  const asked = await repair();
  assert.deepEqual([omittedKinds(asked), outage.done], [["waiting 1"], ["notify first", "other"]]);
  await repair(answerAll(asked, "keep"));
  assert.deepEqual(outage.done.slice(2), ["first", "second"]);
});

it("asks about the state that its own restarts have changed", async (t) => {
  const { outage, engine, send, account, repair, plan } = await start(t, (own) => ({
    account: object("account", {
      deposit: async (ctx, amount) => {
        const balance = (await ctx.state.get("balance")) ?? 0;
        await ctx.run("collect", () => {});
        await own.step(ctx, amount);
        ctx.state.set("balance", balance + amount);
      },
      read: (ctx) => ctx.state.get("balance"),
    }),
  }));
  for (const amount of [1, 2, 4]) await send(account.deposit, "ada", amount);
  outage.end();
  await repair();
  const { repair: asked } = await plan();
  assert.deepEqual(openKinds(asked), ["state-changed 2"]);
  assert.equal((await repair(answerAll(asked, "reread-state"))).restarted, 2);
  assert.equal(await engine.call(account.read, "ada"), 7);
});

/** A switch fails during the outage, unless its image is "new". */
const deployments = (outage) => {
  const domain = object("domain", {
    switch: handler({ onFailure: "report" }, async (ctx, image) => {
      if (image === "new") return;
      if (image === "stuck") await ctx.run("wait", () => Promise.reject(new PauseError("no token")));
      await outage.step(ctx, image);
    }),
    report: async () => {},
    read: shared(async () => {}),
  });
  const deploy = workflow("deploy", async (ctx, key) => {
    await ctx.call(domain.switch, key, ctx.key);
    await ctx.call(domain.report, key);
  });
  return { domain, deploy };
};

it("asks if a later call to the same key has succeeded, or would run first", async (t) => {
  const { outage, send, domain, repair } = await start(t, deployments);
  await send(domain.switch, "earlier", "new");
  for (const key of ["succeeded", "paused", "read", "earlier"]) await send(domain.switch, key, key);
  await send(domain.switch, "succeeded", "new");
  await send(domain.switch, "paused", "stuck");
  await send(domain.read, "read");
  outage.end();
  const { questions } = await repair();
  assert.deepEqual(outage.done, ["read", "earlier"]);
  assert.deepEqual(
    questions.map(({ kind, examples }) => [kind, examples.map(({ key }) => key)]),
    [["later-call", ["succeeded", "paused"]]],
  );
});

it("asks if a later call has overtaken a callee that the restart would run", async (t) => {
  const { outage, send, deploy, repair } = await start(t, deployments);
  await send(deploy, "old", "www");
  await send(deploy, "new", "www");
  await send(deploy, "other", "api");
  outage.end();
  const asked = await repair();
  assert.deepEqual([openKinds(asked), outage.done], [["later-call 1"], ["other"]]);
  assert.match(asked.questions[0].text, /domain\/switch/);
  await repair(answerAll(asked, "restart"));
  assert.deepEqual(outage.done, ["other", "old"]);
});

it("asks if a later call may have been removed, but not because of the removal of an earlier one", async (t) => {
  const { outage, engine, send, domain, deploy, plan, repair } = await start(t, deployments);
  await send(domain.switch, "www", "new");
  await engine.advance("20h");
  await send(domain.switch, "www", "own");
  await send(deploy, "callee", "api");
  await engine.advance("2d");
  outage.end();
  assert.equal((await plan()).done, 2);
  const later = await send(domain.switch, "www", "new");
  await engine.advance("2d");
  assert.equal(engine.engine.tables.invocations.get(later), undefined);
  const asked = await repair();
  assert.deepEqual([openKinds(asked), outage.done], [["later-call 1", "later-call 1"], []]);
  for (const { text } of asked.questions) assert.match(text, /may have succeeded/);
  await repair(answerAll(asked, "restart"));
  assert.deepEqual(outage.done.toSorted(), ["callee", "own"]);
});

it("does not count the restarts of earlier work as later calls", async (t) => {
  const { outage, send, deploy, repair } = await start(t, deployments);
  const first = await send(deploy, "first", "www");
  await send(deploy, "second", "www");
  outage.end();
  await repair({}, { ids: [first] });
  assert.equal((await repair()).outcome, "complete");
  assert.deepEqual(outage.done, ["first", "second"]);
});

it("names a failure that it cannot restart", async (t) => {
  const { engine, send, shop, repair } = await start(t, () => ({
    shop: service("shop", { fail: () => Promise.reject(new TerminalError("no")) }),
  }));
  await request(engine, { kind: "purge", id: await send(shop.fail), journalOnly: true });
  const report = await repair();
  assert.deepEqual([omittedKinds(report), report.outcome], [["manual 1"], "incomplete"]);
});

for (const [answer, confirmation] of Object.entries({ keep: "old", rerun: "new" }))
  it(`passes the answer "${answer}" to a restart that has paused with a question about an event`, async (t) => {
    const debited = event("debited");
    const { outage, engine, send, order, repair } = await start(t, (own) => ({
      order: workflow("order", async (ctx) => {
        await ctx.run("debit", () => {}, { undo() {} });
        await ctx.sleep("1m");
        await own.step(ctx, "reserve");
        own.done.push(await ctx.waitFor(debited, ctx.key));
      }),
    }));
    const scope = { ids: [await send(order, "1")] };
    await engine.emit(debited, "old", { key: "1" });
    await engine.advance("2m");
    outage.end();
    assert.equal((await repair({}, scope)).restarted, 1);
    await engine.advance("2m");
    const asked = await repair({}, scope);
    assert.deepEqual([openKinds(asked), outage.done], [["old-signal 1"], ["reserve"]]);
    assert.equal((await repair(answerAll(asked, answer), scope)).resumed, 1);
    await engine.emit(debited, "new", { key: "1" });
    await engine.advance("1s");
    assert.deepEqual(outage.done, ["reserve", confirmation]);
  });

it("hides a payload that a step's error quotes, because a viewer can read the plan", async (t) => {
  const { send, shop, plan } = await start(t, () => ({
    shop: service("shop", {
      pay: (ctx, card) => ctx.run("charge", () => Promise.reject({ card }), { retry: { attempts: 1 } }),
    }),
  }));
  await send(shop.pay, "secret");
  const progress = await plan();
  assert.match(progress.table.rows[0].failure, /details hidden/);
  assert.doesNotMatch(JSON.stringify(progress), /secret/);
});

it("asks about an overtaken call that an answer repeats, even if the plan's table is truncated", async (t) => {
  const { outage, send, domain, deploy, plan } = await start(t, (own) => {
    const { domain: target } = deployments(own);
    const run = async (ctx) => {
      for (let index = 0; index < 101; index++) await ctx.run(`upload ${index}`, () => {});
      await ctx.run("reserve", () => {}, { undo() {} });
      await ctx.call(target.switch, "www", "new");
      await own.step(ctx, "announce");
    };
    return { domain: target, deploy: workflow("deploy", run) };
  });
  await send(deploy, "old");
  await send(domain.switch, "www", "new");
  outage.end();
  const first = await plan();
  assert.deepEqual(openKinds(first.repair), ["after-undo 1"]);
  const kept = await plan(answerAll(first.repair, "keep"));
  assert.deepEqual([openKinds(kept.repair), kept.table.isTruncated], [[], true]);
  assert.deepEqual(openKinds((await plan(answerAll(first.repair, "rerun"))).repair), ["later-call 1"]);
});

it("does not plan to resume an invocation whose deployment has been removed", async (t) => {
  const { engine, send, shop, plan } = await start(t, plainShop);
  const { deployment } = rowOf(engine, await send(shop.pause, "a"));
  await engine.engine.propose({ kind: "remove-deployment", id: deployment, force: true });
  const { done, repair } = await plan();
  assert.deepEqual([done, omittedKinds(repair), repair.outcome], [0, ["manual 1"], "incomplete"]);
});

it("asks about an overtaken call that a successful callee would make again", async (t) => {
  const { outage, send, domain, deploy, plan } = await start(t, (own) => {
    const { domain: target } = deployments(own);
    const router = service("router", { route: (ctx) => ctx.call(target.switch, "www", "new") });
    const run = async (ctx) => {
      await ctx.run("reserve", () => {}, { undo() {} });
      await ctx.call(router.route);
      await own.step(ctx, "announce");
    };
    return { domain: target, router, deploy: workflow("deploy", run) };
  });
  await send(deploy, "old");
  await send(domain.switch, "www", "new");
  outage.end();
  const { repair: asked } = await plan();
  assert.equal((await plan(answerAll(asked, "keep"))).done, 1);
  assert.deepEqual(openKinds((await plan(answerAll(asked, "rerun"))).repair), ["later-call 1"]);
});

for (const [selection, scopeOf] of Object.entries({
  "a period": () => ({ since: 0 }),
  "an ID": (id) => ({ ids: [id] }),
}))
  it(`asks to restart the failed callee of an idempotency key first, in a repair of ${selection}`, async (t) => {
    const { outage, send, shop, plan, revise, apply, repair } = await start(t, (provider) => {
      const bank = service("bank", { pay: (ctx, name) => provider.step(ctx, name) });
      const order = async (ctx) => {
        await ctx.run("reserve", () => void provider.done.push("reserve"), { undo() {} });
        await ctx.call(bank.pay, "pay", { idempotencyKey: "order-1" });
        await ctx.run("ship", () => void provider.done.push("ship"));
      };
      return { bank, shop: service("shop", { order }) };
    });
    const scope = scopeOf(await send(shop.order));
    outage.end();
    const first = await plan({}, scope);
    assert.deepEqual(
      [openKinds(first.repair), omittedKinds(first.repair)],
      [["callee-first 1"], ["waiting 1"]],
    );
    const { restarted, outcome } = await apply(await revise(first, answerAll(first.repair, "restart")));
    assert.equal(restarted, 1);
    assert.notEqual(outcome, "complete");
    await repair(answerAll((await plan({}, scope)).repair, "keep"), scope);
    assert.deepEqual(outage.done, ["reserve", "pay", "reserve", "ship"]);
  });

it("restarts a keyed callee that its caller's failure has cancelled", async (t) => {
  const { outage, engine, send, shop, plan, repair } = await start(t, (provider) => {
    const bank = service("bank", {
      pay: (ctx, name) => ctx.sleep("1m").then(() => provider.step(ctx, name)),
    });
    const ship = (ctx) => ctx.sleep("100ms").then(() => provider.step(ctx, "ship"));
    const order = async (ctx) => {
      await ctx.run("reserve", () => {}, { undo() {} });
      await Promise.all([ctx.call(bank.pay, "pay", { idempotencyKey: "order-1" }), ship(ctx)]);
    };
    return { bank, shop: currentService("shop", { order }) };
  });
  const id = await send(shop.order);
  outage.end();
  const first = await plan();
  assert.deepEqual(openKinds(first.repair), ["callee-first 1"]);
  assert.equal((await repair(answerAll(first.repair, "restart"))).restarted, 1);
  await engine.advance("2m");
  const scope = { ids: [id] };
  assert.equal((await repair(answerAll((await plan({}, scope)).repair, "keep"), scope)).restarted, 1);
  assert.deepEqual(outage.done, ["pay", "ship"]);
});

it("asks again if the caller's restart has reached a restart of its keyed callee, which then failed", async (t) => {
  const { engine, send, shop, plan, repair } = await start(t, (provider) => {
    const bank = service("bank", { pay: (ctx, name) => charge(ctx, name) });
    let attempts = 0;
    const charge = (ctx, name) =>
      ctx.run("request", () => {
        if (++attempts === 2) throw new PauseError("later");
        throw new TerminalError(`${name} was rejected`);
      });
    const order = async (ctx) => {
      await ctx.run("reserve", () => void provider.done.push("reserve"), { undo() {} });
      await ctx.call(bank.pay, "pay", { idempotencyKey: "order-1" });
    };
    return { bank, shop: service("shop", { order }) };
  });
  const id = await send(shop.order);
  await repair(answerAll((await plan()).repair, "restart"));
  // The callee's restart is paused, so the caller's restart waits for it.
  const scope = { ids: [id] };
  await repair(answerAll((await plan({}, scope)).repair, "keep"), scope);
  await repair();
  await engine.advance("1m");
  assert.ok(openKinds((await plan()).repair).includes("callee-first 1"));
});
