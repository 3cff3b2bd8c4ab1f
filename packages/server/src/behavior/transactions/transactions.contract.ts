/** Contract tests for the guarantees of `transaction`, on every kind of database. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { createServer } from "node:http";
import { after, before, describe, it } from "node:test";

import { aesGcmCodec, fetchHandler, service, TerminalError, toNodeHandler, transaction } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { versionMarkerUsage } from "../../admin/operations/versions/version-markers.ts";
import { restart } from "../../hosts/embedded/testing/bank.ts";
import { statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { loadConfig } from "../../hosts/standalone/config.ts";
import { startServer } from "../../hosts/standalone/server.ts";
import { intercepted, openShop } from "./testing/shop-database.ts";

const ignore = () => {};
const AT_ONCE = { initial: "1ms", max: "1ms" };

/** Calls `then` with the result, whether it is synchronous or a promise. */
const behind = (answer, then) => (answer instanceof Promise ? answer.then(then) : then(answer));

export function transactionContract(kind) {
  describe(`transactions in ${kind.name}`, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    const open = (t) => openShop(t, server);

    it("commits, keeps the types of the result, and deletes its row", async (t) => {
      const { db, book, ledger, cleaned, outcome } = await open(t);
      const value = { at: new Date(0), big: 2n ** 70n, text: "ü'\\?😀" };
      const results = await outcome((ctx) =>
        Promise.all(
          [1, 2, 3].map((n) => transaction(ctx, db, `book ${n}`, (tx) => book(tx, n).then(() => value))),
        ),
      );
      assert.deepEqual(results, [value, value, value]);
      assert.deepEqual(await ledger(), [1, 2, 3]);
      await cleaned();
    });

    it("rolls back if the function throws or returns a value that can be neither stored nor omitted", async (t) => {
      const { db, book, ledger, cleaned, outcome } = await open(t);
      const reject = (tx) => book(tx, 1).then(() => Promise.reject(new TerminalError("no")));
      assert.equal(await outcome((ctx) => transaction(ctx, db, "book", reject)), "failed: no");
      await cleaned();
      const unstorable = (tx) => book(tx, 2).then(() => Symbol());
      assert.match(
        await outcome((ctx) => transaction(ctx, db, "book", unstorable)),
        /^paused: .*result of transaction "book"/,
      );
      assert.deepEqual(await ledger(), []);
    });

    it("commits if the handler ignores a result that cannot be stored", async (t) => {
      const { db, book, ledger, cleaned, outcome } = await open(t);
      const body = async (ctx) => {
        await transaction(ctx, db, "book", (tx) => book(tx, 2).then(() => new Response()));
        return "done";
      };
      assert.deepEqual([await outcome(body), await ledger()], ["done", [2]]);
      await cleaned();
    });

    it("records no outcome while the commit response is lost and the database is down, even after its last attempt", async (t) => {
      const { pool, book, ledger, cleaned, outcome } = await open(t);
      let rejections = 0;
      const db = intercepted(pool, (text, send) => {
        if (rejections > 0 && rejections-- > 0) throw new Error("away");
        if (text !== "COMMIT" || calls > 1 || hasLost) return send();
        return behind(send(), () => {
          [rejections, hasLost] = [6, true];
          throw new Error("connection lost");
        });
      });
      let [calls, hasLost] = [0, false];
      const work = (tx) => book(tx, 5).then(() => new Date(++calls));
      assert.deepEqual(
        await outcome((ctx) => transaction(ctx, db, "book", work, { retry: { attempts: 1 } })),
        new Date(1),
      );
      assert.deepEqual([await ledger(), rejections, hasLost], [[5], 0, true]);
      await cleaned();
    });

    if (kind.dialect !== "sqlite")
      it("names the likely cause of a lock timeout on its ticket, but of no other error", async (t) => {
        const { pool, book, outcome } = await open(t);
        const isMysql = kind.dialect === "mysql";
        const bookWith = (lockTicket) => {
          const db = intercepted(pool, (text, send, session) =>
            /^(UPDATE|INSERT .* ON CONFLICT) /.test(text) ? lockTicket(send, session) : send(),
          );
          return outcome((ctx) =>
            transaction(ctx, db, "book", (tx) => book(tx, 1), { retry: { attempts: 1 } }),
          );
        };
        const whileLocked = async (send, session) => {
          const holder = await (isMysql ? pool.db.getConnection() : pool.db.connect());
          try {
            await holder.query("BEGIN");
            await holder.query("SELECT id FROM holdfast_transactions FOR UPDATE");
            await session.query(isMysql ? "SET innodb_lock_wait_timeout = 1" : "SET LOCAL lock_timeout = 50");
            return await send();
          } finally {
            await holder.query("ROLLBACK");
            holder.release();
          }
        };
        assert.match(
          await bookWith(whileLocked),
          /cannot lock the ticket of transaction "book": .*lock (wait )?timeout.*session of a lost handler/i,
        );
        assert.match(await bookWith(() => Promise.reject(new Error("connection lost"))), /connection lost$/);
        assert.equal(
          await bookWith(() => Promise.reject(new TerminalError("no tenant"))),
          "failed: no tenant",
        );
      });

    it("a stale attempt changes nothing during the new attempt or after cleanup, and the stored result is encrypted", async (t) => {
      const { pool, book, ledger, cleaned, tickets } = await open(t);
      let calls = 0;
      const work = (tx) => book(tx, 7).then(() => `card ${++calls}`);
      const shop = service("shop", { pay: (ctx) => transaction(ctx, pool.db, "book", work) });
      const codec = aesGcmCodec({ keys: { k: randomBytes(32) }, current: "k", acceptPlain: ["input"] });
      const handle = fetchHandler([shop], { codec, log: () => {} });
      // Each attempt is one request here, so a copy of the request acts as an attempt that the server cannot abort.
      const attempts = [];
      let row;
      const listener = toNodeHandler(async (request) => {
        if (request.method !== "POST") return handle(request);
        const init = { method: "POST", headers: request.headers, body: await request.arrayBuffer() };
        const again = async () => {
          const response = await handle(new Request(request.url, init));
          return new Response(await response.arrayBuffer(), response);
        };
        if (attempts.push(again) !== 2) return again();
        const [, second] = await Promise.all([again(), again(), again()]);
        [row] = await tickets();
        return second;
      });
      const http = createServer((request, response) => void listener(request, response));
      await new Promise((resolve) => http.listen(0, "127.0.0.1", resolve));
      t.after(() => http.close().closeAllConnections());
      const config = loadConfig({
        arguments: { data: temporaryDirectory(t), "ingress.port": 0, "admin.port": 0 },
      });
      const holdfast = await startServer({ config, onLog: () => {} });
      try {
        const post = (url, body) =>
          fetch(url, { method: "POST", headers: { "content-type": "application/json" }, body });
        const url = `http://127.0.0.1:${http.address().port}`;
        assert.ok((await post(`${holdfast.adminUrl}/deployments`, JSON.stringify({ url }))).ok);
        const answer = await (await post(`${holdfast.ingressUrl}/shop/pay`)).bytes();
        assert.equal(codec.decode(answer, { kind: "output" }), "card 1");
      } finally {
        await holdfast.close();
      }
      assert.match(atob(row.result.slice(1)), /^(?!.*card 1)./);
      await cleaned();
      assert.match(await (await attempts[1]()).text(), /ticket of this transaction is used up/);
      assert.deepEqual([calls, await ledger()], [1, [7]]);
    });

    it("is undone once, and only if it was committed", async (t) => {
      const { pool, db, book, ledger, cleaned, start } = await open(t);
      const undo = (tx, cents) => book(tx, -cents);
      const [inside, goOn] = [Promise.withResolvers(), Promise.withResolvers()];
      const slow = (tx) => book(tx, 2).then(() => (inside.resolve(), goOn.promise));
      const first = await start(async (ctx) => {
        await transaction(ctx, db, "one", (tx) => book(tx, 1).then(() => 1), { undo });
        await transaction(ctx, db, "two", slow, { undo });
      });
      await inside.promise;
      await first.engine.handle(first.id).cancel();
      await first.engine.settle();
      goOn.resolve(2);
      assert.match(await first.ended(), /^failed: Cancelled/);
      assert.deepEqual(await ledger(), [-1, 1]);
      await cleaned();

      // The cancellation arrives after the commit, but before the result is recorded in the journal.
      const committed = Promise.withResolvers();
      const late = intercepted(pool, (text, send) => {
        if (text === "COMMIT") return behind(send(), () => (committed.resolve(), failOnce()));
        if (isAway) throw new Error("away");
        return send();
      });
      let [isAway, hasFailed] = [false, false];
      const failOnce = () => {
        if (hasFailed) return { 0: [], rows: [] };
        isAway = hasFailed = true;
        throw new Error("connection lost");
      };
      const second = await start((ctx) =>
        transaction(ctx, late, "three", (tx) => book(tx, 3).then(() => 3), {
          undo,
          retry: { initial: "1h" },
        }),
      );
      await committed.promise;
      await second.engine.handle(second.id).cancel();
      isAway = false;
      assert.match(await second.ended(), /^failed: Cancelled/);
      assert.deepEqual(await ledger(), [-3, -1, 1, 3]);
      await cleaned();
    });

    it("a restart from the failed step repeats rejected and undone transactions, and commits nothing twice", async (t) => {
      const { db, book, ledger, start } = await open(t);
      let stage = 0;
      const { engine, id, ended } = await start(async (ctx) => {
        await transaction(ctx, db, "kept", (tx) => book(tx, 1));
        await transaction(ctx, db, "undone", (tx) => book(tx, 2), {
          undo: (tx) => (stage === 0 ? book(tx, -2) : undefined),
        });
        await transaction(ctx, db, "refused", (tx) =>
          stage === 0 ? Promise.reject(new TerminalError("no")) : book(tx, 3),
        );
      });
      assert.equal(await ended(), "failed: no");
      stage = 1;
      assert.equal(await ended(await restart(engine, id)), undefined);
      assert.deepEqual(await ledger(), [-2, 1, 2, 2, 3]);

      const judging = await start(async (ctx) => {
        await transaction(ctx, db, "last", (tx) => book(tx, 4));
        if (stage === 1) throw new TerminalError("a bug");
      });
      assert.equal(await judging.ended(), "failed: a bug");
      stage = 2;
      assert.equal(await judging.ended(await restart(judging.engine, judging.id)), undefined);
      assert.deepEqual(await ledger(), [-2, 1, 2, 2, 3, 4]);

      const loop = await start(async (ctx) => {
        const first = await ctx
          .run("first", () => stage > 2 || Promise.reject(new TerminalError("no")))
          .catch(() => false);
        await transaction(ctx, db, "second", (tx) => book(tx, 5));
        if (!first) throw new TerminalError("one has failed");
      });
      await loop.ended();
      stage = 3;
      const again = await restart(loop.engine, loop.id, { action: "restart", fromCommand: "all-failed" });
      assert.equal(await loop.ended(again), undefined);
      assert.deepEqual(await ledger(), [-2, 1, 2, 2, 3, 4, 5]);
    });

    it("concurrent transactions replay correctly, and each is undone with its own result", async (t) => {
      const { db, book, ledger, cleaned, start } = await open(t);
      const undo = (tx, cents) => book(tx, -cents);
      const { ended } = await start(
        async (ctx) => {
          const pay = (n) => transaction(ctx, db, "book", (tx) => book(tx, n).then(() => n), { undo });
          const twice = async (n) => [await pay(n), ctx.since("more") ? await pay(10 * n) : 0];
          throw new TerminalError(String(await Promise.all([1, 2, 3].map(twice))));
        },
        { replay: "always" },
      );
      assert.equal(await ended(), "failed: 1,10,2,20,3,30");
      assert.deepEqual(await ledger(), [-30, -20, -10, -3, -2, -1, 1, 2, 3, 10, 20, 30]);
      await cleaned();
    });

    it("a replay check sends no statement", async (t) => {
      const { pool, cleaned, start } = await open(t);
      const sent = [];
      const db = intercepted(pool, (text, send) => (sent.push(text), send()));
      const { engine, id } = await start(async (ctx) => {
        await transaction(ctx, db, "book", () => {});
        if (ctx.since("wait")) await ctx.sleep("1d");
      });
      await until(() => statusOf(engine, id) === "suspended");
      await cleaned();
      sent.length = 0;
      assert.deepEqual(
        (await versionMarkerUsage(engine.engine)).map(({ name }) => name),
        ["wait"],
      );
      assert.deepEqual(sent, []);
    });

    it("with readOnly, the database rejects writes", async (t) => {
      const { db, run, book, ledger, outcome } = await open(t);
      const options = { readOnly: true, retry: { attempts: 1 } };
      assert.deepEqual(
        await outcome((ctx) => transaction(ctx, db, "read", (tx) => run("SELECT 1 AS n", tx), options)),
        [{ n: 1 }],
      );
      assert.match(
        await outcome((ctx) => transaction(ctx, db, "write", (tx) => book(tx, 1), options)),
        /^failed: .*read.?only/i,
      );
      await outcome((ctx) => transaction(ctx, db, "write", (tx) => book(tx, 2)));
      assert.deepEqual(await ledger(), [2]);
    });

    it("pauses if its function ends the transaction, or if it is misused", async (t) => {
      const { db, dialect, run, book, ledger, outcome } = await open(t);
      for (const text of ["ROLLBACK", "/* app */ -- now\n commit", "BEGIN"]) {
        const swallows = (tx) => book(tx, 1).then(() => run(text, tx).then(ignore, ignore));
        assert.match(
          await outcome((ctx) => transaction(ctx, db, "t", swallows)),
          /^paused: .*was rolled back/,
        );
      }
      assert.deepEqual(await ledger(), []);
      // These forms of COMMIT and ROLLBACK are detected only after the statement has been executed.
      const hides = (text) => (tx) =>
        book(tx, 1).then(() => run(dialect === "mysql" ? `/*! ${text} */` : `; ${text}`, tx));
      assert.match(
        await outcome((ctx) => transaction(ctx, db, "t", (tx) => hides("ROLLBACK")(tx).then(ignore))),
        /^paused: .*ended transaction "t" early/,
      );
      assert.match(
        await outcome((ctx) =>
          transaction(ctx, db, "t", (tx) => hides("COMMIT")(tx).then(() => book(tx, 2))),
        ),
        /^paused: .*committed without its result/,
      );
      assert.match(
        await outcome((ctx) =>
          transaction(ctx, db, "t", (tx) => hides("ROLLBACK")(tx).then(() => book(tx, 2))),
        ),
        /^paused: .*ended transaction "t" early/,
      );
      assert.deepEqual(await ledger(), [1]);
      const nothing = () => {};
      for (const [handler, words] of [
        [async (ctx) => void transaction(ctx, db, "t", nothing), /never been awaited/],
        [(ctx) => transaction(ctx, {}, "t", nothing), /requires a pg or mysql2/],
        [(ctx) => transaction(db, ctx, "t", nothing), /requires a handler's ctx/],
        [(ctx) => transaction(ctx, db, nothing), /a name and a function/],
        [
          (ctx) => transaction(ctx, db, "t", nothing, { isolationLevel: "; DROP" }),
          /isolationLevel must be one of/,
        ],
        [(ctx) => transaction(ctx, db, "t", () => ctx.sleep("1s")), /inside a ctx\.run step/],
      ])
        assert.match(await outcome(handler), words);
    });

    it("deletes open tickets that are a month old, but never committed ones", async (t) => {
      const { db, run, tickets, cleaned, outcome } = await open(t);
      const handler = (ctx) => transaction(ctx, db, "t", () => {});
      await outcome(handler);
      await cleaned();
      const [old, young, committed] = [1, 2, 3].map(() => crypto.randomUUID());
      await run(
        `INSERT INTO holdfast_transactions VALUES ('${old}', 0, NULL), ('${young}', ${Date.now()}, NULL), ('${committed}', 0, '=')`,
      );
      t.mock.method(crypto, "randomUUID", () => `00${old.slice(2, -4)}${young.slice(-4)}`);
      await outcome(handler);
      await until(async () => (await tickets()).length === 2);
      assert.deepEqual(
        new Set((await run("SELECT id FROM holdfast_transactions")).map(({ id }) => id)),
        new Set([young, committed]),
      );
    });

    if (kind.name === "SQLite") return;

    for (const isCommitted of [true, false])
      it(`a timeout in the last COMMIT is ${isCommitted ? "no failure if it arrived" : "a failure if it did not arrive"}`, async (t) => {
        const { pool, book, ledger, cleaned, start } = await open(t);
        const [hangs, over] = [Promise.withResolvers(), Promise.withResolvers()];
        const db = intercepted(pool, async (text, send) => {
          if (text !== "COMMIT") return send();
          if (isCommitted) await send();
          hangs.resolve();
          return over.promise;
        });
        let calls = 0;
        const work = (tx) => book(tx, 5).then(() => ++calls);
        const options = { timeout: "1h", retry: { attempts: 1 } };
        const { engine, ended } = await start((ctx) => transaction(ctx, db, "book", work, options));
        await hangs.promise;
        await engine.advance("1h");
        over.reject(new Error("connection closed"));
        const failure = 'failed: step "book" failed once; its last attempt exceeded the timeout';
        assert.deepEqual(
          [await ended(), await ledger(), calls],
          isCommitted ? [1, [5], 1] : [failure, [], 1],
        );
        await cleaned();
      });

    it("an invocation completes after its row is deleted, but waits at most a second for the deletion", async (t) => {
      const { pool, start } = await open(t);
      const sent = Promise.withResolvers();
      const db = intercepted(pool, (text, send) =>
        text.startsWith("DELETE") ? (sent.resolve(), new Promise(() => {})) : send(),
      );
      const { engine, id, ended } = await start((ctx) => transaction(ctx, db, "book", () => 1));
      await sent.promise;
      await engine.settle();
      assert.equal(statusOf(engine, id), "running");
      assert.equal(await ended(), 1);
    });

    it("a long transaction does not delay the deletion of other rows", async (t) => {
      const { db, book, tickets, start } = await open(t);
      const [inside, goOn] = [Promise.withResolvers(), Promise.withResolvers()];
      const slow = await start((ctx) => transaction(ctx, db, "slow", () => (inside.resolve(), goOn.promise)));
      await inside.promise;
      try {
        const { ended } = await start((ctx) =>
          Promise.all(
            Array.from({ length: 40 }, (_, n) => transaction(ctx, db, "book", (tx) => book(tx, n))),
          ),
        );
        await ended();
        await until(async () => (await tickets()).length === 1);
      } finally {
        goOn.resolve();
      }
      await slow.ended();
    });

    for (const isolationLevel of ["read committed", "serializable"])
      it(`retries a deadlock victim under its retry policy, at ${isolationLevel}`, async (t) => {
        const { db, run, ledger, outcome, dialect } = await open(t);
        await run("CREATE TABLE accounts (id int PRIMARY KEY, n int)");
        await run("INSERT INTO accounts VALUES (0, 0), (1, 0)");
        const locked = [Promise.withResolvers(), Promise.withResolvers()];
        let calls = 0;
        const move = (from) => async (tx) => {
          calls += 1;
          await run(`UPDATE accounts SET n = n + 1 WHERE id = ${from}`, tx);
          locked[from].resolve();
          await locked[1 - from].promise;
          await run(`UPDATE accounts SET n = n + 1 WHERE id = ${1 - from}`, tx);
          return dialect === "postgres"
            ? (await run("SHOW transaction_isolation", tx))[0].transaction_isolation
            : isolationLevel;
        };
        const options = { isolationLevel, retry: AT_ONCE };
        const levels = await outcome((ctx) =>
          Promise.all([0, 1].map((from) => transaction(ctx, db, `move ${from}`, move(from), options))),
        );
        assert.deepEqual(levels, [isolationLevel, isolationLevel]);
        assert.ok(calls >= 3);
        assert.deepEqual([await run("SELECT n FROM accounts"), await ledger()], [[{ n: 2 }, { n: 2 }], []]);
      });

    it("unrelated serializable transactions do not make each other fail", async (t) => {
      const { db, run, book, ledger, outcome, dialect } = await open(t);
      await outcome((ctx) => transaction(ctx, db, "first", () => {}));
      if (dialect === "postgres") {
        // With a row and statistics, the planner knows that the table is small.
        await run("INSERT INTO holdfast_transactions VALUES ('other', 0, '=')");
        await run("ANALYZE holdfast_transactions");
      }
      let inside = 0;
      const work = async (tx) => {
        await book(tx, ++inside);
        await until(() => inside >= 4);
      };
      const options = { isolationLevel: "serializable", retry: { attempts: 1 } };
      await outcome((ctx) =>
        Promise.all([1, 2, 3, 4].map((n) => transaction(ctx, db, `t${n}`, work, options))),
      );
      assert.deepEqual(await ledger(), [1, 2, 3, 4]);
    });

    it("recovers from a database crash in the middle of the transaction", async (t) => {
      const { db, book, ledger, outcome } = await open(t);
      let calls = 0;
      const work = async (tx) => {
        await book(tx, ++calls);
        if (calls === 1) await server.kill().then(server.restart);
      };
      await outcome((ctx) => transaction(ctx, db, "book", work));
      assert.deepEqual(await ledger(), [calls]);
      assert.ok(calls > 1);
    });
  });
}
