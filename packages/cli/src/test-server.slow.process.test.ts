/** Tests `holdfast test-server` as a separate process, with handlers that it reaches over HTTP. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { fileURLToPath } from "node:url";

import { connect } from "@holdfast/client";
import { MANIFEST_MEDIA_TYPE } from "@holdfast/protocol";
import { fetchHandler, handler, serve, service, toNodeHandler } from "@holdfast/sdk";
import { loadConfig, settings, startServer } from "@holdfast/server";
import { VirtualClock } from "@holdfast/server/internals";
import { temporaryDirectory, until } from "@holdfast/testkit";

import { runInProcess } from "./testing/run-in-process.ts";

const PROGRAM = fileURLToPath(new URL("../bin/holdfast.mjs", import.meta.url));
const START = Date.parse("2030-01-01T00:00:00Z");
const [MINUTE, HOUR, DAY] = [60_000, 3_600_000, 86_400_000];

async function start(t, args = [], env = {}) {
  const child = spawn(process.execPath, [PROGRAM, ...args], { env, stdio: ["pipe", "pipe", "inherit"] });
  const exited = once(child, "exit");
  t.after(async () => {
    child.kill();
    await exited;
  });
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const next = async () => JSON.parse((await lines.next()).value);
  const ready = await next();
  const client = connect({ url: ready.ingressUrl, adminUrl: ready.adminUrl });
  const ask = (line) => (child.stdin.write(`${line}\n`), next());
  const advance = (advanceMs, fields = {}) => ask(JSON.stringify({ advanceMs, ...fields }));
  const deploy = async (...services) => {
    const endpoint = await serve({ services, port: 0, host: "127.0.0.1", log: () => {} });
    t.after(() => endpoint.close());
    await client.admin.deployments.register({ url: endpoint.url });
  };
  return { child, exited, ready, client, ask, advance, deploy };
}

test("an advance fires sleeps, step retries, delayed sends, schedules and deadlines in order", async (t) => {
  const { client, advance, deploy } = await start(t, ["test-server"]);
  const seen = [];
  const record = async (ctx, name) => {
    const now = await ctx.date.now();
    await ctx.run("record", () => void seen.push([name, now - START]));
  };
  let failures = 0;
  const flaky = () => {
    if (++failures <= 2) throw new Error("not yet");
  };
  const app = service("app", {
    sleeps: async (ctx) => {
      // Real work that is still running when the advance begins.
      await ctx.run("work", () => wait(300));
      await ctx.sleep("10m");
      await record(ctx, "slept");
      await ctx.sleepUntil(START + 50 * MINUTE);
      await record(ctx, "slept until");
      await ctx.send(app.later, undefined, { delay: "20m" });
    },
    later: (ctx) => record(ctx, "sent"),
    retries: async (ctx) => {
      await ctx.run("flaky", flaky, { retry: { attempts: 3, initial: "50ms", factor: 1 } });
      await record(ctx, "retried");
    },
    hourly: handler({ schedule: { cron: "0 * * * *" } }, (ctx) => record(ctx, "scheduled")),
    expires: handler({ timeout: "30m", onFailure: "failed" }, (ctx) => ctx.sleep("1d")),
    failed: (ctx) => record(ctx, "deadline"),
  });
  await deploy(app);
  for (const ref of [app.retries, app.expires, app.sleeps]) await client.send(ref);
  assert.deepEqual(await advance(0), { remainingMs: 0, completed: [], now: START });
  assert.deepEqual([failures, seen], [1, []]);
  await advance(10 * MINUTE - 1);
  assert.deepEqual(seen, [["retried", 100]]);
  await advance(1);
  assert.deepEqual(seen.at(-1), ["slept", 10 * MINUTE]);
  assert.equal((await advance(110 * MINUTE)).now, START + 2 * HOUR);
  assert.deepEqual(seen.slice(2), [
    ["deadline", 30 * MINUTE],
    ["slept until", 50 * MINUTE],
    ["scheduled", HOUR],
    ["sent", 70 * MINUTE],
    ["scheduled", 2 * HOUR],
  ]);
});

test("an advance fires the short step retries of a fetchHandler", async (t) => {
  const { client, advance } = await start(t, ["test-server"]);
  const app = service("app", {
    retries: async (ctx, delays) => {
      const flaky = ({ attempt }) => {
        if (attempt <= 2) throw new Error("not yet");
      };
      const steps = delays.map((initial) => ctx.run("flaky", flaky, { retry: { initial, factor: 1 } }));
      await Promise.race([Promise.all(steps), ctx.sleep("1h")]);
      return (await ctx.date.now()) - START;
    },
  });
  const handle = toNodeHandler(fetchHandler([app], { log: () => {} }));
  const endpoint = createServer((request, response) => void handle(request, response)).listen(0, "127.0.0.1");
  t.after(() => endpoint.close());
  await once(endpoint, "listening");
  await client.admin.deployments.register({ url: `http://127.0.0.1:${endpoint.address().port}` });
  const runs = [];
  for (const delays of [[0], [50], [0, 30, 4_000], [6_000]])
    runs.push(await client.send(app.retries, delays));
  assert.equal((await advance(MINUTE)).error, undefined);
  assert.deepEqual(await Promise.all(runs.map((run) => run.attach())), [0, 100, 8_000, 12_000]);
});

test("retention follows the clock, which stops before it removes a result that the test keeps", async (t) => {
  const { client, advance, deploy } = await start(t, ["test-server"]);
  let runs = 0;
  const app = service("app", { count: (ctx) => ctx.run("count", () => ++runs) });
  await deploy(app);
  const send = () => client.send(app.count, undefined, { idempotencyKey: "once" });
  const run = await send();
  const completed = [run.invocationId];
  assert.deepEqual(await advance(90 * DAY, { keep: completed }), {
    remainingMs: 90 * DAY - HOUR,
    completed,
    now: START + HOUR,
  });
  assert.equal(await (await send()).attach(), 1);
  await advance(90 * DAY);
  assert.equal(await (await send()).attach(), 2);
});

test("a step that does not return blocks the clock with an error, and a closed input still stops the server", async (t) => {
  const { child, exited, ready, client, advance, deploy } = await start(t, ["test-server"]);
  const [started, release] = [Promise.withResolvers(), Promise.withResolvers()];
  t.after(() => release.resolve());
  const app = service("app", {
    stuck: (ctx) => ctx.run("upload", () => (started.resolve(), release.promise)),
  });
  await deploy(app);
  const run = await client.send(app.stuck);
  await started.promise;
  // The message names the step once its command has reached the server.
  await until(async () => {
    const { error, message, now } = await advance(HOUR, { timeoutMs: 50 });
    assert.deepEqual([error, now], ["clock-blocked", START]);
    return message.includes(`app/stuck (${run.invocationId}) in step "upload"`);
  });
  child.stdin.end(`{"advanceMs":1,"timeoutMs":${DAY}}\n`);
  assert.deepEqual(await exited, [0, null]);
  assert.equal(existsSync(ready.data), false);
});

test("the test server ignores the user's settings, and rejects invalid requests", async (t) => {
  const directory = temporaryDirectory(t);
  const config = join(directory, "config.json");
  writeFileSync(config, "not JSON");
  const env = { HOLDFAST_CONFIG: config, HOLDFAST_DATA: directory, HOLDFAST_ADMIN_TOKEN: "x".repeat(40) };
  const { ready, client, ask } = await start(t, ["test-server", "--start-time", "1999-01-01T00:00:00Z"], env);
  for (const url of [ready.ingressUrl, ready.adminUrl]) assert.match(url, /^http:\/\/127\.0\.0\.1:\d+$/);
  assert.deepEqual(await client.admin.deployments.list(), []);
  assert.deepEqual(readdirSync(directory), ["config.json"]);
  const lines = ["", "null", '{"advanceMs":-1}', '{"advanceMs":1e15}', '{"advanceMs":1,"keep":[1]}'];
  for (const line of [...lines, '{"advanceMs":1,"by":2}', `{"advanceMs":1${" ".repeat(5 << 20)}}`])
    assert.partialDeepStrictEqual(await ask(line), { error: "request-invalid", now: ready.now });
  assert.equal((await ask('{"advanceMs":1}')).now, Date.parse("1999-01-01T00:00:00.001Z"));
  assert.equal((await runInProcess(["test-server", "--start-time", "tomorrow"])).code, 2);
});

test("holdfast serve has no test clock", async (t) => {
  const data = temporaryDirectory(t);
  const args = ["serve", "--data", data, "--ingress-port", "0", "--admin-port", "0", "--json"];
  assert.deepEqual(
    Object.keys(settings).filter((key) => /test|clock(?!Skew)/i.test(key)),
    [],
  );
  for (const extra of [
    ["--start-time", "2030-01-01T00:00:00Z"],
    ["--set", "testClock=on"],
  ])
    assert.notEqual((await runInProcess([...args, ...extra])).code, 0);
  const before = Date.now();
  const { child, client, deploy } = await start(t, args);
  child.stdin.end(`{"advanceMs":${DAY}}\n`);
  // The sleep ends without an advance, and the handler reads the real time.
  const app = service("app", { now: (ctx) => ctx.sleep("1ms").then(() => ctx.date.now()) });
  await deploy(app);
  const now = await client.call(app.now);
  assert.ok(before <= now && now <= Date.now());
});

test("startServer does not accept a test clock", async (t) => {
  const config = loadConfig({
    arguments: { data: temporaryDirectory(t), "ingress.port": 0, "admin.port": 0 },
  });
  const server = await startServer({ config, onLog: () => {}, testClock: new VirtualClock(1) });
  t.after(() => server.close());
  assert.notEqual(server.engine.now(), 1);
});

test("a deployment whose SDK does not read the test clock is rejected", async (t) => {
  const { client } = await start(t, ["test-server"]);
  const services = [{ name: "app", kind: "service", handlers: [{ name: "run", kind: "plain" }] }];
  const manifest = { wires: ["native"], sdk: "other/1", runtime: "other/1", services };
  const endpoint = createServer((_request, response) =>
    response.writeHead(200, { "content-type": MANIFEST_MEDIA_TYPE }).end(JSON.stringify(manifest)),
  ).listen(0, "127.0.0.1");
  t.after(() => endpoint.close());
  await once(endpoint, "listening");
  const url = `http://127.0.0.1:${endpoint.address().port}`;
  const register = () => client.admin.deployments.register({ url, dryRun: true });
  await assert.rejects(register(), { code: "deployment-incompatible" });
  manifest.readsTestTime = true;
  await register();
});
