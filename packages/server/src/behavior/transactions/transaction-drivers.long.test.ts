/** Tests the transaction behavior that is specific to `pg` and `mysql2`. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";

import { TICKET_PREFIX } from "@holdfast/protocol";
import { service, TerminalError, transaction } from "@holdfast/sdk";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { intercepted, openShop } from "./testing/shop-database.ts";
import { MYSQL, MYSQL_KINDS, POSTGRES } from "./testing/user-databases.ts";
import { openPool } from "./testing/user-pool.ts";
import { isClosed } from "./transaction-handle.contract.ts";

const ONCE = { retry: { attempts: 1 } };
const INSERT = "INSERT INTO ledger VALUES (9)";
/** Only MariaDB accepts these. */
const PREPARED_USES = {
  "a prepared USE": async (tx, sql) => (await tx.prepare(sql)).execute([]),
  "PREPARE and EXECUTE": (tx, sql) => tx.query("PREPARE s FROM ?", [sql]).then(() => tx.query("EXECUTE s")),
};

for (const kind of [POSTGRES, ...MYSQL_KINDS])
  describe(kind.name, { skip: kind.skip }, () => {
    let server;
    before(async () => (server = await kind.start()));
    after(() => server.stop());
    const open = (t) => openShop(t, server, (url) => openPool(url, 1));

    it("fails if a statement failed and the function never awaited it", async (t) => {
      const { db, book, ledger, outcome } = await open(t);
      const work = async (tx) => {
        void tx.query("INSERT INTO missing VALUES (1)");
        await book(tx, 1);
      };
      assert.match(await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)), /^failed: .*missing/);
      assert.deepEqual(await ledger(), []);
    });

    it("fails if a statement is rejected between the function's return and the commit", async (t) => {
      const { pool, book, ledger, outcome } = await open(t);
      let handle;
      const db = intercepted(pool, async (text, send) => {
        if (text.includes("SET result = '=")) await book(handle, 2).catch(() => {});
        return send();
      });
      const work = (tx) => book((handle = tx), 1);
      assert.match(
        await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)),
        /^failed: .*was not sent/,
      );
      assert.deepEqual(await ledger(), []);
    });

    it("supports savepoints, and ignores a release of the connection", async (t) => {
      const { db, run, book, ledger, outcome } = await open(t);
      const work = async (tx) => {
        await run("SAVEPOINT note", tx);
        await book(tx, 1);
        await run("INSERT INTO missing VALUES (1)", tx).catch(() => run("ROLLBACK TO SAVEPOINT note", tx));
        tx.release();
        await book(tx, 2);
        return "saved";
      };
      assert.equal(await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)), "saved");
      assert.deepEqual(await ledger(), [2]);
    });

    it("guards statements with callbacks, prepared statements and cursors", async (t) => {
      const { db, ledger, outcome, dialect } = await open(t);
      let statements;
      const work = async (tx) => {
        if (dialect === "postgres") {
          const { Query } = (await import("pg")).default;
          statements = [
            () => promisify(tx.query)(INSERT),
            () => tx.query({ name: "insert", text: INSERT }),
            () => once(tx.query(new Query(INSERT)), "end"),
          ];
        } else {
          const prepared = await tx.prepare(INSERT);
          const { connection } = tx;
          statements = [
            () => promisify(connection.query)(INSERT),
            () => prepared.execute(),
            () => tx.execute(INSERT),
          ];
        }
        await Promise.all(statements.map((send) => send()));
      };
      assert.equal(await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)), undefined);
      for (const send of statements) await assert.rejects(send, isClosed);
      assert.deepEqual(await ledger(), [9, 9, 9]);
    });

    it("finds its committed ticket even if the session has switched to a schema with another ticket table", async (t) => {
      const { pool, run, outcome, dialect } = await open(t);
      const [{ home }] = await run(
        `SELECT ${dialect === "mysql" ? "DATABASE()" : "current_schema()"} AS home`,
      );
      if (dialect === "mysql") await server.administer(`GRANT ALL ON tenant.* TO ${home}@'127.0.0.1'`);
      await run("CREATE SCHEMA tenant");
      await run(
        "CREATE TABLE tenant.holdfast_transactions (id char(36) PRIMARY KEY, created_ms bigint, result text)",
      );
      let calls = 0;
      const db = intercepted(pool, async (text, send, connection) => {
        const response = await send();
        if (text !== "COMMIT" || calls > 1) return response;
        await run(dialect === "mysql" ? "USE tenant" : "SET search_path = tenant", connection);
        throw new Error("the response was lost");
      });
      const work = (tx) => run(`INSERT INTO ${home}.ledger VALUES (${++calls})`, tx).then(() => calls);
      assert.equal(await outcome((ctx) => transaction(ctx, db, "work", work)), 1);
      assert.deepEqual(await run(`SELECT cents FROM ${home}.ledger`), [{ cents: 1 }]);
    });

    it("resumes a transaction whose ticket was recorded without a schema", async (t) => {
      const { db, run, book, ledger, cleaned, outcome } = await open(t);
      await outcome((ctx) => transaction(ctx, db, "first", () => {}));
      const id = crypto.randomUUID();
      await run(`INSERT INTO holdfast_transactions VALUES ('${id}', 0, '=${btoa("42")}')`);
      const old = service("shop", {
        pay: async (ctx) => {
          await ctx.run(`${TICKET_PREFIX}work`, () => id);
          await ctx.run("work", () => Promise.reject(new Error("the process died after the commit")));
        },
      });
      const first = await createTestEngine({ services: [old], log: () => {} });
      const { invocationId } = await first.send(old.pay);
      await first.settle();
      const work = (tx) => book(tx, 1);
      await using engine = await first.restart([
        service("shop", { pay: (ctx) => transaction(ctx, db, "work", work) }),
      ]);
      await engine.advance("1s");
      assert.deepEqual([await engine.handle(invocationId).attach(), await ledger()], [42, []]);
      await cleaned();
    });

    if (kind === POSTGRES) {
      it("fails if PostgreSQL responds to COMMIT with ROLLBACK", async (t) => {
        const { pool, run, book, outcome } = await open(t);
        const db = intercepted(pool, async (text, send, connection) => {
          if (text === "COMMIT") await run("SELECT 1 / 0", connection).catch(() => {});
          return send();
        });
        const failure = await outcome((ctx) => transaction(ctx, db, "work", (tx) => book(tx, 1), ONCE));
        assert.match(failure, /^failed: .*COMMIT with ROLLBACK/);
      });

      it("closes a cursor that the function has left open", async (t) => {
        const { db, book, ledger, outcome } = await open(t);
        // A submittable that occupies the connection until it is closed, as pg-cursor does.
        const cursor = {
          submit: (connection) => void (cursor.close = () => connection.sync()),
          handleReadyForQuery() {},
        };
        const work = (tx) => book(tx, 1).then(() => void tx.query(cursor));
        assert.equal(await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)), undefined);
        assert.deepEqual(await ledger(), [1]);
      });

      it("fails with the function's error even if a COPY still blocks the connection", async (t) => {
        const { db, book, ledger, outcome } = await open(t);
        const started = Promise.withResolvers();
        const copy = {
          submit: (connection) => void connection.query("COPY ledger FROM STDIN"),
          handleCopyInResponse: started.resolve,
          handleError() {},
        };
        const work = async (tx) => {
          await book(tx, 1);
          tx.query(copy);
          await started.promise;
          throw new TerminalError("a bad line");
        };
        assert.equal(await outcome((ctx) => transaction(ctx, db, "work", work)), "failed: a bad line");
        assert.deepEqual(await ledger(), []);
      });

      it("lets an adapter roll back only after a statement that timed out in the client has finished", async (t) => {
        const { url, run, ledger, outcome } = await open(t);
        const client = new (await import("pg")).default.Client({ connectionString: url });
        await client.connect();
        t.after(() => client.end());
        await run("SELECT pg_advisory_lock(1)");
        let timeouts = 0;
        // These statements time out while the lock is held, and the third timeout releases it.
        const query = (text, isLimited) =>
          client.query({ text, query_timeout: isLimited && timeouts < 3 ? 20 : 0 }).catch(async (error) => {
            if (error.code === undefined && ++timeouts === 3) await run("SELECT pg_advisory_unlock(1)");
            throw error;
          });
        let isStuck = false;
        const adapter = {
          dialect: "postgres",
          query: async (text) => (await query(text, isStuck)).rows,
          transaction: (work) =>
            query("BEGIN")
              .then(() => work({}))
              .catch((error) => query("ROLLBACK", isStuck).then(() => Promise.reject(error))),
        };
        const work = () => (
          (isStuck = true),
          query("INSERT INTO ledger SELECT 1 FROM pg_advisory_xact_lock(1)", true)
        );
        assert.match(
          await outcome((ctx) => transaction(ctx, adapter, "work", work, ONCE)),
          /^failed: .*timeout/,
        );
        await client.query("COMMIT");
        assert.deepEqual(await ledger(), []);
      });

      it("lets a read-only function begin with SET TRANSACTION", async (t) => {
        const { db, run, outcome } = await open(t);
        const work = (tx) => run("SET TRANSACTION ISOLATION LEVEL SERIALIZABLE, DEFERRABLE", tx);
        assert.deepEqual(
          await outcome((ctx) => transaction(ctx, db, "work", work, { ...ONCE, readOnly: true })),
          [],
        );
      });
      return;
    }

    it("rejects the driver's methods that begin or end a transaction", async (t) => {
      const { db, book, ledger, outcome } = await open(t);
      for (const method of ["beginTransaction", "commit", "rollback"]) {
        const work = (tx) => book(tx, 1).then(() => tx[method]());
        assert.match(
          await outcome((ctx) => transaction(ctx, db, "work", work)),
          /^paused: .*use a savepoint/,
        );
      }
      assert.deepEqual(await ledger(), []);
    });

    it("sends a queued statement with the parameters that it was called with", async (t) => {
      const { db, ledger, outcome } = await open(t);
      const work = async (tx) => {
        const row = [0];
        const day = new Date(2030, 0, 1);
        const dayOfMonth = (n) => (day.setDate(n), tx.query("INSERT INTO ledger VALUES (DAY(?))", [day]));
        await Promise.all([11, 12, 13].map(dayOfMonth));
        await Promise.all(
          [1, 2, 3].map((n) => ((row[0] = n), tx.query("INSERT INTO ledger VALUES ?", [[row]]))),
        );
      };
      await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
      assert.deepEqual(await ledger(), [1, 2, 3, 11, 12, 13]);
    });

    it("does not reuse a prepared statement in another tenant's database", async (t) => {
      const { db, run, ledger, outcome } = await open(t);
      const [{ home }] = await run("SELECT DATABASE() AS home");
      await server.administer(`GRANT ALL ON neighbour.* TO ${home}@'127.0.0.1'`);
      await run("CREATE DATABASE neighbour");
      await run("CREATE TABLE neighbour.ledger (cents int)");
      const insert = (tx, n) =>
        tx.execute({ sql: "INSERT INTO ledger VALUES (:n)", namedPlaceholders: true }, { n });
      await insert(db, 1);
      const work = async (tx) => {
        // Only MariaDB can prepare USE.
        const use = kind === MYSQL ? tx.query : tx.execute;
        await Promise.all([use("/* tenant */ USE neighbour"), insert(tx, 2)]);
        await promisify(tx.connection.execute)("INSERT INTO ledger VALUES (?)", [2]);
      };
      await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
      await insert(db, 3);
      assert.deepEqual(
        [await ledger(), await run("SELECT cents FROM neighbour.ledger")],
        [
          [1, 3],
          [{ cents: 2 }, { cents: 2 }],
        ],
      );
    });

    for (const [index, [form, use]] of Object.entries({
      ...(kind === MYSQL ? {} : PREPARED_USES),
      "a raw parameter": (tx, sql) => tx.query("?", [{ toSqlString: () => sql }]),
      "a stream": (tx, sql) => once(tx.connection.query(sql), "end"),
      "USE after a line comment": (tx, sql) => tx.query(`-- the tenant's database\n  ${sql}`),
    }).entries())
      it(`follows ${form} into another tenant's database`, async (t) => {
        const { db, run, ledger, outcome } = await open(t);
        const [{ home }] = await run("SELECT DATABASE() AS home");
        const tenant = `tenant${index}`;
        await server.administer(`GRANT ALL ON ${tenant}.* TO ${home}@'127.0.0.1'`);
        await run(`CREATE DATABASE ${tenant}`);
        await run(`CREATE TABLE ${tenant}.ledger (cents int)`);
        await db.execute(INSERT);
        const work = async (tx) => {
          await use(tx, `USE ${tenant}`);
          await once(tx.connection.execute(INSERT), "end");
          await tx.execute({ sql: INSERT, text: "for PostgreSQL" });
        };
        await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
        assert.deepEqual([await ledger(), (await run(`SELECT 1 FROM ${tenant}.ledger`)).length], [[9], 2]);
      });

    if (kind === MYSQL)
      it("fails if its function prepares USE", async (t) => {
        const { db, outcome } = await open(t);
        for (const use of Object.values(PREPARED_USES)) {
          const work = (tx) => use(tx, "USE information_schema");
          assert.match(
            await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)),
            /^failed: .*not supported in the prepared statement protocol/,
          );
        }
      });

    it("sends no query of its own after the word USE in a value or an index hint", async (t) => {
      const { db, outcome } = await open(t);
      const work = async (tx) => {
        await tx.query("INSERT INTO ledger SELECT LENGTH('in use') FROM (SELECT 1) one");
        await tx.query("UPDATE ledger\nUSE INDEX () SET cents = 1");
        const [[first]] = await tx.execute("SELECT ROW_COUNT() AS count");
        await tx.query("UPDATE ledger SET cents = LENGTH('expired; use the new card')");
        const [[second]] = await tx.execute("SELECT ROW_COUNT() AS count");
        return [first.count, second.count];
      };
      assert.deepEqual(await outcome((ctx) => transaction(ctx, db, "work", work, ONCE)), [1, 1]);
    });

    it("closes the connection after LOCK TABLES has ended the transaction", async (t) => {
      const { db, run, outcome } = await open(t);
      const [{ home }] = await run("SELECT DATABASE() AS home");
      await server.administer(`GRANT LOCK TABLES ON ${home}.* TO ${home}@'127.0.0.1'`);
      // USE makes the session reload its privileges.
      await run(`USE ${home}`);
      const before = await run("SELECT CONNECTION_ID() AS id");
      const work = async (tx) => {
        await tx.query("LOCK TABLES ledger WRITE");
        await tx.query(INSERT);
        await tx.query("UNLOCK TABLES");
      };
      await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
      assert.notDeepEqual(await run("SELECT CONNECTION_ID() AS id"), before);
    });

    it("closes the connection after USE if the pool has no database", async (t) => {
      const { url, outcome } = await open(t);
      const { db, end } = await openPool(new URL("/", url).href, 1);
      t.after(end);
      const work = async (tx) => void (await tx.query("USE information_schema"));
      await outcome((ctx) => transaction(ctx, db, "work", work, { readOnly: true }));
      assert.deepEqual((await db.query("SELECT DATABASE() AS name"))[0], [{ name: null }]);
    });

    it("commits after SET ROLE, and leaves the session unchanged", async (t) => {
      const { db, run, ledger, outcome } = await open(t);
      const [{ home }] = await run("SELECT DATABASE() AS home");
      await server.administer("CREATE ROLE `a tenant`");
      await server.administer(`GRANT \`a tenant\` TO ${home}@'127.0.0.1'`);
      const work = (tx) => run("SET ROLE `a tenant`", tx).then(() => void run(INSERT, tx));
      await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
      const role = kind === MYSQL ? "NONE" : null;
      assert.deepEqual([await ledger(), await run("SELECT CURRENT_ROLE() AS role")], [[9], [{ role }]]);
    });

    it("restores the roles that were active before SET ROLE", async (t) => {
      const { db, run, ledger, outcome } = await open(t);
      const [{ home }] = await run("SELECT DATABASE() AS home");
      for (const role of ["`a reader`", "writer", "guest"]) {
        await server.administer(`CREATE ROLE ${role}`);
        await server.administer(`GRANT ${role} TO ${home}@'127.0.0.1'`);
      }
      // Only MySQL can have several active roles.
      await run(kind === MYSQL ? "SET ROLE `a reader`, writer" : "SET ROLE `a reader`");
      const session = () => run("SELECT CURRENT_ROLE() AS role, CONNECTION_ID() AS id");
      const before = await session();
      const work = (tx) => run("SET ROLE guest", tx).then(() => void run(INSERT, tx));
      await outcome((ctx) => transaction(ctx, db, "work", work, ONCE));
      assert.deepEqual([await ledger(), await session()], [[9], before]);
    });
  });
