/**
 * Tests the client against a real server, whose handlers run in a separate endpoint over the native transport. Most of
 * `admin` is tested through the CLI, in `packages/cli/src/admin-commands.long.test.ts`.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, test } from "node:test";

import {
  handler,
  object,
  serve,
  service,
  shared,
  TerminalError,
  workflow,
  type ServedEndpoint,
} from "@holdfast/sdk";
import { loadConfig, startServer, type RunningServer } from "@holdfast/server";
import { until, TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { connect, InvocationFailedError, type Client } from "./index.ts";

const mail = service("mail", {
  send: handler({ input: z.object({ to: z.string() }) }, async (ctx, { to }) =>
    ctx.run("send", () => ({ to, at: new Date(5) })),
  ),
  refuse: async () => {
    throw new TerminalError("declined", { code: "card-declined", status: 402, data: { left: 3n } });
  },
  whose: async ({ scope, limitKey }) => [scope, limitKey],
  ask: async (ctx) => {
    const { id, promise } = ctx.awakeable<string>();
    await ctx.run("tell", () => asked.push(id));
    return promise;
  },
});
const asked: string[] = [];

const counter = object(
  "counter",
  { state: { count: z.number() } },
  {
    add: async (ctx, amount: number) => {
      const count = ((await ctx.state.get("count")) ?? 0) + amount;
      ctx.state.set("count", count);
      return count;
    },
    read: shared({}, (ctx) => ctx.state.get("count")),
  },
);

const release = workflow(
  "release",
  { input: z.object({ app: z.string() }), promises: { approval: z.object({ at: z.date() }) } },
  async (ctx, { app }) => {
    const approval = await ctx.promise("approval").get({ timeout: "1h" });
    if (!approval.ok) throw new TerminalError("not approved");
    return `${app} at ${approval.value.at.getTime()}`;
  },
);

const directory = new TemporaryDirectory().path;
let endpoint: ServedEndpoint;
let server: RunningServer;
let client: Client;

before(async () => {
  endpoint = await serve({ services: [mail, counter, release], port: 0 });
  server = await startServer({
    config: loadConfig({ arguments: { data: join(directory, "data"), "ingress.port": 0, "admin.port": 0 } }),
    onWarning: () => {},
  });
  client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const { created, deployment } = await client.admin.deployments.register({ url: endpoint.url });
  assert.ok(created);
  assert.equal(deployment?.wire, "native");
});

after(async () => {
  await server.close();
  await endpoint.close();
});

describe("calling", () => {
  test("values keep their types", async () => {
    assert.deepEqual(await client.call(mail.send, { to: "kim" }), { to: "kim", at: new Date(5) });
    assert.deepEqual(await client.services(), ["counter", "mail", "release"]);
  });

  test("each scope has its own keys, workflows and promises", async () => {
    const flow = { scope: "acme", limitKey: "mail/eu" };
    assert.deepEqual(await client.call(mail.whose, undefined, flow), ["acme", "mail/eu"]);
    assert.deepEqual(await (await client.send(mail.whose, undefined, flow)).attach(), ["acme", "mail/eu"]);
    assert.equal(await client.call(counter.add, "scoped/key", 2, flow), 2);
    assert.equal(await client.call(counter.add, "scoped/key", 3), 3);
    const run = client.workflow(release, "scoped", flow);
    assert.equal((await run.submit({ app: "shop" })).status, "Accepted");
    assert.equal(await run.output(), undefined);
    const approval = client.promise(release, "scoped", "approval", { scope: "acme" });
    assert.ok((await approval.resolve({ at: new Date(1) })).first);
    assert.ok((await run.promise("approval").peek()).ok);
    assert.equal(await run.attach(), "shop at 1");
    await assert.rejects(client.workflow(release, "scoped").output(), { status: 404 });
  });

  test("an invalid scope or limit key is rejected before anything is sent", async () => {
    for (const flow of [{ scope: "a b" }, { limitKey: "a" }, { scope: "a", limitKey: "ü" }]) {
      await assert.rejects(client.call(mail.whose, undefined, flow), TypeError);
      await assert.rejects(client.send(mail.whose, undefined, flow), TypeError);
    }
  });

  test("objects are addressed by key, and an idempotency key deduplicates calls", async () => {
    assert.equal(await client.call(counter.add, "a/b", 2), 2);
    assert.equal(await client.call(counter.add, "a/b", 3, { idempotencyKey: "x" }), 5);
    assert.equal(await client.call(counter.add, "a/b", 3, { idempotencyKey: "x" }), 5);
    assert.equal(await client.call(counter.read, "a/b"), 5);
  });

  test("failures carry code, name and data", async () => {
    await assert.rejects(client.call(mail.refuse), (error) => {
      assert.ok(error instanceof InvocationFailedError);
      assert.deepEqual(
        [error.code, error.status, error.data, error.errorName],
        ["card-declined", 402, { left: 3n }, "TerminalError"],
      );
      return true;
    });
    await assert.rejects(client.call(mail.send, {} as { to: string }), { source: "ingress", status: 400 });
  });

  test("a sent call can be attached to later, or cancelled", async () => {
    const sent = await client.send(mail.send, { to: "lee" });
    assert.equal(((await sent.attach()) as { to: string }).to, "lee");
    assert.equal((await sent.output())?.value.to, "lee");

    const delayed = await client.send(counter.add, "later", 1, { delay: "1h" });
    assert.ok(delayed.executionTime !== undefined);
    assert.equal(await delayed.output(), undefined);
    await delayed.cancel();
    await assert.rejects(delayed.attach(), { status: 409, source: "invocation" });
  });

  test("an awakeable can be completed once, by any client that knows its id", async () => {
    const sent = await client.send(mail.ask);
    const id = await until(() => asked[0]);
    assert.equal(await client.resolveAwakeable(id, "hello"), true);
    assert.equal(await sent.attach(), "hello");
    assert.equal(await client.resolveAwakeable(id, "again"), false);
  });
});

test("a workflow is submitted, approved and attached to", async () => {
  const run = client.workflow(release, "shop@1");
  assert.equal((await run.submit({ app: "shop" })).status, "Accepted");
  assert.equal((await run.submit({ app: "shop" })).status, "PreviouslyAccepted");
  assert.equal(await run.output(), undefined);
  const approval = client.promise(release, "shop@1", "approval");
  assert.deepEqual(await approval.peek(), { ok: false, reason: "pending" });
  const at = new Date(7);
  assert.deepEqual(await approval.resolve({ at }), { first: true, outcome: { ok: true, value: { at } } });
  assert.deepEqual(await run.promise("approval").reject("too late"), {
    first: false,
    outcome: { ok: true, value: { at } },
  });
  assert.equal(await run.attach(), "shop at 7");
  assert.deepEqual(await run.output(), { value: "shop at 7" });
});

describe("operating", () => {
  test("invocations are listed, read with their journals, and acted on", async () => {
    const sent = await client.send(counter.add, "op", 1, { delay: "1h" });
    const found = [];
    for await (const { id, status } of client.admin.invocations.each({
      service: "counter",
      status: ["scheduled"],
    })) {
      found.push([id, status]);
    }
    assert.deepEqual(found, [[sent.invocationId, "scheduled"]]);
    await client.admin.invocations.reschedule(sent.invocationId);
    assert.equal(await sent.attach(), 1);
    const detail = await client.admin.invocations.get(sent.invocationId);
    assert.deepEqual(
      [detail.status, detail.result, detail.journal[0]?.type],
      ["completed", "success", "Input"],
    );
    const { items } = await client.admin.invocations.journal(sent.invocationId, { from: 1 });
    assert.match(items[0]?.callSite ?? "", /^end-to-end\.test\.ts:\d+:\d+$/);
    const tree = await client.admin.invocations.tree(sent.invocationId, { root: true, limit: 10 });
    assert.deepEqual([tree.root, tree.nodes.length], [sent.invocationId, 1]);
    const purged = await client.admin.invocations.purge(sent.invocationId);
    assert.equal(purged.outcome, "done");
  });

  test("counts and search results are returned, even for a very long string", async () => {
    assert.equal((await client.admin.counts()).services, 3);
    assert.deepEqual(await client.admin.search(" COUNTER "), {
      items: [{ kind: "service", service: "counter" }],
    });
    assert.deepEqual(await client.admin.search("語".repeat(100_000)), { items: [] });
  });

  test("an incident that is not retained has an error code", async () => {
    await assert.rejects(client.admin.incident("inc_gone"), { code: "incident-not-found", status: 404 });
  });

  test("limit rules are set, listed and deleted, with a version that prevents lost updates", async () => {
    const { limitRules } = client.admin;
    const { version } = await limitRules.set({ pattern: "*", concurrency: 3 });
    const [rule] = await limitRules.list();
    assert.deepEqual([rule?.pattern, rule?.concurrency, rule?.version, rule?.running], ["*", 3, version, 0]);
    const late = limitRules.delete("*", { expectedVersion: version + 1 });
    await assert.rejects(late, { code: "limit-rule-conflict", source: "admin" });
    assert.equal((await limitRules.delete("*", { expectedVersion: version })).concurrency, 3);
    assert.deepEqual(await limitRules.list(), []);
  });
});
