/** Tests `complete-step`: an operator does a failing step's work manually and supplies its result to the paused run. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { aesGcmCodec, object, serve, service, TerminalError } from "@holdfast/sdk";
import { createTestEngine } from "@holdfast/server/testing";
import { until } from "@holdfast/testkit";

import { rowOf, statusOf } from "../../server/src/hosts/embedded/testing/semantics-harness.ts";
import { QueryHarness } from "../../server/src/sql/testing/query-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const ONCE = { retry: { attempts: 1 } };

function down(): never {
  throw new Error("the bank is down");
}

function shopOf(body) {
  return service("shop", ONCE, { order: body });
}

/** Returns an engine with one paused run of the handler. */
async function paused(t, body, options = {}) {
  const shop = shopOf(body);
  const engine = await createTestEngine({ services: [shop], log: () => {}, ...options });
  t.after(() => engine.close());
  const run = await engine.send(shop.order);
  await engine.advance("1m");
  assert.equal(statusOf(engine, run.invocationId), "paused");
  return { engine, run };
}

test("the run keeps its id, its lock, its caller and the keys of its steps", async () => {
  const executed = [];
  const cart = object("cart", ONCE, {
    pay: async (ctx) => {
      const note = ({ idempotencyKey }) => void executed.push(idempotencyKey);
      await ctx.run("reserve", note);
      const receipt = await ctx.run("charge", down);
      await ctx.run("ship", note);
      return receipt;
    },
    next: async () => void executed.push("next"),
  });
  const shop = shopOf((ctx) => ctx.call(cart.pay, "ada"));
  await using engine = await createTestEngine({ services: [shop, cart], log: () => {} });
  const caller = await engine.send(shop.order);
  await engine.settle();
  const behind = await engine.send(cart.next, "ada");
  const id = [...rowOf(engine, caller.invocationId).open.values()][0].detail;

  const answer = await engine
    .handle(id)
    .act("complete-step", { value: { $date: "2030-01-01T00:00:00.000Z" } });
  assert.deepEqual(answer, {
    id,
    action: "complete-step",
    outcome: "done",
    reason: "step `charge` (command 2); the invocation resumes",
  });
  assert.deepEqual(await caller.attach(), new Date("2030-01-01"));
  await behind.attach();
  assert.deepEqual(executed, [`${id}:1`, `${id}:3`, "next"]);
});

test("the step's undo function receives the supplied result, even after a crash", async (t) => {
  const undone = [];
  const { engine, run } = await paused(t, async (ctx) => {
    await ctx.run("charge", down, { undo: (receipt) => void undone.push(receipt) });
    await ctx.sleep("1h");
    throw new TerminalError("sold out");
  });
  await run.act("complete-step", { step: "charge", value: null });
  await using next = await engine.restart();
  await next.advance("2h");
  await assert.rejects(next.handle(run.invocationId).attach(), /sold out/);
  assert.deepEqual(undone, [null]);
});

test("a step that has the same name as the built-in clock step is an ordinary step", async (t) => {
  const { run } = await paused(t, (ctx) => ctx.run("now", down));
  await run.act("complete-step", { value: 1 });
  assert.equal(await run.attach(), 1);
});

test("the run stays paused while other steps have no result, and each rejection lists the candidates", async (t) => {
  const { engine, run } = await paused(t, async (ctx) => {
    await ctx.run("reserve", () => 1);
    await ctx.sleep("1s");
    return Promise.all(["pay", "pay", "mail"].map((name) => ctx.run(name, down)));
  });
  const give = (request) => run.act("complete-step", { value: "given", ...request });
  for (const [request, code, message] of [
    [{}, "step-ambiguous", /`pay` \(command 3\), step `pay` \(command 4\), step `mail` \(command 5\)$/],
    [{ step: "pay" }, "step-ambiguous", /`pay` \(command 4\)$/],
    [{ step: "ship" }, "step-not-open", /^There is no step `ship` in the journal.*`mail`/],
    [{ command: 9 }, "step-not-open", /^There is no command 9/],
    [{ step: "reserve" }, "step-not-open", /^The step `reserve` \(command 1\) already has a result/],
    [{ command: 2 }, "step-not-open", /^Command 2 is not a step/],
    [{ step: "pay", command: 3 }, "request-invalid", /not both/],
    [{ step: "mail", value: [Infinity] }, "request-invalid", /number that is too large/],
    [{ step: "mail", value: undefined }, "request-invalid", /"value" is missing/],
  ])
    await assert.rejects(give(request), { code, message });

  assert.equal((await give({ step: "mail", dryRun: true })).outcome, "unchanged");
  assert.match(
    (await give({ command: 4, value: 4 })).reason,
    /stays paused until .* for step `pay` \(command 3\), step `mail`/,
  );
  await give({ step: "pay", value: 3 });
  await engine.advance("1h");
  assert.equal(statusOf(engine, run.invocationId), "paused");
  await give({});
  assert.deepEqual(await run.attach(), [3, 4, "given"]);
  await assert.rejects(give({}), { code: "invocation-completed" });
});

test("a repeated request does not complete the next step", async (t) => {
  const { engine, run } = await paused(t, async (ctx) => {
    await ctx.run("reserve", () => "r-17");
    return [await ctx.run("charge", down), await ctx.run("mail", down), await ctx.run("mail", down)];
  });
  const give = async (request) => {
    await run.act("complete-step", { value: "r-17", ...request });
    await engine.advance("1m");
  };
  await give({});
  await assert.rejects(give({}), { code: "step-not-open", message: /`charge` \(command 2\)\. .* name\./ });
  await give({ step: "mail" });
  await assert.rejects(give({ step: "mail" }), { message: /`mail` \(command 3\)\. .* number\./ });
  await give({ command: 4 });
  assert.deepEqual(await run.attach(), ["r-17", "r-17", "r-17"]);
});

test("the request is rejected unless the run is paused in a step and the journal has room", async (t) => {
  const body = async (ctx) => [await ctx.run("charge", down), await ctx.sleep("1d")];
  const { engine, run } = await paused(t, body, { settings: { journalBytesMax: 2_000 } });
  await assert.rejects(run.act("complete-step", { value: "x".repeat(2_000) }), { code: "message-too-large" });
  await run.act("complete-step", { value: 1 });
  await engine.settle();
  await assert.rejects(run.act("complete-step", { value: 2 }), { code: "invocation-not-paused" });
  await run.act("pause");
  await assert.rejects(run.act("complete-step", { value: 2 }), { message: /not paused in a step/ });
});

test("the audit log records that a run stays paused", async (t) => {
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const shop = shopOf((ctx) => Promise.all([ctx.run("charge", down), ctx.run("mail", down)]));
  const endpoint = await serve({ services: [shop], port: 0, log: () => {} });
  t.after(() => endpoint.close());
  await client.admin.deployments.register({ url: endpoint.url });
  const { invocationId: id } = await client.send(shop.order);
  await until(async () => (await client.admin.invocations.get(id)).status === "paused");
  await client.admin.invocations.completeStep(id, { step: "charge", value: 1 });
  assert.equal((await client.admin.audit({ contains: id })).items[0].detail, "charge; stays paused");
});

test("the CLI completes a step of an encrypting handler while a newer deployment is registered", async (t) => {
  const codec = aesGcmCodec({ keys: { k: new Uint8Array(32) }, current: "k", acceptPlain: ["input"] });
  const { server } = await QueryHarness.start(t);
  const client = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const ended = [];
  const deploy = async (version) => {
    const shop = shopOf(async (ctx) => {
      await ctx.run("reserve", () => 1);
      ended.push([version, await ctx.run("charge", down)]);
    });
    const endpoint = await serve({ services: [shop], port: 0, codec, log: () => {} });
    t.after(() => endpoint.close());
    await client.admin.deployments.register({ url: endpoint.url });
    return shop;
  };
  const { invocationId: id } = await client.send((await deploy(1)).order);
  await until(async () => (await client.admin.invocations.get(id)).status === "paused");
  await deploy(2);
  const give = (...words) =>
    runInProcess(["invocations", "complete-step", id, ...words], {
      variables: { HOLDFAST_ADMIN_URL: server.adminUrl },
    });

  assert.match((await give()).stderr, /requires --value/);
  assert.match((await give("--skip-undo", "2")).stderr, /is not an undo step/);
  assert.match((await give("--value", "[1e999]")).stderr, /number that is too large/);
  const refused = await client.admin.invocations.completeStep(id, { value: "r-17" }).catch((error) => error);
  assert.match(refused.message, /the handler encrypts its values/);
  assert.match(
    (await give("--value", "1", "--unencrypted", "--dry-run")).stdout,
    /would be given a step result/,
  );
  const sealed = new TextDecoder().decode(codec.encode("r-17", "result", refused.details.place));
  const { stdout } = await give("--step", "charge", "--value", sealed, "--because", "charged by phone");
  assert.equal(stdout, `${id} given a step result: step \`charge\` (command 2); the invocation resumes\n`);
  await until(() => ended.length > 0);
  assert.deepEqual(ended, [[1, "r-17"]]);

  const { items } = await client.admin.audit({ contains: id });
  assert.deepEqual(
    items.map(({ action, detail, value, reason }) => [action, detail, value, reason]),
    [["complete-step", "charge", sealed, "charged by phone"]],
  );
});

/** Returns a run that is paused in the undo of "charge", which is command 3. The undo of "reserve" follows it. */
async function pausedInUndo(t) {
  const executed = [];
  const started = await paused(t, async (ctx) => {
    await ctx.run("reserve", () => {}, { undo: () => void executed.push("release") });
    await ctx.run("charge", () => void executed.push("charge"), { undo: down });
    throw new TerminalError("out of stock");
  });
  return { ...started, executed, handle: started.engine.handle(started.run.invocationId) };
}

test("a skipped undo fails, the remaining undos run, and a restart asks before it repeats the step", async (t) => {
  const { engine, run, executed, handle } = await pausedInUndo(t);
  await assert.rejects(handle.act("complete-step", { skipUndo: 2 }), { code: "step-not-open" });
  await assert.rejects(handle.act("complete-step", { skipUndo: 3, value: null }), /not both/);
  await assert.rejects(handle.act("complete-step", {}), /"value"/);
  await handle.act("complete-step", { skipUndo: 3 });
  await assert.rejects(run.attach(), /out of stock/);
  await assert.rejects(handle.act("restart", { fromCommand: "failed" }), /charge/);
  await engine.settle();
  assert.deepEqual(executed, ["charge", "release"]);
});

test("a value for an undo reports that a restart repeats the original step", async (t) => {
  const { handle } = await pausedInUndo(t);
  const { reason } = await handle.act("complete-step", { value: null });
  assert.match(reason, /counts as undone, so a restart repeats it$/);
});

test("only an undo can be skipped, regardless of the step's name", async (t) => {
  const { engine, run } = await paused(t, (ctx) => ctx.run("undo charge", down));
  const skipped = engine.handle(run.invocationId).act("complete-step", { skipUndo: 1 });
  await assert.rejects(skipped, /is not an undo step/);
});
