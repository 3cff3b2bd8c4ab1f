/** Tests how a restart recognizes kept commands whose payload is encrypted. */
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";

import { isInheritedAsApplied, readRestartQuestions } from "@holdfast/protocol";
import {
  aesGcmCodec,
  event,
  handler,
  inProcessEndpoint,
  object,
  service,
  type ObjectContext,
  type RunOptions,
  type ValueCodec,
  type ValuePlace,
} from "@holdfast/sdk";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import type { ActionRequest } from "../../admin/operations/invocations/action-request.ts";
import { TestEngine } from "../../hosts/embedded/test-engine.ts";
import {
  Bank,
  FROM_FAILED,
  questionsOf,
  restart,
  restartFailures,
} from "../../hosts/embedded/testing/bank.ts";
import { journalOf, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const paid = event("paid");

/** The first key is current. */
function codecWith(...ids: string[]): ValueCodec {
  const keys = Object.fromEntries(ids.map((id) => [id, new Uint8Array(32).fill(id.charCodeAt(0))]));
  return aesGcmCodec({ keys, current: ids[0] ?? "", acceptPlain: ["input"] });
}

type Pay = (who: string) => Promise<void>;
type Work = (ctx: ObjectContext, who: string, pay: Pay) => unknown;

function paymentsOf(bank: Bank) {
  return service("payments", {
    pay: (ctx, who: string) => bank.charge(ctx, who),
    notify: handler({ on: paid }, (ctx, who: string) => bank.charge(ctx, who)),
  });
}

type Order = (ctx: ObjectContext, payments: ReturnType<typeof paymentsOf>, bank: Bank) => Promise<unknown>;

/** Runs `work` for x and y in branches whose order can change. */
function inBranches(ctx: ObjectContext, payments: ReturnType<typeof paymentsOf>, work: Work) {
  const pay: Pay = (who) => ctx.call(payments.pay, who);
  return Promise.all(
    ["x", "y"].map((who) => ctx.run(`check ${who}`, () => {}).then(() => work(ctx, who, pay))),
  );
}

/** Runs `work` in branches, between a hold, which is undone, and a refused charge. */
function failed(t: TestContext, work: Work, sdk?: string, bank = new Bank()) {
  const order: Order = async (ctx, payments) => {
    await bank.charge(ctx, "hold", { undo() {} });
    await inBranches(ctx, payments, work);
    await bank.charge(ctx, "bob");
  };
  return failedOrder(t, order, sdk, bank);
}

/** Runs `order` while the bank refuses to charge bob. */
async function failedOrder(t: TestContext, order: Order, sdk?: string, bank = new Bank()) {
  let current = codecWith("old");
  // Steps keep their key, so that a missing key affects only the comparison of payloads.
  const codecAt = ({ kind }: ValuePlace): ValueCodec => (kind === "step" ? codecWith("steps") : current);
  const codec: ValueCodec = {
    isRandomized: true,
    encode: (value, root, place) => codecAt(place).encode(value, root, place),
    decode: (bytes, place) => codecAt(place).decode(bytes, place),
  };
  const payments = paymentsOf(bank);
  const shop = object("shop", { run: (ctx) => order(ctx, payments, bank) });
  const endpoint = inProcessEndpoint([shop, payments], { log: () => {}, codec });
  if (sdk !== undefined) Object.assign(endpoint.manifest, { sdk });
  const engine = await TestEngine.open(
    { services: [], log: () => {} },
    { endpoints: new Map([["embedded", endpoint]]) },
  );
  t.after(() => engine.close());
  bank.refused.add("bob");
  const { invocationId: id } = await engine.send(shop.run, "cart");
  await engine.advance("1m");
  bank.clearFailures();
  const charged = () => bank.charged.filter((who) => who !== "hold").toSorted();
  const useKeys = (...ids: string[]) => void (current = codecWith(...ids));
  return { bank, engine, id, shop, charged, useKeys };
}

async function restartKeepingAll(engine: TestEngine, id: string): Promise<string> {
  try {
    return await restart(engine, id);
  } catch (error) {
    return restart(engine, id, { ...FROM_FAILED, keep: readRestartQuestions(error).map(({ name }) => name) });
  }
}

const emit: Work = (ctx, who) => ctx.emit(paid, who);
const call: Work = (_ctx, who, pay) => pay(who);

for (const [name, work] of Object.entries({ events: emit, calls: call })) {
  test(`a restart keeps encrypted ${name} after a key rotation, and so does the next restart`, async (t) => {
    const { bank, engine, id, charged, useKeys } = await failed(t, work);
    useKeys("new", "old");
    bank.refused.add("bob");
    const second = await restartKeepingAll(engine, id);
    assert.deepEqual(charged(), ["x", "y"]);
    bank.clearFailures();
    await restartKeepingAll(engine, second);
    assert.deepEqual(charged(), ["bob", "x", "y"]);
  });

  test(`a second restart keeps encrypted ${name} that the first one did not reach`, async (t) => {
    const { bank, engine, id, charged, useKeys } = await failed(t, work);
    useKeys("new", "old");
    bank.refused.add("hold");
    const second = await restartKeepingAll(engine, id);
    bank.clearFailures();
    await restartKeepingAll(engine, second);
    assert.deepEqual(charged(), ["bob", "x", "y"]);
  });

  test(`a restart pauses until it can decrypt the kept ${name}`, async (t) => {
    const { engine, id, charged, useKeys } = await failed(t, work);
    useKeys("new");
    const second = await restartKeepingAll(engine, id);
    assert.equal(statusOf(engine, second), "paused");
    assert.match(
      JSON.stringify(rowOf(engine, second).lastFailure),
      /cannot tell whether a new \w+ value repeats.*restore it and resume.*kill this invocation and restart it without --from/,
    );
    useKeys("new", "old");
    await engine.handle(second).act("resume");
    await engine.advance("1m");
    assert.deepEqual(charged(), ["bob", "x", "y"]);
  });

  test(`a restart repeats the named ${name} without the old key`, async (t) => {
    const { engine, id, charged, useKeys } = await failed(t, work);
    useKeys("new");
    const rerun = [work === call ? "payments/pay" : "event paid"];
    await restart(engine, id, { ...FROM_FAILED, rerun, others: "keep" });
    assert.deepEqual(charged(), ["bob", "x", "x", "y", "y"]);
  });

  test(`a restart that cannot decrypt the kept ${name} can be killed and restarted from the beginning`, async (t) => {
    const { engine, id, charged, useKeys } = await failed(t, work);
    useKeys("new");
    await restartPausedFromBeginning(engine, await restartKeepingAll(engine, id));
    assert.deepEqual(charged(), ["bob", "x", "x", "y", "y"]);
  });
}

async function restartPausedFromBeginning(engine: TestEngine, id: string): Promise<void> {
  assert.equal(statusOf(engine, id), "paused");
  await engine.handle(id).act("kill");
  await engine.advance("1m");
  await restart(engine, id, { action: "restart" });
}

/** Fails an order whose callees have steps with an unknown outcome. */
function failedWithUnknownCalls(t: TestContext, sdk?: string) {
  const bank = new Bank();
  bank.silent.add("x").add("y");
  return failed(t, (_ctx, who, pay) => pay(who).catch(() => {}), sdk, bank);
}

test("a restart from the beginning that lacks the old key can be killed and restarted", async (t) => {
  const { engine, id, charged, useKeys } = await failedWithUnknownCalls(t);
  useKeys("new");
  await restartPausedFromBeginning(engine, await restart(engine, id, { action: "restart" }));
  assert.deepEqual(charged(), ["bob", "x", "x", "y", "y"]);
});

test("a restart from the beginning keeps the keys of unknown steps in callees after a key rotation", async (t) => {
  const { engine, id, charged, useKeys } = await failedWithUnknownCalls(t);
  useKeys("new", "old");
  await restart(engine, id, { action: "restart" });
  assert.deepEqual(charged(), ["bob", "x", "y"]);
});

const RECEIVER = "inv_1lNOi4DafUg14woVZY5cPXrTJ1mhEOtHEJ";
const OTHER_WORK: Record<string, Work> = {
  appends: (ctx, who) => ctx.state.list("paid").append(who),
  signals: (ctx, who) => ctx.sendSignal(RECEIVER, "paid", who),
  "stream items": (ctx, who) => ctx.stream("paid").write(who),
};

for (const [name, work] of Object.entries(OTHER_WORK))
  test(`a restart keeps encrypted ${name}`, async (t) => {
    const { engine, id } = await failed(t, work);
    const journal = journalOf(engine, await restartKeepingAll(engine, id));
    assert.equal(journal.filter(isInheritedAsApplied).length, 2);
  });

const OLDER_SDK = "holdfast-sdk-typescript/0.6.0";
const KEEP_OTHERS = { ...FROM_FAILED, others: "keep" } as const;

/** Restarts an invocation, and returns the warnings of the plan. */
async function restartWarnings(engine: TestEngine, id: string, request: ActionRequest): Promise<string> {
  const { plan } = await runCallAction(engine.engine, rowOf(engine, id), { ...request, dryRun: true });
  await restart(engine, id, request);
  return plan?.table?.warnings.join("\n") ?? "";
}

for (const [name, sdk, warning] of [
  ["this SDK", undefined, /payments\/pay.* If that contains a new result or ID, it runs again/],
  ["an older SDK", OLDER_SDK, /payments\/pay.* if the encryption key has changed, because .* too old/],
] as const) {
  test(`a restart on ${name} keeps concurrent encrypted calls with a warning instead of a question`, async (t) => {
    const order: Order = async (ctx, { pay }, bank) => {
      const branches = ["bob", "x", "y"].map((who) =>
        bank.charge(ctx, who).then(() => ctx.call(pay, `${who} fee`)),
      );
      await Promise.allSettled(branches);
      await Promise.all(branches);
    };
    const { engine, id, charged } = await failedOrder(t, order, sdk);
    assert.match(await restartWarnings(engine, id, KEEP_OTHERS), warning);
    assert.deepEqual(charged(), ["bob", "bob fee", "x", "x fee", "y", "y fee"]);
  });

  for (const kind of ["call", "event"])
    test(`a restart on ${name} needs no name for one encrypted ${kind} in a catch block`, async (t) => {
      const order: Order = async (ctx, { pay }, bank) => {
        try {
          await bank.charge(ctx, "bob");
        } catch (error) {
          if (kind === "call") await ctx.call(pay, "fee");
          else ctx.emit(paid, "fee");
          throw error;
        }
      };
      const { engine, id, charged } = await failedOrder(t, order, sdk);
      await restart(engine, id, KEEP_OTHERS);
      assert.deepEqual(charged(), ["bob", "fee"]);
    });
}

for (const [sdk, kinds, names] of [
  [undefined, ["computed-input"], ["payments/pay (computed input)"]],
  [
    OLDER_SDK,
    ["unrecognized", "computed-input"],
    ["payments/pay (unrecognized)", "payments/pay (computed input)"],
  ],
] as const)
  test(`a repair asks "${kinds[0]}" about concurrent encrypted calls`, async (t) => {
    const { engine, id, charged } = await failed(t, call, sdk);
    const repair = { ...KEEP_OTHERS, isRepair: true, keep: ["payments/pay"] };
    assert.deepEqual(
      [...new Set(await questionsOf(restart(engine, id, repair)))],
      kinds.map((kind, at) => `${kind}: ${names[at]}`),
    );
    await restart(engine, id, { ...repair, keep: [...repair.keep, ...names] });
    assert.deepEqual(charged(), ["bob", "x", "y"]);
  });

test("a restart on an older SDK accepts --keep for encrypted events in a catch block", async (t) => {
  const order: Order = (ctx, _payments, bank) =>
    bank.charge(ctx, "bob").catch((error: unknown) => {
      for (const who of ["x", "y"]) ctx.emit(paid, who);
      throw error;
    });
  const { engine, id, charged } = await failedOrder(t, order, OLDER_SDK);
  const warnings = await restartWarnings(engine, id, { ...KEEP_OTHERS, keep: ["event paid"] });
  assert.match(warnings, /not recognized if the handler reaches it again/);
  assert.deepEqual(charged(), ["bob", "x", "y"]);
});

test("a restart from the beginning on an older SDK warns about encrypted calls with an unknown outcome", async (t) => {
  const { engine, id, charged } = await failedWithUnknownCalls(t, OLDER_SDK);
  assert.match(await restartWarnings(engine, id, { action: "restart" }), /if the encryption key has changed/);
  assert.deepEqual(charged(), ["bob", "x", "y"]);
});

/** Pays for each account concurrently, after a step with an encrypted result. */
function payAfterQuote(accounts: readonly string[], options: RunOptions<string>): Order {
  return async (ctx, { pay }) => {
    await ctx.run("quote", () => "quote-1", options);
    await Promise.all(
      accounts.map((who) => ctx.run(`check ${who}`, () => {}).then(() => ctx.call(pay, who))),
    );
  };
}

test("a restart asks about an encrypted call if an encrypted result is replaced", async (t) => {
  const { engine, id } = await failedOrder(t, payAfterQuote(["x", "y", "bob"], { undo() {} }));
  const questions = await questionsOf(restart(engine, id, KEEP_OTHERS));
  assert.deepEqual([...new Set(questions)], ["changed-input: payments/pay"]);
});

for (const [name, options, repeatSteps] of [
  ["an undone step", { undo() {} }, []],
  ["a repeated step", {}, ["quote"]],
] as const)
  test(`--keep for encrypted calls after ${name} still retries the failed call of that name`, async (t) => {
    const { engine, id, charged } = await failedOrder(t, payAfterQuote(["x", "y", "bob"], options));
    const second = await restart(engine, id, { ...KEEP_OTHERS, repeatSteps, keep: ["payments/pay"] });
    assert.equal(rowOf(engine, second).result?.kind, "value");
    assert.deepEqual(charged(), ["bob", "x", "y"]);
  });

test("--keep for encrypted calls in a bulk restart still retries the failed call of that name", async (t) => {
  const { engine, charged } = await failedOrder(t, payAfterQuote(["x", "y", "bob"], { undo() {} }));
  await restartFailures(engine, { request: { ...KEEP_OTHERS, keep: ["payments/pay"] } });
  assert.deepEqual(charged(), ["bob", "x", "y"]);
});

test("--keep for encrypted calls in a bulk restart retries the failed call of an invocation without a question", async (t) => {
  const { bank, engine, shop, charged } = await failedOrder(t, async (ctx, payments, bank) => {
    await ctx.run("quote", () => "quote-1");
    if (ctx.key !== "cart") return ctx.call(payments.pay, "bob");
    await inBranches(ctx, payments, call);
    return bank.charge(ctx, "bob");
  });
  bank.refused.add("bob");
  await engine.send(shop.run, "single");
  await engine.advance("1m");
  bank.clearFailures();
  const request = { ...KEEP_OTHERS, repeatSteps: ["quote"], keep: ["payments/pay"] };
  await restartFailures(engine, { request });
  assert.deepEqual(charged(), ["bob", "bob", "x", "y"]);
});

const appendTwo: Work = (ctx, who) => ctx.state.list("paid").append(who, who);
const emitLarge: Work = (ctx, who) => {
  for (const size of [1, 2, 3, 4, 5, 6]) ctx.emit(event("large"), who.repeat(150_000 + size));
};

for (const [name, work, sdk, reason] of [
  ["the SDK is older", emit, OLDER_SDK, /too old/],
  ["they are too large", emitLarge, undefined, /too many/],
  ["an append has several items", appendTwo, undefined, /several/],
] as Array<[string, Work, string | undefined, RegExp]>) {
  test(`a restart that must reach encrypted values rejects --keep if ${name}`, async (t) => {
    const order: Order = async (ctx, payments, bank) => {
      // The copied journal ends at a command that contains the invocation's ID.
      await ctx.send(payments.pay, "fee", { id: ctx.invocationId });
      await inBranches(ctx, payments, work);
      await bank.charge(ctx, "bob");
    };
    const { engine, id } = await failedOrder(t, order, sdk);
    await assert.rejects(restartKeepingAll(engine, id), reason);
  });

  test(`a restart that may not reach encrypted values accepts --keep with a warning if ${name}`, async (t) => {
    const order: Order = async (ctx, payments, bank) => {
      const needsReview = await ctx.run("quote", () => bank.refused.has("bob"), { undo() {} });
      if (needsReview) await inBranches(ctx, payments, work);
      await bank.charge(ctx, "bob");
    };
    const { engine, id, charged } = await failedOrder(t, order, sdk);
    const before = charged();
    const questions = readRestartQuestions(await restart(engine, id, KEEP_OTHERS).catch((error) => error));
    assert.match(questions.map((question) => question.reason).join(), reason);
    const keep = [...new Set(questions.map((question) => question.name))];
    assert.match(await restartWarnings(engine, id, { ...KEEP_OTHERS, keep }), reason);
    assert.deepEqual(charged(), ["bob", ...before]);
  });
}

test("a restart pauses if it reaches a kept append of several encrypted items", async (t) => {
  const { engine, id } = await failed(t, appendTwo);
  assert.equal(statusOf(engine, await restartKeepingAll(engine, id)), "paused");
});

for (const difference of ["command type", "idempotency key"])
  test(`a new call with another ${difference} does not take the ciphertext of a kept call`, async (t) => {
    const { engine, id, charged, useKeys } = await failedOrder(t, async (ctx, { pay }, bank) => {
      await bank.charge(ctx, "hold", { undo() {} });
      const [first] = await Promise.allSettled([
        bank.charge(ctx, "bob").then(async () => {
          if (difference === "command type") await ctx.send(pay, "x");
          else await ctx.call(pay, "x", { idempotencyKey: "second" });
        }),
        ctx
          .run("a", () => {})
          .then(() => ctx.run("b", () => {}))
          .then(() => ctx.call(pay, "x")),
      ]);
      if (first.status === "rejected") throw first.reason;
    });
    useKeys("new", "old");
    await restartKeepingAll(engine, id);
    assert.deepEqual(charged(), ["bob", "x", "x"]);
  });
