/** Contract tests for the server's outbox. They must pass on every supported database. */
import assert from "node:assert/strict";
import { after, before, describe, it } from "node:test";

import { object, service, workflow } from "@holdfast/sdk";
import { BUSY_MACHINE_SETTINGS, TemporaryDirectory, until } from "@holdfast/testkit";

import { PASSWORD } from "../../behavior/transactions/testing/user-databases.ts";
import { openPool } from "../../behavior/transactions/testing/user-pool.ts";
import { loadConfig } from "./config.ts";
import { startServer } from "./server.ts";

/** Starts a server whose handlers record their calls in `calls`. */
export async function serveOutbox(t, settings, calls = [], more = []) {
  const folder = new TemporaryDirectory();
  const note = (ctx, input) =>
    ctx.run("note", () => void calls.push([ctx.key, ctx.scope, ctx.limitKey, input].filter(Boolean)));
  const services = [
    service("mail", { send: note }),
    object("cart", { add: note }),
    workflow("fulfil", note),
    ...more,
  ];
  const values = {
    data: folder.path,
    "ingress.port": 0,
    "admin.port": 0,
    "outbox.interval": "5ms",
    ...BUSY_MACHINE_SETTINGS,
    ...settings,
  };
  const lines = [];
  const server = await startServer({
    config: loadConfig({ arguments: values }),
    services,
    onLog: (line) => lines.push(line),
  });
  t.after(() => server.close().then(() => folder[Symbol.dispose]()));
  const get = async (path) => (await fetch(server.adminUrl + path)).text();
  const problem = async (code) =>
    JSON.parse(await get("/health")).problems?.find((one) => one.code === code)?.message;
  return { server, calls, lines, get, problem };
}

export async function openOutbox(t, url) {
  const { run, end, db } = await openPool(url);
  t.after(end);
  const insert = (row, tx) => {
    const values = Object.values(row).map((value) => `'${value}'`);
    return run(`INSERT INTO holdfast_outbox (${Object.keys(row)}) VALUES (${values})`, tx);
  };
  const rows = () => run("SELECT handler, error FROM holdfast_outbox ORDER BY id");
  const created = () => until(() => rows().catch(() => false));
  return { db, run, insert, rows, created, emptied: () => until(async () => (await rows()).length === 0) };
}

export function outboxContract(kind) {
  describe(`an outbox in ${kind.name}`, { skip: kind.skip }, () => {
    let database;
    before(async () => (database = await kind.start()));
    after(() => database.stop());

    async function open(t, settings = {}) {
      const url = await database.create();
      const served = await serveOutbox(t, { "outbox.url": url, ...settings });
      const outbox = await openOutbox(t, url);
      await outbox.created();
      return { url, ...served, ...outbox, called: (count) => until(() => served.calls.length >= count) };
    }

    it("starts the calls that its rows describe, in order for each key", async (t) => {
      const { insert, emptied, called, calls, get } = await open(t);
      for (const input of ['"ü😀"', "2", "3"])
        await insert({ handler: "cart/add", object_key: "a/b", input });
      await called(3);
      assert.deepEqual(calls.splice(0), [
        ["a/b", "ü😀"],
        ["a/b", 2],
        ["a/b", 3],
      ]);
      for (const row of [
        { handler: "mail/send", scope: "acme", limit_key: "bulk", idempotency_key: "k" },
        { handler: "fulfil/run", object_key: "o1", input: '{"n":1}' },
      ])
        for (const _ of ["first", "again"]) await insert(row);
      await insert({ handler: "mail/send", input: '"later"', delay: "3d" });
      // This row's delay elapsed while it was waiting.
      await insert({ handler: "mail/send", input: '"due"', delay: "3d", created_at: "2020-01-01 00:00:00" });
      await emptied();
      await called(3);
      assert.deepEqual(new Set(calls), new Set([["acme", "bulk"], ["o1", { n: 1 }], ["due"]]));
      assert.equal(JSON.parse(await get("/invocations?status=scheduled")).items.length, 1);
      assert.match(await get("/metrics"), /^holdfast_outbox_started_total 9$/m);
    });

    it("applies a row's queue options to the call and records which row the call came from", async (t) => {
      const { run, emptied, get } = await open(t);
      const row = "('mail/send', 'debounce=1h')";
      await run(`INSERT INTO holdfast_outbox (handler, queue) VALUES ${row}, ${row}`);
      await emptied();
      const { items } = JSON.parse(await get("/invocations?status=scheduled"));
      assert.deepEqual(
        items.map(({ invokedBy }) => invokedBy),
        [{ kind: "outbox", row: "2" }],
      );
    });

    it("keeps rows that cannot be started, records why, and starts them once they are fixed", async (t) => {
      const { insert, run, rows, called, calls, problem, get } = await open(t, {
        "ingress.bodyBytesMax": 100,
      });
      const bad = [
        [{ handler: "mail/sned" }, /^handler-not-found/],
        [{ handler: "nobody'' ü/x" }, /^service-not-found.*nobody' \?/],
        [{ handler: "mail" }, /SERVICE\/HANDLER/],
        [{ handler: "mail/send", input: "{" }, /^body-invalid-json/],
        [{ handler: "mail/send", input: `"${"x".repeat(200)}"` }, /202 bytes/],
        [{ handler: "mail/send", object_key: "k" }, /plain service/],
        [{ handler: "cart/add" }, /^key-missing/],
        [{ handler: "mail/send", delay: "soon" }, /^delay-invalid/],
        [{ handler: "mail/send", scope: "a b" }, /^scope-invalid/],
        [{ handler: "mail/send", queue: "priority=high" }, /^queue-options-invalid/],
        [{ handler: "mail/send", input: '{"id":9007199254740993}' }, /rounds to 9007199254740992/],
        [{ handler: "Mail/send" }, /^service-not-found/],
        [{ handler: "" }, /SERVICE\/HANDLER/],
      ];
      for (const [row] of bad) await insert(row);
      await insert({ handler: "mail/send", input: '"good"' });
      await called(1);
      await until(async () => (await problem("outbox-rows-refused"))?.startsWith("13 rows"));
      for (const [at, { error }] of (await rows()).entries()) assert.match(error, bad[at][1]);
      assert.match(await get("/metrics"), /^holdfast_outbox_rows\{state="refused"\} 13$/m);
      await run("UPDATE holdfast_outbox SET handler = 'mail/send', input = '1' WHERE handler = 'mail/sned'");
      await called(2);
      assert.deepEqual(calls, [["good"], [1]]);
    });

    it("treats an empty or blank string in any column as NULL", async (t) => {
      const { run, emptied, called, calls } = await open(t);
      const columns = "object_key, input, delay, scope, limit_key, idempotency_key, queue, claim, error";
      const rows = ["", " ", " ", "\t\r\n"].map((blank) => `('mail/send'${`, '${blank}'`.repeat(9)})`);
      await run(`INSERT INTO holdfast_outbox (handler, ${columns}) VALUES ${rows}`);
      await emptied();
      await called(4);
      assert.deepEqual(calls, [[], [], [], []]);
    });

    it("keeps a conflicting row after its key has expired, until an operator releases it", async (t) => {
      const { run, rows, called, calls, get, problem, emptied } = await open(t, {
        "retention.idempotency": "1ms",
        "retention.interval": "100ms",
        "checkpoint.interval": "100ms",
      });
      await run(
        "INSERT INTO holdfast_outbox (handler, idempotency_key, input) VALUES ('mail/send', 'k', '1'), ('mail/send', 'k', '2')",
      );
      await called(1);
      await until(async () => JSON.parse(await get("/invocations")).items.length === 0, "the key expires");
      // The retry pass runs before the rows are counted, so the count shows that the conflicting row was not retried.
      await run(
        "INSERT INTO holdfast_outbox (handler, input, error) VALUES ('mail/send', '3', 'overloaded: full')",
      );
      await until(async () =>
        /^1 row .* 1 of them will not be retried/.test(await problem("outbox-rows-refused")),
      );
      await called(2);
      assert.deepEqual(calls, [[1], [3]]);
      assert.match((await rows())[0].error, /^idempotency-conflict: .*set error to NULL/);
      await run("UPDATE holdfast_outbox SET error = NULL");
      await emptied();
      await called(3);
    });

    it("leaves a row to the engine that has its handler, which starts it in order", async (t) => {
      const { url, run, insert, rows, emptied } = await open(t);
      const seen = [];
      const ledger = object("ledger", { post: (ctx, n) => ctx.run("post", () => void seen.push(n)) });
      await insert({ handler: "ledger/post", object_key: "k", input: "1" });
      await until(async () => (await rows())[0].error !== null);
      assert.deepEqual(await run("SELECT claim FROM holdfast_outbox"), [{ claim: null }]);
      await insert({ handler: "ledger/post", object_key: "k", input: "2" });
      await serveOutbox(t, { "outbox.url": url }, [], [ledger]);
      const values = Array.from({ length: 600 }, (_, n) => `('ledger/post', 'k', '${n + 3}')`);
      await run(`INSERT INTO holdfast_outbox (handler, object_key, input) VALUES ${values}`);
      await emptied();
      await until(() => seen.length >= 602);
      assert.deepEqual(
        seen,
        Array.from({ length: 602 }, (_, n) => n + 1),
      );
    });

    it("counts several pages of rejected rows, and starts the rows among and after them", async (t) => {
      const { run, called, calls, problem } = await open(t);
      const values = Array.from({ length: 6_000 }, (_, n) =>
        n % 2_500 === 0 ? `('mail/send', '${n + 1}', '')` : "('mail/send', NULL, 'idempotency-conflict: x')",
      );
      await run(`INSERT INTO holdfast_outbox (handler, input, error) VALUES ${values}`);
      await called(3);
      await run("UPDATE holdfast_outbox SET input = '2', error = ' ' WHERE id = 2");
      await until(async () => (await problem("outbox-rows-refused"))?.startsWith("5996 rows"));
      await called(4);
      assert.deepEqual(calls.flat(), [1, 2_501, 5_001, 2]);
    });

    it("starts each row once with two engines that have separate logs", async (t) => {
      const { url, run, emptied, called, calls } = await open(t);
      await serveOutbox(t, { "outbox.url": url }, calls);
      const values = Array.from({ length: 600 }, (_, n) => `('mail/send', '${n + 1}')`);
      await run(`INSERT INTO holdfast_outbox (handler, input) VALUES ${values}`);
      await emptied();
      await called(600);
      assert.deepEqual([new Set(calls.flat()).size, calls.length], [600, 600]);
    });

    if (kind.name === "SQLite") return;

    it("takes a row that commits after later rows, and never a row that is rolled back", async (t) => {
      const { db, run, insert, called, calls, emptied } = await open(t);
      const [slow, failing] = await Promise.all([1, 2].map(() => (db.getConnection ?? db.connect).call(db)));
      for (const [tx, input] of [
        [slow, "1"],
        [failing, "2"],
      ])
        await run("BEGIN", tx).then(() => insert({ handler: "mail/send", input }, tx));
      await insert({ handler: "mail/send", input: "3" });
      await called(1);
      for (const [tx, end] of [
        [failing, "ROLLBACK"],
        [slow, "COMMIT"],
      ])
        await run(end, tx).then(() => tx.release());
      await emptied();
      await called(2);
      assert.deepEqual(calls, [[3], [1]]);
    });

    it("an uncommitted repair of a rejected row does not block other rows", async (t) => {
      const { db, run, insert, rows, called, calls } = await open(t);
      await insert({ handler: "mail/send", input: "{" });
      await until(async () => (await rows())[0].error !== null);
      const repair = await (db.getConnection ?? db.connect).call(db);
      await run("BEGIN", repair).then(() =>
        run("UPDATE holdfast_outbox SET input = '1' WHERE id = 1", repair),
      );
      try {
        // Only the retry pass starts this row, and the same pass reads the locked row.
        await insert({ handler: "mail/send", input: "2", delay: "soon" });
        await until(async () => (await rows())[1].error !== null);
        await run("UPDATE holdfast_outbox SET delay = NULL WHERE id = 2");
        await called(1);
      } finally {
        await run("COMMIT", repair).then(() => repair.release());
      }
      assert.deepEqual(calls[0], [2]);
    });

    if (kind.name === "PostgreSQL")
      it("starts rows whose created_at is infinite", async (t) => {
        const { insert, emptied, called } = await open(t);
        for (const at of ["infinity", "-infinity"]) await insert({ handler: "mail/send", created_at: at });
        await emptied();
        await called(2);
      });

    it("an uncommitted insert does not block any batch of rows", async (t) => {
      const { db, run, insert, called, emptied } = await open(t);
      const slow = await (db.getConnection ?? db.connect).call(db);
      await run("BEGIN", slow).then(() => insert({ handler: "mail/send" }, slow));
      try {
        for (const count of [3, 40, 600]) {
          await run(`INSERT INTO holdfast_outbox (handler) VALUES ${Array(count).fill("('mail/send')")}`);
          await emptied();
        }
      } finally {
        await run("COMMIT", slow).then(() => slow.release());
      }
      await called(644);
    });

    it("reports an unreachable database once, without the password, and resumes when it is back", async (t) => {
      const { insert, called, problem, get, lines } = await open(t);
      await database.kill();
      assert.match(await until(() => problem("outbox-unreachable")), /keys and workflow runs do not expire/);
      const told = (what) => lines.filter((line) => line.kind === what && /No rows could/.test(line.message));
      await until(() => told("problem").length > 0);
      const shown = await Promise.all(["/health", "/metrics", "/config"].map(get));
      assert.match(shown[1], /^holdfast_problems\{code="outbox-unreachable"\} 1$/m);
      assert.match(shown[2], /outbox\.url/);
      await database.restart();
      await until(() =>
        insert({ handler: "mail/send" }).then(
          () => true,
          () => false,
        ),
      );
      await called(1);
      await until(() => told("problem-over").length > 0);
      assert.equal(told("problem").length, 1);
      assert.ok(!JSON.stringify([shown, lines]).includes(PASSWORD));
    });
  });
}
