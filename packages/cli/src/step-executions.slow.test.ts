/**
 * Tests that the executions and idempotency keys shown to operators match what each step's function saw, so that they can
 * tell whether anything was charged twice.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { service, TerminalError } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { EngineProcess, TemporaryDirectory, until } from "@holdfast/testkit";

import { served } from "./testing/command-harness.ts";
import { runInProcess } from "./testing/run-in-process.ts";

const QUICK = { initialInterval: "1ms" };

/** Creates a shop whose steps record their idempotency keys. `trouble` decides when a step fails or hangs. */
function shopWith(trouble) {
  const seen = [];
  const work = (name) => async (step) => {
    seen.push([name, step.idempotencyKey]);
    await trouble(name, seen.filter(([one]) => one === name).length, step);
  };
  const order = async (ctx) => {
    await ctx.run("reserve", work("reserve"));
    await ctx.run("charge", work("charge"), { retry: { attempts: 5, ...QUICK } });
    await ctx.run("ship", work("ship"));
  };
  return { seen, shop: service("shop", { retry: QUICK }, { order }) };
}

async function opened(dir, shop) {
  const options = { dir, services: [shop], log: () => {}, onWarning: () => {}, drainTimeout: 0 };
  const engine = await Holdfast.open({ ...options, console: { port: 0 } });
  const { invocations } = connect({ url: engine.consoleUrl, adminUrl: engine.consoleUrl }).admin;
  const stepsOf = async (id, from = 0) =>
    (await invocations.journal(id, { from })).items
      .filter(({ type }) => type === "Run")
      .map((step) => [step.name, step.idempotencyKey, step.executions, step.executionsUnknown]);
  return { engine, invocations, stepsOf };
}

test("step and handler retries are counted, including on a later page and in the CLI", async (t) => {
  const { seen, shop } = shopWith((name, nth) => {
    if (nth < { reserve: 1, charge: 3, ship: 4 }[name]) throw new Error("down");
  });
  const { engine, stepsOf } = await opened(new TemporaryDirectory().path, shop);
  t.after(() => engine.close());
  const run = await engine.send(shop.order);
  await run.attach();
  const keys = new Map(seen);
  const expected = [
    ["reserve", keys.get("reserve"), 1, undefined],
    ["charge", keys.get("charge"), 3, undefined],
    ["ship", keys.get("ship"), 4, undefined],
  ];
  assert.deepEqual(await stepsOf(run.invocationId), expected);
  assert.deepEqual(await stepsOf(run.invocationId, 3), expected.slice(1));
  const variables = { HOLDFAST_ADMIN_URL: engine.consoleUrl };
  const { stdout } = await runInProcess(["invocations", "describe", run.invocationId], { variables });
  assert.match(stdout, new RegExp(`charge +3 times +${keys.get("charge")}`));
});

test("only a step that was running when the engine stopped is shown with a possible extra execution", async (t) => {
  const dir = new TemporaryDirectory().path;
  const { seen, shop } = shopWith((name, nth, { signal }) =>
    name === "charge" && nth === 1 ? new Promise((end) => signal.addEventListener("abort", end)) : undefined,
  );
  const first = await opened(dir, shop);
  const { invocationId } = await first.engine.send(shop.order);
  await until(() => seen.length === 2);
  await first.engine.close();
  const { engine, stepsOf } = await opened(dir, shop);
  t.after(() => engine.close());
  await engine.handle(invocationId).attach();
  const counts = (await stepsOf(invocationId)).map(([, , ...rest]) => rest);
  assert.deepEqual(counts, [
    [1, undefined],
    [1, 1],
    [1, undefined],
  ]);
});

test("a restart shows its steps' idempotency keys and the steps that it kept", async (t) => {
  const { seen, shop } = shopWith((name, nth) => {
    if (name === "charge" && nth === 1) throw new TerminalError("refused");
  });
  const { engine, invocations, stepsOf } = await opened(new TemporaryDirectory().path, shop);
  t.after(() => engine.close());
  const run = await engine.send(shop.order);
  await assert.rejects(run.attach());
  await run.act("restart", { fromCommand: "failed" });
  const { restartedAs } = await invocations.get(run.invocationId);
  await engine.handle(restartedAs).attach();
  const keys = new Map(seen);
  const expected = [
    ["reserve", keys.get("reserve"), 0, undefined],
    ["charge", keys.get("charge"), 1, undefined],
    ["ship", keys.get("ship"), 1, undefined],
  ];
  assert.deepEqual(await stepsOf(restartedAs), expected);
  assert.deepEqual(await stepsOf(restartedAs, 3), expected.slice(1));
});

test("a step that starts after a concurrent step has failed is shown as executed once", async (t) => {
  let awakeableId;
  const order = async (ctx) => {
    const charge = ctx.run("charge", () => {
      throw new Error("down");
    });
    const skip = ctx.awakeable();
    awakeableId = skip.id;
    await Promise.race([charge, skip.promise]);
    await ctx.run("invoice", () => {});
  };
  const shop = service("shop", { retry: { initial: "1h", max: "1h" } }, { order });
  const { engine, invocations, stepsOf } = await opened(new TemporaryDirectory().path, shop);
  t.after(() => engine.close());
  const run = await engine.send(shop.order);
  await until(async () => (await invocations.get(run.invocationId)).status === "backing-off");
  await engine.resolveAwakeable(awakeableId);
  await run.attach();
  assert.deepEqual((await stepsOf(run.invocationId)).at(-1).slice(2), [1, undefined]);
});

/** Fails an order in `charge`, and restarts it on a release that gains an additional first step after the replay check. */
async function mismatchedRestart(t, charge) {
  const stack = new AsyncDisposableStack();
  t.after(() => stack.disposeAsync());
  const release = async (isChanged) => {
    const order = async (ctx) => {
      if (isChanged()) await ctx.run("scan", () => {});
      await ctx.run("reserve", () => {});
      await ctx.run("charge", charge, { retry: { attempts: 2, ...QUICK } });
    };
    const retry = { attempts: 3, initial: "1ms" };
    await server.register(stack.use(await served([service("shop", { retry }, { order })])).url);
  };
  const server = stack.use(await EngineProcess.start({ data: stack.use(new TemporaryDirectory()).path }));
  const { admin } = connect({ url: server.ingressUrl, adminUrl: server.adminUrl });
  const variables = { HOLDFAST_INGRESS_URL: server.ingressUrl, HOLDFAST_ADMIN_URL: server.adminUrl };
  const cli = async (...args) => (await runInProcess(args, { variables })).stdout;
  await release(() => false);
  await cli("call", "shop/order");
  const [original] = (await admin.invocations.list({})).items;
  let isChecked = false;
  await release(() => isChecked);
  await cli("services", "pause", "shop");
  await cli("invocations", "restart", original.id, "--from", "failed", "--yes");
  isChecked = true;
  await cli("services", "resume", "shop");
  const { restartedAs: id } = await admin.invocations.get(original.id);
  await until(async () => (await admin.invocations.get(id)).status === "paused");
  return { admin, cli, id, original };
}

test("a step that a mismatched restart never reached is not shown as executed", async (t) => {
  let executions = 0;
  const { admin, cli, id, original } = await mismatchedRestart(t, () => {
    if (++executions === 1) throw new TerminalError("declined");
  });
  const paused = await cli("invocations", "describe", id);
  assert.match(paused, /reserve +in an earlier run/);
  assert.match(paused, /charge +0 times/);
  await cli("invocations", "kill", id, "--yes");
  assert.match(await cli("invocations", "describe", id), /charge +0 times +\S+ +no effect/);
  const restart = ["invocations", "restart", id, "--from", "failed", "--on", original.deployment];
  const plan = await cli(...restart, "--dry-run", "--json");
  assert.match(plan, /"outcome": ?"unfinished"/);
  assert.doesNotMatch(plan, /"outcome": ?"(unknown|failed)"/);
  await cli(...restart, "--yes");
  await cli("invocations", "attach", (await admin.invocations.get(id)).restartedAs);
  assert.equal(executions, 2);
});

test("a step whose outcome was unknown in the original stays unknown after a mismatched restart", async (t) => {
  const { cli, id } = await mismatchedRestart(t, () => {
    throw new Error("connection reset");
  });
  await cli("invocations", "kill", id, "--yes");
  assert.match(await cli("invocations", "describe", id), /charge +0 times +\S+ +unknown/);
});

test("the advice for a mismatched restart names the original deployment, and works", async (t) => {
  let executions = 0;
  const { admin, cli, id, original } = await mismatchedRestart(t, () => {
    if (++executions === 1) throw new TerminalError("declined");
  });
  const [{ edit }] = (await admin.deployments.unserved()).groups;
  assert.doesNotMatch(edit, /replace the code|Restore the code/);
  const incident = await until(async () => (await admin.incidents()).open.find((i) => i.kind === "unserved"));
  assert.doesNotMatch(incident.title + incident.outlook, /replace the code|no compatible deployment/);
  const [, command] = /run: holdfast (.*)/.exec(edit);
  await cli(...command.replace(" ID ", ` ${id} `).split(" "));
  await cli("invocations", "attach", id);
  const { deployment, result, journal } = await admin.invocations.get(id);
  assert.deepEqual([deployment, result], [original.deployment, "success"]);
  const step = journal.find(({ name }) => name === "charge");
  assert.deepEqual([step.executions, step.executionsUnknown], [1, undefined]);
});
