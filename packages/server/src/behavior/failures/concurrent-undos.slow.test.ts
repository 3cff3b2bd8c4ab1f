/** Tests which undos continue while one of them is retrying. */
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { describe, it } from "node:test";
import { setImmediate } from "node:timers/promises";

import { FAILED_UNDOS_KEY } from "@holdfast/protocol";
import * as released from "@holdfast/sdk";
import { handler, service, transaction } from "@holdfast/sdk/v1";

import { pendingUndoField } from "../../admin/operations/journal/pending-undo.ts";
import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { restart } from "../../hosts/embedded/testing/bank.ts";
import { request as propose, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const REGIONS = ["eu", "us", "ap"];

/**
 * Starts a handler that builds, calls `rollOut` and then waits. Requests fail if their name is in `down`, or begins with a word that
 * is. `undone` lists the undos that have succeeded.
 */
async function start(rollOut, { down: initiallyDown = ["ap"], isConcurrent = true, ...engineOptions } = {}) {
  const [started, undone]: [string[], string[]] = [[], []];
  const [down, keys] = [new Set(initiallyDown), new Map()];
  const request = (log, name) => {
    if (down.has(name) || down.has(name.split(" ")[0])) throw new Error("connection refused");
    log.push(name);
  };
  const undo = (name, { idempotencyKey }) => {
    keys.set(name, new Set(keys.get(name)).add(idempotencyKey));
    request(undone, name);
  };
  const step = (ctx, name) =>
    ctx.run(name, () => request(started, name), { undo: (_, context) => undo(name, context) });
  const regions = service("regions", {
    start: (ctx, name) => step(ctx, name).then(() => name),
    finish: handler({ cancellation: "once" }, async (ctx, name) => {
      await ctx.signal("never").catch(() => {});
      await ctx.run(name, () => request(started, name));
    }),
    stop: (ctx, name) => ctx.run("stop", (context) => undo(name, context)),
  });
  const call = (ctx, name) => ctx.call(regions.start, name, { undo: (_, make) => make(regions.stop, name) });
  const define = (concurrentUndos) =>
    service("apps", {
      deploy: handler({ concurrentUndos }, async (ctx) => {
        await step(ctx, "build");
        await rollOut(ctx, { step, call, regions, undo });
        await ctx.signal("never");
      }),
    });
  const apps = define(isConcurrent);
  let engine = await createTestEngine({ services: [apps, regions], log: () => {}, ...engineOptions });
  const { invocationId: id } = await engine.send(apps.deploy);
  await engine.advance("1m");
  return {
    id,
    down,
    started,
    undone,
    get engine() {
      return engine;
    },
    async cancel() {
      await propose(engine, { kind: "cancel", id });
      await engine.advance("5m");
    },
    async release(concurrentUndos) {
      engine = await engine.restart([define(concurrentUndos), regions]);
    },
    /** Ends the outage, and checks that the remaining undos run, with one key each. */
    async recover(...remaining) {
      const before = undone.length;
      down.clear();
      await engine.advance("5m");
      assert.deepEqual(undone.slice(before), remaining);
      assert.equal(statusOf(engine, id), "completed");
      const all = [...keys.values()].flatMap((used) => [...used]);
      assert.deepEqual([all.length, new Set(all).size], [keys.size, keys.size]);
    },
    [Symbol.asyncDispose]: () => engine.close(),
  };
}

const notUndone = ({ engine, id }) =>
  new Map(rowOf(engine, id).result.failure.metadata).get(FAILED_UNDOS_KEY);

const steps = (ctx, { step }) => Promise.all(REGIONS.map((region) => step(ctx, region)));
const calls = (ctx, { call }) => Promise.all(REGIONS.map((region) => call(ctx, region)));

describe("concurrentUndos", () => {
  for (const [kind, rollOut] of Object.entries({ steps, calls })) {
    for (const stuck of REGIONS) {
      it(`undoes the ${kind} of the other regions while ${stuck} is unreachable`, async () => {
        await using run = await start(rollOut, { down: [stuck] });
        await run.cancel();
        assert.deepEqual(run.undone.toSorted(), REGIONS.filter((region) => region !== stuck).toSorted());
        await run.recover(stuck, "build");
      });
    }

    it(`undoes the other ${kind} if a region becomes unreachable after its start`, async () => {
      await using run = await start(rollOut, { down: [] });
      run.down.add("ap");
      await run.cancel();
      assert.deepEqual(run.undone.toSorted(), ["eu", "us"]);
      await run.recover("ap", "build");
    });

    it(`undoes ${kind} one at a time without the option`, async () => {
      await using run = await start(rollOut, { isConcurrent: false });
      await run.cancel();
      assert.deepEqual(run.undone, []);
      await run.recover("ap", "us", "eu", "build");
    });

    for (const isConcurrent of [false, true]) {
      it(`keeps the order of started ${kind} if a release ${isConcurrent ? "removes" : "adds"} the option`, async () => {
        await using run = await start(rollOut, { isConcurrent });
        await run.release(!isConcurrent);
        await run.cancel();
        assert.equal(run.undone.length, isConcurrent ? 2 : 0);
        await run.release(isConcurrent);
        await run.recover(...(isConcurrent ? ["ap", "build"] : ["ap", "us", "eu", "build"]));
      });
    }
  }

  for (const outsideTicks of [0, 50]) {
    it(`undoes each branch in reverse order${outsideTicks > 0 ? ", if a replay has every result early" : ""}`, async () => {
      const rollOut = async (ctx, { step }) => {
        for (let tick = 0; tick < outsideTicks; tick++) await setImmediate();
        await Promise.all(
          REGIONS.map((region) => step(ctx, `${region} 1`).then(() => step(ctx, `${region} 2`))),
        );
      };
      await using run = await start(rollOut);
      run.down.add("eu 2");
      await run.cancel();
      assert.deepEqual(run.undone, ["us 2", "us 1"]);
      run.down.delete("eu 2");
      await run.engine.advance("5m");
      assert.deepEqual(run.undone.slice(2), ["eu 2", "eu 1"]);
      await run.recover("ap 1", "build");
    });
  }

  it("waits for the undo of work that started after other work had finished", async () => {
    await using run = await start(
      (ctx, { step }) => Promise.all([step(ctx, "eu 1").then(() => step(ctx, "eu 2")), step(ctx, "ap")]),
      { down: ["eu 2", "ap"] },
    );
    await run.cancel();
    run.down.delete("ap");
    await run.engine.advance("5m");
    assert.deepEqual(run.undone, ["ap"]);
    await run.recover("eu 2", "eu 1", "build");
  });

  it("makes compensating calls after the callees have ended, on an older server", async () => {
    await using run = await start(
      (ctx, { step, call }) => Promise.all([step(ctx, "eu"), call(ctx, "us"), call(ctx, "ap")]),
      { settings: { edition: 9 } },
    );
    await run.cancel();
    assert.deepEqual(run.undone, ["eu"]);
    await run.recover("ap", "us", "build");
  });

  it("continues with earlier work if an operator ends the wait for the callees", async () => {
    await using run = await start((ctx, { call, regions }) =>
      Promise.all([call(ctx, "eu"), ctx.call(regions.start, "ap")]),
    );
    await run.cancel();
    await propose(run.engine, { kind: "abandon-calls", id: run.id });
    await run.engine.advance("1m");
    assert.deepEqual(run.undone, ["eu", "build"]);
    assert.equal(statusOf(run.engine, run.id), "completed");
  });

  for (const isConcurrent of [false, true]) {
    const mode = isConcurrent ? "with" : "without";
    it(`reports a stuck call as not undone if an operator ends the wait, ${mode} the option`, async () => {
      await using run = await start(calls, { isConcurrent });
      await run.cancel();
      await propose(run.engine, { kind: "abandon-calls", id: run.id });
      await run.engine.advance("1m");
      assert.deepEqual(run.undone.toSorted(), ["build", "eu", "us"]);
      assert.match(notUndone(run), /^regions\/start: the call has no result/);
    });

    for (const isEarlier of [false, true]) {
      it(`reverses or reports a call that then succeeds while ${isEarlier ? "earlier" : "concurrent"} work is undone, ${mode} the option`, async () => {
        // This callee catches its cancellation, and succeeds once it can.
        const rollOut = async (ctx, { regions, step }) => {
          const undo = (_, make) => make(regions.stop, "slow");
          await Promise.all([ctx.call(regions.finish, "slow", { undo }), step(ctx, "eu")]);
        };
        await using run = await start(rollOut, { isConcurrent, down: ["slow"] });
        run.down.add(isEarlier ? "build" : "eu");
        await run.cancel();
        await propose(run.engine, { kind: "abandon-calls", id: run.id });
        await run.engine.advance("1m");
        run.down.delete("slow");
        await run.engine.advance("5m");
        await run.release(isConcurrent);
        run.down.clear();
        await run.engine.advance("5m");
        assert.equal(statusOf(run.engine, run.id), "completed");
        assert.ok(run.started.includes("slow"));
        // The call is reversed only if its result arrives before its turn.
        const isReversed = !isConcurrent && !isEarlier;
        assert.deepEqual(run.undone.toSorted(), isReversed ? ["build", "eu", "slow"] : ["build", "eu"]);
        assert.equal(notUndone(run) === undefined, isReversed);
      });
    }
  }

  it("keeps earlier work until a callee without a compensating call has undone its own", async () => {
    await using run = await start((ctx, { call, regions }) =>
      Promise.all([call(ctx, "eu"), ctx.call(regions.start, "ap")]),
    );
    await run.cancel();
    assert.deepEqual(run.undone, ["eu"]);
    await run.recover("ap", "build");
  });

  it("undoes transactions concurrently, even if one receives its ticket after the others have committed", async () => {
    using database = new DatabaseSync(":memory:");
    using late = new DatabaseSync(":memory:", { open: false });
    const rollOut = (ctx, { undo }) =>
      Promise.all(
        REGIONS.map((region) =>
          transaction(ctx, region === "ap" ? late : database, region, () => {}, {
            undo: (_tx, _result, step) => undo(region, step),
          }),
        ),
      );
    await using run = await start(rollOut);
    late.open();
    await run.engine.advance("5m");
    await run.cancel();
    assert.deepEqual(run.undone.toSorted(), ["eu", "us"]);
    await run.recover("ap", "build");
  });

  it("names the retrying undo, and pauses only when its retries are exhausted", async () => {
    await using run = await start(steps);
    await run.cancel();
    await run.engine.advance("1d");
    const { tables } = run.engine.engine;
    assert.equal(statusOf(run.engine, run.id), "paused");
    assert.equal(pendingUndoField(tables, rowOf(run.engine, run.id)).pendingUndo.name, "undo ap");
    assert.deepEqual(run.undone.toSorted(), ["eu", "us"]);
  });

  it("lets a restart repeat the undone work", async () => {
    await using run = await start(calls);
    await run.cancel();
    await run.recover("ap", "build");
    run.started.length = 0;
    await restart(run.engine, run.id);
    assert.deepEqual(run.started.toSorted(), ["ap", "build", "eu", "us"]);
  });

  it("requires the strict rule", async () => {
    const define = async () =>
      createTestEngine({
        services: [released.service("apps", { concurrentUndos: true }, { go: async () => {} })],
      });
    await assert.rejects(define, /concurrentUndos of "apps\/go" requires cancellation: "strict"/);
  });
});
