/**
 * Tests that a move is suggested and counted only if it changes the deployment, and that calls to a removed handler resume
 * when the handler is restored.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { object, service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { Operator } from "./testing/operator.ts";

const nap = service("nap", { run: (ctx) => ctx.sleep("30d") });
const topup = async () => "topped up";
const payout = async () => "paid";
const slowly = { attempts: 100, initial: "1h", max: "1h" } as const;

async function asleep(op: Operator, target = nap.run): Promise<string> {
  const { invocationId } = await op.client.send(target);
  await op.reaches(invocationId, "suspended");
  return invocationId;
}

async function unserved(op: Operator) {
  return (await op.json("deployments", "unserved")).groups;
}

function unservedBecause(op: Operator, cause: string) {
  return until(async () => {
    const groups = await unserved(op);
    return groups[0]?.cause === cause && groups;
  }, `the cause ${cause}`);
}

test("a move does not count invocations that are already on the target", async (t) => {
  const op = await Operator.start(t, [nap]);
  await asleep(op);
  const { id: latest } = await op.deploy([nap]);
  const there = await asleep(op);
  const move = ["invocations", "move", "--service", "nap"];
  for (const flag of ["--dry-run", "--yes"]) {
    const { matched, done, leftOutCount, leftOut } = await op.json(...move, flag);
    assert.deepEqual([matched, done, leftOutCount], [2, 1, 1]);
    assert.deepEqual(leftOut, [{ id: there, reason: `already on ${latest}` }]);
  }
  const { code, stdout, stderr } = await op.run(...move, "--yes");
  assert.equal(code, 0);
  assert.match(stdout, /^0 of 2 moved/);
  assert.match(stderr, /2 already on the target deployment/);
  assert.match((await op.run(...move)).stdout, /0 would be moved/);
});

test("--resume resumes a paused invocation that is already on the target, and does not report a move", async (t) => {
  const op = await Operator.start(t, [nap]);
  const id = await asleep(op);
  await op.text("invocations", "pause", id);
  assert.match(
    await op.text("invocations", "move", id, "--resume"),
    /is already on that deployment and was resumed/,
  );
  await op.reaches(id, "suspended");
  await op.text("invocations", "pause", id);
  const { done, leftOut } = await op.json("invocations", "move", "--service", "nap", "--resume", "--yes");
  assert.deepEqual(
    [done, leftOut],
    [0, [{ id, reason: `already on ${op.first.id}; the move only resumes it` }]],
  );
  await op.reaches(id, "suspended");
});

test("a move off an unreachable deployment is suggested only if another deployment has the handler", async (t) => {
  const op = await Operator.start(t, [nap]);
  const id = await asleep(op);
  await op.first.close();
  await until(async () => (await unserved(op)).length > 0, `${id} to be unserved`);
  assert.doesNotMatch((await unserved(op))[0].edit, /invocations move/);
  const { url } = await op.serve([service("nap", { topup })]);
  await op.text("deployments", "register", url, "--breaking", "--no-check");
  assert.doesNotMatch((await unserved(op))[0].edit, /invocations move/);
  const fixed = await op.serve([service("nap", { topup, run: (ctx) => ctx.sleep("30d") })]);
  await op.text("deployments", "register", fixed.url, "--no-check");
  assert.match((await unserved(op))[0].edit, /invocations move/);
});

for (const [status, retry] of [
  ["backing-off", slowly],
  ["paused", { attempts: 1 }],
] as const) {
  test(`a ${status} call whose handler a rollback removed continues on the next release that has it`, async (t) => {
    const op = await Operator.start(t, [object("wallet", { retry }, { topup })]);
    const wallet = object("wallet", { retry }, { topup, payout });
    const later = await op.deploy([wallet]);
    await later.close();
    await op.text("services", "pause", "wallet", "--because", "test");
    const { invocationId: first } = await op.client.send(wallet.payout, "ada");
    const { invocationId: second } = await op.client.send(wallet.payout, "ada");
    const { invocationId: behind } = await op.client.send(wallet.topup, "ada");
    await op.harness.server.engine.checkpoint();
    const rollBack = ["services", "rollback", "wallet", "--to", op.first.id, "--reason", "test"];
    const { notBegun, warnings } = await op.json(...rollBack, "--breaking", "--yes");
    assert.equal(notBegun, 1);
    assert.match(
      warnings.join("\n"),
      /2 delayed or queued calls .* still starts .* paused .* blocks other calls/,
    );
    await op.text("services", "resume", "wallet");
    assert.equal((await op.reaches(first, status)).deployment, op.first.id);
    assert.doesNotMatch((await unserved(op))[0].edit, /invocations move/);

    await op.deploy([wallet]);
    const outcomes = await Promise.all([first, second, behind].map((id) => op.outcome(id)));
    assert.deepEqual(outcomes, ["paid", "paid", "topped up"]);
    assert.deepEqual(await unserved(op), []);
  });
}

test("a breaking registration warns that the retry policy kills the delayed calls of a removed handler", async (t) => {
  const wallet = service("wallet", { topup, payout });
  const op = await Operator.start(t, [wallet]);
  await op.client.send(wallet.payout, undefined, { delay: "1d" });
  await op.harness.server.engine.checkpoint();
  const { url } = await op.serve([service("wallet", { retry: { whenExhausted: "kill" } }, { topup })]);
  const { changes } = await op.json("deployments", "register", url, "--breaking", "--dry-run");
  assert.match(changes[0].warnings.at(-1), /^1 delayed or queued call to wallet\/payout .* is killed when/);
  assert.doesNotMatch(changes[0].warnings.at(-1), /the same key/);
});

test("a started call whose handler is gone stays, and the list and the incident suggest the move", async (t) => {
  const op = await Operator.start(t, [nap]);
  const id = await asleep(op);
  await op.first.close();
  const { url } = await op.serve([service("nap", { topup })], op.first.port);
  await op.text("deployments", "register", url, "--force", "--breaking");
  const { id: latest } = await op.deploy([service("nap", { topup, run: (ctx) => ctx.sleep("30d") })]);
  const [{ reason, edit }] = await unservedBecause(op, "handler-gone");
  assert.equal(reason, `deployment ${op.first.id} has no handler nap/run, but the latest deployment has it`);
  assert.equal((await op.get(id)).deployment, op.first.id);
  assert.ok(edit.endsWith(`move --deployment ${op.first.id} --service nap --handler run --resume`), edit);

  await op.harness.server.engine.checkpoint();
  const [{ actions }] = await until(async () => {
    const { open } = JSON.parse((await op.run("incidents", "--all", "--json")).stdout);
    return open.length > 0 && open;
  });
  assert.equal(actions[0].kind, "move");
  assert.match(await op.text(...actions[0].command.split(" ").slice(1), "--yes"), /^1 of 1 moved/);
  assert.equal((await op.reaches(id, "suspended")).deployment, latest);
});

test("a call that has waited for a signal is not moved automatically, although it has recorded no command", async (t) => {
  const review = (signal: string) =>
    service("review", { retry: slowly, inactivityTimeout: 0 }, { topup, run: (ctx) => ctx.signal(signal) });
  const op = await Operator.start(t, [review("approved")]);
  const waiting = await asleep(op, review("approved").run);
  const woken = await asleep(op, review("approved").run);
  await op.first.close();
  const { url } = await op.serve([service("review", { retry: slowly }, { topup })], op.first.port);
  await op.text("invocations", "resume", woken);
  await op.reaches(woken, "backing-off");
  await op.text("deployments", "register", url, "--force", "--breaking");
  await op.deploy([review("withdrawn")]);
  await unserved(op);
  for (const id of [waiting, woken]) assert.equal((await op.get(id)).deployment, op.first.id);
});

test("the server proposes no automatic move that the target's protocol version rules out", async (t) => {
  const op = await Operator.start(t, [service("wallet", { retry: slowly }, { topup, payout })]);
  const { engine } = op.harness.server;
  const { manifest } = engine.tables.deployments.get(op.first.id);
  const register = (id: string, url: string, version: number, names: readonly string[]) => {
    const [wallet] = manifest.services;
    const services = [{ ...wallet, handlers: wallet.handlers.filter(({ name }) => names.includes(name)) }];
    const restate = {
      minProtocolVersion: version,
      maxProtocolVersion: version,
      mode: "bidirectional",
      http: "2",
    };
    const options = { metadata: {}, headers: {}, force: true, breaking: true, dryRun: false };
    const changed = { ...manifest, wires: ["restate"], restate, services };
    return engine.propose({ kind: "register-deployment", id, url, manifest: changed, ...options });
  };
  await register(op.first.id, op.first.url, 5, ["topup", "payout"]);
  const { invocationId: id } = await op.client.send(service("wallet", { payout }).payout);
  await op.reaches(id, "backing-off");
  await register(op.first.id, op.first.url, 5, ["topup"]);
  const propose = t.mock.method(engine, "propose");
  await register(engine.deploymentId(), (await op.serve([nap])).url, 6, ["topup", "payout"]);
  await unserved(op);
  assert.ok(propose.mock.calls.every(({ arguments: [{ kind }] }) => kind !== "move"));
});

test("the advice to restore replaced code warns of the invocations that started on the new code", async (t) => {
  const survey = (step: string) =>
    service(
      "survey",
      { retry: slowly, inactivityTimeout: 0 },
      {
        async ask(ctx) {
          await ctx.run(step, () => 1);
          await ctx.sleep("30d");
        },
      },
    );
  const op = await Operator.start(t, [survey("prepare")]);
  const id = await asleep(op, survey("prepare").ask);
  await op.first.close();
  await op.serve([survey("consent")], op.first.port);
  await op.text("invocations", "resume", id);
  const [{ edit, detail }] = await unservedBecause(op, "replaced");
  assert.match(edit, /that started on the current code can also become incompatible/);
  assert.match(detail, /that started on the current code can then fail with the same mismatch/);
});
