/** Contract tests for the restore window: handlers without options, an engine that is restored, and a database that is not. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, before, describe, it } from "node:test";

import { openCommitQuestion } from "@holdfast/engine";
import { decodeValue, encodeValue } from "@holdfast/protocol";
import {
  aesGcmCodec,
  event,
  handler,
  object,
  service,
  TerminalError,
  transaction,
  workflow,
} from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { documentedStatement } from "./testing/documented-schema.ts";
import { backUp, directoryOf, open } from "./testing/restored-engine.ts";
import { openShop } from "./testing/shop-database.ts";

const WINDOW = { settings: { restoreWindowMs: 8 * 86_400_000 } };

const rowsOf = ({ engine }) => [...engine.tables.invocations.all()].map(([, row]) => row);
const settled = (engine, count) =>
  until(() => {
    assert.deepEqual(
      rowsOf(engine).flatMap((row) => openCommitQuestion(row) ?? []),
      [],
    );
    return rowsOf(engine).filter(({ status }) => status === "completed").length === count;
  });

/** Resolves with the first open question, and the ID of its invocation. */
function nextQuestion(engine) {
  return until(() => {
    const row = rowsOf(engine).find((each) => openCommitQuestion(each) !== undefined);
    return row && { id: row.id, ...openCommitQuestion(row) };
  });
}

/** Resolves with the first open question, or with undefined once `count` invocations have completed. */
async function questionOrEnd(engine, count) {
  const question = () => rowsOf(engine).map(openCommitQuestion).find(Boolean);
  const completed = () => rowsOf(engine).filter(({ status }) => status === "completed").length;
  await until(() => question() !== undefined || completed() === count);
  return question();
}

/** Returns a time that is later than every commit so far, and that no later commit precedes. */
async function nextMillisecond() {
  const time = Date.now() + 1;
  // An attempt can underestimate the time, so wait for longer.
  await until(() => Date.now() > time + 1);
  return time;
}

/** Its bytes differ each time, also for inputs. */
const NONCE_CODEC = {
  isRandomized: true,
  encode: (value) => encodeValue([randomBytes(8).toString("hex"), value]),
  decode: (bytes) => (bytes.length === 0 ? undefined : decodeValue(bytes)[1]),
};
const AES_CODEC = aesGcmCodec({ keys: { one: randomBytes(32) }, current: "one", acceptPlain: ["input"] });

export function restoreWindowContract(kind) {
  describe(`a restore window with ${kind.name}`, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    /** `pay` books an amount, and returns the number of the commit. `pause` waits until the backup has been made. */
    async function openBank(t) {
      const shop = await openShop(t, server);
      const backedUp = Promise.withResolvers();
      let commits = 0;
      const pay = (ctx, cents, options) =>
        transaction(ctx, shop.db, "book", (tx) => shop.book(tx, cents).then(() => ++commits), options);
      const pause = (ctx) => ctx.run("wait", () => backedUp.promise);
      /** Starts an invocation, makes a backup, and lets the invocation end on the original. */
      const lose = async (services, target, options = {}, afterBackup = async (_original) => {}) => {
        const original = await open(t, undefined, services, { ...WINDOW, ...options });
        const { invocationId: id } = await original.send(target);
        const backup = await backUp(original);
        backedUp.resolve();
        await afterBackup(original);
        const result = await original
          .handle(id)
          .attach()
          .catch(({ message }) => message);
        await original.close();
        return { id, result, restore: () => open(t, backup, services, { ...WINDOW, ...options }) };
      };
      return { ...shop, pay, pause, lose };
    }

    for (const codec of [undefined, AES_CODEC])
      it(`repeats no commit or step key of a caller and its callees, ${codec ? "with" : "without"} encryption`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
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
      const { pay, pause, lose, ledger } = await openBank(t);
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
      const { pay, ledger } = await openBank(t);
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

    for (const inCallee of [false, true])
      it(`asks if a step lists other invoices, with the transaction in ${inCallee ? "a callee" : "the handler"}`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        let unpaid = [1, 2];
        const bank = service("bank", { book: (ctx, cents) => pay(ctx, cents) });
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            const results = [];
            for (const cents of await ctx.run("list", () => unpaid))
              results.push(await (inCallee ? ctx.call(bank.book, cents) : pay(ctx, cents)));
            return results;
          },
        });
        const { id, restore } = await lose([shop, bank], shop.pay);
        unpaid = [3, 2, 4, 5];
        const restored = await restore();
        const answer = async (choose) => {
          const question = await nextQuestion(restored);
          await restored.handle(question.id).act("resolve-commit", { answer: choose(question) });
          return question;
        };
        const first = await answer(() => "new");
        assert.match(first.evidence, inCallee ? /^input: 3$/ : /run "list": \[3,2,4,5\]/);
        assert.match(
          first.lost.map(({ evidence }) => evidence).join(),
          inCallee ? /input: 1/ : /run "list": \[1,2\]/,
        );
        await answer(({ lost }) => lost.find(({ result }) => result === "2").id);
        assert.equal((await answer(() => "all-new")).lost.length, 1);
        assert.deepEqual(await restored.handle(id).attach(), [3, 2, 4, 5]);
        assert.deepEqual(await ledger(), [1, 2, 3, 4, 5]);
      });

    for (const kind of ["workflow key", "idempotency key", "event ID"])
      it(`asks if a handler chooses another ${kind}, but not if it keeps one`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        let keys = ["kept", "a", "b"];
        const book = async (ctx, { cents, signalTo }) =>
          ctx.sendSignal(signalTo, `paid ${cents}`, await pay(ctx, cents));
        const due = event("due");
        const bank = service("bank", { book, onDue: handler({ on: due }, book) });
        const order = workflow("order", book);
        const start = {
          "workflow key": (ctx, key, input) => ctx.send(order, key, input),
          "idempotency key": (ctx, id, input) => ctx.send(bank.book, input, { id }),
          "event ID": (ctx, id, input) => ctx.emit(due, input, { id }),
        }[kind];
        let results;
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            const commits = [];
            for (const [index, key] of (await ctx.run("keys", () => keys)).entries()) {
              await start(ctx, key, { cents: index + 1, signalTo: ctx.invocationId });
              commits.push(await ctx.signal(`paid ${index + 1}`));
            }
            results = commits;
          },
        });
        const { id, restore } = await lose([shop, bank, order], shop.pay, { codec: AES_CODEC });
        keys = ["kept", "c", "d", "e", "f"];
        const restored = await restore();
        const second = await nextQuestion(restored);
        assert.equal(second.lost.length, 2);
        await restored.handle(second.id).act("resolve-commit", { answer: second.lost[0].id });
        const third = await nextQuestion(restored);
        assert.deepEqual(third.lost, second.lost.slice(1));
        await restored.handle(third.id).act("resolve-commit", { answer: "all-new" });
        await restored.handle(id).attach();
        assert.deepEqual(
          [results, await ledger()],
          [
            [1, 2, 4, 5, 6],
            [1, 2, 3, 3, 4, 5],
          ],
        );
      });

    for (const inCallee of [false, true])
      it(`asks if other work finds state that a lost commit has used, in ${inCallee ? "a callee" : "the handler"}`, async (t) => {
        const { pay, ledger } = await openBank(t);
        const bank = service("bank", { book: (ctx, cents) => pay(ctx, cents) });
        const wallet = object("wallet", {
          credit: async (ctx, cents) => ctx.state.set("owed", cents),
          deposit: (ctx, cents) => pay(ctx, cents),
          async payOut(ctx) {
            const owed = await ctx.state.get("owed");
            await (inCallee ? ctx.call(bank.book, owed) : pay(ctx, owed));
            ctx.state.set("owed", 0);
          },
        });
        const original = await open(t, undefined, [wallet, bank], WINDOW);
        await original.call(wallet.credit, "ada", 100);
        await original.call(wallet.credit, "bob", 7);
        const backup = await backUp(original);
        await original.call(wallet.deposit, "ada", 1);
        await original.call(wallet.payOut, "ada");
        await original.close();
        const restored = await open(t, backup, [wallet, bank], WINDOW);
        await restored.call(wallet.deposit, "ada", 2);
        await restored.call(wallet.payOut, "bob");
        const paid = restored.call(wallet.payOut, "ada");
        const { id, lost } = await nextQuestion(restored);
        assert.deepEqual(
          lost.map(({ result }) => result),
          ["2"],
        );
        await restored.handle(id).act("resolve-commit", { answer: lost[0].id });
        await paid;
        assert.deepEqual(await ledger(), [1, 2, 7, 100]);
      });

    for (const isKeyLost of [false, true])
      it(`asks if a payment moves ${isKeyLost ? "out of" : "into"} a workflow that the handler starts`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        let needsReview = isKeyLost;
        const review = workflow("review", (ctx, cents) => pay(ctx, cents));
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            await ((await ctx.run("assess", () => needsReview)) ? ctx.call(review, "a", 5) : pay(ctx, 5));
          },
        });
        const { restore } = await lose([shop, review], shop.pay);
        needsReview = !needsReview;
        const question = await questionOrEnd(await restore(), needsReview ? 2 : 1);
        assert.deepEqual([await ledger(), question?.lost.length], [[5], 1]);
      });

    it("lists the commits of other work that has used the state, also if the origin has lost one", async (t) => {
      const { pay, ledger } = await openBank(t);
      const wallet = object("wallet", {
        async charge(ctx, cents) {
          const total = (await ctx.state.get("total")) ?? 0;
          await pay(ctx, cents);
          ctx.state.set("total", total + cents);
        },
      });
      const original = await open(t, undefined, [wallet], WINDOW);
      const backup = await backUp(original);
      await original.call(wallet.charge, "ada", 100);
      await original.call(wallet.charge, "ada", 1, { idempotencyKey: "fee" });
      await original.close();
      const restored = await open(t, backup, [wallet], WINDOW);
      await restored.send(wallet.charge, "ada", 1, { idempotencyKey: "fee" });
      const { lost } = await nextQuestion(restored);
      assert.deepEqual(
        lost.map(({ result }) => result),
        ["2", "1"],
      );
      assert.deepEqual(await ledger(), [1, 100]);
    });

    it("accepts a lost commit that does not fit in the question", async (t) => {
      const { pay, pause, lose, ledger, run } = await openBank(t);
      let amounts = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11];
      const shop = service("shop", {
        async pay(ctx) {
          await pause(ctx);
          for (const cents of await ctx.run("list", () => amounts)) await pay(ctx, cents);
        },
      });
      const { id, restore } = await lose([shop], shop.pay);
      amounts = [11];
      const restored = await restore();
      const { lost, hasMore } = await nextQuestion(restored);
      const rows = await run("SELECT id FROM holdfast_history");
      const unlisted = rows.filter((row) => !lost.some((commit) => commit.id === row.id));
      assert.deepEqual([hasMore, unlisted.length], [true, 1]);
      await restored.handle(id).act("resolve-commit", { answer: unlisted[0].id });
      await restored.handle(id).attach();
      assert.equal((await ledger()).length, 11);
    });

    it("asks if equal calls follow other results, and again after a plain resume", async (t) => {
      const { pay, pause, lose, ledger } = await openBank(t);
      let invoice = "a";
      const bank = service("bank", { fee: (ctx) => pay(ctx, 10) });
      const shop = service("shop", {
        async pay(ctx) {
          await pause(ctx);
          await ctx.run("next", () => invoice);
          await ctx.call(bank.fee);
        },
      });
      const { id, restore } = await lose([shop, bank], shop.pay);
      invoice = "b";
      const restored = await restore();
      const first = await nextQuestion(restored);
      await assert.rejects(
        restored.handle(first.id).act("resolve-commit", { answer: "yes" }),
        /must be one of/,
      );
      await assert.rejects(restored.handle(id).act("resolve-commit", { answer: "new" }), {
        code: "no-commit-question",
      });
      await restored.handle(first.id).act("resume");
      assert.equal((await nextQuestion(restored)).attempt, first.attempt + 1);
      assert.deepEqual(await ledger(), [10]);
      await restored.handle(first.id).act("resolve-commit", { answer: "new" });
      await restored.handle(id).attach();
      assert.deepEqual(await ledger(), [10, 10]);
      assert.ok(rowsOf(restored).every(({ extras }) => extras?.commitAnswers === undefined));
    });

    for (const reader of ["handler", "failure handler"])
      for (const differs of ["data", "stack"])
        it(`${differs === "data" ? "asks" : "reuses the commit"} if a ${reader} reads a failure with another ${differs}`, async (t) => {
          const { pay, pause, lose, ledger } = await openBank(t);
          let run = 1;
          const decline = () => {
            const cause = Object.assign(new Error("no funds"), { stack: `at run ${run}` });
            const data = { owed: differs === "data" ? run : 1 };
            throw Object.assign(new TerminalError("declined", { data, cause }), { stack: `at run ${run}` });
          };
          const debts = service("debts", { book: (ctx, { failure }) => pay(ctx, failure.data.owed) });
          const shop = service("shop", {
            pay: handler({ onFailure: debts.book }, async (ctx) => {
              await pause(ctx);
              const charge = ctx.run("charge", decline);
              await (reader === "handler" ? charge.catch(({ data }) => pay(ctx, data.owed)) : charge);
            }),
          });
          const count = reader === "handler" ? 1 : 2;
          const { restore } = await lose([shop, debts], shop.pay, {}, (original) => settled(original, count));
          run = 2;
          const question = await questionOrEnd(await restore(), count);
          assert.match(question?.evidence ?? "none", differs === "data" ? /"owed":2/ : /^none$/);
          assert.deepEqual(await ledger(), [1]);
        });

    it("does not ask about the commits in a long journal", async (t) => {
      const { pay, ledger } = await openBank(t);
      const [waiting, backedUp] = [Promise.withResolvers(), Promise.withResolvers()];
      let isRestored = false;
      const shop = service("shop", {
        async pay(ctx) {
          for (let round = 0; round < 21; round++)
            await Promise.all(Array.from({ length: 50 }, () => pay(ctx, 1)));
          await ctx.run("wait", () => (waiting.resolve(), backedUp.promise.then(() => isRestored)));
          for (const cents of isRestored ? [2, 3, 4] : [2]) await pay(ctx, cents);
        },
      });
      const original = await open(t, undefined, [shop], WINDOW);
      const { invocationId } = await original.send(shop.pay);
      await waiting.promise;
      const backup = await backUp(original);
      backedUp.resolve();
      await settled(original, 1);
      isRestored = true;
      const restored = await open(t, backup, [shop], WINDOW);
      const { lost } = await questionOrEnd(restored, 1);
      assert.equal(lost.length, 1);
      await restored.handle(invocationId).act("resolve-commit", { answer: lost[0].id });
      assert.equal(await questionOrEnd(restored, 1), undefined);
      assert.deepEqual((await ledger()).slice(1_049), [1, 2, 3, 4]);
    });

    it("does not exchange concurrent commits if a shorter window leaves another transaction to its key", async (t) => {
      const { db, book, pay, ledger } = await openBank(t);
      const backedUp = Promise.withResolvers();
      let isRestored = false;
      const shop = service("shop", {
        async pay(ctx) {
          await ctx.run("wait", () => backedUp.promise);
          const second = (tx) => (isRestored ? book(tx, 3) : Promise.reject(new TerminalError("lost")));
          await Promise.allSettled([
            pay(ctx, 1, { deduplicate: { key: "fee", retention: "5d" } }),
            pay(ctx, 2),
            transaction(ctx, db, "book", (tx) => second(tx).then(() => 0)),
          ]);
        },
      });
      const original = await open(t, undefined, [shop], WINDOW);
      const { invocationId } = await original.send(shop.pay);
      const backup = await backUp(original);
      backedUp.resolve();
      await settled(original, 1);
      isRestored = true;
      const restored = await open(t, backup, [shop], { settings: { restoreWindowMs: 4 * 86_400_000 } });
      // The history row of the transaction with the key remains unaccounted for.
      while ((await questionOrEnd(restored, 1)) !== undefined)
        await restored.handle(invocationId).act("resolve-commit", { answer: "all-new" });
      assert.deepEqual(await ledger(), [1, 2, 3]);
    });

    for (const isAnswered of [false, true])
      it(`asks again if the backup has ${isAnswered ? "an answer" : "a question"} that overlooks later commits`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        let listing = "first";
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            await ctx.run("list", () => listing);
            await pay(ctx, listing === "first" ? 1 : 2);
          },
        });
        const { id, restore } = await lose([shop], shop.pay);
        const answerNew = async (engine) => {
          await nextQuestion(engine);
          await engine.handle(id).act("resolve-commit", { answer: "new" });
        };
        listing = "second";
        const second = await restore();
        await nextQuestion(second);
        await second.pauseCalls("handler:shop/*", { because: "a backup" });
        if (isAnswered) await answerNew(second);
        const backup = await backUp(second);
        await second.close();
        listing = "third";
        const third = await restore();
        await answerNew(third);
        await third.handle(id).attach();
        const restored = await open(t, backup, [shop], WINDOW);
        if (!isAnswered) await answerNew(restored);
        await restored.resumeCalls("handler:shop/*");
        await until(() => /completed|paused/.test(statusOf(restored, id)));
        assert.deepEqual(await ledger(), [1, 2]);
        assert.equal((await nextQuestion(restored)).lost.length, 2);
      });

    for (const method of ["uuid", "awakeable"])
      it(`asks if the value of ctx.${method}() has changed`, async (t) => {
        const { pay, ledger } = await openBank(t);
        const order = workflow("order", (ctx) => (ctx[method](), pay(ctx, 1)));
        const original = await open(t, undefined, [order], WINDOW);
        const backup = await backUp(original);
        await original.call(order, "a");
        const restored = await open(t, backup, [order], WINDOW);
        await restored.send(order, "a");
        assert.equal((await nextQuestion(restored)).lost.length, 1);
        assert.deepEqual(await ledger(), [1]);
      });

    for (const isErased of [false, true])
      it(`${isErased ? "asks about an erased commit" : "keeps the keys of later steps"} if the backup has only the ticket`, async (t) => {
        const { db, run, book, ledger } = await openBank(t);
        const [began, backedUp, keys] = [Promise.withResolvers(), Promise.withResolvers(), new Set()];
        const shop = service("shop", {
          async pay(ctx) {
            await transaction(
              ctx,
              db,
              "book",
              (tx) => (began.resolve(), backedUp.promise.then(() => book(tx, 1))),
            );
            await ctx.run("charge", ({ idempotencyKey }) => void keys.add(idempotencyKey));
          },
        });
        const original = await open(t, undefined, [shop], WINDOW);
        const { invocationId } = await original.send(shop.pay);
        await began.promise;
        const backup = await backUp(original);
        backedUp.resolve();
        await original.handle(invocationId).attach();
        if (isErased) await run("UPDATE holdfast_history SET evidence = NULL, result = NULL");
        const restored = await open(t, backup, [shop], WINDOW);
        if (isErased) {
          assert.equal((await nextQuestion(restored)).lost[0].result, "(erased)");
          await restored.handle(invocationId).act("complete-step", { value: null });
        }
        await restored.handle(invocationId).attach();
        assert.deepEqual([await ledger(), keys.size], [[1], 1]);
      });

    it("does not mistake a new event without an ID for a lost one", async (t) => {
      const { pay, ledger } = await openBank(t);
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

    for (const [lostId, newId] of [
      ["a", "a"],
      ["a", "b"],
      [undefined, undefined],
    ])
      it(`${lostId === "a" && newId === "a" ? "recognizes" : "asks about"} an equal batch with the event ID ${newId} instead of ${lostId}`, async (t) => {
        const { pay, ledger } = await openBank(t);
        const paid = event("paid");
        const batch = { size: 1, within: "1s" };
        const shop = service("shop", {
          reward: handler({ on: paid, batch }, (ctx, [cents]) => pay(ctx, cents)),
        });
        const original = await open(t, undefined, [shop], WINDOW);
        const backup = await backUp(original);
        await original.emit(paid, 1, { id: lostId });
        await settled(original, 1);
        const restored = await open(t, backup, [shop], WINDOW);
        await restored.emit(paid, 1, { id: newId });
        await (newId === "a" ? settled(restored, 1) : nextQuestion(restored));
        assert.deepEqual(await ledger(), [1]);
      });

    for (const differs of ["header", "position"])
      it(`does not give a call the commit of one that differs only in its ${differs}`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        let isRestored = false;
        const [waiting, firstEnded] = [new Map(), Promise.withResolvers()];
        const bank = service("bank", {
          async book(ctx) {
            // The original commits the second call. After the restore, the first call runs first.
            await ctx.run("admit", async () => {
              const index = waiting.get(ctx.invocationId) ?? waiting.size;
              waiting.set(ctx.invocationId, index);
              if (!isRestored && index === 0) throw new TerminalError("lost");
              if (isRestored && index === 1) await firstEnded.promise;
            });
            return await pay(ctx, Number(ctx.headers.get("cents")));
          },
        });
        const shop = service("shop", {
          async pay(ctx) {
            await pause(ctx);
            const amounts = differs === "header" ? ["1", "2"] : ["2", "2"];
            const calls = amounts.map((cents) => ctx.call(bank.book, undefined, { headers: { cents } }));
            await Promise.allSettled(calls);
          },
        });
        const { restore } = await lose([shop, bank], shop.pay);
        isRestored = true;
        assert.equal((await nextQuestion(await restore())).lost.length, 1);
        firstEnded.resolve();
        assert.deepEqual(await ledger(), [2]);
      });

    for (const codec of [undefined, AES_CODEC])
      it(`recognizes commits after list reads and events, ${codec ? "with" : "without"} encryption`, async (t) => {
        const { pay, ledger } = await openBank(t);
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

    it("accepts an answer if the codec repeats no bytes, and asks before the step times out", async (t) => {
      const { pay, pause, lose, ledger } = await openBank(t);
      const options = {};
      const shop = service("shop", { pay: (ctx) => pause(ctx).then(() => pay(ctx, 1, options)) });
      const { id, restore } = await lose([shop], shop.pay, { codec: NONCE_CODEC });
      options.timeout = "1900ms";
      const restored = await restore();
      const { lost } = await nextQuestion(restored);
      await restored.handle(id).act("resolve-commit", { answer: lost[0].id });
      assert.deepEqual(
        [lost[0].result, (await restored.handle(id).attach())[1]],
        ["(hidden by the codec)", 1],
      );
      assert.deepEqual(await ledger(), [1]);
    });

    for (const restoreWindowMs of [0, 1])
      it(`follows an answer after the ${restoreWindowMs === 0 ? "setting was removed" : "window has ended"}`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t);
        const shop = service("shop", {
          pay: (ctx) =>
            pause(ctx)
              .then(() => ctx.run("read", () => crypto.randomUUID()))
              .then(() => pay(ctx, 1)),
        });
        const { id, result, restore } = await lose([shop], shop.pay);
        const restored = await restore();
        const { lost } = await nextQuestion(restored);
        await restored.close();
        const later = await open(t, undefined, [shop], {
          dir: directoryOf(restored),
          settings: { restoreWindowMs },
        });
        await later.handle(id).act("resolve-commit", { answer: lost[0].id });
        assert.deepEqual([await later.handle(id).attach(), await ledger()], [result, [1]]);
        await later.close();
      });

    for (const [isCommitLost, failsAgain, expected] of [
      [false, true, [-5, 5]],
      [false, false, "paused"],
      [true, true, [-5, -5, 5, 5]],
      [true, false, [-5, 5, 5]],
    ])
      it(`balances a lost undo of a ${isCommitLost ? "lost" : "recorded"} commit, if the handler then ${failsAgain ? "fails" : "succeeds"}`, async (t) => {
        const { pay, book, ledger } = await openBank(t);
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
        const { pay, pause, book, ledger, lose } = await openBank(t);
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
      const { url, run, pay, ledger } = await openBank(t);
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
      const { pay, run } = await openBank(t);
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

    it("asks instead of committing again after the FAQ's erasure", async (t) => {
      const { pay, run, ledger } = await openBank(t);
      const order = workflow("order", (ctx) => pay(ctx, 1));
      const requests = [
        ["ada", "x"],
        ["1", "for ada"],
        ["2", "for bob"],
      ];
      const original = await open(t, undefined, [order], WINDOW);
      const backup = await backUp(original);
      for (const request of requests) await original.call(order, ...request);
      await run(documentedStatement("guides/faq", "UPDATE"));
      const hasData = "coalesce(scope, object_key, evidence) IS NOT NULL OR result IS NOT NULL";
      assert.equal((await run(`SELECT id FROM holdfast_history WHERE ${hasData}`)).length, 1);
      const restored = await open(t, backup, [order], WINDOW);
      for (const request of requests) await restored.send(order, ...request);
      const count = (expected) => rowsOf(restored).filter(({ status }) => status === expected).length;
      await until(() => count("completed") === 1 && count("paused") === 2);
      assert.deepEqual(
        [(await nextQuestion(restored)).lost[0].result, await ledger()],
        ["(erased)", [1, 1, 1]],
      );
    });

    it("deletes expired rows, but not while a restore may need them", async (t) => {
      const { pay, run } = await openBank(t);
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
      const { pay, run } = await openBank(t);
      const shop = service("shop", { pay: (ctx) => pay(ctx, 1) });
      await (await open(t, undefined, [shop])).call(shop.pay);
      await assert.rejects(async () => await run("SELECT id FROM holdfast_history"), /holdfast_history/);
    });
  });
}
