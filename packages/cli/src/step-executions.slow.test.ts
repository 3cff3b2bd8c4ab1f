/**
 * Tests that the executions and idempotency keys shown to operators match what each step's function saw, so that they can
 * tell whether anything was charged twice.
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { connect } from "@holdfast/client";
import { service, TerminalError } from "@holdfast/sdk";
import { Holdfast } from "@holdfast/server";
import { TemporaryDirectory, until } from "@holdfast/testkit";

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
