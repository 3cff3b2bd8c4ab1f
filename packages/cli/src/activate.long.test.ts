/** Tests the restore of a server with a restore window, from the backup to the activation. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { DAY } from "@holdfast/protocol";
import { object, service } from "@holdfast/sdk";
import { loadConfig, startServer } from "@holdfast/server";
import {
  BUSY_MACHINE_SETTINGS,
  EngineProcess,
  HoldfastProcess,
  postgresPrograms,
  PostgresServer,
  TemporaryDirectory,
  until,
} from "@holdfast/testkit";

import { addressesOf, commandsWith, served } from "./testing/command-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const TOKEN = "admin-token-of-this-test-0123456789";

/** Backs up a server that has a completed call, a schedule, and a call whose step is running. */
async function prepare(t, originalSettings) {
  const opened = new AsyncDisposableStack();
  t.after(() => opened.disposeAsync());
  const directory = opened.use(new TemporaryDirectory());
  const state = { attempts: 0 };
  const shipping = Promise.withResolvers();
  const shop = service("shop", {
    echo: async (_ctx, input) => input,
    ship: (ctx) => {
      state.attempts += 1;
      return ctx.run("ship", () => shipping.promise);
    },
  });
  const handlers = opened.use(await served([shop, object("cart", { clear: async () => {} })]));
  let variables = {};
  const commands = commandsWith(() => variables);
  const start = async (name, settings) => {
    const lines = [];
    const ports = { "ingress.port": 0, "admin.port": 0, "admin.token": TOKEN, "session.drainTimeout": "1ms" };
    const config = loadConfig({
      arguments: { data: directory.file(name), ...ports, ...BUSY_MACHINE_SETTINGS, ...settings },
    });
    const server = await startServer({ config, onLog: ({ message }) => lines.push(message) });
    opened.defer(() => server.close());
    variables = { ...addressesOf(server), HOLDFAST_TOKEN: TOKEN };
    const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl, adminToken: TOKEN });
    return { server, client, lines, variables };
  };
  const { server, client } = await start("original", originalSettings);
  await commands.text("deployments", "register", handlers.url);
  const completed = await client.send(shop.echo, "done");
  await completed.attach();
  const running = await client.send(shop.ship);
  await until(() => state.attempts === 1);
  await client.admin.schedules.create("often", shop.echo, { every: "1s" });
  mkdirSync(directory.file("backups"));
  await commands.text("backup", directory.file("backups"));
  await server.close();
  shipping.resolve("shipped");
  const restore = (name, ...flags) =>
    commands.run("restore", directory.file("backups"), directory.file(name), ...flags);
  return { opened, directory, state, shop, commands, start, restore, completed, running };
}

test("a restored server only serves reads until an admin activates it", async (t) => {
  const { opened, directory, state, shop, commands, start, restore, completed, running } = await prepare(t, {
    "backup.restoreWindow": "8d",
  });
  const restored = await restore("copy");
  assert.match(restored.stdout, /^.* contains everything acknowledged up to \S+\n$/);
  assert.match(restored.stderr, /The restore loses up to [^]*Schedules[^]*is passive.*holdfast activate/);
  assert.match(restored.stderr, /releases that they replaced, so stop those before/);
  const data = directory.file("copy");
  assert.equal((await commands.json("serve", "--data", data, "--rehearse")).isPassive, true);
  assert.match(await commands.text("doctor", data), /Restore window +8d\n.*Passive +yes/);

  const requests = [];
  const receiver = createServer((req, res) => void (requests.push(req.url), req.resume(), res.end())).listen(
    0,
    "127.0.0.1",
  );
  opened.defer(() => receiver.close().closeAllConnections());
  await once(receiver, "listening");
  const url = `http://127.0.0.1:${receiver.address().port}`;
  const scheduled = directory.file("scheduled");
  const { server, client, lines, variables } = await start("copy", {
    "backup.restoreWindow": "2d",
    "backup.to": scheduled,
    "incidents.webhook": `${url}/alerts`,
    "tracing.endpoint": url,
    "admin.tokens": [`ada:operator=${hash("sha256", `operator-${TOKEN}`)}`],
  });
  const position = server.engine.progress;
  assert.ok(lines.some((line) => /is passive .*holdfast activate/.test(line)));
  const probe = await fetch(`${server.ingressUrl}/readyz`);
  assert.equal(probe.status, 503);
  assert.match(await probe.text(), /holdfast activate/);
  await commands.text("health", "--live");
  const health = await commands.run("health");
  assert.equal(health.code, 1);
  assert.match(health.stdout, /Status +passive[^]*holdfast activate/);

  assert.equal(await client.invocation(completed.invocationId).attach(), "done");
  for (const command of [
    "invocations list",
    `invocations describe ${running.invocationId}`,
    "deployments list",
    "deployments unserved",
    "services list",
    "services describe shop",
    "schedules list",
    "incidents",
    "audit",
  ])
    await commands.text(...command.split(" "));
  assert.match(await commands.text("sql", "SELECT status FROM sys_invocation"), /completed/);
  await assert.rejects(client.send(shop.echo, "new"), { code: "passive", hint: /holdfast activate/ });
  for (const command of [
    `invocations kill ${running.invocationId}`,
    `deployments register ${url}`,
    "alerts test",
  ]) {
    const { stderr } = await commands.run(...command.split(" "), "--json");
    assert.equal(JSON.parse(stderr).error, "passive", command);
  }
  await commands.text("backup", directory.file("backups/holdfast-20990101T000000Z.tar"));
  assert.doesNotMatch(JSON.parse((await restore("second", "--json")).stdout).backup, /2099/);

  assert.match((await commands.run("activate")).stderr, /--yes/);
  assert.equal((await runInProcess(["activate"], { variables, isTerminal: true, stdin: "n\n" })).code, 1);
  const operator = connect({ adminUrl: server.adminUrl, adminToken: `operator-${TOKEN}` });
  await assert.rejects(operator.admin.activate(), { code: "role-required" });
  await until(() => lines.some((line) => /only serves reads, because/.test(line)));
  assert.deepEqual(
    [state.attempts, requests, existsSync(scheduled), server.engine.progress],
    [1, [], false, position],
  );

  assert.deepEqual(await commands.json("activate", "--yes"), { wasPassive: true });
  assert.deepEqual(await commands.json("activate"), { wasPassive: false });
  await commands.text("health", "--ready");
  assert.equal(await client.invocation(running.invocationId).attach(), "shipped");
  assert.equal((await commands.text("audit")).match(/activated the data/g).length, 1);
  await until(() => existsSync(scheduled) && readdirSync(scheduled).some((name) => name.endsWith(".tar")));
  assert.ok(lines.some((line) => /kept for 7d, but backup.restoreWindow is only 2d/.test(line)));
});

/** Restores passive data, and serves a release that is newer than the backup. */
async function prepareRelease(t) {
  const { opened, directory, commands, restore } = await prepare(t, { "backup.restoreWindow": "8d" });
  await restore("copy");
  const shop = service("shop", { echo: async () => "released", ship: async () => {} });
  const { url } = opened.use(await served([shop]));
  const spawn = (...args) =>
    opened.use(new HoldfastProcess([...args, "--ingress-port", "0", "--admin-port", "0", "--json"]));
  const activate = ({ adminUrl }) => connect({ adminUrl }).admin.activate();
  const echo = ({ ingressUrl }) => connect({ url: ingressUrl }).call(shop.echo, "backed up");
  return { opened, directory, commands, url, spawn, activate, echo };
}

test("serve registers --service-url after the activation, and can stop before it", async (t) => {
  const { directory, url, spawn, activate, echo } = await prepareRelease(t);
  const args = ["serve", "--data", directory.file("copy"), "--service-url", url];
  const stopped = spawn(...args);
  assert.equal((await stopped.event("waiting")).error, "passive");
  stopped.signal("SIGTERM");
  assert.equal((await stopped.ended).code, 0);

  const server = spawn(...args);
  const ready = await server.event("ready");
  await server.event("waiting");
  await activate(ready);
  await server.event("registered");
  assert.equal(await echo(ready), "released");
});

test(
  "a follower registers --service-url after another server has received the activation",
  { skip: postgresPrograms() === undefined && "needs PostgreSQL" },
  async (t) => {
    const { opened, directory, commands, url, spawn, activate, echo } = await prepareRelease(t);
    const log = opened.adopt(await PostgresServer.start(), (postgres) => postgres.stop()).url("restored");
    await commands.text("log", "copy", directory.file("copy"), log);
    const leader = opened.use(
      await EngineProcess.start({ data: directory.file("leader"), settings: { "log.url": log } }),
    );
    const follower = spawn("serve", "--data", directory.file("follower"), "--log", log, "--service-url", url);
    assert.equal((await follower.event("waiting")).error, "passive");
    await activate(leader);
    await follower.event("registered");
    assert.equal(await echo(leader), "released");
  },
);

test("dev loads its services after the activation, and can stop before it", async (t) => {
  const { directory, spawn, activate, echo } = await prepareRelease(t);
  const file = directory.file("services.mjs");
  writeFileSync(
    file,
    `import { service } from ${JSON.stringify(import.meta.resolve("@holdfast/sdk"))};
    export const shop = service("shop", { echo: async () => "edited", ship: async () => {} });`,
  );
  const args = ["dev", file, "--data", directory.file("copy")];
  const stopped = spawn(...args);
  await stopped.says(/services start after you run holdfast activate/);
  stopped.signal("SIGTERM");
  assert.equal((await stopped.ended).code, 0);

  const dev = spawn(...args);
  const server = await dev.event("server");
  await dev.says(/services start after you run holdfast activate/);
  await activate(server);
  await dev.event("ready");
  assert.equal(await echo(server), "edited");
});

test("--activate restores active data, and a backup that is older than its window causes a warning", async (t) => {
  const { start, restore, running } = await prepare(t, { "backup.restoreWindow": "1ms" });
  const report = JSON.parse((await restore("copy", "--activate", "--json")).stdout);
  assert.deepEqual([report.isPassive, report.restoreWindowMs, report.lost.from], [false, 1, report.time]);
  assert.deepEqual(
    report.checks.map(({ feature }) => feature),
    ["calls", "transactions", "state", "schedules", "deployments", "promises", "cancellations"],
  );
  assert.match(report.warnings.join(), /old, but its restore window is 1ms/);
  assert.equal(await (await start("copy")).client.invocation(running.invocationId).attach(), "shipped");
});

test("data that is older than its window causes a warning before its activation, and at its first start", async (t) => {
  const { commands, start, restore } = await prepare(t, { "backup.restoreWindow": "1ms" });
  const warning = /outside its restore window of 1ms/;
  await restore("passive");
  await start("passive");
  assert.match((await commands.run("health")).stdout, warning);
  assert.match((await commands.run("activate")).stderr, warning);
  assert.match((await commands.json("activate", "--yes")).warnings.join(), warning);
  assert.doesNotMatch((await commands.run("health")).stdout, warning);

  await restore("active", "--activate");
  const { server, lines } = await start("active");
  assert.match(lines.join(), warning);
  await server.close();
  assert.doesNotMatch((await start("active", { "backup.restoreWindow": "1ms" })).lines.join(), warning);
});

test("the backup of a disk image loses the time since its newest record", async (t) => {
  const { directory, commands } = await prepare(t, { "backup.restoreWindow": "8d" });
  const [image, file] = [directory.file("original"), directory.file("image.tar")];
  const { lastRecordAt } = await commands.json("serve", "--data", image, "--rehearse");
  t.mock.timers.enable({ apis: ["Date"], now: Date.parse(lastRecordAt) + 9 * DAY });
  await commands.text("backup", file, "--data", image);
  const { lost, warnings } = await commands.json("restore", file, directory.file("copy"));
  assert.equal(lost.from, lastRecordAt);
  assert.match(warnings.join(), /9d old, but its restore window is 8d/);
});

test("without the setting, restored data is active, and doctor recommends the setting", async (t) => {
  const { directory, commands, start, restore, running } = await prepare(t, {});
  const { stderr } = await restore("copy");
  assert.match(stderr, /commit again/);
  assert.doesNotMatch(stderr, /passive|Warning/);
  const doctor = await commands.run("doctor", directory.file("copy"));
  assert.equal(doctor.code, 0);
  assert.match(doctor.stderr, /set backup\.restoreWindow/);
  assert.equal(await (await start("copy")).client.invocation(running.invocationId).attach(), "shipped");
  assert.equal((await commands.json("health")).restoreWindowMs, 0);
});
