import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { event, handler, object, service, TerminalError } from "@holdfast/sdk";

import { readJournalSteps } from "../../admin/index.ts";
import { createTestEngine } from "./test-engine.ts";
import { questionsOf, restart } from "./testing/bank.ts";
import { rowOf, statusOf } from "./testing/semantics-harness.ts";

const withdrawn = event("withdrawn", { key: (key) => key });

function reject(): never {
  throw new TerminalError("rejected");
}

/** Starts `deploy`, which receives functions that start a region and run a step. The region's name selects its behavior. */
async function start(cancellation, deploy) {
  const events = [];
  const regions = service("regions", {
    start: async (ctx, region) => {
      if (region === "committed") ctx.discardUndos();
      if (region === "failing" || region === "committed") reject();
      if (region === "stubborn") await ctx.sleep("1d").catch(() => ctx.sleep("10s"));
      if (region === "slow") await ctx.sleep("1d");
      return ctx.run("create", () => (events.push(`start ${region}`), { region }));
    },
    stop: handler({ cancelOn: withdrawn }, async (ctx, { region }) => {
      await ctx.sleep("1h");
      await ctx.run("remove", () => (region === "stuck" ? reject() : events.push(`stop ${region}`)));
    }),
  });
  const undo = (instance, call) => call(regions.stop, instance);
  const apps = object("apps", {
    deploy: handler({ cancellation, cancelOn: withdrawn }, (ctx) =>
      deploy(ctx, {
        regions,
        region: (name, options) => ctx.call(regions.start, name, { undo, ...options }),
        step: (name) => ctx.run(name, () => {}, { undo: () => events.push(`undo ${name}`) }),
      }),
    ),
  });
  const engine = await createTestEngine({ services: [regions, apps], log: () => {} });
  const handle = await engine.send(apps.deploy, "shop");
  await engine.advance("1m");
  const id = handle.invocationId;
  const notUndone = () => new Map(rowOf(engine, id).result.failure.metadata).get("holdfast.not-undone");
  return { engine, handle, id, events, notUndone, [Symbol.asyncDispose]: () => engine.close() };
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

    it("reverses a cancelled loser of a race that succeeded, even if the handler succeeds", async () => {
      await using run = await start(rule, (ctx, { region }) =>
        ctx.race(
          ["slow", "stubborn", "eu"].map((name) => region(name)),
          { cancelLosers: true },
        ),
      );
      assert.deepEqual(await run.handle.attach(), { region: "eu" });
      await run.engine.advance("2d");
      assert.deepEqual(run.events, ["start eu", "start stubborn", "stop stubborn"]);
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
  it("is reported if its callee failed after discarding its undos", async () => {
    await using run = await start("strict", (_ctx, { region }) => region("committed"));
    assert.match(run.notUndone(), /^regions\/start: the call has no result/);
  });

  it("is reported if its callee continues after the cancellation", async () => {
    await using run = await start("strict", async (ctx, { region, regions }) => {
      await ctx.send(regions.start, "slow", { id: "shared" });
      await region("slow", { idempotencyKey: "shared" });
    });
    await run.handle.cancel();
    await run.engine.advance("1m");
    assert.match(run.notUndone(), /^regions\/start: the call has no result/);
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
