/** Tests the replay check of restarts in a test engine, and the questions that it raises in a repair. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { IN_PROCESS_SCHEME } from "@holdfast/engine";
import { readRestartQuestions } from "@holdfast/protocol";
import { aesGcmCodec, inProcessEndpoint, service, TerminalError } from "@holdfast/sdk";

import {
  countUnrepairedFailures,
  findUnrepairedFailures,
} from "../../admin/operations/deployments/unrepaired-failures.ts";
import { TestEngine } from "../../hosts/embedded/test-engine.ts";
import { FROM_FAILED, restart } from "../../hosts/embedded/testing/bank.ts";
import { request, rowOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { ReplayChecker } from "../../runtime/invoker/replay-checker.ts";

const REPAIR = { ...FROM_FAILED, isRepair: true };

/** Runs `before` and then a step that fails. `release.isNew` becomes true afterward. */
async function failed(t, before, { codec, manifest = {} } = {}) {
  const release = { isNew: false };
  const shop = service("shop", {
    async run(ctx, input) {
      await before(ctx, release.isNew, input);
      await ctx.run("ship", () => (release.isNew ? 1 : Promise.reject(new TerminalError("no"))));
    },
  });
  const endpoint = inProcessEndpoint([shop], { log: () => {}, ...(codec && { codec }) });
  Object.assign(endpoint.manifest, manifest);
  const engine = await TestEngine.open(
    { services: [], log: () => {} },
    { endpoints: new Map([["embedded", endpoint]]) },
  );
  t.after(() => engine.close());
  const fail = async () => {
    const { invocationId } = await engine.send(shop.run, { item: "a" });
    await engine.advance("1m");
    return invocationId;
  };
  const [id] = [await fail(), await fail()];
  release.isNew = true;
  const questions = (how) =>
    restart(engine, id, how).then(
      () => assert.fail("the restart was accepted"),
      (error) => readRestartQuestions(error).map(({ kind, name, answers }) => [kind, name, answers]),
    );
  return { engine, id, questions, resultOf: (each) => rowOf(engine, each).result?.kind };
}

const charge = (ctx) => ctx.run("charge", () => 1);
const codec = aesGcmCodec({ keys: { a: new Uint8Array(32).fill(7) }, current: "a", acceptPlain: ["input"] });

for (const [name, options] of Object.entries({ plain: {}, encrypted: { codec } }))
  test(`a restart replays a journal with ${name} values against the engine's own code`, async (t) => {
    const changed = await failed(
      t,
      async (ctx, isNew) => [await charge(ctx), isNew && (await ctx.sleep("1s"))],
      options,
    );
    await assert.rejects(restart(changed.engine, changed.id), {
      code: "restart-unsafe",
      message: /cannot replay/,
    });
    const { engine, id, resultOf } = await failed(t, charge, options);
    assert.equal(resultOf(await restart(engine, id, REPAIR)), "value");
  });

test("an error outside a step does not count as incompatible code", async (t) => {
  let isDown = true;
  const { engine, id, resultOf } = await failed(t, (ctx, isNew) => {
    if (isNew && isDown) throw new TypeError("fetch failed");
    return charge(ctx);
  });
  const restarted = await restart(engine, id);
  isDown = false;
  await engine.advance("1m");
  assert.equal(resultOf(restarted), "value");
});

test("a repair asks about a step after the copied part whose name is computed from an edited value", async (t) => {
  const { questions } = await failed(t, async (ctx, _, { item }) => {
    await ctx.run("hold", () => {}, { undo() {} });
    await ctx.run(`pay ${item.codePointAt(0)}`, () => {});
  });
  const asked = await questions({ ...REPAIR, patch: { item: "b" }, others: "keep" });
  assert.deepEqual(asked.at(-1), ["changed-code", "changed code of shop/run", ["rerun"]]);
});

test("a repair asks about a change that ctx.since guards after the copied part, but not within it", async (t) => {
  const renamed = (ctx, isNew) => ctx.run(isNew && ctx.since("cards") ? "charge card" : "charge", () => {});
  const hold = (ctx) => ctx.run("hold", () => {}, { undo() {} });
  const how = { ...REPAIR, others: "keep" };
  const after = await failed(t, (ctx, isNew) => hold(ctx).then(() => renamed(ctx, isNew)));
  assert.deepEqual(await after.questions(how), [["changed-code", "changed code of shop/run", ["rerun"]]]);
  const { engine, id, resultOf } = await failed(t, async (ctx, isNew) => {
    await renamed(ctx, isNew);
    await hold(ctx);
    await ctx.run("mail", () => {});
  });
  assert.equal(resultOf(await restart(engine, id, how)), "value");
});

test("a repair asks if an edit cannot be checked, and accepts the answer after the deployment is back", async (t) => {
  const { engine, id, questions, resultOf } = await failed(t, charge);
  const down = () => new ReplayChecker(undefined, { after: () => () => {}, soon: setImmediate });
  const { mock } = t.mock.method(engine.engine, "openReplayChecker", down);
  const edit = { ...REPAIR, patch: { item: "b" } };
  const name = "unchecked code of shop/run";
  assert.deepEqual(await questions({ ...edit, others: "rerun" }), [["unchecked-code", name, ["rerun"]]]);
  mock.restore();
  assert.equal(resultOf(await restart(engine, id, { ...edit, rerun: [name] })), "value");
});

test("a restart sends no check to an SDK that does not support it", async (t) => {
  const { engine, id, resultOf } = await failed(t, charge, { manifest: { judges: undefined } });
  const { mock } = t.mock.method(engine.engine, "openReplayChecker");
  assert.deepEqual([resultOf(await restart(engine, id, REPAIR)), mock.callCount()], ["value", 0]);
});

test("a restart falls back to an SDK that cannot change random values, although the newest one can", async (t) => {
  let isBroken = true;
  const version = (...names) => {
    const shop = service("shop", {
      async run(ctx) {
        for (const name of names) await ctx.run(name, () => {});
        const key = ctx.uuid();
        await ctx.run("ship", () => (isBroken ? Promise.reject(new TerminalError("no")) : key));
      },
    });
    return { shop, endpoint: inProcessEndpoint([shop], { log: () => {} }) };
  };
  const [older, newest] = [version("charge"), version("scan", "charge")];
  delete older.endpoint.manifest.takesNewSeeds;
  const endpoints = new Map([["embedded", older.endpoint]]);
  const engine = await TestEngine.open({ services: [], log: () => {} }, { endpoints });
  t.after(() => engine.close());
  const { invocationId: id } = await engine.send(older.shop.run);
  await engine.advance("1m");
  endpoints.set("newest", newest.endpoint);
  await request(engine, {
    kind: "register-deployment",
    id: engine.engine.deploymentId(),
    url: `${IN_PROCESS_SCHEME}newest`,
    manifest: newest.endpoint.manifest,
    metadata: {},
    headers: {},
    force: false,
    breaking: false,
    dryRun: false,
  });
  isBroken = false;
  const { deployment, result } = rowOf(engine, await restart(engine, id, REPAIR));
  assert.deepEqual([deployment, result?.kind], [rowOf(engine, id).deployment, "value"]);
});

test("the count of unrepaired failures is a lower bound beyond its limits, or if a partition is older", async (t) => {
  const { engine, id } = await failed(t, charge);
  const count = (...partitions) => countUnrepairedFailures(partitions)(rowOf(engine, id).deployment);
  const all = await findUnrepairedFailures(engine.engine);
  assert.deepEqual(count(all), { unrepairedFailures: 2 });
  assert.deepEqual(count(all, undefined), { unrepairedFailures: 2, hasUncountedFailures: true });
  const some = await findUnrepairedFailures(engine.engine, { matches: 10, rows: 10, rowsPerDeployment: 1 });
  assert.deepEqual(count(some), { unrepairedFailures: 1, hasUncountedFailures: true });
});

test("a repair asks if new code has renamed a step whose outcome is unknown", async (t) => {
  const { questions } = await failed(t, async (ctx, isNew) => {
    await ctx.run("hold", () => {}, { undo() {} });
    const loseResponse = () => Promise.reject(new Error("socket hang up"));
    await ctx.run(isNew ? "debit" : "charge", loseResponse, { retry: { attempts: 1 } });
  });
  const asked = await questions({ ...REPAIR, keep: ["charge (reused key)"] });
  assert.deepEqual(asked, [["changed-code", "changed code of shop/run", ["rerun"]]]);
});
