/** Tests `record-outcome`: an operator states what a step of a completed invocation really did. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { serve, service, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";

import { rowOf } from "../../server/src/hosts/embedded/testing/semantics-harness.ts";
import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const mail = service("mail", { send: async () => {} });
const shop = service("shop", {
  order: async (ctx) => {
    await ctx.date.now();
    await ctx.run("reserve", () => 1, { undo: () => {} });
    await ctx.run("log", () => 1);
    await ctx.run("log", () => 2);
    await ctx.call(mail.send);
    await ctx.run("charge", () => {
      throw new TerminalError("declined");
    });
  },
  wait: (ctx) => ctx.sleep("1h"),
});

async function failed(t) {
  const engine = await createTestEngine({ services: [shop, mail], log: () => {} });
  t.after(() => engine.close());
  const run = await engine.send(shop.order);
  await assert.rejects(run.attach());
  return { engine, run, record: (request) => run.act("record-outcome", request) };
}

test("a record replaces the earlier one of its step, survives a crash, and is removed with the journal", async (t) => {
  const { engine, run, record } = await failed(t);
  const { reason } = await record({ step: "charge", outcome: "no-effect" });
  assert.equal(reason, "the outcome of step `charge` (command 6) is no-effect");
  await record({ step: "mail/send", outcome: "undone" });
  await record({ step: 6, outcome: "done", value: null });
  assert.equal((await record({ step: 6, outcome: "done", value: null })).outcome, "unchanged");

  await using next = await engine.restart();
  assert.deepEqual(rowOf(next, run.invocationId).extras.outcomes, [
    { command: 5, outcome: "undone" },
    { command: 6, outcome: "done", value: btoa("null") },
  ]);
  const handle = next.handle(run.invocationId);
  await handle.act("purge", { journalOnly: true });
  assert.equal(rowOf(next, run.invocationId).extras.outcomes, undefined);
  await assert.rejects(handle.act("record-outcome", { step: 6, outcome: "done" }), { code: "journal-gone" });
});

test("an outcome that the command cannot have is rejected", async (t) => {
  const { engine, run, record } = await failed(t);
  for (const [request, message] of [
    [{ step: "now", outcome: "done" }, /command 1 is not a call, a send or a step of the handler/],
    [{ step: 0, outcome: "done" }, /command 0 is not a call/],
    [{ step: 99, outcome: "done" }, /command 99 is not a step/],
    [{ step: "ship", outcome: "done" }, /has no step `ship`/],
    [{ step: "log", outcome: "done" }, /ambiguous.*command 3.*command 4/],
    [{ step: 5, outcome: "done" }, /only be recorded as undone/],
    [{ step: "undo reserve", outcome: "undone" }, /only be recorded as no-effect or done/],
    [{ step: "undo reserve", outcome: "done", value: 1 }, /cannot have a value/],
    [{ step: "charge", outcome: "undone", value: 1 }, /only a step that is done can have a value/],
    [{ step: "charge", outcome: "done", value: "x".repeat(1024 * 1024) }, /the limit is 1048576 bytes/],
  ])
    await assert.rejects(record(request), { code: "outcome-not-recordable", message });
  await assert.rejects(record({ step: "charge", outcome: "unknown" }), { code: "request-invalid" });
  assert.equal(rowOf(engine, run.invocationId).extras?.outcomes, undefined);

  const waiting = await engine.send(shop.wait);
  await assert.rejects(waiting.act("record-outcome", { step: 1, outcome: "done" }), {
    code: "invocation-not-completed",
  });
});

test("after a restart, the rejection names the newest restart", async (t) => {
  const { engine, run, record } = await failed(t);
  let newest = run;
  for (let count = 0; count < 2; count++) {
    newest = engine.handle((await newest.act("restart")).newInvocationId);
    await assert.rejects(newest.attach());
  }
  await assert.rejects(record({ step: "charge", outcome: "done" }), {
    code: "outcome-not-recordable",
    message: new RegExp(`record the outcome on ${newest.invocationId} instead`),
  });
  assert.equal((await newest.act("record-outcome", { step: "charge", outcome: "done" })).outcome, "done");
});

test("a restart that was planned before a record is rejected", async (t) => {
  const { engine, run, record } = await failed(t);
  const { id, createdAt } = rowOf(engine, run.invocationId);
  const restart = {
    kind: "restart",
    id,
    newId: `inv_1${"2".repeat(33)}`,
    fromCommand: 0,
    deployment: undefined,
  };
  const propose = (expected) =>
    engine.engine.propose({
      kind: "restart-slice",
      restarts: [{ record: restart, expected: { createdAt, restart: "", needsLock: false, ...expected } }],
    });
  await record({ step: "charge", outcome: "done" });
  assert.equal((await propose({})).ok, false);
  await record({ step: "charge", outcome: "undone" });
  assert.equal((await propose({ outcomesVersion: 1 })).ok, false);
  assert.equal((await propose({ outcomesVersion: 2 })).ok, true);
});

test("the CLI records an outcome, and the audit log shows it", async (t) => {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const endpoint = await serve({ services: [shop, mail], port: 0, log: () => {} });
  t.after(() => endpoint.close());
  await client.admin.deployments.register({ url: endpoint.url });
  const run = await client.send(shop.order);
  await assert.rejects(run.attach());
  const id = run.invocationId;
  const record = (...words) =>
    runInProcess(["invocations", "record-outcome", id, ...words], {
      variables: { HOLDFAST_ADMIN_URL: server.adminUrl },
    });

  const describe = async () =>
    (
      await runInProcess(["invocations", "describe", id], {
        variables: { HOLDFAST_ADMIN_URL: server.adminUrl },
      })
    ).stdout;
  const before = await describe();
  for (const line of [/ reserve .* undone\n/, / log .* done\n/, / charge .* no effect\n/])
    assert.match(before, line);

  assert.match((await record("charge", "maybe")).stderr, /must be no-effect, done or undone/);
  assert.equal((await record("charge")).code, 2);
  const { stdout } = await record("6", "done", "--value", '"r-17"', "--because", "bank statement");
  assert.equal(stdout, `${id} updated: the outcome of step \`charge\` (command 6) is done\n`);
  const again = await client.admin.invocations.recordOutcome(id, {
    step: "charge",
    outcome: "done",
    value: "r-17",
  });
  assert.equal(again.outcome, "unchanged");
  assert.match(await describe(), / charge .* done \(recorded by an operator\)\n/);
  const outcomes = (await client.admin.invocations.journal(id, { from: 1, limit: 3 })).items.map(
    ({ outcome }) => outcome,
  );
  assert.deepEqual(
    outcomes,
    [undefined, undefined, "undone"],
    "a page shows an undo that a later page contains",
  );
  const { items } = await client.admin.audit({ contains: id });
  assert.deepEqual(
    items.map(({ action, detail, value, reason }) => [action, detail, value, reason]),
    [["record-outcome", "command 6; done", '"r-17"', "bank statement"]],
  );
});
