/** Contract tests for transactions and outbox rows when the engine is restored and the user's database is not. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { object, service, TerminalError, transaction } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { defaultCallLimits } from "../../ingress/ingress-settings.ts";
import { OutboxHistoryTable } from "../../ingress/outbox/history-table.ts";
import { createOutboxConnection, readOutboxAddress } from "../../ingress/outbox/outbox-connection.ts";
import { OutboxConsumer } from "../../ingress/outbox/outbox-consumer.ts";
import { OutboxTable } from "../../ingress/outbox/outbox-table.ts";
import { backUp, open } from "./testing/restored-engine.ts";
import { intercepted, openShop } from "./testing/shop-database.ts";

const deduplicate = { key: "order-7", retention: "8d" };
const mail = service("mail", { send: async () => {} });

/** Returns the ID of the outbox row of each invocation. */
function startedRows({ engine }) {
  return [...engine.tables.invocations.all()]
    .map(([, row]) => Number(row.source.id))
    .toSorted((a, b) => a - b);
}

export function restoredDatabaseContract(kind) {
  describe(`a restore with ${kind.name}`, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    it("repeats no commit, although callees get new IDs", async (t) => {
      const { db, book, ledger } = await openShop(t, server);
      const backedUp = Promise.withResolvers();
      let commits = 0;
      const bank = service("bank", {
        book: (ctx, cents) =>
          transaction(ctx, db, "book", (tx) => book(tx, cents).then(() => new Date(++commits)), {
            deduplicate: { key: `order-${cents}`, retention: "8d" },
          }),
      });
      const shop = service("shop", {
        async pay(ctx) {
          await ctx.run("wait", () => backedUp.promise);
          return await Promise.all([1, 2, 2].map((cents) => ctx.call(bank.book, cents)));
        },
      });
      const original = await open(t, undefined, [shop, bank]);
      const { invocationId } = await original.send(shop.pay);
      const backup = await backUp(original);
      backedUp.resolve();
      const result = await original.handle(invocationId).attach();
      const restored = await open(t, backup, [shop, bank]);
      assert.deepEqual(await restored.handle(invocationId).attach(), result);
      assert.deepEqual(await ledger(), [1, 2]);
    });

    it("repeats no undo, and commits an undone transaction again", async (t) => {
      const { db, book, ledger } = await openShop(t, server);
      const [booked, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
      const shop = service("shop", {
        async pay(ctx, fails) {
          await transaction(ctx, db, "book", (tx) => book(tx, 5), {
            deduplicate,
            undo: (tx) => book(tx, -5),
          });
          await ctx.run("wait", () => (booked.resolve(), backedUp.promise));
          if (fails) throw new TerminalError("out of stock");
        },
      });
      const original = await open(t, undefined, [shop]);
      const { invocationId } = await original.send(shop.pay, true);
      await booked.promise;
      const backup = await backUp(original);
      backedUp.resolve();
      await assert.rejects(original.handle(invocationId).attach(), /out of stock/);
      const restored = await open(t, backup, [shop]);
      await assert.rejects(restored.handle(invocationId).attach(), /out of stock/);
      assert.deepEqual(await ledger(), [-5, 5]);
      for (let count = 0; count < 2; count++) await restored.call(shop.pay, false);
      assert.deepEqual(await ledger(), [-5, 5, 5]);
    });

    it("pauses instead of succeeding if the commit was undone after the backup", async (t) => {
      const { db, run, book, ledger } = await openShop(t, server);
      const [booked, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
      let inStock = backedUp.promise;
      const shop = service("shop", {
        async pay(ctx) {
          const undo = (tx) => book(tx, -5);
          await transaction(ctx, db, "book", (tx) => book(tx, 5), { deduplicate, undo });
          if (await ctx.run("reserve", () => (booked.resolve(), inStock))) return "paid";
          throw new TerminalError("out of stock");
        },
      });
      const original = await open(t, undefined, [shop]);
      const { invocationId: id } = await original.send(shop.pay);
      await booked.promise;
      const backup = await backUp(original);
      inStock = true;
      const restore = async (status) => {
        const restored = await open(t, backup, [shop]);
        await until(() => /completed|paused/.test(statusOf(restored, id)));
        assert.equal(statusOf(restored, id), status);
        return restored.handle(id);
      };
      backedUp.resolve(false);
      await assert.rejects(original.handle(id).attach(), /out of stock/);
      const paused = await restore("paused");
      await paused.cancel();
      await assert.rejects(paused.attach(), /Cancelled/);
      assert.deepEqual(await ledger(), [-5, 5]);
      await run("DELETE FROM holdfast_commits");
      assert.equal(await (await restore("completed")).attach(), "paid");
      await original.call(shop.pay);
      assert.equal(await (await restore("completed")).attach(), "paid");
    });

    it("pauses a renamed transaction until it declares its former name", async (t) => {
      const { db, book, ledger, outcome } = await openShop(t, server);
      const pay = (name, renamedFrom?) =>
        outcome((ctx) =>
          transaction(ctx, db, name, (tx) => book(tx, 5).then(() => name), {
            deduplicate: { ...deduplicate, renamedFrom },
          }),
        );
      await pay("payer's debit");
      assert.match(await pay("charge"), /^paused: .*renamedFrom: "shop\/pay\/payer's debit"/);
      assert.match(await pay("charge", "shop/other/payer's debit"), /^paused: /);
      assert.equal(await pay("charge", "shop/pay/payer's debit"), "payer's debit");
      assert.deepEqual(await ledger(), [5]);
    });

    it("shares a commit between the current and former names of a handler", async (t) => {
      const { db, book, ledger } = await openShop(t, server);
      const pay = (ctx, cents) =>
        transaction(ctx, db, "debit", (tx) => book(tx, cents).then(() => cents), {
          deduplicate: { ...deduplicate, renamedFrom: "shop/pay/debit" },
        });
      const store = service("store", { renamedFrom: "shop" }, { pay });
      const engine = await open(t, undefined, [store]);
      await engine.call(store.pay, 5);
      const { invocationId: id } = await engine.send(service("shop", { pay }).pay, 6);
      assert.equal(await until(() => /completed|paused/.exec(statusOf(engine, id))?.[0]), "completed");
      assert.deepEqual([await engine.handle(id).attach(), await ledger()], [5, [5]]);
    });

    it("pauses the second of two transactions that share a key, instead of skipping it", async (t) => {
      const { db, book, ledger, outcome } = await openShop(t, server);
      const transfer = (key) =>
        outcome(async (ctx) => {
          await transaction(ctx, db, "debit", (tx) => book(tx, 1), { deduplicate });
          await transaction(ctx, db, "credit", (tx) => book(tx, 2), { deduplicate: { ...deduplicate, key } });
        });
      assert.match(await transfer(deduplicate.key), /^paused: .*its own key/);
      await transfer("credit");
      assert.deepEqual(await ledger(), [1, 2]);
    });

    it("separates keys, and ignores and deletes expired commits", async (t) => {
      const { db, pool, run, book, ledger, outcome } = await openShop(t, server);
      const pay = (name, cents, database = db, options = { deduplicate: { ...deduplicate, key: name } }) =>
        outcome((ctx) => transaction(ctx, database, name, (tx) => book(tx, cents), options));
      await pay("debit", 1);
      await pay("credit", 2);
      await pay("fee", 3);
      await pay("debit", 4);
      await run("UPDATE holdfast_commits SET expires_ms = 1");
      await pay("debit", 5);
      // The first transaction on a pool starts a sweep.
      await pay(
        "debit",
        6,
        intercepted(pool, (_, send) => send()),
      );
      await until(async () => (await run("SELECT id FROM holdfast_commits")).length === 1);
      for (const invalid of [{ retention: "8d" }, { key: "k" }, { key: "", retention: "8d" }])
        assert.match(await pay("debit", 7, db, { deduplicate: invalid }), /^paused: .*deduplicate/);
      assert.deepEqual(await ledger(), [1, 2, 3, 5]);
    });

    /** `around` receives each statement of the taker, and a function that sends it. */
    async function manualOutbox(t) {
      const { url, run } = await openShop(t, server);
      const address = readOutboxAddress(url, "jobs");
      const direct = await createOutboxConnection(address);
      t.after(() => direct.close());
      const take = async ({ engine }, around = (_, send) => send()) => {
        const connection = { query: (text) => around(text, () => direct.query(text)) };
        const history = { table: new OutboxHistoryTable(connection, address), retentionMs: 86_400_000 };
        const taker = new OutboxConsumer(
          engine,
          new OutboxTable(connection, address),
          defaultCallLimits,
          history,
        );
        await taker.recover();
        while (await taker.takeNew());
        return taker;
      };
      const insert = (ids) =>
        run(`INSERT INTO jobs (id, handler, delay) ${address.dialect === "postgres" ? "OVERRIDING SYSTEM VALUE" : ""}
          VALUES ${ids.map((id) => `(${id}, 'mail/send', '1h')`).join()}`);
      const original = await open(t, undefined, [mail]);
      await take(original);
      return { run, take, insert, original };
    }

    it("starts each outbox row once, wherever the backup falls in a round or in an earlier recovery", async (t) => {
      const { take, insert, original } = await manualOutbox(t);
      const backups = [];
      const withBackups = (engine, pattern) =>
        take(engine, async (text, send) => {
          if (pattern.test(text)) backups.push(await backUp(engine));
          return await send();
        });
      await insert([1]);
      await take(original);
      await insert([2, 3]);
      // One of these backups has the receipts, but not the claim that names their batch.
      const propose = original.engine.propose.bind(original.engine);
      const spy = t.mock.method(original.engine, "propose", async (body, documents) => {
        if (body.kind === "keep-documents") backups.push(await backUp(original));
        return await propose(body, documents);
      });
      await withBackups(original, /^UPDATE/);
      spy.mock.restore();
      await withBackups(await open(t, backups[0], [mail]), /created_ms/);
      assert.equal(backups.length, 5);
      for (const backup of [...backups, undefined]) {
        const engine = backup === undefined ? original : await open(t, backup, [mail]);
        await take(engine);
        await take(engine);
        assert.deepEqual(startedRows(engine), [1, 2, 3]);
      }
    });

    it("recovers several pages, and rows that were copied but not deleted, despite an interruption", async (t) => {
      const { run, take, insert, original } = await manualOutbox(t);
      const backup = await backUp(original);
      const ids = Array.from({ length: 520 }, (_, index) => index + 1);
      await insert(ids);
      let deletions = 0;
      const crash = (text, send) =>
        text.startsWith("DELETE") && ++deletions === 2 ? Promise.reject(new Error("crash")) : send();
      await assert.rejects(take(original, crash), /crash/);
      const restored = await open(t, backup, [mail]);
      const propose = restored.engine.propose.bind(restored.engine);
      const spy = t.mock.method(restored.engine, "propose", (body, documents) =>
        documents[0].text === undefined ? Promise.reject(new Error("crash")) : propose(body, documents),
      );
      await assert.rejects(take(restored), /crash/);
      spy.mock.restore();
      await take(restored);
      assert.deepEqual(startedRows(restored), ids);
      assert.equal((await run("SELECT id FROM jobs")).length, 0);
    });

    it("keeps a row that cannot be started beyond its retention, until it is fixed", async (t) => {
      const { run, take, insert, original } = await manualOutbox(t);
      const backup = await backUp(original);
      await insert([1, 2]);
      await (await take(original)).history.maintain();
      await run("UPDATE jobs_history SET handler = 'newer/send', started_ms = 1 WHERE row_id = 1");
      const restored = await open(t, backup, [mail]);
      const taker = await take(restored);
      await taker.history.maintain();
      assert.deepEqual(
        [startedRows(restored), taker.history.rejected.count, taker.checkedUntil],
        [[2], 1, 0],
      );
      await run("UPDATE jobs_history SET handler = 'mail/send' WHERE row_id = 1");
      while (await taker.history.maintain());
      assert.deepEqual([startedRows(restored), taker.history.rejected], [[1, 2], undefined]);
      assert.equal((await run("SELECT id FROM jobs_history WHERE handler <> ''")).length, 1);
    });

    for (const [event, statement] of [
      ["the oldest retained row", "UPDATE jobs_history SET started_ms = 1, input = '7'"],
      ["an empty history", "DELETE FROM jobs_history"],
    ])
      it(`reports a backup that is older than ${event}`, async (t) => {
        const { run, take, insert, original } = await manualOutbox(t);
        const tooOld = await backUp(original);
        await insert([1, 2]);
        await take(original);
        await run(statement);
        await (await take(original)).history.maintain();
        const inputs = (await run("SELECT input FROM jobs_history")).map(({ input }) => input);
        assert.deepEqual(inputs, [null]);
        const covered = await open(t, await backUp(original), [mail]);
        await insert([3]);
        for (const engine of [original, covered]) {
          assert.equal((await take(engine)).history.rejected, undefined);
          assert.deepEqual(startedRows(engine), [1, 2, 3]);
        }
        const restored = await open(t, tooOld, [mail]);
        await take(restored);
        const { history } = await take(restored);
        assert.match(history.rejected.reason, /the backup is older than the history/);
        await run(`DELETE FROM jobs_history WHERE id = ${history.rejected.firstId}`);
        await history.maintain();
        assert.deepEqual([startedRows(restored), history.rejected], [[3], undefined]);
      });

    it("recovers inputs in order, before newer rows, with the retention option", async (t) => {
      const { url, run } = await openShop(t, server);
      const inputs = [];
      const cart = object("cart", { add: (ctx, item) => ctx.run("add", () => void inputs.push(item)) });
      const options = { outbox: { url, interval: "5ms", retention: "8d" } };
      const original = await open(t, undefined, [cart], options);
      await until(
        async () => (await run("SELECT id FROM holdfast_outbox_history").catch(() => [])).length > 0,
      );
      const backup = await backUp(original);
      const insert = (item) =>
        run(
          `INSERT INTO holdfast_outbox (handler, object_key, input) VALUES ('cart/add', 'ada', '"${item}"')`,
        );
      for (const item of ["ü😀", "tea"]) await insert(item);
      await until(
        async () => inputs.length === 2 && (await run("SELECT id FROM holdfast_outbox")).length === 0,
      );
      await original.close();
      await insert("milk");
      await open(t, backup, [cart], options);
      await until(() => inputs.includes("milk"));
      assert.deepEqual(inputs.slice(2), ["ü😀", "tea", "milk"]);
    });
  });
}
