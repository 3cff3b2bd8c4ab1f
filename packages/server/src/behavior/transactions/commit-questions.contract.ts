/** Contract tests for the transactions that ask an operator after a restore. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { event, handler, object, service, TerminalError, transaction, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { documentedStatement } from "./testing/documented-schema.ts";
import {
  AES_CODEC,
  nextQuestion,
  NONCE_CODEC,
  openBank,
  questionOrEnd,
  rowsOf,
  settled,
  WINDOW,
} from "./testing/restored-bank.ts";
import { backUp, directoryOf, open } from "./testing/restored-engine.ts";

export function commitQuestionsContract(kind) {
  describe(`questions about lost commits with ${kind.name}`, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    for (const inCallee of [false, true])
      it(`asks if a step lists other invoices, with the transaction in ${inCallee ? "a callee" : "the handler"}`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t, server);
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
        const { pay, pause, lose, ledger } = await openBank(t, server);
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
        const { pay, ledger } = await openBank(t, server);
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

    async function openWallets(t, payer) {
      const bank = await openBank(t, server);
      const wallet = object("wallet", {
        credit: async (ctx, cents) => ctx.state.set("owed", cents),
        async take(ctx) {
          const owed = await ctx.state.get("owed");
          ctx.state.set("owed", 0);
          return owed;
        },
      });
      const books = service("books", {
        take: (ctx, name) => ctx.call(wallet.take, name),
        pay: (ctx, cents) => bank.pay(ctx, cents),
      });
      const shop = service("shop", {
        async payOut(ctx, names) {
          const amounts = await Promise.all(names.map((name) => ctx.call(books.take, name)));
          const total = amounts.reduce((sum, each) => sum + each);
          return await (payer === "a callee" ? ctx.call(books.pay, total) : bank.pay(ctx, total));
        },
      });
      const start = (directory) => open(t, directory, [wallet, books, shop], WINDOW);
      const original = await start(undefined);
      for (let cents = 1; cents <= 30; cents++) await original.call(wallet.credit, `w${cents}`, cents);
      const payOut = (engine, ...amounts) =>
        engine.send(
          shop.payOut,
          amounts.map((cents) => `w${cents}`),
        );
      const paid = async (...args) => await (await payOut(...args)).attach();
      return { ...bank, books, original, backup: await backUp(original), start, payOut, paid };
    }

    for (const payer of ["the handler", "a callee"])
      it(`asks if other work receives reverted state from a callee, and pays it in ${payer}`, async (t) => {
        const { original, backup, start, payOut, paid, ledger, run } = await openWallets(t, payer);
        await paid(original, 1, 2);
        await original.close();
        let restored = await start(backup);
        const later = await backUp(restored);
        await paid(restored, 4);
        const request = await payOut(restored, 2, 1);
        const { id, lost } = await nextQuestion(restored);
        assert.deepEqual(
          lost.map(({ result }) => result),
          ["1"],
        );
        await restored.handle(id).act("resolve-commit", { answer: lost[0].id });
        await request.attach();
        await paid(restored, 2, 5);
        const outdated = await run("SELECT id FROM holdfast_history WHERE state = 'link' AND timeline = 0");
        assert.equal(outdated.length, 1, "the link that the last request has read is deleted");
        await restored.close();
        // The reused commit has the links of the request that has taken it.
        restored = await start(later);
        await payOut(restored, 1);
        assert.deepEqual(
          (await nextQuestion(restored)).lost.map(({ result }) => result),
          ["1"],
        );
        assert.deepEqual(await ledger(), [3, 4, 5]);
      });

    const MANY = Array.from({ length: 12 }, (_, index) => index + 1);
    for (const [name, [lostAmounts, newAmounts]] of Object.entries({
      "the lost work": [MANY, [12]],
      "the new work": [[12], MANY],
      each: [MANY, [...MANY.map((cents) => cents + 15), 12]],
    }))
      it(`asks about reverted state if ${name} has too many links`, async (t) => {
        const { original, backup, start, payOut, paid, books, ledger } = await openWallets(t, "the handler");
        await paid(original, ...lostAmounts);
        await original.call(books.pay, 1_000);
        await original.close();
        const restored = await start(backup);
        await restored.call(books.pay, 2_000);
        const request = await payOut(restored, ...newAmounts);
        const { id, lost } = await nextQuestion(restored);
        assert.deepEqual([lost.map(({ result }) => result), (await ledger()).length], [["1"], 3]);
        await restored.handle(id).act("resolve-commit", { answer: "all-new" });
        await request.attach();
        await payOut(restored, 12);
        assert.deepEqual(
          (await nextQuestion(restored)).lost,
          lost,
          "the answer has not removed a link that it could not name",
        );
      });

    it("keeps the other links of a commit after the answer all-new", async (t) => {
      const { original, backup, start, payOut, paid } = await openWallets(t, "the handler");
      await paid(original, 1, 2);
      await paid(original, 1, 3);
      await original.close();
      const restored = await start(backup);
      const request = await payOut(restored, 1);
      await restored.handle((await nextQuestion(restored)).id).act("resolve-commit", { answer: "all-new" });
      await request.attach();
      await payOut(restored, 3);
      assert.deepEqual(
        (await nextQuestion(restored)).lost.map(({ result }) => result),
        ["2"],
      );
    });

    it("lists the commits of a rare link before those of a shared one", async (t) => {
      const { original, backup, start, payOut, paid } = await openWallets(t, "the handler");
      for (const cents of MANY) await paid(original, 30, cents);
      await original.close();
      const restored = await start(backup);
      await payOut(restored, 30, 12);
      const { lost, hasMore } = await nextQuestion(restored);
      assert.deepEqual([lost[0].result, hasMore], ["12", true]);
    });

    it("asks about a random key inside a workflow that another request starts again", async (t) => {
      const { pay, ledger } = await openBank(t, server);
      const payment = workflow("payment", (ctx, cents) => pay(ctx, cents));
      const order = workflow("order", (ctx, cents) => ctx.call(payment, ctx.uuid(), cents));
      const shop = service("shop", { buy: (ctx, cents) => ctx.call(order, `order ${cents}`, cents) });
      const original = await open(t, undefined, [shop, order, payment], WINDOW);
      const backup = await backUp(original);
      await original.call(shop.buy, 5);
      await original.close();
      const restored = await open(t, backup, [shop, order, payment], WINDOW);
      await restored.call(shop.buy, 6);
      await restored.send(shop.buy, 5);
      assert.deepEqual([(await nextQuestion(restored)).lost.length, await ledger()], [1, [5, 6]]);
    });

    for (const isKeyLost of [false, true])
      it(`asks if a payment moves ${isKeyLost ? "out of" : "into"} a workflow that the handler starts`, async (t) => {
        const { pay, pause, lose, ledger } = await openBank(t, server);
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
      const { pay, ledger } = await openBank(t, server);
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
      const { pay, pause, lose, ledger, run } = await openBank(t, server);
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
      const { pay, pause, lose, ledger } = await openBank(t, server);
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
          const { pay, pause, lose, ledger } = await openBank(t, server);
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
      const { pay, ledger } = await openBank(t, server);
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
      const { db, book, pay, ledger } = await openBank(t, server);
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
        const { pay, pause, lose, ledger } = await openBank(t, server);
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
        const { pay, ledger } = await openBank(t, server);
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
        const { db, run, book, ledger } = await openBank(t, server);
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

    for (const [lostId, newId] of [
      ["a", "a"],
      ["a", "b"],
      [undefined, undefined],
    ])
      it(`${lostId === "a" && newId === "a" ? "recognizes" : "asks about"} an equal batch with the event ID ${newId} instead of ${lostId}`, async (t) => {
        const { pay, ledger } = await openBank(t, server);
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
        const { pay, pause, lose, ledger } = await openBank(t, server);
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

    it("accepts an answer if the codec repeats no bytes, and asks before the step times out", async (t) => {
      const { pay, pause, lose, ledger } = await openBank(t, server);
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
        const { pay, pause, lose, ledger } = await openBank(t, server);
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

    it("asks instead of committing again after the FAQ's erasure", async (t) => {
      const { pay, run, ledger } = await openBank(t, server);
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
  });
}
