/** Contract tests for the restore window: handlers without options, an engine that is restored, and a database that is not. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { event, handler, object, service, TerminalError, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { documentedStatement } from "./testing/documented-schema.ts";
import { AES_CODEC, nextMillisecond, openBank, settled, WINDOW } from "./testing/restored-bank.ts";
import { backUp, open } from "./testing/restored-engine.ts";

export function restoreWindowContract(kind) {
  describe(`a restore window with ${kind.name}`, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    for (const codec of [undefined, AES_CODEC])
      it(`repeats no commit or step key of a caller and its callees, ${codec ? "with" : "without"} encryption`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t, server);
        const keys = new Set();
        let returned;
        const bank = service("bank", {
          async book(ctx, cents) {
            await ctx.run("charge", ({ idempotencyKey }) => keys.add(idempotencyKey).size > 0);
            return [ctx.uuid(), await pay(ctx, cents)];
          },
        });
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            const own = [await pay(ctx, 7), await pay(ctx, 7)];
            returned = [own, await Promise.all([1, 2, 2].map((cents) => ctx.call(bank.book, cents)))];
          },
        });
        const { restore } = await lose([shop, bank], shop.pay, { codec });
        const first = returned;
        for (const _ of ["first", "second"]) {
          returned = undefined;
          const restored = await restore();
          await settled(restored, 4);
          assert.deepEqual(returned, first);
          await restored.close();
        }
        assert.deepEqual([await ledger(), keys.size], [[1, 2, 2, 7, 7], 3]);
      });

    it("commits the rest of a fan-out that was half done", async (t) => {
      const { pay, pause, lose, ledger } = await openBank(t, server);
      let isRestored = false;
      const bank = service("bank", {
        async book(ctx, cents) {
          if (cents % 2 === 0 && !isRestored) throw new TerminalError("lost");
          return await pay(ctx, cents);
        },
      });
      const shop = service("shop", {
        async pay(ctx) {
          await pause(ctx);
          await Promise.allSettled([2, 1, 4, 3].map((cents) => ctx.call(bank.book, cents)));
        },
      });
      const { id, restore } = await lose([shop, bank], shop.pay);
      isRestored = true;
      await (await restore()).handle(id).attach();
      assert.deepEqual(await ledger(), [1, 2, 3, 4]);
    });

    it("recognizes a request that is sent again, but not a key that is reused", async (t) => {
      const { pay, ledger } = await openBank(t, server);
      const bank = service("bank", { book: (ctx, cents) => pay(ctx, cents) });
      const shop = service("shop", { pay: (ctx, cents) => ctx.call(bank.book, cents) });
      const order = workflow("order", (ctx, cents) => pay(ctx, cents));
      const request = async (engine, cents) => {
        const { invocationId } = await engine.send(shop.pay, cents, { idempotencyKey: `key-${cents}` });
        await engine.handle(invocationId).attach();
        await engine.handle(invocationId).act("purge");
      };
      const original = await open(t, undefined, [shop, bank, order], WINDOW);
      for (const _ of ["first", "reused"]) await request(original, 1);
      await original.call(shop.pay, 9);
      const backup = await backUp(original);
      await request(original, 2);
      const first = await original.call(order, "a", 3);
      await original.close();
      const restored = await open(t, backup, [shop, bank, order], WINDOW);
      await request(restored, 2);
      assert.equal(await restored.call(order, "a", 3), first);
      assert.deepEqual(await ledger(), [1, 1, 2, 3, 9]);
      for (const cents of [1, 2]) await request(restored, cents);
      assert.deepEqual(await ledger(), [1, 1, 1, 2, 2, 3, 9]);
    });

    it("does not mistake a new event without an ID for a lost one", async (t) => {
      const { pay, ledger } = await openBank(t, server);
      const paid = event("paid");
      const shop = service("shop", { reward: handler({ on: paid }, (ctx, cents) => pay(ctx, cents)) });
      const emitAll = async (engine) => {
        await engine.emit(paid, 1);
        await engine.emit(paid, 2, { id: "order-2" });
        await settled(engine, 2);
      };
      const original = await open(t, undefined, [shop], WINDOW);
      const backup = await backUp(original);
      await emitAll(original);
      await emitAll(await open(t, backup, [shop], WINDOW));
      assert.deepEqual(await ledger(), [1, 1, 2]);
    });

    for (const codec of [undefined, AES_CODEC])
      it(`recognizes commits after list reads and events, ${codec ? "with" : "without"} encryption`, async (t) => {
        const { pay, ledger } = await openBank(t, server);
        const paid = event("paid", { schema: { "~standard": { validate: (value) => ({ value }) } } });
        const [waiting, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
        const account = object("account", {
          add: async (ctx) => ctx.state.list("items").append(1, 2),
          read: (ctx) => ctx.state.list("items").read(),
          async pay(ctx) {
            ctx.emit(paid, 5);
            await ctx.run("wait", () => (waiting.resolve(), backedUp.promise));
            ctx.emit(paid, 7);
            await pay(ctx, (await ctx.state.list("items").read()).length);
          },
        });
        const shop = service("shop", { reward: handler({ on: paid }, (ctx, cents) => pay(ctx, cents)) });
        const options = { ...WINDOW, codec };
        const original = await open(t, undefined, [account, shop], options);
        await original.call(account.add, "ada");
        // Only the original has the list in its cache.
        await original.call(account.read, "ada");
        await original.send(account.pay, "ada");
        await waiting.promise;
        const backup = await backUp(original);
        backedUp.resolve();
        await settled(original, 5);
        await settled(await open(t, backup, [account, shop], options), 5);
        assert.deepEqual(await ledger(), [2, 5, 7]);
      });

    for (const [isCommitLost, failsAgain, expected] of [
      [false, true, [-5, 5]],
      [false, false, "paused"],
      [true, true, [-5, -5, 5, 5]],
      [true, false, [-5, 5, 5]],
    ])
      it(`balances a lost undo of a ${isCommitLost ? "lost" : "recorded"} commit, if the handler then ${failsAgain ? "fails" : "succeeds"}`, async (t) => {
        const { pay, book, ledger } = await openBank(t, server);
        const [waiting, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
        let fails = true;
        const pause = (ctx) => ctx.run("wait", () => (waiting.resolve(), backedUp.promise));
        const shop = service("shop", {
          async pay(ctx) {
            if (isCommitLost) await pause(ctx);
            await pay(ctx, 5, { undo: (tx) => book(tx, -5) });
            if (!isCommitLost) await pause(ctx);
            await ctx.run("ship", () => (fails ? Promise.reject(new TerminalError("no stock")) : undefined));
          },
        });
        const original = await open(t, undefined, [shop], WINDOW);
        const { invocationId } = await original.send(shop.pay);
        await waiting.promise;
        const backup = await backUp(original);
        backedUp.resolve();
        await settled(original, 1);
        fails = failsAgain;
        const restored = await open(t, backup, [shop], WINDOW);
        await until(() => /completed|paused/.test(statusOf(restored, invocationId)));
        assert.deepEqual(statusOf(restored, invocationId) === "paused" ? "paused" : await ledger(), expected);
      });

    for (const failsAgain of [true, false])
      it(`finds the undo of a commit that the restore of an older backup has reused, if the handler then ${failsAgain ? "fails" : "succeeds"}`, async (t) => {
        const { pay, pause, book, ledger, lose } = await openBank(t, server);
        const [waiting, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
        let [fails, newerBackup] = [false, undefined];
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            await pay(ctx, 5, { undo: (tx) => book(tx, -5) });
            await ctx.run("wait again", () => (waiting.resolve(), backedUp.promise));
            await ctx.run("ship", () => (fails ? Promise.reject(new TerminalError("no stock")) : undefined));
          },
        });
        const { id, restore } = await lose([shop], shop.pay, {}, async (original) => {
          await waiting.promise;
          newerBackup = await backUp(original);
          backedUp.resolve();
        });
        await settled(await restore(), 1);
        fails = true;
        await settled(await restore(), 1);
        fails = failsAgain;
        const restored = await open(t, newerBackup, [shop], WINDOW);
        await until(() => /completed|paused/.test(statusOf(restored, id)));
        assert.deepEqual([await ledger(), statusOf(restored, id) === "paused"], [[-5, 5], !failsAgain]);
      });

    it("starts every outbox row again, and books it once, also through an event", async (t) => {
      const { url, run, pay, ledger } = await openBank(t, server);
      const [paid, keys] = [event("paid"), new Set()];
      const charge = async (ctx, cents) => {
        await ctx.run("charge", ({ idempotencyKey }) => void keys.add(idempotencyKey));
        await pay(ctx, cents);
      };
      const account = object("account", { book: charge });
      const shop = service("shop", {
        async pay(ctx, cents) {
          await ctx.call(account.book, "ada", cents);
          ctx.emit(paid, 10 * cents);
        },
        reward: handler({ on: paid }, charge),
      });
      const options = { ...WINDOW, outbox: { url, interval: "5ms" } };
      const insert = (name, cents) =>
        run(`INSERT INTO holdfast_outbox (handler, input) VALUES ('${name}', '${cents}')`);
      const original = await open(t, undefined, [shop, account], options);
      await until(
        async () => (await run("SELECT id FROM holdfast_outbox_history").catch(() => [])).length > 0,
      );
      const backup = await backUp(original);
      for (const cents of [1, 1]) await insert("shop/pay", cents);
      await insert("event:paid", 7);
      await settled(original, 7);
      await until(async () => (await run("SELECT id FROM holdfast_outbox")).length === 0);
      await original.close();
      // The original has started the last row, but has neither copied nor deleted it.
      await run(
        `INSERT INTO holdfast_outbox (id, handler, input, claim) ${kind.dialect === "postgres" ? "OVERRIDING SYSTEM VALUE " : ""}` +
          "SELECT row_id, handler, '7', claim FROM holdfast_outbox_history WHERE handler = 'event:paid'",
      );
      await run("DELETE FROM holdfast_outbox_history WHERE handler = 'event:paid'");
      await settled(await open(t, backup, [shop, account], options), 7);
      assert.deepEqual([await ledger(), keys.size], [[1, 1, 7, 10, 10], 5]);
    });

    it("lists the lost commits that no transaction has reached, with the guide's query", async (t) => {
      const { pay, run } = await openBank(t, server);
      const order = workflow("order", (ctx, cents) => pay(ctx, cents));
      const original = await open(t, undefined, [order], WINDOW);
      await original.call(order, "in the backup", 1);
      const backupMs = await nextMillisecond();
      const backup = await backUp(original);
      for (const key of ["sent again", "forgotten"]) await original.call(order, key, 2);
      const activationMs = await nextMillisecond();
      const restored = await open(t, backup, [order], WINDOW);
      for (const key of ["sent again", "new"]) await restored.call(order, key, 2);
      const query = documentedStatement("guides/transactions", "SELECT")
        .replace("BACKUP_MS", backupMs)
        .replace("ACTIVATION_MS", activationMs);
      const text =
        kind.dialect === "postgres"
          ? query
          : query.replaceAll(/convert_from\((\w+), 'UTF8'\)/g, "CAST($1 AS char)");
      assert.deepEqual(
        (await run(text)).map(({ step, evidence }) => [step, evidence]),
        [["order/run/book", 'input for key "forgotten": 2']],
      );
    });

    it("deletes expired rows, but not while a restore may need them", async (t) => {
      const { pay, run } = await openBank(t, server);
      const shop = service("shop", { pay: (ctx) => pay(ctx, 1) });
      const expired = async () => (await run("SELECT id FROM holdfast_history WHERE expires_ms = 1")).length;
      const payOften = (engine) => Promise.all(Array.from({ length: 101 }, () => engine.call(shop.pay)));
      const original = await open(t, undefined, [shop], WINDOW);
      await original.call(shop.pay);
      await run("UPDATE holdfast_history SET expires_ms = 1");
      const restored = await open(t, await backUp(original), [shop], WINDOW);
      for (const _ of ["starts a sweep", "follows it"]) await payOften(restored);
      assert.equal(await expired(), 1);
      await payOften(original);
      await until(async () => (await expired()) === 0);
    });

    it("creates no table without the setting", async (t) => {
      const { pay, run } = await openBank(t, server);
      const shop = service("shop", { pay: (ctx) => pay(ctx, 1) });
      await (await open(t, undefined, [shop])).call(shop.pay);
      await assert.rejects(async () => await run("SELECT id FROM holdfast_history"), /holdfast_history/);
    });
  });
}
