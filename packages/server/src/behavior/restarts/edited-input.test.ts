/** Tests that a restart with an edited input runs the remaining steps with the new values, and never moves money twice. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { handler, object, service, TerminalError } from "@holdfast/sdk";
import { z } from "zod";

import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import {
  Bank,
  FROM_FAILED,
  questionsOf,
  restart,
  restartFailures,
} from "../../hosts/embedded/testing/bank.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const ORDER = { account: "ada", address: { zip: "bad", town: "Ulm" } };
const CORRECTED_ZIP = { ...FROM_FAILED, patch: { address: { zip: "89073" } } };

/** Sets up an engine with one completed run of `order`. */
async function ran(t, order, input = ORDER) {
  const bank = new Bank();
  const shipped = [];
  const ship = (ctx, address) =>
    ctx.run("ship", () => {
      if (address.zip === "bad") throw new TerminalError("no such place");
      shipped.push(address);
    });
  const parts = service("parts", {
    charge: (ctx, { account }) => bank.charge(ctx, account, {}, "charge"),
    both: async (ctx, { account, address }) =>
      void [await bank.charge(ctx, account), await ship(ctx, address)],
    checked: async (ctx, { account, address }) => {
      if (address.zip !== "bad") await bank.charge(ctx, "post");
      await bank.charge(ctx, account);
      await ship(ctx, address);
    },
    undone: async (ctx, { account, address }) =>
      void [await bank.charge(ctx, account, { undo: () => {} }), await ship(ctx, address)],
    nothing: async () => {},
  });
  const wallet = object("wallet", {
    charge: (ctx) => bank.charge(ctx, ctx.key, {}, "charge"),
    debit: async (ctx) => ctx.state.set("debits", ((await ctx.state.get("debits")) ?? 0) + 1),
  });
  const shop = service("shop", { order: order({ bank, ship, parts, wallet }) });
  const engine = await createTestEngine({ services: [shop, parts, wallet], log: () => {} });
  t.after(() => engine.close());
  const send = async (each) => {
    const { invocationId } = await engine.send(shop.order, each);
    await engine.advance("1m");
    return invocationId;
  };
  const again = async (id, request) => {
    const made = await restart(engine, id, request);
    return rowOf(engine, made).result?.kind ?? statusOf(engine, made);
  };
  return { engine, bank, shipped, send, again, id: input === null ? "" : await send(input) };
}

const WAYS = {
  steps:
    ({ bank, ship }) =>
    async (ctx, { account, address }) =>
      void [await bank.charge(ctx, account), await ship(ctx, address)],
  "a schema that has noted the old input": ({ bank, ship }) =>
    handler(
      { input: z.object({ account: z.string(), address: z.any(), at: z.number().default(() => 1) }) },
      async (ctx, { account, address }) => void [await bank.charge(ctx, account), await ship(ctx, address)],
    ),
  "a call that succeeded with the old input":
    ({ parts, ship }) =>
    async (ctx, order) =>
      void [await ctx.call(parts.charge, order), await ship(ctx, order.address)],
  "a send that succeeded with the old input":
    ({ parts, ship }) =>
    async (ctx, order) =>
      void [await ctx.send(parts.charge, order), await ship(ctx, order.address)],
  "a call that charged and then failed":
    ({ parts }) =>
    (ctx, order) =>
      ctx.call(parts.both, order),
};

for (const [name, order] of Object.entries(WAYS)) {
  test(`the order ships to the corrected address, and the card is charged once: ${name}`, async (t) => {
    const { bank, shipped, again, id } = await ran(t, order);
    assert.equal(await again(id, { ...CORRECTED_ZIP, others: "keep" }), "value");
    assert.equal(await again(id, CORRECTED_ZIP), "value", "asking twice restarts once");
    await assert.rejects(again(id, { ...FROM_FAILED, patch: { account: "bob" } }), /with a different input/);
    assert.deepEqual([bank.charged, shipped], [["ada"], [{ zip: "89073", town: "Ulm" }]]);
  });
}

test("a declined charge gets a new key, and one with an unknown outcome keeps its key regardless of the edit", async (t) => {
  const { bank, send, again } = await ran(
    t,
    ({ bank: own }) =>
      (ctx, { account }) =>
        own.charge(ctx, account, {}, "charge"),
    null,
  );
  bank.refused.add("ada");
  assert.equal(await again(await send(ORDER), { ...FROM_FAILED, patch: { account: "bob" } }), "value");
  bank.silent.add("cy");
  await again(await send({ account: "cy" }), { ...FROM_FAILED, patch: { account: "dan" } });
  await again(await send({ account: "cy" }), { action: "restart", input: { account: "dan" } });
  assert.deepEqual(bank.charged, ["bob", "cy", "cy"]);
});

test("a list item can be corrected in place, but cannot take the position of one that was paid", async (t) => {
  const pays =
    ({ bank }) =>
    async (ctx, { to }) => {
      for (const account of to) await bank.charge(ctx, account, {}, "pay");
    };
  const { bank, send, again } = await ran(t, pays, null);
  bank.refused.add("bob");
  const id = await send({ to: ["ada", "bob", "cy"] });
  for (const to of [
    ["dan", "cy"],
    ["cy", "ada", "dan"],
  ]) {
    await assert.rejects(again(id, { ...FROM_FAILED, patch: { to } }), {
      code: "restart-unsafe",
      message: /reorder the items of \$\.to/,
    });
    await assert.rejects(again(id, { action: "restart", fromCommand: 1, patch: { to } }), {
      code: "restart-point-invalid",
    });
  }
  assert.equal(await again(id, { ...FROM_FAILED, patch: { to: ["ada", "dan", "cy"] } }), "value");
  assert.deepEqual(bank.charged, ["ada", "dan", "cy"]);
});

test("calls that differ only in their inputs are not given different inputs", async (t) => {
  const twice =
    ({ parts }) =>
    (ctx, order) =>
      Promise.allSettled([1, 2].map((n) => ctx.call(parts.charge, { ...order, n }))).then(() =>
        Promise.reject(new TerminalError("no answer")),
      );
  const { bank, send, again } = await ran(t, twice, null);
  bank.silent.add("ada");
  const id = await send(ORDER);
  await assert.rejects(
    again(id, { action: "restart", patch: CORRECTED_ZIP.patch }),
    /cannot be recognized after the edit/,
  );
});

test("a kept command with the old value is rejected, and so is one with a computed value", async (t) => {
  const plain = await ran(t, WAYS["a call that succeeded with the old input"]);
  await assert.rejects(
    plain.again(plain.id, { ...CORRECTED_ZIP, fromCommand: 1 }),
    /command 1 passes a value that the edit changes/,
  );
  const computed = await ran(
    t,
    ({ parts, ship }) =>
      async (ctx, { account, address }) =>
        void [
          await ctx.call(parts.charge, { account, to: address.zip.toUpperCase() }),
          await ship(ctx, address),
        ],
  );
  await assert.rejects(computed.again(computed.id, CORRECTED_ZIP), /cannot replay .* different arguments/);
  assert.deepEqual([computed.bank.asked, computed.shipped], [["ada"], []]);
});

test("one patch fixes many invocations, each keeps its other fields, and those the schema rejects are left unchanged", async (t) => {
  const input = z.object({ account: z.string(), address: z.object({ zip: z.string(), town: z.string() }) });
  const { engine, bank, shipped, send } = await ran(t, (given) => handler({ input }, WAYS.steps(given)));
  await send({ account: "bob", address: { zip: "bad", town: "Neu-Ulm" } });
  const rejected = await restartFailures(engine, {
    request: { ...CORRECTED_ZIP, patch: { address: { zip: 5 } } },
  });
  assert.deepEqual(
    rejected.failed.map(({ code }) => code),
    ["input-invalid", "input-invalid"],
  );
  const { steps } = await restartFailures(engine, { request: CORRECTED_ZIP, dryRun: true });
  assert.deepEqual(
    steps.find(({ name }) => name === "ship"),
    { name: "ship", choiceName: "ship", kept: 0, again: 2, failed: 2, sameKey: 0 },
  );
  assert.equal((await restartFailures(engine, { request: CORRECTED_ZIP })).done, 2);
  assert.deepEqual(
    [bank.asked, shipped.map(({ town }) => town)],
    [
      ["ada", "bob"],
      ["Ulm", "Neu-Ulm"],
    ],
  );
});

const OTHER_ACCOUNT = { ...FROM_FAILED, patch: { account: "bob", ...CORRECTED_ZIP.patch } };

/** Each case lists what the handler does before shipping fails, the restart request, and the expected questions. */
const UNSAFE = {
  "a step that has charged would get another name": [
    async (ctx, order, { parts, bank }) => [
      await ctx.call(parts.nothing, order),
      await bank.charge(ctx, order.account),
    ],
    OTHER_ACCOUNT,
    ["old-value: parts/nothing", "cannot-keep: charge ada"],
  ],
  "a call that has charged would go to another key": [
    (ctx, { account }, { wallet }) => ctx.call(wallet.charge, account),
    OTHER_ACCOUNT,
    ["cannot-keep: wallet/charge"],
  ],
  "a call that has charged would get another idempotency key": [
    (ctx, order, { parts }) => ctx.call(parts.charge, order, { idempotencyKey: `pay:${order.account}` }),
    OTHER_ACCOUNT,
    ["cannot-keep: parts/charge"],
  ],
  "a callee would change its state again": [
    (ctx, order, { wallet }) => ctx.call(wallet.debit, order.account, order),
    CORRECTED_ZIP,
    ["old-value: wallet/debit"],
  ],
  "a send with the old input is still to come": [
    (ctx, order, { parts }) => ctx.send(parts.charge, order, { delay: "1d" }),
    CORRECTED_ZIP,
    ["old-value: parts/charge"],
  ],
  "what was sent has refunded its charge": [
    (ctx, order, { parts }) => ctx.send(parts.undone, order),
    CORRECTED_ZIP,
    ["old-value: parts/undone"],
  ],
};

const beforeShipping = (first) => (given) => async (ctx, order) =>
  void [await first(ctx, order, given), await given.ship(ctx, order.address)];

for (const [name, [first, request, questions]] of Object.entries(UNSAFE)) {
  test(`an edit needs a choice if ${name}`, async (t) => {
    const { again, id } = await ran(t, beforeShipping(first));
    assert.deepEqual(await questionsOf(again(id, request)), questions);
  });
}

test("one bulk restart fixes a sender and the call it sent, and the refunded charge is repeated once", async (t) => {
  const { engine, bank } = await ran(t, beforeShipping(UNSAFE["what was sent has refunded its charge"][0]));
  const request = { ...CORRECTED_ZIP, others: "keep" };
  for (const done of [2, 0]) assert.equal((await restartFailures(engine, { request })).done, done);
  assert.deepEqual(bank.charged, ["ada", "ada"]);
});

test("a delayed send that was cancelled before it ran is sent again with the edited input", async (t) => {
  const { engine, bank, again, id } = await ran(
    t,
    beforeShipping(UNSAFE["a send with the old input is still to come"][0]),
  );
  const sent = [...engine.engine.tables.invocations.all()].find(([, { status }]) => status === "scheduled");
  await runCallAction(engine.engine, sent[1], { action: "cancel" });
  assert.equal(await again(id, { ...OTHER_ACCOUNT, rerun: ["parts/charge"] }), "value");
  await engine.advance("2d");
  assert.deepEqual(bank.charged, ["bob"]);
});

test("a failed callee that takes a different path with the edited input keeps its steps by name", async (t) => {
  const { bank, again, id } = await ran(
    t,
    beforeShipping((ctx, order, { parts }) => ctx.call(parts.checked, order)),
  );
  assert.equal(await again(id, CORRECTED_ZIP), "value");
  assert.deepEqual(bank.asked, ["ada", "post"]);
});

for (const [name, charge] of Object.entries({
  step: (ctx, { account }, { bank }) => bank.charge(ctx, account),
  call: (ctx, { account }, { wallet }) => ctx.call(wallet.charge, account),
})) {
  test(`a ${name} named after the account can switch accounts after a decline, but not after an unknown outcome`, async (t) => {
    const first = async (ctx, ...rest) => [await ctx.run("reserve", () => 1), await charge(ctx, ...rest)];
    const { bank, send, again } = await ran(t, beforeShipping(first), null);
    bank.refused.add("ada");
    assert.equal(await again(await send(ORDER), OTHER_ACCOUNT), "value");
    bank.silent.add("cy");
    const id = await send({ ...ORDER, account: "cy" });
    for (const fromCommand of ["failed", 0])
      assert.match(
        (await questionsOf(again(id, { ...OTHER_ACCOUNT, fromCommand }))).join(),
        /^cannot-keep: /,
      );
    assert.deepEqual(bank.charged, ["bob", "cy"]);
  });
}

test("an item that is removed from an object or disabled does not pass its payment to another item", async (t) => {
  const pays =
    ({ bank }) =>
    async (ctx, { to }) => {
      for (const { account, isOff } of Object.values(to))
        if (!isOff) await bank.charge(ctx, account, {}, "pay");
    };
  const { bank, send, again } = await ran(t, pays, null);
  bank.silent.add("ada");
  const [a, b, c] = ["bob", "ada", "cy"].map((account) => ({ account }));
  for (const [before, to] of [
    [{ a, b, c }, { b: null }],
    [{ a, b, c }, { 1: c }],
    [
      [a, b, c],
      [a, { ...b, isOff: true }, c],
    ],
  ])
    await assert.rejects(
      again(await send({ to: before }), { ...FROM_FAILED, patch: { to } }),
      /items of \$\.to/,
    );
});
