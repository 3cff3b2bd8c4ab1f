import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { event, handler, object, OutcomeUnknownError, service, TerminalError, workflow } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { readJournalSteps } from "../../admin/index.ts";
import { runCallAction } from "../../admin/operations/actions/invocation-actions.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { questionsOf, restart } from "../../hosts/embedded/testing/bank.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const withdrawn = event("withdrawn", { key: (key) => key });

function reject(): never {
  throw new TerminalError("rejected");
}

/** Starts `deploy`, which receives functions that start a region and run a step. The region's name selects its behavior. */
async function start(cancellation, deploy, callee = reject) {
  const [events, logs] = [[], []];
  const regions = service("regions", {
    start: async (ctx, region) => {
      if (region === "failing") reject();
      if (region === "stubborn") await ctx.sleep("1d").catch(() => ctx.sleep("10s"));
      if (region === "slow") await ctx.sleep("1d");
      return ctx.run("create", () => (events.push(`start ${region}`), { region }));
    },
    custom: handler({ cancellation, retry: { attempts: 1, whenExhausted: "kill" } }, (ctx, input) =>
      callee(ctx, regions, input),
    ),
    stop: handler({ cancelOn: withdrawn }, async (ctx, { region }) => {
      await ctx.sleep("1h");
      await ctx.run("remove", () => (region === "stuck" ? reject() : events.push(`stop ${region}`)));
    }),
  });
  const launch = workflow("launch", (ctx) => ctx.call(regions.start, "eu"));
  const undo = (instance, call) => call(regions.stop, instance);
  const apps = object("apps", {
    deploy: handler({ cancellation, cancelOn: withdrawn }, (ctx) =>
      deploy(ctx, {
        regions,
        launch,
        undo,
        region: (name, options) => ctx.call(regions.start, name, { undo, ...options }),
        step: (name) => ctx.run(name, () => {}, { undo: () => events.push(`undo ${name}`) }),
      }),
    ),
  });
  const engine = await createTestEngine({
    services: [regions, launch, apps],
    log: ({ message }) => logs.push(message),
  });
  const handle = await engine.send(apps.deploy, "shop");
  await engine.advance("1m");
  const id = handle.invocationId;
  const notUndone = () => new Map(rowOf(engine, id).result.failure.metadata).get("holdfast.not-undone");
  return { engine, handle, id, events, logs, notUndone, [Symbol.asyncDispose]: () => engine.close() };
}

for (const rule of ["once", "strict"]) {
  describe(`a compensating call (${rule})`, () => {
    it("runs in reverse order with the undo steps, only for callees that succeeded", async () => {
      await using run = await start(rule, async (_ctx, { region, step }) => {
        await step("a");
        await region("eu");
        await step("b");
        await Promise.all([region("stubborn"), region("slow"), step("c").then(() => region("failing"))]);
      });
      await run.engine.advance("3h");
      assert.equal(run.notUndone(), undefined);
      assert.equal(run.events.join(), "start eu,start stubborn,undo c,stop stubborn,undo b,stop eu,undo a");
    });

    it("is interrupted neither by a cancellation nor by a cancelOn event", async () => {
      for (const failsFirst of [false, true]) {
        await using run = await start(rule, async (ctx, { region, step }) => {
          await step("a");
          await region("eu");
          await (failsFirst ? reject() : ctx.sleep("1d"));
        });
        for (let count = 0; count < 2; count++) {
          await run.engine.emit(withdrawn, "shop");
          await run.engine.advance("20m");
          await run.handle.cancel();
        }
        await run.engine.advance("1h");
        await assert.rejects(run.handle.attach(), failsFirst ? /rejected/ : /Cancelled/);
        assert.deepEqual(run.events, ["start eu", "stop eu", "undo a"]);
      }
    });

    it("makes a restart run the original call as new work", async () => {
      let isBroken = true;
      await using run = await start(rule, async (ctx, { region }) => {
        await region("eu");
        await ctx.run("route", () => isBroken && reject());
      });
      await run.engine.advance("2h");
      assert.equal((await readJournalSteps(run.engine.engine, run.id))[1].outcome, "undone");
      isBroken = false;
      await run.engine.handle(await restart(run.engine, run.id)).attach();
      assert.deepEqual(run.events, ["start eu", "stop eu", "start eu"]);
    });

    it("is reported if it fails, and a restart then asks", async () => {
      await using run = await start(rule, (_ctx, { region }) =>
        Promise.all([region("eu"), region("stuck")]).then(reject),
      );
      await run.engine.advance("3h");
      assert.deepEqual([run.notUndone(), run.events.at(-1)], ["regions/start: rejected", "stop eu"]);
      assert.deepEqual(await questionsOf(restart(run.engine, run.id)), ["undo-unknown: regions/start"]);
    });

    it("is not made for the loser of a race if the handler succeeds", async () => {
      await using run = await start(rule, (ctx, { region }) =>
        ctx.race(
          ["slow", "stubborn", "eu"].map((name) => region(name)),
          { cancelLosers: true },
        ),
      );
      assert.deepEqual(await run.handle.attach(), { region: "eu" });
      await run.engine.advance("2d");
      assert.deepEqual(run.events, ["start eu", "start stubborn"]);
      assert.match(run.logs.join(), /the call to regions\/start lost a race/);
    });

    it("pauses the invocation if its function uses ctx.call", async () => {
      await using run = await start(rule, (ctx, { region, regions }) =>
        region("eu", { undo: (instance) => ctx.call(regions.stop, instance) }).then(() => ctx.sleep("1d")),
      );
      await run.handle.cancel();
      await run.engine.advance("2h");
      assert.equal(statusOf(run.engine, run.id), "paused");
    });
  });
}

describe("a call with an undo", () => {
  const callCustom = (ctx, { regions, undo }) => ctx.call(regions.custom, undefined, { undo });
  const hang = ({ signal }) => new Gate().pass(signal);
  const unknown = () => Promise.reject(new OutcomeUnknownError("the bank has not decided"));

  for (const [what, isReported, callee] of [
    ["has an aborted step without an undo", true, (ctx) => ctx.run("a", hang)],
    [
      "has an unknown step without an undo",
      true,
      (ctx) => ctx.run("a", unknown).catch(() => ctx.run("b", reject)),
    ],
    ["skipped an undo", true, (ctx) => ctx.run("a", unknown, { undo() {} })],
    ["has a failed undo", true, (ctx) => ctx.run("a", hang, { undo: reject })],
    ["exhausted its retries", true, () => assert.fail("unavailable")],
    [
      "has a callee with an aborted step",
      true,
      (ctx, { custom }, isInner) => (isInner ? ctx.run("a", hang) : ctx.call(custom, true)),
    ],
    [
      "has a callee that succeeded after the cancellation",
      true,
      (ctx, regions) => ctx.call(regions.start, "stubborn"),
    ],
    ["has a callee that was only sleeping", false, (ctx, regions) => ctx.call(regions.start, "slow")],
    ["undid its aborted step", false, (ctx) => ctx.run("a", hang, { undo() {} })],
    ["has an aborted repeatable step", false, (ctx) => ctx.run("a", hang, { repeatable: true })],
    [
      "has a step that failed without an effect",
      false,
      (ctx) => ctx.run("a", () => {}).then(() => ctx.run("b", reject)),
    ],
  ]) {
    it(`is ${isReported ? "" : "not "}reported if its callee ${what}`, async () => {
      for (const rule of ["once", "strict"]) {
        await using run = await start(rule, callCustom, callee);
        if (statusOf(run.engine, run.id) !== "completed") await run.handle.cancel();
        await run.engine.advance("1m");
        assert.equal(run.notUndone() !== undefined, isReported, rule);
      }
    });
  }

  it("is reported if its callee failed after discarding its undos", async () => {
    await using run = await start("strict", callCustom, (ctx) => (ctx.discardUndos(), reject()));
    assert.match(run.notUndone(), /^regions\/custom: the call has no result/);
  });

  it("is reported if its callee's undo cannot decide, whose message is logged", async () => {
    await using run = await start("strict", callCustom, (ctx) =>
      ctx.run("charge", () => {}, { undo: unknown }).then(reject),
    );
    assert.match(run.notUndone(), /the call has no result/);
    assert.match(run.logs.join(), /step "charge" reported an unknown outcome: the bank has not decided/);
  });

  it("is reported if its callee is killed", async () => {
    let calleeId;
    await using run = await start(
      "strict",
      callCustom,
      (ctx) => ((calleeId = ctx.invocationId), ctx.sleep("1d")),
    );
    await runCallAction(run.engine.engine, rowOf(run.engine, calleeId), { action: "kill" });
    await run.engine.advance("1m");
    assert.match(run.notUndone(), /the call has no result/);
  });

  it("is reported if its callee continues after the cancellation", async () => {
    await using run = await start(
      "strict",
      async (ctx, { region, regions }) => {
        const call = region("slow");
        await ctx.send(regions.custom, await call.invocationId);
        await call;
      },
      (ctx, _regions, calleeId) => ctx.attach(calleeId),
    );
    await run.handle.cancel();
    await run.engine.advance("1m");
    assert.match(run.notUndone(), /^regions\/start: the call has no result/);
  });

  it("pauses the invocation if a key would share its callee or its compensation", async () => {
    const key = { idempotencyKey: "k" };
    for (const [message, deploy] of [
      [/both undo and idempotencyKey/, (_ctx, { region }) => region("eu", key)],
      [
        /would not run again/,
        (_ctx, { region, regions }) =>
          region("eu", { undo: (result, call) => call(regions.stop, result, key) }),
      ],
      [
        /would not run again/,
        (_ctx, { region, launch }) => region("eu", { undo: (_, call) => call(launch, "k") }),
      ],
    ]) {
      await using run = await start("strict", (ctx, helpers) => deploy(ctx, helpers).then(reject));
      assert.equal(statusOf(run.engine, run.id), "paused");
      assert.match(rowOf(run.engine, run.id).lastFailure.message, message);
    }
  });

  for (const [fromCommand, restartsOriginal] of [
    ["failed", false],
    [0, false],
    [0, true],
  ]) {
    it(`needs a new workflow run for each restart of the ${restartsOriginal ? "original" : "newest"} caller from ${fromCommand}`, async () => {
      let failures = 2;
      await using run = await start("strict", async (ctx, { launch, undo }) => {
        await ctx.call(launch, "k", undefined, { undo });
        await ctx.run("route", () => failures-- > 0 && reject());
      });
      let { id } = run;
      const restartCaller = () =>
        restart(run.engine, restartsOriginal ? run.id : id, { action: "restart", fromCommand });
      for (let round = 0; round < 2; round++) {
        await run.engine.advance("2h");
        const { message } = await restartCaller().then(assert.fail, (error) => error);
        await restart(run.engine, /its key refers to (\w+)/.exec(message)[1], { action: "restart" });
        id = await restartCaller();
      }
      await run.engine.handle(id).attach();
      assert.equal(run.events.join(), "start eu,stop eu,start eu,stop eu,start eu");
    });
  }

  it("starts a workflow with a new key in a restart from the beginning, once the operator confirms", async () => {
    await using run = await start("strict", (ctx, { launch, undo }) =>
      ctx.call(launch, ctx.uuid(), undefined, { undo }).then(reject),
    );
    await run.engine.advance("2h");
    await restart(run.engine, run.id, { action: "restart", others: "keep" });
    assert.equal(run.events.join(), "start eu,stop eu,start eu");
  });

  it("is not skipped by a cancelled replay that fails before it", async () => {
    let isBroken = false;
    await using run = await start("once", async (ctx, { region }) => {
      assert.ok(!isBroken);
      await region("eu");
      await ctx.sleep("1d");
    });
    isBroken = true;
    await run.handle.cancel();
    await run.engine.advance("1s");
    isBroken = false;
    await run.engine.advance("2h");
    assert.deepEqual(run.events, ["start eu", "stop eu"]);
  });
});
