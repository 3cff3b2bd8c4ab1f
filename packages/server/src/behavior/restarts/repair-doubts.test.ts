/** Tests that a repair asks where a restart only warns, and that each answer does what it states. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { readRestartQuestions } from "@holdfast/protocol";
import { event, object, service, TerminalError } from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import {
  Bank,
  FROM_FAILED,
  questionsOf,
  restart,
  restartFailures,
} from "../../hosts/embedded/testing/bank.ts";
import { rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const REPAIR = { ...FROM_FAILED, isRepair: true };
const UNDO = { undo() {} };

/** Runs `order` while the bank refuses bob, and loses its responses for eve. */
async function failed(t, order) {
  const bank = new Bank();
  bank.refused.add("bob");
  bank.silent.add("eve");
  const payments = service("payments", {
    pay: (ctx, who) => bank.charge(ctx, who),
    provision: (ctx) => provision({ pay: (who, more) => bank.charge(ctx, who, more) }),
  });
  const shop = object("shop", {
    deposit: (ctx) => ctx.state.set("balance", 100),
    order: (ctx) => order({ ctx, bank, payments, pay: (who, more) => bank.charge(ctx, who, more) }),
  });
  const engine = await createTestEngine({ services: [shop, payments], log: () => {} });
  t.after(() => engine[Symbol.asyncDispose]());
  const start = async (key) => (await engine.send(shop.order, key)).invocationId;
  const id = await start("k");
  await engine.advance("5m");
  const preview = (request) => runCallAction(engine.engine, rowOf(engine, id), { ...request, dryRun: true });
  const questions = (choices = {}) =>
    preview({ ...REPAIR, ...choices }).then(
      () => [],
      (error) => (error.details?.questions ? readRestartQuestions(error) : Promise.reject(error)),
    );
  return {
    bank,
    engine,
    id,
    start,
    preview,
    questions,
    deposit: () => engine.call(shop.deposit, "k"),
    asked: async (choices) =>
      (await questions(choices)).map(({ kind, name, answers }) => `${kind}: ${name}: ${answers}`),
    warnings: async (choices) =>
      (await preview({ ...FROM_FAILED, ...choices })).plan.table.warnings.join("\n"),
    /** Returns all charges after the restart has succeeded. */
    async finish(request) {
      bank.clearFailures();
      const newId = await restart(engine, id, request);
      await engine.advance("5m");
      assert.equal(rowOf(engine, newId).result?.kind, "value");
      return bank.charged.join(" ");
    },
  };
}

async function provision({ pay }) {
  await pay("hold", UNDO);
  await pay("eve");
}

const KEY = "charge eve (reused key)";
const OUTCOME = "charge eve (unknown outcome)";
const AT_MOST_ONCE = { atMostOnce: true, retry: undefined };

for (const [where, order] of [
  ["the handler", provision],
  ["a callee that resumes", ({ ctx, payments }) => ctx.call(payments.provision)],
  [
    "a callee that is called again",
    ({ ctx, pay, payments }) => pay("hold", UNDO).then(() => ctx.call(payments.pay, "eve")),
  ],
])
  for (const [answer, charges] of [
    ["keep", "hold eve hold"],
    ["rerun", "hold eve hold eve"],
  ])
    test(`a repair asks about a key after an undone step in ${where}, and follows "${answer}"`, async (t) => {
      const site = await failed(t, order);
      assert.deepEqual(await site.asked(), [`reused-key: ${KEY}: keep,rerun`]);
      assert.match((await site.preview(FROM_FAILED)).reason, /the provider may skip it/);
      const request = { ...REPAIR, [answer]: [KEY] };
      const { reason, plan } = await site.preview(request);
      assert.doesNotMatch(reason, /Warning/);
      const row = plan.table.rows.find(({ name }) => name === KEY);
      assert.deepEqual([row.stepName, row.questions.map(({ isOpen }) => isOpen)], ["charge eve", [false]]);
      assert.equal(await site.finish({ ...REPAIR, [answer]: [row.selector] }), charges);
    });

test("neither others, nor a step's name, nor its number answers a doubt", async (t) => {
  const site = await failed(t, provision);
  for (const choices of [{ others: "keep" }, { others: "rerun" }, { rerun: ["charge eve"] }, { rerun: [2] }])
    assert.deepEqual(await site.asked(choices), [`reused-key: ${KEY}: keep,rerun`]);
  assert.equal(await site.finish({ ...FROM_FAILED, rerun: ["charge eve", 2] }), "hold eve hold");
});

test("a step's doubt and its other question need separate answers", async (t) => {
  const site = await failed(t, ({ pay }) => pay("hold", UNDO).then(() => pay("eve", AT_MOST_ONCE)));
  const kinds = async (choices) => (await site.questions(choices)).map(({ kind }) => kind);
  assert.deepEqual(await kinds(), ["unknown-outcome", "after-undo"]);
  assert.deepEqual(await kinds({ keep: ["charge eve"] }), ["unknown-outcome"]);
  assert.deepEqual(await kinds({ keep: [OUTCOME] }), ["after-undo"]);
  assert.equal(
    await site.finish({ ...REPAIR, keep: [OUTCOME, "shop/order:charge eve:unknown"] }),
    "hold eve hold",
  );
});

for (const [answer, charges] of [
  ["keep", "eve ada"],
  ["rerun", "eve eve ada"],
])
  test(`a repair asks for the outcome of an at-most-once step, and follows "${answer}"`, async (t) => {
    const site = await failed(t, ({ pay }) => pay("eve", AT_MOST_ONCE).then(() => pay("ada")));
    assert.deepEqual(await site.asked(), [`unknown-outcome: ${OUTCOME}: keep,rerun`]);
    assert.deepEqual(await site.asked({ isRepair: false }), ["at-most-once: charge eve: keep,rerun"]);
    assert.equal(await site.finish({ ...REPAIR, [answer]: [OUTCOME] }), charges);
  });

test("a repair asks about a key that the provider has rejected again", async (t) => {
  let isLost = true;
  const keys = new Set();
  const site = await failed(t, ({ ctx, bank }) =>
    ctx.run("charge bob", ({ idempotencyKey }) => {
      keys.add(idempotencyKey);
      if (!isLost) return bank.request("bob", idempotencyKey);
      isLost = false;
      throw new Error("socket hang up");
    }),
  );
  assert.deepEqual(await site.asked(), []);
  site.bank.clearFailures();
  const second = await restart(site.engine, site.id, REPAIR);
  const name = "charge bob (reused key)";
  assert.deepEqual(await questionsOf(restart(site.engine, second, REPAIR)), [`reused-key: ${name}`]);
  const third = await restart(site.engine, second, { ...REPAIR, keep: [name] });
  assert.deepEqual([keys.size, site.bank.charged], [1, []]);
  await restart(site.engine, third, { ...REPAIR, rerun: [name] });
  assert.deepEqual(site.bank.charged, ["bob"]);
});

test("a bulk repair merges a doubt, and applies its answer only where it was raised", async (t) => {
  const site = await failed(t, ({ ctx, pay }) => (ctx.key === "plain" ? pay("eve") : provision({ pay })));
  for (const key of ["other", "plain"]) await site.start(key);
  await site.engine.advance("1m");
  site.bank.clearFailures();
  const { questions } = await restartFailures(site.engine, { request: REPAIR, dryRun: true });
  assert.deepEqual(
    questions.map(({ name, count }) => [name, count]),
    [[KEY, 2]],
  );
  const { done } = await restartFailures(site.engine, { request: { ...REPAIR, rerun: [KEY] } });
  assert.deepEqual([done, site.bank.charged.filter((who) => who === "eve").length], [3, 5]);
});

for (const [answer, charges] of [
  ["keep", "quote ada quote bob"],
  ["rerun", "quote ada quote ada bob"],
])
  test(`a repair asks about kept work after a repeated step, and follows "${answer}"`, async (t) => {
    const site = await failed(t, async ({ pay }) => {
      for (const who of ["quote", "ada", "bob"]) await pay(who);
    });
    const [choices, name] = [{ repeatSteps: ["charge quote"] }, "charge ada (outdated result)"];
    assert.deepEqual(await site.asked(choices), [`outdated-result: ${name}: keep,rerun`]);
    assert.equal(
      await site.warnings(choices),
      "step `charge ada` is kept, although it followed a step that runs again",
    );
    assert.equal(await site.finish({ ...REPAIR, ...choices, [answer]: [name] }), charges);
  });

for (const [answer, charges] of [
  ["keep", "hold bob"],
  ["rerun", "hold hold bob"],
])
  test(`a repair asks about a step whose undo has failed, and follows "${answer}"`, async (t) => {
    const undo = () => Promise.reject(new TerminalError("the refund is rejected"));
    const site = await failed(t, ({ pay }) => pay("hold", { undo }).then(() => pay("bob")));
    const name = "charge hold (failed undo)";
    assert.deepEqual(await site.asked(), [`undo-failed: ${name}: keep,rerun`]);
    assert.deepEqual(await site.asked({ undone: ["charge hold"] }), []);
    assert.equal((await site.preview(FROM_FAILED)).plan.kept[0].undo, "failed");
    assert.equal(await site.finish({ ...REPAIR, [answer]: [name] }), charges);
  });

const tick = event("tick");

/** The doubts without an alternative. `choices` answers the other questions. */
for (const { kind, name, warning, order, choices = {}, changesState, charges } of [
  {
    kind: "outdated-result",
    name: "list (outdated result)",
    warning: /step `list` is kept, although it followed a step that runs again/,
    async order({ ctx, pay, payments }) {
      await pay("hold", UNDO);
      for (const who of await ctx.run("list", () => ["x", "y"], { repeatable: true }))
        await ctx.call(payments.pay, who);
      await pay("bob");
    },
    choices: { others: "keep" },
    charges: "hold x y hold bob",
  },
  {
    kind: "computed-input",
    name: "payments/pay (computed input)",
    warning: /the call to payments\/pay is kept only if its input stays the same/,
    async order({ ctx, pay, payments }) {
      await ctx.run("reserve", () => "code", UNDO);
      const branch = (who) => ctx.run(`check ${who}`, () => {}).then(() => ctx.call(payments.pay, who));
      await Promise.all(["x", "y"].map(branch));
      await pay("bob");
    },
    choices: { others: "keep" },
    charges: "x y bob",
  },
  {
    kind: "repeated-timeout",
    name: "wait for event tick (repeated timeout)",
    warning: /the wait for event `tick` had timed out, and starts again/,
    async order({ ctx, pay }) {
      await pay("hold", UNDO);
      await ctx.waitFor(tick, "k", { timeout: "2m" });
      await pay("ada");
      await pay("bob");
    },
    choices: { others: "keep" },
    charges: "hold ada hold bob",
  },
  {
    kind: "reused-random",
    name: "charge hold (reused random values)",
    warning: /step `charge hold` was undone, and runs again with the same UUIDs/,
    async order({ ctx, pay }) {
      ctx.uuid();
      await pay("ada");
      await pay("hold", UNDO);
      await pay("bob");
    },
    charges: "ada hold hold bob",
  },
  {
    kind: "old-state",
    name: "charge eve (old state)",
    warning: /step `charge eve` may have taken effect with the old state/,
    order: ({ ctx, pay }) => ctx.state.get("balance").then(() => pay("eve")),
    changesState: true,
    charges: "eve",
  },
  {
    kind: "own-write",
    name: "state balance (own write)",
    warning: /if state `balance` has changed, the value that the handler reads includes the original's write/,
    async order({ ctx, pay }) {
      ctx.state.set("balance", ((await ctx.state.get("balance")) ?? 0) + 1);
      await pay("bob");
    },
    choices: { rereadState: true },
    changesState: true,
    charges: "bob",
  },
])
  test(`a repair needs a confirmation of "${name}", where a restart warns`, async (t) => {
    const site = await failed(t, order);
    if (changesState) await site.deposit();
    assert.match(await site.warnings(choices), warning);
    for (const more of [{}, { rerun: [name] }])
      assert.deepEqual([...new Set(await site.asked({ ...choices, ...more }))], [`${kind}: ${name}: keep`]);
    const request = { ...REPAIR, ...choices, keep: [name] };
    assert.deepEqual((await site.preview(request)).plan.table.warnings, []);
    assert.equal(await site.finish(request), charges);
  });

for (const [outage, order, changesState] of [
  ["a rejected step", ({ pay }) => pay("ada").then(() => pay("bob"))],
  ["a lost response", ({ pay }) => pay("ada").then(() => pay("eve"))],
  ["an undo", ({ pay }) => pay("ada").then(() => pay("hold", UNDO).then(() => pay("bob")))],
  [
    "an undo after a lost response",
    ({ pay }) => pay("hold", UNDO).then(() => pay("eve", { ...UNDO, undoIfUnknown: true })),
  ],
  ["a failed callee", ({ ctx, pay, payments }) => pay("ada").then(() => ctx.call(payments.pay, "eve"))],
  ["a sleep", ({ ctx, pay }) => pay("hold", UNDO).then(() => ctx.sleep("1s").then(() => pay("bob")))],
  ["a UUID as a key", ({ ctx, pay }) => pay("ada").then(() => (ctx.uuid(), pay("eve")))],
  ["a read of unchanged state", ({ ctx, pay }) => ctx.state.get("balance").then(() => pay("eve"))],
  [
    "an interrupted repeatable step after changed state",
    ({ ctx, pay }) => ctx.state.get("balance").then(() => pay("eve", { repeatable: true })),
    true,
  ],
])
  test(`a repair has no doubt after ${outage}`, async (t) => {
    const site = await failed(t, order);
    if (changesState) await site.deposit();
    await site.finish(REPAIR);
  });

test("a warning that the restart may fail again is not a question", async (t) => {
  const site = await failed(t, async ({ ctx, pay }) => {
    await pay("ada");
    await ctx.sleep("1s");
    throw new TerminalError("too late");
  });
  assert.match(
    (await site.preview(REPAIR)).plan.table.warnings.join(),
    /remains expired.*fail in the same way/,
  );
});
