import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { service, workflow } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { createTestEngine } from "../embedded/test-engine.ts";
import { documentText } from "../engine/documents.ts";
import { defaultCallLimits } from "../ingress/ingress-settings.ts";
import { readOutboxAddress } from "./outbox-address.ts";
import { outboxConnection } from "./outbox-connection.ts";
import { OutboxTable } from "./outbox-table.ts";
import { OutboxTaker } from "./outbox-taker.ts";
import { checkOutbox } from "./outbox.ts";

it("a row that was started and not deleted starts nothing a year later; a new row with its id does", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  writeFileSync(path, "");
  using db = new DatabaseSync(path);
  const address = readOutboxAddress(`sqlite:${path}`, "main.jobs");
  const connection = await outboxConnection(address);
  t.after(connection.close);
  const calls = [];
  const mail = service("mail", { send: (ctx, n) => ctx.run("note", () => void calls.push(n)) });
  const takerOf = async ({ engine }) => {
    const taker = new OutboxTaker(engine, new OutboxTable(connection, address), defaultCallLimits);
    await taker.recover();
    return taker;
  };
  const first = await createTestEngine({ services: [mail] });
  const taker = await takerOf(first);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1'), ('mail/send', '2')");
  db.exec("CREATE TRIGGER keep BEFORE DELETE ON jobs BEGIN SELECT RAISE(IGNORE); END");
  await assert.rejects(taker.takeNew(), /DELETE leaves the rows/);
  await first.advance("365d");
  db.exec(
    "DROP TRIGGER keep; DELETE FROM jobs WHERE id = 2; INSERT INTO jobs (id, handler, input) VALUES (2, 'mail/send', '3')",
  );
  await using second = await first.restart();
  const next = await takerOf(second);
  assert.deepEqual([await next.takeNew(), await next.takeNew()], [true, false]);
  await until(() => calls.length === 3);
  assert.deepEqual(calls, [1, 2, 3]);
  assert.deepEqual(second.engine.tables.documents.scan("documents/outbox/s", "documents/outbox/t", 1), []);
});

/** A SQLite outbox whose rounds the test runs itself. */
async function manualOutbox(t, services, limits = {}) {
  const path = join(temporaryDirectory(t), "shop.db");
  const db = new DatabaseSync(path);
  const address = readOutboxAddress(`sqlite:${path}`, "jobs");
  const connection = await outboxConnection(address);
  t.after(() => connection.close().then(() => db.close()));
  const table = new OutboxTable(connection, address);
  const takerOf = async ({ engine }) => {
    const taker = new OutboxTaker(engine, table, { ...defaultCallLimits, ...limits });
    await taker.recover();
    return taker;
  };
  const tested = await createTestEngine({ services });
  t.after(() => tested.close());
  const rows = () => db.prepare("SELECT claim, error FROM jobs ORDER BY id").all();
  return { db, table, tested, takerOf, taker: await takerOf(tested), rows };
}

function shop() {
  const calls = [];
  const note = (ctx, input) => ctx.run("note", () => void calls.push(input));
  return { calls, mail: service("mail", { send: note }), fulfil: workflow("fulfil", note) };
}

it("a duplicate that is rejected for a temporary cause becomes final", async (t) => {
  const { calls, mail, fulfil } = shop();
  const { db, tested, taker, rows } = await manualOutbox(t, [mail, fulfil]);
  const insert = (delay) =>
    db.exec(`INSERT INTO jobs (handler, object_key, idempotency_key, input, delay)
      VALUES ('mail/send', NULL, 'k', '1', '${delay}'), ('fulfil/run', 'o1', NULL, '2', '${delay}')`);
  insert("soon");
  await taker.takeNew();
  assert.deepEqual(
    rows().map(({ error }) => error.split(":")[0]),
    ["delay-invalid", "delay-invalid"],
  );
  insert("");
  await taker.takeNew();
  await tested.advance("1s");
  const startedAt = tested.engine.now();
  await taker.takeNew();
  assert.ok(taker.checkedUntil < startedAt, "the rejected rows have not been compared with the new keys");
  await taker.retryRejected();
  assert.equal(taker.checkedUntil, startedAt);
  await tested.advance("30d");
  db.exec("UPDATE jobs SET delay = NULL");
  assert.deepEqual([await taker.takeNew(), await taker.retryRejected()], [false, false]);
  assert.deepEqual(
    rows().map(({ error }) => error.split(":")[0]),
    ["idempotency-conflict", "workflow-already-started"],
  );
  assert.deepEqual(calls, [1, 2]);
});

it("rows that an earlier version rejected: a conflict is final, and a claim without a handler is released", async (t) => {
  const { calls, mail } = shop();
  const { db, tested, table, taker, takerOf, rows } = await manualOutbox(t, [mail]);
  const claim = `${documentText(tested.engine.tables, "outbox/engine")}:old`;
  db.exec(`INSERT INTO jobs (handler, input, idempotency_key, claim, error) VALUES
    ('mail/send', '1', 'k', '${claim}', 'idempotency-conflict: The key was used with another body'),
    ('mail/send', '2', NULL, '${claim}', 'service-not-found: mail'),
    ('other/send', '3', NULL, '${claim}', 'service-not-found: other')`);
  t.mock.method(table, "release", () => Promise.reject(new Error("lost")), { times: 1 });
  await assert.rejects(taker.retryRejected(), /lost/);
  await using restarted = await tested.restart();
  await takerOf(restarted);
  await restarted.settle();
  assert.deepEqual(
    rows().map((row) => row.claim),
    [claim, null],
  );
  assert.deepEqual([...new Set(calls)], [2]);
});

it("with many rejected rows, the poll that reads past them finds a row with an empty error", async (t) => {
  const { mail } = shop();
  const { db, taker } = await manualOutbox(t, [mail]);
  await taker.takeNew();
  db.exec("INSERT INTO jobs (handler, error) VALUES ('mail/send', ''), ('mail/send', NULL)");
  await taker.takeNew({ prefersIndex: true });
  assert.equal(taker.started, 1);
  await taker.takeNew();
  assert.equal(taker.started, 2);
});

it("starts a row with a large integer only if that is accepted, and the handler's log then warns once", async (t) => {
  const { calls, mail } = shop();
  const warn = t.mock.method(console, "warn", () => {});
  const { db, tested, taker } = await manualOutbox(t, [mail], { acceptsLargeIntegers: true });
  for (const input of ['{"$bigint":"9007199254740993"}', "9007199254740993", "9007199254740993"])
    db.exec(`INSERT INTO jobs (handler, input) VALUES ('mail/send', '${input}')`);
  await taker.takeNew();
  await tested.settle();
  assert.deepEqual(calls, [9007199254740993n, 2 ** 53, 2 ** 53]);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /has the integer 9007199254740993/);
});

it("refuses an address that cannot be used, and does not repeat its password", async () => {
  for (const [url, words, table = "t"] of [
    ["redis://u:hunter2@127.0.0.1", /does not begin with/],
    ["mysql://u:hunter2@127.0.0.1", /names no database/],
    ["mysql://u:hunter2/x@127.0.0.1/shop", /percent-encoded/],
    ["mysql://u:hunter2@127.0.0.1/shop?sslmode=require", /tls=verified/],
    ["postgres://u:hunter2#@127.0.0.1/shop", /percent-encoded/],
    ["sqlite:shop.db", /outbox.table takes/, "t; DROP TABLE t"],
  ])
    await assert.rejects(checkOutbox({ url, table }), ({ code, message }) => {
      assert.match(message, words);
      return code === "config-invalid" && !message.includes("hunter2");
    });
});
