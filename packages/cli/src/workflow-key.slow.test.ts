/** Tests that a workflow's key means its run in the commands that report on one invocation. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { object, shared, TerminalError, workflow } from "@holdfast/sdk";
import { EngineProcess, TemporaryDirectory } from "@holdfast/testkit";
import { z } from "zod";

import { served } from "./testing/command-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

let isRepaired = false;
const deploy = workflow(
  "deploy",
  { promises: { approved: z.string() } },
  async (ctx, outcome) => {
    if (outcome === "approve") return ctx.promise("approved");
    await ctx.run("start", () => {
      if (outcome === "fail" || (outcome === "repair" && !isRepaired)) throw new TerminalError("no quota");
    });
    return outcome;
  },
  { status: async () => "3 regions" },
);
const cart = object("cart", { add: async () => "added", size: shared(async () => 7) });

for (const partitions of [1, 2])
  test(`a workflow's key means its run, with ${partitions} partitions`, async (t) => {
    await using opened = new AsyncDisposableStack();
    const data = opened.use(new TemporaryDirectory()).path;
    const server = opened.use(
      await EngineProcess.start({ data, settings: { "partitions.count": partitions } }),
    );
    await server.register(opened.use(await served([deploy, cart])).url);
    const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
    const variables = { HOLDFAST_INGRESS_URL: server.ingressUrl, HOLDFAST_ADMIN_URL: server.adminUrl };
    const cli = (...args) => runInProcess(args, { variables });
    const json = async (...args) => JSON.parse((await cli(...args, "--json")).stdout);
    const attach = (...args) => cli("invocations", "attach", ...args);
    const poll = (key, ...args) => json("call", "deploy/status", "--key", key, ...args);
    const start = async (key, outcome, ...args) =>
      (await json("send", "deploy/run", JSON.stringify(outcome), "--key", key, ...args)).invocationId;
    /** Runs the workflow to its end, and then calls its `status` handler. */
    const finish = async (key, outcome, ...args) => {
      const id = await start(key, outcome, ...args);
      await attach(id);
      assert.equal(await poll(key, ...args), "3 regions");
      return id;
    };

    await t.test("a failure is reported after more than a page of other calls", async () => {
      const id = await finish("team/shop", "fail");
      const polls = Array.from({ length: 110 }, () =>
        fetch(`${server.ingressUrl}/deploy/team%2Fshop/status`, { method: "POST" }).then((r) => r.text()),
      );
      await Promise.all(polls);
      const { code, stderr } = await attach("deploy/team/shop");
      assert.equal(code, 1);
      assert.match(stderr, /no quota/);
      const run = await json("invocations", "describe", "deploy/team/shop");
      assert.deepEqual([run.id, run.isWorkflowRun], [id, true]);
      assert.equal(
        (await json("invocations", "describe", "deploy/team/shop/status")).isWorkflowRun,
        undefined,
      );
      assert.equal(await json("invocations", "attach", "deploy/team/shop/status"), "3 regions");
    });

    await t.test("attach waits for a run in flight", async () => {
      await start("waiting", "approve");
      await poll("waiting");
      const attached = json("invocations", "attach", "deploy/waiting");
      await json("promises", "resolve", "deploy/waiting", "approved", '"by Ada"');
      assert.equal(await attached, "by Ada");
    });

    await t.test("a run that has not started, or was removed, is not found", async () => {
      await poll("early");
      await json("invocations", "purge", await finish("purged", "fail"), "--yes");
      for (const key of ["early", "purged"]) {
        const { code, stderr } = await attach(`deploy/${key}`);
        assert.equal(code, 3);
        assert.match(stderr, /has no run for the key/);
      }
    });

    await t.test("a restart replaces the run", async () => {
      isRepaired = false;
      const id = await finish("restarted", "repair");
      isRepaired = true;
      await json("invocations", "restart", id, "--from", "failed", "--yes");
      await poll("restarted");
      assert.equal(await json("invocations", "attach", "deploy/restarted"), "repair");
      assert.equal((await json("invocations", "compare", "deploy/restarted")).first, id);
    });

    await t.test("a scope selects its run, and the run without a scope takes precedence", async () => {
      await finish("scoped", "fail", "--scope", "acme");
      assert.equal((await attach("deploy/scoped")).code, 1);
      await finish("scoped", "live", "--scope", "zenith");
      const { code, stderr } = await attach("deploy/scoped");
      assert.equal(code, 0);
      assert.match(stderr, /"zenith"[^]*several scopes[^]*--scope/);
      assert.equal((await attach("deploy/scoped", "--scope", "acme")).code, 1);
      assert.equal((await attach("deploy/scoped", "--scope", "other")).code, 3);
      assert.equal((await attach("deploy/scoped/run", "--scope", "acme")).code, 1);
      await finish("scoped", "unscoped");
      await finish("scoped", "live", "--scope", "late");
      assert.equal(await json("invocations", "attach", "deploy/scoped"), "unscoped");
    });

    await t.test("a key can end with the name of a handler", async () => {
      await finish("web/status", "fail");
      assert.equal((await attach("deploy/web/status")).code, 1);
      await poll("web");
      const { code, stderr } = await attach("deploy/web/status");
      assert.equal(code, 0);
      assert.match(stderr, /deploy\/web\/status\/run/);
      assert.equal((await attach("deploy/web/status/run")).code, 1);
    });

    await t.test("an object's key means its newest invocation", async () => {
      await cli("call", "cart/ada/add");
      await cli("call", "cart/ada/size");
      assert.equal(await json("invocations", "attach", "cart/ada"), 7);
    });

    await t.test("lists and actions select all invocations of the key", async () => {
      await finish("listed", "live");
      const remaining = async () => (await client.admin.invocations.list({ key: "listed" })).items.length;
      assert.match((await cli("invocations", "list", "deploy/listed")).stdout, /status[^]*run/);
      assert.equal(await remaining(), 2);
      await json("invocations", "purge", "deploy/listed", "--yes");
      assert.equal(await remaining(), 0);
    });
  });
