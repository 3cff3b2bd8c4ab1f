/** Tests the options of each entry point. It needs its own process, because a process prints each warning only once. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { UNLIMITED } from "@holdfast/protocol";
import { event, fetchHandler, handler, object, serve, service, workflow } from "@holdfast/sdk";
import { Holdfast, loadConfig, startServer } from "@holdfast/server";
import { createTestEngine } from "@holdfast/server/testing";
import { TemporaryDirectory } from "@holdfast/testkit";

const run = async () => "done";
const plain = service("plain", { run });

/** Collects warnings, and reduces each to its unknown name and its suggestion. */
function collector() {
  const pairs = [];
  const warn = (message) => {
    const match = /unknown option "(.*?)"\. (?:Did you mean "(.*)"|Valid)/.exec(message);
    if (match !== null) pairs.push(`${match[1]} > ${match[2] ?? "all"}`);
  };
  return { pairs, warn };
}

test("definitions, endpoints and clients warn once about an unknown option", async (t) => {
  const { pairs, warn } = collector();
  t.mock.method(console, "warn", warn);
  for (let round = 0; round < 2; round++) {
    service(
      "a",
      { retries: 3, metadata: { any: "name" } },
      { run: handler({ retry: { maxAttempts: 3 } }, run) },
    );
    object("b", { state: {}, lazystate: true }, { run });
    workflow("c", { promises: {}, key: String, workflowRetentionMs: 1 }, run);
    event("d", { shema: undefined });
    fetchHandler([plain], { identityKey: "" });
    await (await serve({ services: [plain], port: 0, hostname: "" })).close();
    connect({ adminURL: "", color: "red" });
    await (await createTestEngine({ services: [], checkpoints: { interval: 1 } })).close();
  }
  assert.deepEqual(pairs, [
    "retry.maxAttempts > retry.attempts",
    "retries > retry",
    "lazystate > lazyState",
    "workflowRetentionMs > workflowRetention",
    "shema > schema",
    "identityKey > identityKeys",
    "hostname > host",
    "adminURL > adminUrl",
    "color > all",
    "checkpoints.interval > checkpoints.intervalMs",
  ]);
});

test("ctx methods log one warning for all invocations", async () => {
  const { pairs, warn } = collector();
  const typos = service("typos", {
    run: async (ctx) => {
      await ctx.run("a", run, { timout: "1s", attempts: 3, undo: { run, retry: { intial: "1s" } } });
      await ctx.call(plain.run, undefined, { limitkey: "a" });
      await ctx.send(plain.run, undefined, { idempotencyKey: "a" });
    },
  });
  await using engine = await createTestEngine({
    services: [plain, typos],
    replay: "always",
    log: ({ message }) => warn(message),
  });
  await engine.call(typos.run);
  await engine.call(typos.run);
  assert.deepEqual(pairs, [
    "timout > timeout",
    "attempts > retry.attempts",
    "undo.retry.intial > undo.retry.initial",
    "limitkey > limitKey",
    "idempotencyKey > id",
  ]);
});

test("ctx methods warn once about an idempotency key that identifies nothing", async () => {
  const warnings = [];
  const keys = service("keys", {
    run: async (ctx, key) => {
      await ctx.call(plain.run, undefined, { idempotencyKey: key });
      await ctx.send(plain.run, undefined, { id: key });
      ctx.emit(event("paid"), 1, { id: key });
    },
  });
  await using engine = await createTestEngine({
    services: [plain, keys],
    replay: "always",
    log: ({ message }) => warnings.push(/ctx\.[^,]*/.exec(message)?.[0]),
  });
  const shared = [Number.NaN, false, Infinity];
  for (const key of [undefined, null, 0, 17n, "false", ...shared, ...shared])
    await engine.call(keys.run, key);
  assert.deepEqual(
    warnings,
    shared.flatMap((key) =>
      ["call", "send", "emit"].map((name) => `ctx.${name}: the idempotency key is ${key}`),
    ),
  );
});

test("an embedded engine and a server pass unknown names to onWarning", async () => {
  using folder = new TemporaryDirectory();
  const { pairs, warn: onWarning } = collector();
  const settings = { idempotencyRetention: 1, attemptsMax: 1, retryPolicy: { attempts: 1 } };
  await (await Holdfast.open({ dir: folder.path, services: [], onWarning, limit: {}, settings })).close();
  const config = loadConfig({
    arguments: { data: folder.path, "ingress.port": 0, "admin.port": 0 },
    env: {},
  });
  await (await startServer({ config, onWarning, service: [] })).close();
  assert.deepEqual(pairs, [
    "limit > limits",
    "settings.idempotencyRetention > settings.idempotencyRetentionMs",
    "settings.attemptsMax > limits.attemptsMax",
    "settings.retryPolicy.attempts > settings.retryPolicy.maxAttempts",
    "service > services",
    "env > environment",
  ]);
});

test("an invalid number is rejected before anything is opened", async () => {
  using folder = new TemporaryDirectory();
  const dir = folder.file("data");
  for (const value of [Number.NaN, -1, ""]) {
    assert.throws(() => connect({ overloadRetries: value }), /overloadRetries must be/);
    assert.throws(() => fetchHandler([], { bodyBytesMax: value }), /bodyBytesMax must be/);
    assert.throws(() => fetchHandler([], { messageBytesMax: value }), /messageBytesMax must be/);
    await assert.rejects(createTestEngine({ services: [], startTime: value }), /startTime must be/);
    await assert.rejects(Holdfast.open({ dir, services: [], drainTimeout: value }), /drainTimeout must be/);
  }
  assert.equal(existsSync(dir), false);
});

test("a bulk action with an infinite limit does not get the server's default limit", async () => {
  let limit;
  const fetch = async (_url, { body }) => {
    ({ limit } = await new Response(body).json());
    return Response.json({});
  };
  await connect({ fetch }).admin.invocations.bulk({ action: "cancel", filter: {}, limit: Infinity });
  assert.equal(limit, UNLIMITED);
});

test("the test engine rounds a fractional time up", async () => {
  await using engine = await createTestEngine({ services: [plain], startTime: 1_000.5 });
  await engine.advance(1_000 / 3);
  assert.equal(engine.clock.now(), 1_335);
  assert.equal(await engine.call(plain.run), "done");
});
