// Exercises the installed package on the runtime that runs this file. Prints "ok" at the end.
// packages/cli/src/init/testing/runtimes.ts copies it into a project, with the installed names of the imports.
//
//   runtime-features.mjs testing | embedded | ai
//   runtime-features.mjs remote INGRESS_URL ADMIN_URL

import assert from "node:assert/strict";
import { createReadStream } from "node:fs";
import { createServer } from "node:http";
import process from "node:process";

import {
  event,
  fetchHandler,
  handler,
  object,
  serve,
  service,
  TerminalError,
  toNodeHandler,
  transaction,
  workflow,
} from "@holdfast/sdk";

// A test replaces the dynamic imports with `require`.
const v1 = await import("@holdfast/sdk/v1");

const anything = { "~standard": { version: 1, vendor: "none", validate: (value) => ({ value }) } };
const paid = event("paid", { schema: anything });
const effects = [];
const pause = () => new Promise((resolve) => setTimeout(resolve, 10));

const counter = object("counter", {
  add: async (ctx, amount) => {
    const total = ((await ctx.state.get("total")) ?? 0) + amount;
    ctx.state.set("total", total);
    return total;
  },
});
const order = workflow("order", { promises: { approval: anything } }, async (ctx, item) => {
  await ctx.run("reserve", (step) => step.stream(`order/${ctx.key}`).write(item), {
    undo: () => void effects.push(`released ${item}`),
  });
  if (!(await ctx.promise("approval"))) throw new TerminalError("rejected");
  return Promise.all([ctx.call(counter.add, ctx.key, 1), ctx.call(counter.add, ctx.key, 2)]);
});
const jobs = service("jobs", {
  echo: (ctx, value) => ctx.run("echo", () => value),
  wait: (ctx, duration) => ctx.sleep(duration),
  receipt: handler({ on: paid }, (ctx, id) => ctx.run("send", () => void effects.push(`receipt ${id}`))),
  report: (ctx) => ctx.run("report", () => void effects.push("report")),
});
const nesting = v1.service("nesting", {
  run: (ctx) =>
    ctx.run("outer", () =>
      pause()
        .then(() => ctx.run("inner", () => "accepted"))
        .catch((error) => error.name),
    ),
});
const services = [counter, order, jobs, nesting];

async function waitForEffect(effect) {
  while (!effects.includes(effect)) await pause();
}

/** The features that the engines and the HTTP client share. `id` makes the keys unique. */
async function useHandlers(client, id) {
  const large = "é".repeat(1_000_000);
  assert.ok((await client.call(jobs.echo, large, { idempotencyKey: id })) === large);
  assert.equal(await client.call(nesting.run), "NestedOperationError");

  const approved = await client.send(order, id, "lamp");
  await client.promise(order, id, "approval").resolve(true);
  assert.deepEqual(await approved.attach(), [1, 3]);
  const items = [];
  for await (const { type, value } of client.stream(`order/${id}`, { invocationId: approved.invocationId }))
    if (type === "item") items.push(value);
  assert.deepEqual(items, ["lamp"]);

  const rejected = await client.send(order, `${id}-rejected`, id);
  await client.promise(order, `${id}-rejected`, "approval").resolve(false);
  await assert.rejects(rejected.attach(), /rejected/);
  await waitForEffect(`released ${id}`);

  const cancelled = await client.send(jobs.wait, "1h");
  await cancelled.cancel();
  await assert.rejects(cancelled.attach(), { status: 409 });

  await client.emit(paid, id);
  await waitForEffect(`receipt ${id}`);
}

async function useEngine(engine) {
  await engine.setLimitRules({ "*": 5 });
  await useHandlers(engine, "local");
  await engine.schedules.create("nightly", jobs.report, { cron: "0 2 * * *", zone: "Europe/Berlin" });
  const listed = [];
  for await (const invocation of engine.list({ service: "order" })) listed.push(invocation);
  assert.equal(listed.length, 2);
  const first = await engine.send(jobs.echo, { amount: 1 });
  await first.attach();
  await first.act("restart");
}

const scenarios = {
  async testing() {
    const { createTestEngine } = await import("@holdfast/server/testing");
    const engine = await createTestEngine({ services, replay: "always" });
    await useEngine(engine);
    const { invocationId } = await engine.send(jobs.wait, "1d");
    const restarted = await engine.restart();
    await restarted.advance("25h");
    await restarted.handle(invocationId).attach();
    await waitForEffect("report");
    await restarted.close();
  },

  async embedded() {
    const { Holdfast, inspectDataDirectory, restoreBackup, writeBackupFile } =
      await import("@holdfast/server");
    const engine = await Holdfast.open({ dir: "embedded", services });
    await useEngine(engine);
    assert.match(await engine.metrics(), /^holdfast_info/m);
    assert.equal((await engine.unserved()).alreadyFailing.count, 0);
    // Some versions of node:sqlite end a string at a NUL character.
    await engine.call(counter.add, "a\0b", 7);
    await engine.checkpoint();
    const backup = await engine.backup();
    await writeBackupFile("embedded.tar", backup);
    await backup[Symbol.asyncDispose]();
    await engine.close();
    await restoreBackup(createReadStream("embedded.tar"), "embedded-copy");
    await inspectDataDirectory("embedded-copy");

    const { DatabaseSync } = await import("node:sqlite");
    const db = new DatabaseSync("embedded.db");
    db.exec("PRAGMA busy_timeout = 60000");
    const insert = `INSERT INTO holdfast_outbox (handler, input) VALUES ('jobs/receipt', '"outbox"')`;
    const shop = service("shop", { pay: (ctx) => transaction(ctx, db, "pay", (tx) => tx.exec(insert)) });
    const outbox = { url: "sqlite:embedded.db" };
    const copy = await Holdfast.open({ dir: "embedded-copy", services: [...services, shop], outbox });
    assert.equal(await copy.call(counter.add, "local", 1), 4);
    assert.equal(await copy.call(counter.add, "a\0b", 1), 8);
    while (db.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'holdfast_outbox'").all().length === 0)
      await pause();
    // `transaction` requires Node 22.16 for a connection of node:sqlite.
    if ("isTransaction" in db) await copy.call(shop.pay);
    else db.exec(insert);
    await waitForEffect("receipt outbox");
    await copy.close();
  },

  async remote(url, adminUrl) {
    const { connect } = await import("@holdfast/client");
    const client = connect({ url, adminUrl });
    const endpoint = await serve({ services, port: 0 });
    await client.admin.deployments.register({ uri: endpoint.url });
    await useHandlers(client, "serve");
    await client.call(jobs.wait, "1ms");

    const listener = toNodeHandler(fetchHandler(services));
    const app = createServer((request, response) => void listener(request, response));
    await new Promise((resolve) => app.listen(0, "127.0.0.1", resolve));
    await client.admin.deployments.register({ uri: `http://127.0.0.1:${app.address().port}` });
    await useHandlers(client, "fetch");
    await endpoint.close();
    app.closeAllConnections();
    app.close();
  },

  async ai() {
    const { MockLanguageModelV4 } = await import("ai/test");
    const { durable } = await import("@holdfast/ai");
    const { HoldfastChatTransport } = await import("@holdfast/ai/transport");
    const { createTestEngine } = await import("@holdfast/server/testing");
    const model = new MockLanguageModelV4({
      doGenerate: {
        content: [{ type: "text", text: "Hello" }],
        finishReason: { unified: "stop" },
        usage: { inputTokens: {}, outputTokens: {} },
        warnings: [],
      },
    });
    const poet = service("poet", {
      write: async (ctx) => (await durable(ctx).generateText({ model, prompt: "Hi" })).text,
    });
    const engine = await createTestEngine({ services: [poet] });
    assert.equal(await engine.call(poet.write), "Hello");
    await engine.close();
    const transport = new HoldfastChatTransport({ fetch: async () => Response.json({}) });
    transport.attach({ id: "1", messages: [] });
    assert.equal(await transport.reconnectToStream({ chatId: "1" }), null);
  },
};

// A handler that throws is retried forever, so a failure can look like a hang.
setTimeout(() => assert.fail("The scenario did not finish"), 180_000).unref?.();
await scenarios[process.argv[2]](...process.argv.slice(3));
console.log("ok");
