import assert from "node:assert/strict";
import { it } from "node:test";

import { event, handler, object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { backUp, open } from "../../behavior/transactions/testing/restored-engine.ts";

const WINDOW = { settings: { restoreWindowMs: 86_400_000 } };
const FORMAT_10 = { settings: { ...WINDOW.settings, edition: 9 } };
const CHILDREN = 7;

/** `shop.pay` starts equal calls, sends and subscribers once it has a signal. */
function createShop() {
  const [paid, started] = [event("paid"), []];
  const note = async (ctx) => void (await ctx.run("note", () => void started.push(ctx.invocationId)));
  const account = object("account", { book: note });
  const mail = service("mail", {
    send: note,
    first: handler({ on: paid }, note),
    second: handler({ on: paid }, note),
  });
  const shop = service("shop", {
    async pay(ctx) {
      await ctx.signal("amount");
      await Promise.all([ctx.call(mail.send), ctx.call(mail.send)]);
      await ctx.send(account.book, "ada");
      for (const _ of ["first", "equal"]) ctx.emit(paid, 1);
    },
    price: async (ctx, { id, amount }) => ctx.sendSignal(id, "amount", amount),
  });
  return {
    services: [shop, mail, account],
    start: async (engine, options) => (await engine.send(shop.pay, undefined, options)).invocationId,
    /** Returns the IDs of the invocations that the payment starts. */
    async finish(engine, id, amount = 1) {
      await engine.call(shop.price, { id, amount });
      await until(() => started.length === CHILDREN);
      await until(() =>
        [...engine.engine.tables.invocations.all()].every(([, row]) => row.status === "completed"),
      );
      return new Set(started.splice(0));
    },
  };
}

/** Returns the IDs that one payment starts on the original, and after each restore with the given amount. */
async function startedIds(t, options, amounts, sendOptions) {
  const { services, start, finish } = createShop();
  const original = await open(t, undefined, services, options);
  const id = await start(original, sendOptions);
  const backup = await backUp(original);
  const ids = [await finish(original, id)];
  for (const amount of amounts) ids.push(await finish(await open(t, backup, services, options), id, amount));
  return ids;
}

for (const idempotencyKey of [undefined, "order"])
  it(`repeats the IDs after a restore only if the sender ${idempotencyKey ? "with" : "without"} a key receives the same values`, async (t) => {
    const [before, same, changed] = await startedIds(t, WINDOW, [1, 2], { idempotencyKey });
    assert.equal(before.size, CHILDREN);
    assert.deepEqual(same, before);
    assert.equal(changed.union(before).size, 2 * CHILDREN);
  });

it("gives other IDs to the work of a reused key", async (t) => {
  const { services, start, finish } = createShop();
  const engine = await open(t, undefined, services, WINDOW);
  const id = await start(engine, { idempotencyKey: "order" });
  const first = await finish(engine, id);
  await engine.handle(id).act("purge");
  assert.equal(await start(engine, { idempotencyKey: "order" }), id);
  assert.equal((await finish(engine, id)).union(first).size, 2 * CHILDREN);
});

for (const [name, options] of Object.entries({ "without a restore window": {}, "in format 10": FORMAT_10 }))
  it(`keeps the IDs random ${name}`, async (t) => {
    const [before, after] = await startedIds(t, options, [1]);
    assert.equal(after.union(before).size, 2 * CHILDREN);
  });

it("rejects an answer about lost commits in format 10, whose programs cannot read the record", async (t) => {
  const { services, start } = createShop();
  const engine = await open(t, undefined, services, FORMAT_10);
  await assert.rejects(engine.handle(await start(engine)).act("resolve-commit", { answer: "new" }), {
    code: "upgrade-unfinished",
  });
});
