/** Tests the replay check of restarts, the deployment that they choose, and the unrepaired failures of deployments. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { test } from "node:test";

import { service, TerminalError } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { startReleaseSeries } from "./testing/release-series.ts";

const FAILED = { fromCommand: "failed" } as const;

/** `code` builds the handler `shop/order` from a list of step names. The step `ship` fails until `fix` is called. */
async function start(t) {
  const series = await startReleaseSeries(t);
  const { op, admin } = series;
  const world = { effects: [], isBroken: true, replays: 0 };
  const step = (ctx, name, options = {}) =>
    ctx.run(
      name,
      () => {
        if (name === "ship" && world.isBroken) throw new TerminalError("the carrier is down");
        world.effects.push(name);
      },
      options,
    );
  const inOrder = (names) => async (ctx) => {
    world.replays += 1;
    for (const name of names) await step(ctx, name);
  };
  const code = (...names) => service("shop", { order: inOrder(names) });
  const fail = async (handler = code().order) => {
    const { invocationId } = await op.client.send(handler);
    assert.match(await op.outcome(invocationId), /carrier/);
    return invocationId;
  };
  const fix = () => Object.assign(world, { effects: [], isBroken: false, replays: 0 });
  const restart = async (id, options = FAILED) => {
    const response = await admin.invocations.restart(id, options);
    const { deployment, failure } = await op.reaches(response.newInvocationId, "completed");
    return { ...response, deployment, failure };
  };
  const plan = async (id, options = FAILED) =>
    (await admin.invocations.restart(id, { ...options, dryRun: true })).plan.table;
  const rejects = async (id, message, options = FAILED) => {
    const count = async () => (await admin.invocations.count("status", {})).total;
    const before = await count();
    for (const dryRun of [true, false])
      await assert.rejects(admin.invocations.restart(id, { ...options, dryRun }), {
        code: "restart-unsafe",
        message,
      });
    assert.equal(await count(), before);
  };
  return { ...series, world, step, inOrder, code, fail, fix, restart, plan, rejects };
}

/** Leaves a failure on a first release, and registers a second one that inserts a step. */
async function afterRelease(t) {
  const shop = await start(t);
  const first = await shop.deploy(shop.code("charge", "ship"));
  const id = await shop.fail();
  const second = await shop.deploy(shop.code("charge", "scan", "ship"));
  return { ...shop, id, first, second };
}

test("a restart uses the newest deployment if it replays the kept work, and the check executes no step", async (t) => {
  const { deploy, code, fail, fix, plan, restart, world, op } = await start(t);
  const first = await deploy(code("charge", "ship"));
  const id = await fail();
  const second = await deploy(code("charge", "ship", "mail"));
  fix();
  const { deployments, warnings } = await plan(id);
  const expected = { deployment: second.id, original: first.id, choice: "newest", replay: "compatible" };
  assert.partialDeepStrictEqual(deployments, [expected]);
  assert.deepEqual([warnings, world.effects], [[], []]);
  assert.match(
    (await op.run("invocations", "restart", id, "--from", "failed", "--dry-run")).stderr,
    /^Deployment: shop\/order runs on the newest deployment dp_\w+, which can replay/m,
  );
  assert.equal((await restart(id)).deployment, second.id);
  assert.deepEqual(world.effects, ["ship", "mail"]);
});

test("a restart uses the original's deployment and says so, also for a restart of that restart", async (t) => {
  const { id, first, second, fix, plan, restart, world } = await afterRelease(t);
  assert.partialDeepStrictEqual((await plan(id)).deployments, [{ deployment: first.id, choice: "original" }]);
  const again = await restart(id);
  assert.ok(
    again.reason.includes(`deployment ${first.id}, because the newest deployment ${second.id} cannot`),
  );
  assert.match(again.failure.message, /carrier/);
  fix();
  assert.partialDeepStrictEqual(await restart(id), { deployment: first.id, failure: undefined });
  assert.deepEqual(world.effects, ["ship"]);
});

test("only the kept part must replay", async (t) => {
  const { id, first, second, fix, restart, world, plan } = await afterRelease(t);
  fix();
  assert.partialDeepStrictEqual((await plan(id, {})).deployments, [{ replay: "not-needed" }]);
  assert.equal(world.replays, 0);
  assert.equal((await restart(id, { fromCommand: 1 })).deployment, second.id);
  assert.equal((await restart(id, { fromCommand: 2 })).deployment, first.id);
  assert.equal((await restart(id, { result: { command: 2, value: 1 } })).deployment, first.id);
});

test("a requested deployment is never replaced", async (t) => {
  const { id, second, rejects } = await afterRelease(t);
  for (const deployment of [second.id, "latest"])
    await rejects(id, /the requested deployment dp_\w+ cannot replay .*`scan`/, { ...FAILED, deployment });
});

test("a restart changes nothing if the original's deployment is down or removed", async (t) => {
  const { id, first, rejects, admin } = await afterRelease(t);
  await first.close();
  await rejects(id, /cannot replay .* the original's deployment dp_\w+ does not respond/);
  await admin.deployments.remove(first.id);
  await rejects(id, /was removed/);
});

test("a restart does not return to a deployment that was rolled back, unless it is requested", async (t) => {
  const { deploy, code, fail, fix, rollBack, rejects, restart } = await start(t);
  const good = await deploy(code("charge", "ship"));
  const bad = await deploy(code("charge", "scan", "ship"));
  const id = await fail();
  await rollBack(good.id);
  fix();
  await rejects(id, /was rolled back/);
  assert.equal((await restart(id, { ...FAILED, deployment: bad.id })).deployment, bad.id);
});

test("a restart checks code that was replaced at the same address, with or without a registration", async (t) => {
  const { op, admin, deploy, code, fail, rejects } = await start(t);
  const first = await deploy(code("charge", "ship"));
  const id = await fail();
  await first.close();
  await op.serve([code("scan", "charge", "ship")], first.port);
  await rejects(id, /cannot replay .* no other deployment/);
  await admin.deployments.register({ url: first.url, force: true });
  await rejects(id, /cannot replay .* no other deployment/);
});

test("a restart uses the original's deployment if the newest one lacks the handler", async (t) => {
  const { deploy, code, fail, fix, restart, admin } = await start(t);
  const first = await deploy(code("charge", "ship"));
  const id = await fail();
  await deploy(service("shop", { ping: async () => {} }));
  fix();
  await assert.rejects(admin.invocations.restart(id), { code: "handler-not-found" });
  assert.partialDeepStrictEqual(await restart(id), { deployment: first.id, failure: undefined });
});

test("a restart is accepted with a warning while a new deployment is down, and without one if the code is the same", async (t) => {
  const { deploy, code, fail, admin } = await start(t);
  const first = await deploy(code("charge", "ship"));
  const [id, other] = [await fail(), await fail()];
  await first.close();
  assert.doesNotMatch((await admin.invocations.restart(other, FAILED)).reason, /Warning/);
  await (await deploy(code("charge", "ship"))).close();
  const { outcome, reason } = await admin.invocations.restart(id, FAILED);
  assert.equal(outcome, "done");
  assert.match(reason, /Warning: the newest deployment dp_\w+ could not be checked/);
});

test("a bulk restart waits only once for a deployment that accepts connections and never responds", async (t) => {
  const { deploy, code, fail, op } = await start(t);
  await deploy(code("charge", "ship"));
  await Promise.all(Array.from({ length: 40 }, () => fail()));
  const second = await deploy(code("charge", "ship"));
  await second.close();
  let checks = 0;
  const { engine } = op.harness.server;
  const open = engine.openReplayChecker.bind(engine);
  t.mock.method(engine, "openReplayChecker", (row) => {
    const checker = open(row);
    const check = checker.check.bind(checker);
    return Object.assign(checker, { check: (...args) => (checks++, check(...args)) });
  });
  const sockets = [];
  const silent = createServer((socket) => sockets.push(socket.on("error", () => {}))).listen(
    second.port,
    "127.0.0.1",
  );
  t.after(() => [silent.close(), ...sockets.map((socket) => socket.destroy())]);
  await once(silent, "listening");
  const { table } = await op.json("invocations", "restart", "shop", "--from", "failed", "--dry-run");
  assert.partialDeepStrictEqual(table.deployments, [{ replay: "unchecked", isDoubtful: true, count: 40 }]);
  // Only the checks that had started concurrently.
  assert.ok(checks <= 16, `${checks} checks`);
});

test("a difference after the copied part is a warning, and --keep selects the original's deployment", async (t) => {
  const { deploy, step, fail, fix, plan, restart, world, op } = await start(t);
  const version = (name) =>
    service("shop", {
      order: async (ctx) => {
        await step(ctx, "hold", { undo() {} });
        await step(ctx, name);
        await step(ctx, "ship");
      },
    });
  const first = await deploy(version("charge"));
  const id = await fail();
  await deploy(version("charge card"));
  fix();
  const open = await op.run("invocations", "restart", id, "--from", "failed", "--dry-run");
  assert.match(open.stderr, /needs a choice[^]*Warning: the newest deployment dp_\w+ may repeat kept work/);
  assert.partialDeepStrictEqual((await plan(id, { ...FAILED, keep: ["charge"] })).deployments, [
    { replay: "differs" },
  ]);
  const { deployment } = await restart(id, { ...FAILED, keep: ["charge", "changed code of shop/order"] });
  assert.deepEqual([deployment, world.effects], [first.id, ["hold", "ship"]]);
});

test("a repair asks about a difference after the copied part, and follows the answer", async (t) => {
  const { deploy, step, fail, fix, world, admin } = await start(t);
  const version = (name) =>
    service("shop", {
      order: async (ctx) => {
        await step(ctx, "hold", { undo() {} });
        await step(ctx, name);
        await step(ctx, "ship");
      },
    });
  await deploy(version("charge"));
  const ids = [await fail()];
  await deploy(version("charge card"));
  fix();
  const repair = async (request) => {
    const started = await admin.invocations.repair(request);
    return (await Array.fromAsync(admin.invocations.followBulk(started))).at(-1) ?? started;
  };
  const { questions } = (await repair({ ids, dryRun: true })).repair;
  assert.ok(questions.some(({ kind }) => kind === "changed-code"));
  const answers = Object.fromEntries(questions.map(({ id }) => [id, "keep"]));
  await repair({ plan: (await repair({ ids, dryRun: true, answers })).id });
  await until(() => world.effects.includes("ship"));
  assert.deepEqual(world.effects, ["hold", "ship"]);
});

test("a bulk restart chooses a deployment for each invocation, merges the choices, and replays each once", async (t) => {
  const { op, deploy, code, fail, fix, world, first, second } = await afterRelease(t);
  await Promise.all([fail(), fail()]);
  await deploy(code("charge", "ship", "mail"));
  fix();
  const words = ["invocations", "restart", "shop", "--from", "failed"];
  const { deployments } = (await op.json(...words, "--dry-run")).table;
  assert.partialDeepStrictEqual(deployments, [
    { original: first.id, choice: "newest", count: 1 },
    { deployment: second.id, choice: "original", count: 2 },
  ]);
  fix();
  const request = { action: "restart", filter: { result: "failure" }, ...FAILED };
  await op.client.admin.invocations.bulk(request);
  await until(() => world.effects.length === 4);
  // Three checks on the newest deployment, two on the second one, and three attempts.
  assert.deepEqual(
    [world.effects.toSorted((a, b) => a.localeCompare(b)), world.replays],
    [["mail", "ship", "ship", "ship"], 8],
  );
});

test("a bulk restart checks each invocation against code that was replaced without a registration", async (t) => {
  const { op, deploy, step, fix, world } = await start(t);
  const version = (changed) =>
    service("shop", {
      order: async (ctx, item) => {
        world.replays += 1;
        await step(ctx, item === changed ? "scan" : "charge");
        await step(ctx, "ship");
      },
    });
  const first = await deploy(version());
  for (const item of ["a", "b", "c"])
    await op.outcome((await op.client.send(version().order, item)).invocationId);
  await first.close();
  await op.serve([version("b")], first.port);
  fix();
  const { invocations } = op.client.admin;
  const started = await invocations.bulk({ action: "restart", filter: { result: "failure" }, ...FAILED });
  const { done, failed } = (await Array.fromAsync(invocations.followBulk(started))).at(-1) ?? started;
  await until(() => world.effects.length === 2);
  // Three checks and two attempts.
  assert.deepEqual([done, failed.length, world.replays], [2, 1, 5]);
});

for (const [size, count] of [
  ["small", 1],
  ["sliced", 101],
])
  test(`the failed callees of a ${size} restart choose their own deployments`, async (t) => {
    const { admin, deploy, inOrder, fail, fix, restart, rejects, world, op } = await start(t);
    const carrier = (...names) => service("carrier", { send: inOrder(names) });
    const shop = service("shop", {
      order: async (ctx) => {
        const results = await Promise.allSettled(
          Array.from({ length: count }, () => ctx.call(carrier().send)),
        );
        if (results.some(({ status }) => status === "rejected")) throw new TerminalError("no carrier");
      },
    });
    await deploy(shop);
    const first = await deploy(carrier("label", "ship"));
    const id = await fail();
    await deploy(carrier("scan", "label", "ship"));
    assert.equal((await admin.deployments.get(first.id)).unrepairedFailures, count);
    fix();
    const request = { fromCommand: "all-failed" };
    await first.close();
    await rejects(id, /cannot replay the kept work of carrier\/send/, request);
    await op.serve([carrier("label", "ship")], first.port);
    const { reason, failure } = await restart(id, request);
    assert.ok(reason.includes(`carrier/send runs on the original's deployment ${first.id}`));
    assert.deepEqual([failure, world.effects], [undefined, Array(count).fill("ship")]);
  });

test("a deployment shows its unrepaired failures, and a removal names them but still works", async (t) => {
  const { op, admin, id, first, second, fail, fix, restart, deploy, code } = await afterRelease(t);
  await fail();
  await deploy(code());
  const counts = () =>
    Promise.all(
      [first, second].map(async (each) => (await admin.deployments.get(each.id)).unrepairedFailures),
    );
  assert.deepEqual(await counts(), [1, 1]);
  assert.match(await op.text("deployments", "list"), /UNREPAIRED/);
  assert.match(await op.text("deployments", "describe", first.id), /Unrepaired failures:? +1$/m);
  await restart(id);
  assert.deepEqual(await counts(), [1, 1]);
  fix();
  await restart(id);
  assert.deepEqual(await counts(), [undefined, 1]);
  const { code: status, stderr } = await op.run("deployments", "remove", second.id);
  assert.deepEqual([status, /has 1 unrepaired failure\./.test(stderr)], [0, true]);
});
