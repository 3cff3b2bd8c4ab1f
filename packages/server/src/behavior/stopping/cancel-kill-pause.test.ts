/**
 * Tests cancel, kill, pause and restart as running handlers see them. The rules for when each action is allowed are tested
 * with the state machine's records.
 */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { verifyTables, defaultApplySettings } from "@holdfast/engine";
import { CancelledError, handler, object, service, type Context } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { restart } from "../../hosts/embedded/testing/bank.ts";
import {
  CANCELLED,
  request,
  rowOf,
  start,
  statusOf,
} from "../../hosts/embedded/testing/semantics-harness.ts";

describe("cancelling", () => {
  const waits = [
    { name: "sleeps", status: "suspended", body: (ctx) => ctx.sleep("10d") },
    { name: "waits for an awakeable", status: "suspended", body: (ctx) => ctx.awakeable().promise },
    { name: "waits for a signal", status: "suspended", body: (ctx) => ctx.signal("never") },
    {
      name: "waits for any of several things",
      status: "suspended",
      body: (ctx) => Promise.race([ctx.sleep("9d"), ctx.sleep("10d")]),
    },
    {
      name: "backs off",
      status: "backing-off",
      body: async (ctx) => {
        if (ctx.attempt === 1) throw new Error("down");
        await ctx.sleep("10d");
      },
    },
    {
      name: "waits to retry a step",
      status: "backing-off",
      body: (ctx) =>
        ctx.run(
          "flaky",
          () => {
            throw new Error("down");
          },
          { retry: { initial: "5h" } },
        ),
    },
  ];
  for (const { name, status, body } of waits) {
    it(`immediately interrupts an invocation that ${name}, and lets it clean up`, async () => {
      let cleanups = 0;
      const options = { inactivityTimeout: "10s", retry: { initial: "10d", max: "10d" } } as const;
      const worker = service("worker", {
        go: handler(options, async (ctx: Context) => {
          try {
            await body(ctx);
          } catch (error) {
            if (!(error instanceof CancelledError)) throw error;
            await ctx.run("clean up", () => {
              cleanups += 1;
            });
            throw error;
          }
        }),
      });
      await using engine = await createTestEngine({ services: [worker] });
      const handle = await engine.send(worker.go);
      await engine.advance("5m");
      assert.equal(statusOf(engine, handle.invocationId), status);
      await handle.cancel();
      await assert.rejects(handle.attach(), CANCELLED);
      assert.equal(cleanups, 1);
      assert.deepEqual(verifyTables(engine.engine.tables).problems, []);
    });
  }

  it("immediately completes paused, queued and scheduled invocations", async () => {
    const worker = object("worker", { go: async (ctx) => ctx.sleep("10d") });
    await using engine = await createTestEngine({ services: [worker] });
    const paused = await engine.send(worker.go, "k");
    const queued = await engine.send(worker.go, "k");
    const scheduled = await engine.send(worker.go, "k", undefined, { delay: "1d" });
    await engine.settle();
    await request(engine, { kind: "pause", id: paused.invocationId });
    assert.equal(statusOf(engine, queued.invocationId), "queued");
    for (const handle of [queued, scheduled, paused]) {
      await handle.cancel();
      await assert.rejects(handle.attach(), CANCELLED);
    }
    assert.equal(verifyTables(engine.engine.tables).timers, 0);
  });

  it("propagates to awaited callees and their callees, but not to one-way sends", async () => {
    const leaf = service("leaf", { go: async (ctx) => ctx.sleep("10d") });
    const middle = service("middle", { go: async (ctx) => ctx.call(leaf.go) });
    const top = service("top", {
      go: async (ctx) => {
        await ctx.send(leaf.go);
        await ctx.call(middle.go);
      },
    });
    await using engine = await createTestEngine({ services: [leaf, middle, top] });
    const handle = await engine.send(top.go);
    await engine.advance("5m");
    await handle.cancel();
    await assert.rejects(handle.attach(), CANCELLED);
    await engine.settle();
    const ends = [...engine.engine.tables.invocations.all()].map(
      ([, row]) => `${row.target.service} ${row.status} ${row.result?.kind ?? "-"}`,
    );
    assert.deepEqual(ends.toSorted(), [
      "leaf completed failure",
      "leaf suspended -",
      "middle completed failure",
      "top completed failure",
    ]);
  });

  it("from inside a handler reaches another invocation", async () => {
    const sleeper = service("sleeper", { go: async (ctx) => ctx.sleep("10d") });
    const canceller = service("canceller", {
      go: async (ctx, id: string) => ctx.cancel(id),
      own: async (ctx) => {
        const handle = await ctx.send(sleeper.go);
        ctx.cancel(handle.invocationId);
        return handle.invocationId;
      },
      itself: async (ctx) => {
        ctx.cancel(ctx.invocationId);
        await ctx.sleep("10d");
      },
    });
    await using engine = await createTestEngine({ services: [sleeper, canceller] });
    const handle = await engine.send(sleeper.go);
    await engine.settle();
    await engine.call(canceller.go, handle.invocationId);
    await assert.rejects(handle.attach(), CANCELLED);
    const own = await engine.call(canceller.own);
    await assert.rejects(engine.handle(own).attach(), CANCELLED);
    await assert.rejects(engine.call(canceller.itself), CANCELLED);
  });

  it("a completed or unknown invocation is rejected", async () => {
    const worker = service("worker", { go: async () => "done" });
    await using engine = await createTestEngine({ services: [worker] });
    const handle = await engine.send(worker.go);
    await handle.attach();
    await assert.rejects(handle.cancel(), {
      code: "invocation-completed",
      message: new RegExp(handle.invocationId),
    });
    await assert.rejects(engine.handle("inv_1nobody").cancel(), { code: "invocation-not-found" });
    assert.equal(await handle.attach(), "done");
  });
});

describe("a second cancel", () => {
  it("stops a handler that swallowed the first and runs its undo, but only after an hour", async () => {
    let undone = 0;
    const { engine, id, outcome } = await start(async (ctx) => {
      await ctx.run("subscribe", () => {}, { undo: () => void undone++ });
      await ctx.sleep("30d").catch(() => {});
      await ctx.sleep("30d");
    });
    await using _ = engine;
    for (const wait of ["1m", "59m", "1m"]) {
      await engine.advance(wait);
      assert.equal(statusOf(engine, id), "suspended");
      await engine.handle(id).cancel();
    }
    await assert.rejects(outcome(), CANCELLED);
    assert.equal(undone, 1);
  });

  it("does not interrupt a refund that has been failing for hours", async () => {
    let isUp = false;
    const refund = () => (isUp ? "refunded" : Promise.reject(new Error("503")));
    const { engine, id, outcome } = await start((ctx) =>
      ctx.sleep("30d").catch(() => ctx.run("refund", refund, { retry: { initial: "10m", max: "10m" } })),
    );
    await using _ = engine;
    for (const wait of ["1m", "5h"]) {
      await engine.advance(wait);
      await engine.handle(id).cancel();
    }
    isUp = true;
    await engine.advance("1h");
    assert.equal(await outcome(), "refunded");
  });
});

describe("a cleanup after a cancel", () => {
  function rental() {
    const gate = new Gate();
    const done: string[] = [];
    const depot = service("depot", {
      takeBack: async (ctx) => {
        await ctx.run("inspect", ({ signal }) => gate.pass(signal));
        await ctx.sleep("1h");
        await ctx.run("shelve", () => void done.push("shelved"));
      },
    });
    const rent = async (ctx: Context) => {
      try {
        await ctx.sleep("7d");
      } finally {
        await ctx.call(depot.takeBack);
        await ctx.run("bill", () => void done.push("billed"));
      }
    };
    const shop = service("shop", { rent });
    const agency = service("agency", { book: (ctx) => ctx.call(shop.rent) });
    return { gate, done, shop, agency, services: [depot, shop, agency] };
  }

  it("continues through further cancels, both live and after a crash", async () => {
    const { gate, done, shop, services } = rental();
    await using engine = await createTestEngine({ services });
    const handle = await engine.send(shop.rent);
    await engine.settle();
    await handle.cancel();
    await until(() => gate.arrivals === 1);
    await handle.cancel();
    gate.open();
    await engine.settle();
    await handle.cancel();
    await using next = await engine.restart();
    await next.advance("2h");
    await assert.rejects(next.handle(handle.invocationId).attach(), CANCELLED);
    assert.deepEqual([gate.arrivals, ...done], [1, "shelved", "billed"]);
  });

  it("continues when its caller is also cancelled", async () => {
    const { gate, done, agency, services } = rental();
    await using engine = await createTestEngine({ services });
    const caller = await engine.send(agency.book);
    await engine.settle();
    const [call] = engine.engine.tables.invocations.get(caller.invocationId)?.open.values() ?? [];
    await engine.handle(call?.detail ?? "").cancel();
    await until(() => gate.arrivals === 1);
    await caller.cancel();
    gate.open();
    await engine.advance("2h");
    assert.deepEqual(done, ["shelved", "billed"]);
  });

  it("that an earlier edition interrupted is replayed as it originally ran", async () => {
    const went: string[] = [];
    const stubborn = service("stubborn", {
      go: async (ctx) => {
        for (const name of ["first", "second"])
          await ctx.sleep("7d").catch(() => ctx.run(name, () => void went.push(name)));
        await ctx.sleep("1h");
        return "through";
      },
    });
    const settings = { edition: 4 };
    await using engine = await createTestEngine({ services: [stubborn], settings });
    const handle = await engine.send(stubborn.go);
    for (let time = 0; time < 2; time++) {
      await engine.settle();
      await handle.cancel();
    }
    await engine.settle();
    settings.edition = defaultApplySettings.edition;
    await using next = await engine.restart();
    await next.advance("2h");
    assert.equal(await next.handle(handle.invocationId).attach(), "through");
    assert.deepEqual(went, ["first", "second"]);
  });
});

describe("killing", () => {
  it("aborts the attempt: its signals fire, and anything it does afterward is ignored", async () => {
    const gate = new Gate();
    const aborted: string[] = [];
    const worker = service("worker", {
      go: async (ctx) => {
        ctx.abortSignal.addEventListener("abort", () => aborted.push("attempt"));
        await ctx.run("long", ({ signal }) => {
          signal.addEventListener("abort", () => aborted.push("step"));
          return gate.pass();
        });
        return "done";
      },
    });
    await using engine = await createTestEngine({ services: [worker] });
    const handle = await engine.send(worker.go);
    await until(() => gate.arrivals === 1 && rowOf(engine, handle.invocationId).commandCount === 2);
    const { journalLength } = rowOf(engine, handle.invocationId);
    await request(engine, { kind: "kill", id: handle.invocationId });
    gate.open();
    await engine.settle();
    assert.deepEqual(aborted.toSorted(), ["attempt", "step"]);
    await assert.rejects(handle.attach(), { message: "killed" });
    assert.equal(rowOf(engine, handle.invocationId).journalLength, journalLength);
  });
});

describe("pausing", () => {
  it("aborts a running attempt, whose interrupted step runs again after the resume", async () => {
    const gate = new Gate();
    const runner = service("runner", {
      go: async (ctx) => ctx.run("long", ({ signal }) => gate.pass(signal)),
    });
    await using engine = await createTestEngine({ services: [runner] });
    const handle = await engine.send(runner.go);
    await until(() => gate.arrivals === 1);
    await request(engine, { kind: "pause", id: handle.invocationId });
    gate.open();
    await engine.settle();
    assert.equal(statusOf(engine, handle.invocationId), "paused");
    await request(engine, { kind: "resume", id: handle.invocationId, deployment: undefined });
    await handle.attach();
    assert.equal(gate.arrivals, 2);
  });
});

describe("restarting a completed invocation", () => {
  for (const [name, fromCommand, again] of [
    ["from the start repeats every step, with other random numbers", 0, ["first", "second"]],
    ["behind a prefix keeps its results, and the random numbers that they may depend on", 1, ["second"]],
  ] as const) {
    it(name, async () => {
      const runs: string[] = [];
      await using started = await start(async (ctx) => {
        const uuid = ctx.uuid();
        for (const step of ["first", "second"]) await ctx.run(step, () => void runs.push(step));
        return uuid;
      });
      const before = await started.outcome();
      const id = await restart(started.engine, started.id, { action: "restart", fromCommand });
      assert.equal((await started.engine.handle(id).attach()) === before, fromCommand > 0);
      assert.deepEqual(runs.slice(2), again);
    });
  }
});
