/**
 * Contract tests for every driver and query builder: the lifetime of a transaction's handle, its commit, and tenant
 * settings.
 */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { TerminalError, transaction } from "@holdfast/sdk";

import { openShop } from "./testing/shop-database.ts";
import { openPool } from "./testing/user-pool.ts";

const ONCE = { retry: { attempts: 1 } };
const FAILS = "INSERT INTO missing VALUES (1)";
const ignore = () => {};

/** `connect(url, connections)` opens a pool or a query builder, as `openPool` does. */
export function handleContract(kind, connect = openPool, library = "its driver") {
  describe(`a transaction in ${kind.name} with ${library}`, { skip: kind.skip }, () => {
    const hasReadOnly = !(library === "Prisma" && kind.dialect === "mysql");
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());

    /** With one connection, a leaked statement is sent before any later one, and session settings are visible. */
    async function open(t, connections = 1) {
      const shop = await openShop(t, server, (url) => connect(url, connections));
      const result = (work, options = ONCE) =>
        shop.outcome((ctx) => transaction(ctx, shop.db, "work", work, options));
      return { ...shop, result };
    }

    it("commits nothing from other branches when one branch of Promise.all fails", async (t) => {
      const { book, ledger, result } = await open(t);
      let branches;
      const branch = async (tx, n) => {
        for (let count = 0; count < 5; count++) await book(tx, n);
      };
      const work = async (tx) => {
        const soldOut = book(tx, 0).then(() => Promise.reject(new TerminalError("sold out")));
        branches = [soldOut, branch(tx, 1), branch(tx, 2)];
        await Promise.all(branches);
      };
      assert.equal(await result(work), "failed: sold out");
      await Promise.allSettled(branches);
      assert.deepEqual(await ledger(), []);
    });

    it("rejects statements after a commit and after a rollback", async (t) => {
      const { book, ledger, result } = await open(t);
      const handles = [];
      await result((tx) => (handles.push(tx), book(tx, 1)));
      await result((tx) => (handles.push(tx), Promise.reject(new TerminalError("no"))));
      await result((tx) => void handles.push(tx), { readOnly: hasReadOnly });
      assert.equal(handles.length, 3);
      for (const tx of handles) await assert.rejects(book(tx, 2), isClosed);
      assert.deepEqual(await ledger(), [1]);
    });

    it("rejects statements after a timeout", async (t) => {
      const { db, book, ledger, start } = await open(t);
      const [inside, resume, late] = [1, 2, 3].map(() => Promise.withResolvers());
      const work = async (tx) => {
        await book(tx, 1);
        inside.resolve();
        await resume.promise;
        late.resolve(await book(tx, 2).catch((error) => error));
      };
      const { engine, ended } = await start((ctx) =>
        transaction(ctx, db, "work", work, { ...ONCE, timeout: "1h" }),
      );
      await inside.promise;
      await engine.advance("1h");
      resume.resolve();
      assert.ok(isClosed(await late.promise));
      assert.match(await ended(), /^failed: .*timeout/);
      assert.deepEqual(await ledger(), []);
    });

    it("includes unawaited statements and their continuations in the commit", async (t) => {
      const { book, ledger, result } = await open(t);
      const work = (tx) => {
        for (const n of [1, 2]) void book(tx, n).then(() => book(tx, 10 * n));
        return "saved";
      };
      assert.equal(await result(work), "saved");
      assert.deepEqual(await ledger(), [1, 2, 10, 20]);
    });

    if (kind.name !== "SQLite")
      it("fails if a statement fails after the function has returned", async (t) => {
        const { run, book, ledger, result } = await open(t);
        const work = async (tx) => {
          await book(tx, 1);
          book(tx, 2)
            .then(() => run(FAILS, tx))
            .catch(ignore);
          return "saved";
        };
        assert.match(await result(work), /^failed: [^]*missing/);
        assert.deepEqual(await ledger(), []);
      });

    it("continues after a handled failure only if the database does", async (t) => {
      const { run, book, ledger, result, dialect } = await open(t);
      const work = async (tx) => {
        await book(tx, 1);
        await run(FAILS, tx).catch(ignore);
        return "saved";
      };
      if (dialect === "postgres") assert.match(await result(work), /^failed: [^]*missing[^]*savepoint/);
      else assert.equal(await result(work), "saved");
      assert.deepEqual(await ledger(), dialect === "postgres" ? [] : [1]);
    });

    if (kind.name !== "SQLite")
      for (const isSwallowed of [false, true])
        it(`retries a deadlock victim from the start, ${isSwallowed ? "even if it ignores the error" : "with the statements queued after it"}`, async (t) => {
          const { db, run, book, ledger, outcome } = await open(t, 3);
          await run("CREATE TABLE accounts (id int PRIMARY KEY, n int)");
          await run("INSERT INTO accounts VALUES (0, 0), (1, 0)");
          const locked = [Promise.withResolvers(), Promise.withResolvers()];
          let calls = 0;
          const move = (from) => async (tx) => {
            calls += 1;
            await run(`UPDATE accounts SET n = n + 1 WHERE id = ${from}`, tx);
            locked[from].resolve();
            await locked[1 - from].promise;
            const statements = [
              run(`UPDATE accounts SET n = n + 1 WHERE id = ${1 - from}`, tx),
              book(tx, from),
            ];
            await (isSwallowed ? Promise.allSettled(statements) : Promise.all(statements));
          };
          await outcome((ctx) => Promise.all([0, 1].map((n) => transaction(ctx, db, `move ${n}`, move(n)))));
          assert.ok(calls >= 3);
          assert.deepEqual(await run("SELECT n FROM accounts"), [{ n: 2 }, { n: 2 }]);
          assert.deepEqual(await ledger(), [0, 1]);
        });

    if (kind.dialect === "mysql" && library !== "Prisma")
      it("retries from the start if a stream loses a deadlock while another statement is waiting", async (t) => {
        const { db, url, run, book, ledger, start, stream } = await open(t, 2);
        await run("CREATE TABLE accounts (id int PRIMARY KEY, n int)");
        await run("CREATE TABLE weight (n int)");
        await run("INSERT INTO accounts VALUES (0, 0), (1, 0)");
        const other = await openPool(url, 1);
        t.after(other.end);
        // The transaction that has changed more rows wins a deadlock.
        for (const text of [
          "BEGIN",
          `INSERT INTO weight VALUES ${Array(200).fill("(1)")}`,
          "UPDATE accounts SET n = 1 WHERE id = 1",
        ])
          await other.run(text);
        const sent = Promise.withResolvers();
        let calls = 0;
        const work = async (tx) => {
          calls += 1;
          await run("UPDATE accounts SET n = 2 WHERE id = 0", tx);
          const reading = Array.fromAsync(stream(tx, "accounts"));
          await Promise.all([reading, setImmediate().then(() => (sent.resolve(), book(tx, 1)))]);
        };
        const { ended } = await start((ctx) => transaction(ctx, db, "work", work));
        await sent.promise;
        await other.run("UPDATE accounts SET n = 1 WHERE id = 0");
        await other.run("COMMIT");
        assert.deepEqual([await ended(), calls, await ledger()], [undefined, 2, [1]]);
      });

    if (kind.dialect !== "mysql")
      it("fails permanently if a deferred constraint rejects the commit", async (t) => {
        const { db, run, outcome } = await open(t);
        await run("CREATE TABLE parents (id int PRIMARY KEY)");
        await run("CREATE TABLE children (parent int REFERENCES parents DEFERRABLE INITIALLY DEFERRED)");
        let calls = 0;
        const work = async (tx) => void (await run(`INSERT INTO children VALUES (${++calls})`, tx));
        const failure = await outcome((ctx) =>
          transaction(ctx, db, "work", work).catch(({ code, message }) => `${code}: ${message}`),
        );
        assert.match(failure, /^commit-rejected: .*foreign key/i);
        assert.deepEqual([calls, await run("SELECT * FROM children")], [1, []]);
      });

    if (kind.name === "PostgreSQL") postgresTenants(open);
    if (kind.dialect === "mysql" && connect === openPool) mysqlTenants(open);
  });
}

/** Returns true for a `transaction-closed` error. Some libraries wrap it in another error. */
export function isClosed(error) {
  return (error?.cause ?? error)?.code === "transaction-closed";
}

function postgresTenants(open) {
  const SESSION = "SELECT current_user::text AS role, current_setting('search_path') AS path";
  it("does not apply the settings of an earlier session to a later one", async (t) => {
    const { run, result } = await open(t);
    await run("SET search_path = public, tenant");
    await result(() => {});
    await run("RESET search_path");
    const session = await run(SESSION);
    await result(async (tx) => void (await run("SET LOCAL search_path = other", tx)));
    assert.deepEqual(await run(SESSION), session);
  });

  it("fails permanently if a deferred trigger raises a custom error code", async (t) => {
    const { run, book, result } = await open(t);
    await run(
      "CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE ''unbalanced'' USING ERRCODE = ''45000''; END'",
    );
    await run(
      "CREATE CONSTRAINT TRIGGER veto AFTER INSERT ON ledger INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION veto()",
    );
    assert.match(
      await result((tx) => book(tx, 1), {}),
      /^failed: the database rejected the commit.*unbalanced/,
    );
  });

  for (const set of ["SET LOCAL ROLE", "SET ROLE", "SET LOCAL SESSION AUTHORIZATION"])
    it(`commits and undoes after ${set}, and leaves the session unchanged`, async (t) => {
      const { db, run, outcome, cleaned } = await open(t);
      const tenant = `"o'neil ${crypto.randomUUID()}"`;
      for (const text of [
        `CREATE ROLE ${tenant}`,
        `CREATE SCHEMA AUTHORIZATION ${tenant} CREATE TABLE orders (n int) CREATE TABLE audit (who text)`,
        // A deferred trigger runs during COMMIT, and still needs the tenant's role and search path.
        "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO audit VALUES (current_user); RETURN NULL; END'",
        `CREATE CONSTRAINT TRIGGER note AFTER INSERT ON ${tenant}.orders INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION note()`,
      ])
        await run(text);
      const session = await run(SESSION);
      const asTenant = (text) => async (tx) => {
        await run(`${set} ${tenant}`, tx);
        await run(`SET ${set.includes("LOCAL") ? "LOCAL" : ""} search_path = ${tenant}`, tx);
        await run(text, tx);
      };
      const failure = await outcome(async (ctx) => {
        const undo = asTenant("INSERT INTO orders VALUES (-1)");
        await transaction(ctx, db, "order", asTenant("INSERT INTO orders VALUES (1)"), { ...ONCE, undo });
        await transaction(ctx, db, "read", asTenant("SELECT n FROM orders"), { ...ONCE, readOnly: true });
        throw new TerminalError("undo it");
      });
      assert.equal(failure, "failed: undo it");
      assert.deepEqual(await run(SESSION), session);
      assert.deepEqual(await run(`SELECT n FROM ${tenant}.orders ORDER BY n`), [{ n: -1 }, { n: 1 }]);
      assert.deepEqual(await run(`SELECT DISTINCT who FROM ${tenant}.audit`), [{ who: tenant.slice(1, -1) }]);
      await cleaned();
    });
}

function mysqlTenants(open) {
  it("commits after USE, and leaves the session unchanged", async (t) => {
    const { run, result, cleaned } = await open(t);
    const session = await run("SELECT DATABASE() AS name");
    const work = (error) => async (tx) => {
      await run("USE information_schema", tx);
      await run(`INSERT INTO ${session[0].name}.ledger VALUES (1)`, tx);
      if (error) throw error;
      return "saved";
    };
    for (const error of [undefined, new TerminalError("no")]) {
      assert.equal(await result(work(error)), error ? "failed: no" : "saved");
      assert.deepEqual(await run("SELECT DATABASE() AS name"), session);
    }
    assert.deepEqual(await run("SELECT cents FROM ledger"), [{ cents: 1 }]);
    await cleaned();
  });
}
