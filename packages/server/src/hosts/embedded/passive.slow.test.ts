import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { Readable } from "node:stream";
import { test } from "node:test";

import { readRestoreHistory } from "@holdfast/engine";
import { DAY } from "@holdfast/protocol";
import { object, service } from "@holdfast/sdk";
import { TemporaryDirectory, until } from "@holdfast/testkit";

import { restoreBackup } from "../../admin/operations/backup/directory-backup.ts";
import { backUp } from "../../behavior/transactions/testing/restored-engine.ts";
import { Holdfast } from "./holdfast.ts";

const WINDOW = { settings: { restoreWindowMs: 8 * DAY } };
const ignore = () => {};

/** Returns a backup with a completed call and a running one. */
async function prepare(t, options = WINDOW) {
  const directory = new TemporaryDirectory();
  const engines = [];
  t.after(async () => {
    for (const engine of engines) await engine.close();
    directory[Symbol.dispose]();
  });
  const ran = [];
  const warnings = [];
  const shop = (handlers) =>
    service("shop", {
      pay: async (ctx, name) => ctx.run("pay", () => (ran.push(name), name)),
      ...handlers,
    });
  const open = async (name, more) => {
    const engine = await Holdfast.open({
      dir: join(directory.path, name),
      services: [shop({ ship: async () => void ran.push("running"), refund: async () => "refunded" })],
      log: ignore,
      onWarning: (message) => warnings.push(message),
      drainTimeout: 0,
      ...more,
    });
    engines.push(engine);
    return engine;
  };
  let isShipping = false;
  const code = shop({ ship: (ctx) => ctx.run("ship", () => ((isShipping = true), new Promise(ignore))) });
  const original = await open("original", { ...options, services: [code] });
  const completed = await original.send(code.pay, "completed");
  await completed.attach();
  await original.send(code.ship);
  await until(() => isShipping);
  const backup = await backUp(original);
  await original.close();
  ran.length = 0;
  const restore = (name, bytes = backup, how) =>
    restoreBackup(Readable.from([bytes]), join(directory.path, name), how);
  return { directory, code, ran, warnings, open, restore, completedId: completed.invocationId };
}

const handlersOf = ({ engine }) =>
  Array.from(engine.tables.service("shop").handlers.keys(), String).toSorted();

test("restored data serves reads and runs nothing until it is activated", async (t) => {
  const { code, ran, warnings, open, restore, completedId } = await prepare(t);
  await restore("copy");
  const copy = await open("copy", WINDOW);
  const position = copy.engine.progress;
  assert.equal(copy.isPassive, true);
  assert.match(warnings.at(-1), /passive copy.*engine\.activate\(\)/);
  assert.equal(await copy.handle(completedId).attach(), "completed");
  await assert.rejects(copy.send(code.pay, "new"), { code: "passive", hint: /holdfast activate/ });
  assert.throws(() => copy.engine.openReplayChecker(copy.engine.tables.deploymentRows()[0]), {
    code: "passive",
  });
  await copy.unserved();
  assert.deepEqual(handlersOf(copy), ["pay", "ship"]);
  assert.deepEqual([ran, copy.engine.health().appliedPosition], [[], position]);

  await Promise.all([copy.activate(), copy.activate()]);
  assert.equal(copy.isPassive, false);
  assert.deepEqual(handlersOf(copy), ["pay", "refund", "ship"]);
  await until(() => ran.includes("running"));
  assert.equal(await copy.call(code.pay, "new"), "new");
  const { activatedAt } = readRestoreHistory(copy.engine.tables);
  await copy.activate();
  await copy.close();
  const again = await open("copy", WINDOW);
  assert.equal(again.isPassive, false);
  assert.equal(readRestoreHistory(again.engine.tables).activatedAt, activatedAt);
  assert.deepEqual(ran, ["running", "new"]);
});

test("a start without the setting stays passive, and so does a backup of it", async (t) => {
  const { ran, warnings, open, restore } = await prepare(t);
  const manifest = await restore("copy");
  await (await open("copy")).close();
  const copy = await open("copy");
  assert.equal(copy.isPassive, true);
  await restore("second", await backUp(copy));
  const second = await open("second");
  assert.equal(second.isPassive, true);
  assert.equal(readRestoreHistory(second.engine.tables).backupAt, Date.parse(manifest.time));
  assert.deepEqual(ran, []);

  await second.activate();
  assert.equal(second.engine.tables.settings.restoreWindowMs, 8 * DAY);
  assert.match(warnings.at(-1), /backup\.restoreWindow is not set.*stays in force/);
});

test("data that the restore activates counts its window from the first start", async (t) => {
  const { ran, open, restore } = await prepare(t);
  await restore("copy", undefined, { activate: true });
  const restoredBy = Date.now();
  await until(() => Date.now() > restoredBy);
  const copy = await open("copy", WINDOW);
  assert.equal(copy.isPassive, false);
  await until(() => ran.includes("running"));
  const history = readRestoreHistory(copy.engine.tables);
  assert.ok(history.activatedAt > restoredBy);
  await copy.close();
  assert.deepEqual(readRestoreHistory((await open("copy", WINDOW)).engine.tables), history);
});

test("a backup without the setting restores active data", async (t) => {
  const { ran, open, restore } = await prepare(t, {});
  await restore("copy");
  assert.equal((await open("copy", WINDOW)).isPassive, false);
  await until(() => ran.includes("running"));
});

test("a passive engine connects to no Kafka broker, and measures its data", async (t) => {
  let connections = 0;
  const broker = createServer((socket) => ((connections += 1), socket.destroy())).listen(0, "127.0.0.1");
  t.after(() => broker.close());
  await once(broker, "listening");
  const kafka = { clusters: [{ name: "main", brokers: [`127.0.0.1:${broker.address().port}`] }] };
  const { open, restore } = await prepare(t);
  const counter = object("counter", { add: async (ctx) => ctx.state.set("count", 1) });
  const options = { ...WINDOW, kafka, services: [counter] };
  const original = await open("subscribed", options);
  await original.call(counter.add, "a");
  const { id } = await original.subscriptions.create({
    source: "kafka://main/orders",
    sink: "service://counter/add",
  });
  await restore("copy", await backUp(original));
  await original.close();

  const copy = await open("copy", options);
  await until(() => copy.engine.diskBudget.usage.stateBytes > 0);
  await assert.rejects(copy.subscriptions.delete(id), { code: "passive" });
  connections = 0;
  await copy.close();
  const again = await open("copy", options);
  assert.equal((await again.subscriptions.list()).length, 1);
  await again.checkpoint();
  assert.equal(connections, 0);
  await again.activate();
  await until(() => connections > 0);
});

test("a passive engine leaves the outbox's database alone", async (t) => {
  const { directory, ran, open, restore } = await prepare(t);
  const path = join(directory.path, "shop.db");
  using database = new DatabaseSync(path, { timeout: 60_000 });
  const outbox = { url: `sqlite:${path}`, interval: "5ms" };
  database.exec(`CREATE TABLE holdfast_outbox (id integer PRIMARY KEY, handler, object_key, input, delay, scope, limit_key,
    idempotency_key, queue, created_at, claim, error)`);
  database.exec(`INSERT INTO holdfast_outbox (handler, input) VALUES ('shop/pay', '"row"')`);
  await restore("copy");
  const copy = await open("copy", { ...WINDOW, outbox });
  await copy.checkpoint();
  await copy.close();
  const tables = () =>
    database.prepare("SELECT name FROM sqlite_master WHERE name = 'holdfast_outbox_history'").all();
  assert.deepEqual(tables(), []);
  assert.equal(database.prepare("SELECT claim FROM holdfast_outbox").get().claim, null);

  await (await open("copy", { ...WINDOW, outbox })).activate();
  await until(() => ran.includes("row"));
  assert.equal(tables().length, 1);
});
