import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { it } from "node:test";

import { HoldfastError } from "@holdfast/protocol";
import { event, handler, service, workflow } from "@holdfast/sdk";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { BodyTaskDispatcher } from "../../base/bodies/body-task-dispatcher.ts";
import { systemClock } from "../../base/clock.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { listDocuments, readDocument } from "../../runtime/engine/documents.ts";
import { defaultCallLimits } from "../ingress-settings.ts";
import { createOutboxConnection, readOutboxAddress } from "./outbox-connection.ts";
import { OutboxConsumer } from "./outbox-consumer.ts";
import { OutboxTable } from "./outbox-table.ts";
import { checkOutboxConfig, Outbox, outboxProblems, OutboxRowCounter } from "./outbox.ts";

it("a row that was started but not deleted does not start again a year later, but a new row with its id does", async (t) => {
  const path = join(temporaryDirectory(t), "shop.db");
  writeFileSync(path, "");
  using db = new DatabaseSync(path);
  const address = readOutboxAddress(`sqlite:${path}`, "main.jobs");
  const connection = await createOutboxConnection(address);
  t.after(connection.close);
  const calls = [];
  const mail = service("mail", { send: (ctx, n) => ctx.run("note", () => void calls.push(n)) });
  const takerOf = async ({ engine }) => {
    const consumer = new OutboxConsumer(engine, new OutboxTable(connection, address), defaultCallLimits);
    await consumer.recover();
    return consumer;
  };
  const first = await createTestEngine({ services: [mail] });
  const taker = await takerOf(first);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1'), ('mail/send', '2')");
  db.exec("CREATE TRIGGER keep BEFORE DELETE ON jobs BEGIN SELECT RAISE(IGNORE); END");
  await assert.rejects(taker.takeNew(), /DELETE did not remove the rows/);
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

/** Creates a SQLite outbox whose rounds the test runs manually. */
async function manualOutbox(t, services, limits = {}) {
  const path = join(temporaryDirectory(t), "shop.db");
  const db = new DatabaseSync(path);
  const address = readOutboxAddress(`sqlite:${path}`, "jobs");
  const connection = await createOutboxConnection(address);
  t.after(() => connection.close().then(() => db.close()));
  const table = new OutboxTable(connection, address);
  const takerOf = async ({ engine }, from = table) => {
    const consumer = new OutboxConsumer(engine, from, { ...defaultCallLimits, ...limits });
    await consumer.recover();
    return consumer;
  };
  const tested = await createTestEngine({ services });
  t.after(() => tested.close());
  const rows = () => db.prepare("SELECT claim, error FROM jobs ORDER BY id").all();
  const fill = (count, columns, values) =>
    db.exec(`WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${count})
      INSERT INTO jobs (${columns}) SELECT ${values} FROM s`);
  return { path, connection, fill, db, table, tested, takerOf, taker: await takerOf(tested), rows };
}

async function drain(consumer) {
  while (await consumer.takeNew());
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
  assert.deepEqual([await taker.takeNew(), await taker.retryRejected()], [false, "pause"]);
  assert.deepEqual(
    rows().map(({ error }) => error.split(":")[0]),
    ["idempotency-conflict", "workflow-already-started"],
  );
  assert.deepEqual(calls, [1, 2]);
});

it("handles rows rejected by an earlier version: a conflict is final, and a claim without a handler is released", async (t) => {
  const { calls, mail } = shop();
  const { db, tested, table, taker, takerOf, rows } = await manualOutbox(t, [mail]);
  const claim = `${readDocument(tested.engine.tables, "outbox/engine")}:old`;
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

it("reads many final rows once, a page at a time, and then only the newest ones", async (t) => {
  const { calls, mail } = shop();
  const { db, fill, table, tested, taker } = await manualOutbox(t, [mail]);
  fill(12_000, "handler, error", "'mail/send', 'idempotency-conflict: x'");
  const reads = ["listWaiting", "listRetryable", "count"].map((name) => t.mock.method(table, name).mock);
  const rowsRead = () =>
    reads.flatMap((mock) => {
      const pages = mock.calls.map((call) => call.arguments.find((one) => one.after !== undefined));
      mock.resetCalls();
      const count = db.prepare("SELECT count(*) AS n FROM jobs WHERE id > ? AND id <= ?");
      return pages.map(({ after, until = 1e9 }) => count.get(after, until).n);
    });
  await drain(taker);
  while ((await taker.retryRejected()) !== "pause");
  const counter = new OutboxRowCounter(table);
  while (!(await counter.step()));
  assert.deepEqual(counter.counts, { waiting: 0, refused: 12_000, final: 12_000, unclaimed: 0, oldestMs: 0 });
  assert.equal(Math.max(...rowsRead()), 5_000);

  await taker.recover();
  db.exec("INSERT INTO jobs (handler, input, error) VALUES ('mail/send', '2', ''), ('mail/send', '3', NULL)");
  db.exec("UPDATE jobs SET input = '1', error = NULL WHERE id = 7");
  await drain(taker);
  await tested.settle();
  assert.deepEqual(calls, [1, 2, 3]);
  assert.equal(Math.max(...rowsRead()), 1_000);
});

it("holds keys until a pass has found the row with a blank error among many final rows", async (t) => {
  const { db, fill, tested, taker } = await manualOutbox(t, [shop().mail]);
  await taker.retryRejected();
  fill(2_000, "handler, error", "'mail/send', 'idempotency-conflict: x'");
  await drain(taker);
  await tested.advance("1s");
  const committedAt = tested.engine.now();
  db.exec("UPDATE jobs SET error = '' WHERE id = 7");
  await drain(taker);
  assert.ok(taker.checkedUntil < committedAt);
  await taker.retryRejected();
  assert.deepEqual([taker.started, taker.checkedUntil], [1, committedAt]);

  db.exec("DELETE FROM jobs; INSERT INTO jobs (handler, error) VALUES ('mail/send', '')");
  await drain(taker);
  assert.equal(taker.started, 2, "a poll finds a row whose id is used again");
});

it("keys expire while rows are rejected faster than they are retried", async (t) => {
  const { fill, tested, taker } = await manualOutbox(t, []);
  const startedAt = tested.engine.now();
  for (let round = 0; round < 3; round++) {
    fill(600, "handler, error", "'gone/send', 'service-not-found: gone'");
    await drain(taker);
    await taker.retryRejected();
    await tested.advance("5s");
  }
  assert.equal(taker.checkedUntil, startedAt);
});

it("starts rows in order after another engine has rejected some, among many rejected rows", async (t) => {
  const { calls, mail } = shop();
  const { fill, table, tested, taker, takerOf } = await manualOutbox(t, [mail]);
  await using other = await createTestEngine({ services: [] });
  const otherTaker = await takerOf(other);
  fill(1_500, "handler, error", "'mail/send', 'idempotency-conflict: x'");
  await drain(taker);
  fill(510, "handler, input", "'mail/send', n");
  await drain(otherTaker);

  const counter = new OutboxRowCounter(table);
  await counter.step();
  const [{ message }] = outboxProblems({ table: "jobs", counts: counter.counts, heldMs: 0 });
  assert.match(message, /lacks the handler for 500 of them: .* another engine .* delete the other rows/);

  await taker.retryRejected();
  assert.equal(taker.started, 0, "a retry does not overtake the poll");
  await drain(taker);
  await tested.settle();
  assert.deepEqual(
    calls,
    Array.from({ length: 510 }, (_, n) => n + 1),
  );
});

it("reports that keys are held when the check of the rejected rows falls behind", async (t) => {
  const { path, fill, tested } = await manualOutbox(t, []);
  fill(900, "handler, error", "'gone/send', 'service-not-found: gone'");
  // The outbox's clock is frozen, so its pass over the rejected rows never completes.
  const clock = { ...systemClock, elapsed: () => 0 };
  const settings = { url: `sqlite:${path}`, table: "jobs", intervalMs: 5, limits: defaultCallLimits };
  const outbox = await Outbox.open(tested.engine, clock, settings);
  try {
    await until(() => outbox.problems().length === 1);
    assert.doesNotMatch(outbox.problems()[0].message, /delete/);
    await tested.advance("6m");
    assert.equal(outbox.problems()[0].code, "outbox-retention-held");
  } finally {
    await outbox.close();
  }
});

it("a copy of the log skips rows that the running original claimed after the copy was made", async (t) => {
  const { calls, mail } = shop();
  const { db, fill, table, tested, taker, takerOf } = await manualOutbox(t, [mail]);
  fill(1, "handler, input", "'mail/send', 0");
  await drain(taker);
  await using copy = await createTestEngine({ services: [mail] });
  await copy.engine.propose({ kind: "keep-documents" }, listDocuments(tested.engine.tables, "outbox/", 10));
  const copyTaker = await takerOf(copy);

  // The original has started a full page of rows but has not deleted them yet.
  fill(510, "handler, input", "'mail/send', n");
  t.mock.method(table, "delete", () => Promise.reject(new Error("lost")), { times: 1 });
  await assert.rejects(taker.takeNew(), /lost/);
  await drain(copyTaker);
  assert.equal(copyTaker.started, 10);
  await taker.recover();
  await Promise.all([tested.settle(), copy.settle()]);
  assert.deepEqual([calls.length, new Set(calls).size], [511, 511]);
  assert.deepEqual(db.prepare("SELECT id FROM jobs").all(), []);
});

it("after a restart, starts the rows that it had claimed, but not those that it had started", async (t) => {
  const { mail } = shop();
  const { path, connection, db, table, tested, taker, takerOf, rows } = await manualOutbox(t, [mail]);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1'), ('mail/send', '2')");
  db.exec("UPDATE jobs SET delay = 'soon' WHERE id = 2");
  t.mock.method(table, "delete", () => Promise.reject(new Error("lost")), { times: 1 });
  await assert.rejects(taker.takeNew(), /lost/);
  db.exec("UPDATE jobs SET delay = NULL");
  await using restarted = await tested.restart();
  // The engine first runs with a mistyped table name.
  await takerOf(restarted, new OutboxTable(connection, readOutboxAddress(`sqlite:${path}`, "typo")));
  const next = await takerOf(restarted);
  await drain(next);
  assert.deepEqual([next.started, rows()], [1, []]);
  assert.deepEqual(listDocuments(restarted.engine.tables, "outbox/started/", 1), []);
});

it("does not start a row again if its table was renamed before the row was deleted", async (t) => {
  const { mail } = shop();
  const { path, connection, db, table, tested, taker, takerOf } = await manualOutbox(t, [mail]);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1')");
  t.mock.method(table, "delete", () => Promise.reject(new Error("lost")), { times: 1 });
  await assert.rejects(taker.takeNew(), /lost/);
  db.exec("ALTER TABLE jobs RENAME TO tasks");
  // This creates an empty table with the old name.
  await taker.recover();
  const next = await takerOf(
    tested,
    new OutboxTable(connection, readOutboxAddress(`sqlite:${path}`, "tasks")),
  );
  await drain(next);
  assert.deepEqual([next.started, db.prepare("SELECT id FROM tasks").all()], [0, []]);
});

it("does not start a row again if its table is renamed back while the engine is running", async (t) => {
  const { calls, mail } = shop();
  const { db, table, tested, taker, rows } = await manualOutbox(t, [mail]);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '1')");
  t.mock.method(table, "delete", () => Promise.reject(new Error("lost")), { times: 1 });
  await assert.rejects(taker.takeNew(), /lost/);
  db.exec("ALTER TABLE jobs RENAME TO tasks");
  await taker.recover();
  db.exec("DROP TABLE jobs; ALTER TABLE tasks RENAME TO jobs");
  await drain(taker);
  await tested.settle();
  assert.deepEqual([calls.length, rows()], [1, []]);
});

it("reports a row that stays claimed by another engine, with a statement that releases it", async (t) => {
  const { calls, mail } = shop();
  const { path, db, tested } = await manualOutbox(t, [mail]);
  db.exec("INSERT INTO jobs (handler, input, claim) VALUES ('mail/send', '1', 'gone:1')");
  let elapsed = 0;
  const clock = { ...systemClock, elapsed: () => (elapsed += 5_000) };
  const settings = { url: `sqlite:${path}`, table: "jobs", intervalMs: 1, limits: defaultCallLimits };
  const outbox = await Outbox.open(tested.engine, clock, settings);
  try {
    const { code, message } = await until(() => outbox.problems()[0]);
    assert.deepEqual([code, calls], ["outbox-rows-claimed", []]);
    db.exec(message.slice(message.indexOf("UPDATE")));
    await until(() => calls.length === 1 && outbox.problems().length === 0);
  } finally {
    await outbox.close();
  }
});

it("starts a row with a large integer only if the setting allows it, and then logs one warning in the handler", async (t) => {
  const { calls, mail } = shop();
  const warn = t.mock.method(console, "warn", () => {});
  const { db, tested, taker } = await manualOutbox(t, [mail], { acceptsLargeIntegers: true });
  for (const input of ['{"$bigint":"9007199254740993"}', "9007199254740993", "9007199254740993"])
    db.exec(`INSERT INTO jobs (handler, input) VALUES ('mail/send', '${input}')`);
  await taker.takeNew();
  await tested.settle();
  assert.deepEqual(calls, [9007199254740993n, 2 ** 53, 2 ** 53]);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(
    warn.mock.calls[0].arguments[0],
    /contains the integer 9007199254740993.* option exactIntegers/,
  );
});

it("starts a row with a large integer if its handler has the option exactIntegers", async (t) => {
  const calls: unknown[] = [];
  const warn = t.mock.method(console, "warn", () => {});
  const mail = service(
    "mail",
    { exactIntegers: true },
    { send: async (_ctx, input) => void calls.push(input) },
  );
  const { db, tested, taker } = await manualOutbox(t, [mail]);
  db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '9007199254740993')");
  await taker.takeNew();
  await tested.settle();
  assert.deepEqual([calls, warn.mock.callCount()], [[9007199254740993n], 0]);
});

it("starts a row with a large integer if the manifest of its recipient states exactIntegers", async (t) => {
  const { calls, mail } = shop();
  t.mock.method(console, "warn", () => {});
  const { db, tested, taker, rows } = await manualOutbox(t, [mail]);
  const take = async (): Promise<void> => {
    db.exec("INSERT INTO jobs (handler, input) VALUES ('mail/send', '9007199254740993')");
    await taker.takeNew();
    await tested.settle();
  };
  await take();
  assert.match(rows()[0].error, /contains the integer 9007199254740993/);
  const { tables } = tested.engine;
  tables.deployments.get(tables.service("mail").deployment).manifest.exactIntegers = true;
  await take();
  assert.deepEqual([calls.length, rows().length], [1, 1]);
});

it("rejects an invalid address without revealing its password", async () => {
  for (const [url, words, table = "t"] of [
    ["redis://u:hunter2@127.0.0.1", /must start with/],
    ["mysql://u:hunter2@127.0.0.1", /database name is missing/],
    ["mysql://u:hunter2/x@127.0.0.1", /percent-encoded/],
    ["mysql://u:hunter2@127.0.0.1/shop?sslmode=sometimes", /tls=verified/],
    ["postgres://u:hunter2#@127.0.0.1/shop", /percent-encoded/],
    ["sqlite:shop.db", /outbox.table must be/, "t; DROP TABLE t"],
  ])
    await assert.rejects(checkOutboxConfig({ url, table }), ({ code, message }) => {
      assert.match(message, words);
      return code === "config-invalid" && !message.includes("hunter2");
    });
});

it("a small row does not overtake a large one that is validated in another thread", async (t) => {
  const { calls, mail } = shop();
  const { db, tested, taker } = await manualOutbox(t, [mail]);
  tested.engine.bodies = new BodyTaskDispatcher(true);
  db.exec(
    `INSERT INTO jobs (handler, input) VALUES ('mail/send', '1${" ".repeat(200_000)}'), ('mail/send', '2')`,
  );
  await drain(taker);
  await until(() => calls.length === 2);
  assert.deepEqual(calls, [1, 2]);
});

it("a large row does not overtake a small one that the engine could not accept", async (t) => {
  const { calls, mail } = shop();
  const { db, tested, taker } = await manualOutbox(t, [mail]);
  const { engine } = tested;
  engine.bodies = new BodyTaskDispatcher(true);
  db.exec(
    `INSERT INTO jobs (handler, input) VALUES ('mail/send', '1'), ('mail/send', '2${" ".repeat(200_000)}')`,
  );
  const propose = engine.propose.bind(engine);
  let rejections = 1;
  t.mock.method(engine, "propose", (record, documents) =>
    record.kind === "invoke" && rejections-- > 0
      ? Promise.reject(new HoldfastError("disk-full"))
      : propose(record, documents),
  );
  await assert.rejects(taker.takeNew(), { code: "disk-full" });
  await taker.recover();
  await drain(taker);
  await until(() => calls.length === 2);
  assert.deepEqual(calls, [1, 2]);
});

it("sends the event of a row once, even if the engine crashes before the row is deleted", async (t) => {
  const paid = event("order/paid");
  const calls = [];
  const note = (ctx, input) => ctx.run("note", () => void calls.push([ctx.scope, input]));
  const mail = service("mail", {
    send: handler({ on: paid }, note),
    wait: (ctx) => ctx.waitFor(paid, "o1"),
  });
  const { db, tested, taker, takerOf, rows } = await manualOutbox(t, [mail]);
  const { invocationId } = await tested.send(mail.wait, undefined, { scope: "acme" });
  db.exec(`INSERT INTO jobs (handler, object_key, scope, idempotency_key, input) VALUES
    ('event:order/paid', 'o1', 'acme', NULL, '1'),
    ('event:order/paid', NULL, NULL, 'k', '2'),
    ('event:order/paid', NULL, NULL, 'k', '3'),
    ('event:unheard', NULL, NULL, NULL, NULL)`);
  db.exec("CREATE TRIGGER keep BEFORE DELETE ON jobs BEGIN SELECT RAISE(IGNORE); END");
  await assert.rejects(taker.takeNew(), /DELETE did not remove the rows/);
  await tested.advance("1s");
  db.exec("DROP TRIGGER keep");
  await using second = await tested.restart();
  await drain(await takerOf(second));
  await second.settle();
  assert.deepEqual(rows(), []);
  assert.deepEqual(
    calls.toSorted((a, b) => a[1] - b[1]),
    [
      ["acme", 1],
      [undefined, 2],
    ],
  );
  assert.equal(await second.handle(invocationId).attach(), 1);
});

it("reports an invalid event in its row", async (t) => {
  const { db, taker, rows } = await manualOutbox(t, [shop().mail]);
  db.exec(`INSERT INTO jobs (handler, input, delay) VALUES
    ('event:', '1', NULL), ('event:paid', '{', NULL), ('event:paid', '1', '1h')`);
  await taker.takeNew();
  assert.deepEqual(
    rows().map(({ error }) => error.split(":")[0]),
    ["event-invalid", "body-invalid-json", "event-invalid"],
  );
});
