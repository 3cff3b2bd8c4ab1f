/** Runs in its own process, because it mocks globals and checks that they are restored. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import fs, { readFileSync } from "node:fs";
import { createServer, get } from "node:http";
import { it } from "node:test";
import { runInNewContext } from "node:vm";

import { watchNondeterminism, watchNondeterminismStrictly } from "@holdfast/protocol";
import { loadConfig, startServer } from "@holdfast/server";
import { createTestEngine } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { type Context, fetchHandler, handler, serve, service, toNodeHandler } from "../../node/index.ts";
import { DateReferenceWatcher } from "./date-references.ts";

const SOURCE = readFileSync(import.meta.filename, "utf8").split("\n");

/** Runs a handler twice, and returns the warnings. */
async function collectWarnings(go, options = {}): Promise<string[]> {
  const warnings: string[] = [];
  const shop = service("shop", { go });
  const log = ({ level, message }) => void (Date.now() >= 0 && level === "warn" && warnings.push(message));
  await using engine = await createTestEngine({ services: [shop], log, ...options });
  await engine.call(shop.go, {});
  await engine.call(shop.go, {});
  return warnings;
}

async function listen(t, listener): Promise<string> {
  const server = createServer(listener).listen(0, "127.0.0.1");
  t.after(() => server.close().closeAllConnections());
  await once(server, "listening");
  return `http://127.0.0.1:${(server.address() as { port: number }).port}`;
}

it("does not copy the mock of a built-in module to its importers", async (t) => {
  const mock = t.mock.method(fs, "readFileSync");
  await collectWarnings(async () => {});
  assert.notEqual(readFileSync, mock);
});

it("warns once about each read outside a step, with its line and the fix", async (t) => {
  const url = await listen(t, (_, response) => response.end());
  const reads = {
    "Date.now() reads the clock": () => Date.now(),
    "new Date() reads the clock": () => [new Date(0), `at ${new Date().toISOString()}`],
    "performance.now() reads the clock": () => performance.now(),
    "Math.random() creates a random value": () => Array.from({ length: 1e5 }, Math.random).length,
    "crypto.randomUUID() creates a random value": () => crypto.randomUUID(),
    "randomUUID() creates a random value": () => randomUUID(),
    "fetch() sends a request": async () => (await fetch(url, { method: "POST" })).text(),
    "http.request() sends a request": async () => void (await once(get(url), "response")),
  };
  for (const [text, read] of Object.entries<() => unknown>(reads)) {
    const line = SOURCE.findIndex((each) => each.includes(`"${text}"`)) + 1;
    const afterStep = async (ctx: Context) => (await ctx.run("first", () => {}), read());
    for (const go of [async () => read(), afterStep]) {
      const warnings = await collectWarnings(go);
      assert.equal(warnings.length, 1, `${text}: ${warnings.join("\n")}`);
      assert.ok(warnings[0].includes(`process.test.ts:${line}: ${text} outside a step`), warnings[0]);
      assert.match(warnings[0], /into ctx\.run/);
    }
    assert.deepEqual(await collectWarnings((ctx) => ctx.run("read", async () => (await read(), read()))), []);
    assert.deepEqual(await collectWarnings(handler({ warnings: false }, afterStep)), []);
    assert.deepEqual(await collectWarnings(afterStep, { warnings: false }), []);
  }
});

it("ignores schemas, interceptors, the log and recorded dates", async () => {
  const timed = async (_, next) => void [Date.now(), await next(), new Date()];
  const schema = z.object({ at: z.number().default(() => Date.now()) });
  const go = handler({ input: schema, output: schema }, async (ctx: Context) => {
    ctx.log.info(new Date(await ctx.date.now()).toISOString());
    ctx.log.info(String(new Date(await ctx.run(ctx.uuid(), () => new Date().getTime()))));
    return {};
  });
  assert.deepEqual(await collectWarnings(go, { interceptors: [{ attempt: timed, step: timed }] }), []);
});

it("keeps the identity of Date, and restores the globals before the engine closes", async () => {
  const globals = () => [Object.getOwnPropertyDescriptor(globalThis, "Date"), Date.now, Math.random, fetch];
  const [before, OriginalDate] = [globals(), Date];
  const shop = service("shop", {
    go: async () => [Date, new Date(0).constructor].map((type) => type === OriginalDate),
  });
  await using engine = await createTestEngine({ services: [shop] });
  assert.deepEqual(await engine.call(shop.go), [true, true]);
  assert.deepEqual(globals(), before);
});

it("restores Date in a vm context", () => {
  const program = `
    const watcher = new (${String(DateReferenceWatcher)})(() => true, () => {});
    watcher.enter();
    watcher.leave() && Object.getOwnPropertyDescriptor(globalThis, "Date").value === Date`;
  assert.equal(runInNewContext(program), true);
});

it("keeps mocks that are installed before or during an attempt", async (t) => {
  const stub = t.mock.method(globalThis, "fetch", async () => new Response("stub"));
  const shop = service("shop", {
    go: async (ctx: Context) => {
      await ctx.run("mock", () => t.mock.timers.enable({ apis: ["Date"], now: 7 }));
      await ctx.sleep("1s");
      return [Date.now(), new Date().getTime(), Math.random(), await (await fetch("data:,real")).text()];
    },
  });
  await using engine = await createTestEngine({ services: [shop], log: () => {} });
  const handle = await engine.send(shop.go);
  await engine.settle();
  t.mock.method(Math, "random", () => 0.5);
  await engine.advance("1s");
  assert.deepEqual(await handle.attach(), [7, 7, 0.5, "stub"]);
  assert.deepEqual([fetch, stub.mock.callCount(), Math.random()], [stub, 1, 0.5]);
});

it('does not make replay: "always" reject requests or mocks', async (t) => {
  const shop = service("shop", { go: async () => (await fetch("data:,"), Math.random()) });
  await using engine = await createTestEngine({ services: [shop], replay: "always", log: () => {} });
  t.mock.method(Math, "random", () => 0.5);
  assert.equal(await engine.call(shop.go), 0.5);
});

it("does not call a test's mock to read the source", async (t) => {
  const { mock } = t.mock.method(fs, "readFileSync", () => "");
  assert.equal((await collectWarnings(async () => new Date())).length, 1);
  assert.equal(mock.callCount(), 0);
});

it("does not throw the detector's errors into the handler", async (t) => {
  const cwd = t.mock.method(process, "cwd", () => assert.fail("the directory was deleted"));
  let result: unknown;
  const go = async (ctx: Context) => {
    ctx.awakeable("unused");
    result = await Promise.try(() => Math.random()).catch(String);
  };
  // The test runner's hooks need the real function.
  const warnings = await collectWarnings(go).finally(() => cwd.mock.restore());
  assert.equal(typeof result, "number");
  assert.match(warnings.join(), /ctx\.awakeable\("unused"\) was never awaited/);
});

it("notifies overlapping listeners from two copies of the package, and removes all wrappers", async () => {
  const url = new URL("../../../../protocol/src/nondeterministic-reads.ts?copy", import.meta.url);
  const copy = await import(url.href);
  const { random } = Math;
  for (const watchers of [
    [watchNondeterminismStrictly, copy.watchNondeterminism],
    [watchNondeterminism, copy.watchNondeterminism],
  ]) {
    const notified: number[] = [];
    const stops = watchers.map((watch, index) => watch(() => notified.push(index)));
    Math.random();
    for (const stop of stops) stop();
    assert.deepEqual([notified, Math.random], [[0, 1], random]);
  }
});

for (const [isDevelopment, mode, warns] of [
  [true, "development", true],
  [false, "development", false],
  [true, "production", false],
] as const)
  it(`serve and fetchHandler with isDevelopment: ${isDevelopment} and NODE_ENV=${mode}`, async (t) => {
    t.mock.property(process, "env", { ...process.env, NODE_ENV: mode });
    const warned: string[] = [];
    const log = (entry) => void warned.push(`${entry.service} ${entry.message.split(" ")[1]}`);
    const go = async (ctx: Context) => {
      Math.random();
      await ctx.date.now();
      await ctx.sleep(1);
    };
    const native = await serve({ services: [service("native", { go })], port: 0, log });
    t.after(() => native.close());
    const route = await listen(t, toNodeHandler(fetchHandler([service("route", { go })], { log })));
    using directory = new TemporaryDirectory();
    const config = loadConfig({
      arguments: { data: directory.file("data"), "ingress.port": 0, "admin.port": 0 },
    });
    const server = await startServer({ config, isDevelopment, onLog: () => {} });
    try {
      for (const [name, uri] of Object.entries({ native: native.url, route })) {
        const headers = { "content-type": "application/json" };
        await fetch(`${server.adminUrl}/deployments`, {
          method: "POST",
          headers,
          body: JSON.stringify({ uri }),
        });
        assert.ok((await fetch(`${server.ingressUrl}/${name}/go`, { method: "POST" })).ok);
      }
    } finally {
      await server.close();
    }
    assert.deepEqual(warned, warns ? ["native Math.random()", "route Math.random()"] : []);
  });

// This test is last, because freezing cannot be undone.
it("runs handlers if the built-ins are frozen", async () => {
  for (const builtIn of [Math, Date, performance]) Object.freeze(builtIn);
  Object.defineProperty(globalThis, "Date", { writable: false, configurable: false });
  assert.match(
    String(await collectWarnings(async () => [Math.random(), new Date(), randomUUID()])),
    /randomUUID/,
  );
});
