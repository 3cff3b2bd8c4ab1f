/** Tests attempts that fail, hang, or replay a journal that does not match their code. */

import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { MessageType } from "@holdfast/protocol";
import { service } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import {
  eventsOf,
  journalOf,
  request,
  rowOf,
  start,
  statusOf,
} from "../../hosts/embedded/testing/semantics-harness.ts";

describe("an attempt that fails", () => {
  it("is retried with capped exponential backoff", async () => {
    const times: number[] = [];
    await using started = await start(
      (_ctx, clock) => {
        times.push(clock.now());
        throw new Error("down");
      },
      { retry: { initial: "10s", factor: 2, max: "60s", attempts: 7 } },
    );
    await started.engine.advance("1h");
    const waits = times.slice(1).map((time, i) => time - (times[i] ?? 0));
    assert.equal(times.length, 7);
    // Up to a third is added as jitter, so that invocations that failed together do not retry together.
    for (const [i, least] of [10_000, 20_000, 40_000, 60_000, 60_000, 60_000].entries()) {
      const wait = waits[i] ?? Number.NaN;
      assert.ok(wait >= least && wait <= (least * 4) / 3 + 1, `wait ${i} was ${wait}`);
    }
  });

  it("shows its error, its step, the next retry time and the failure count during backoff", async () => {
    await using started = await start((ctx) =>
      ctx.run("resize", () => Promise.reject(new TypeError("no memory"))),
    );
    await started.engine.advance("3s");
    const { status, nextRetryAt, retryCount, lastFailure } = rowOf(started.engine, started.id);
    assert.equal(status, "backing-off");
    assert.ok(nextRetryAt > started.engine.clock.now() && retryCount >= 2);
    assert.match(lastFailure.message, /TypeError: no memory/);
    assert.match(lastFailure.stacktrace, /attempts\.test\.ts/);
    assert.deepEqual([lastFailure.relatedCommandName, lastFailure.relatedCommandIndex], ["resize", 1]);
  });

  it("too often pauses the invocation with the reason, and a resume continues where it stopped", async () => {
    let isFixed = false;
    let steps = 0;
    await using started = await start(
      async (ctx) => {
        await ctx.run("first", () => {
          steps += 1;
        });
        if (!isFixed) throw new Error("the bucket is missing");
        return "done";
      },
      { retry: { attempts: 3, initial: "1s" } },
    );
    await started.engine.advance("1h");
    assert.equal(statusOf(started.engine, started.id), "paused");
    const paused = rowOf(started.engine, started.id).events.at(-1);
    assert.equal(paused?.kind, "paused");
    assert.match(paused?.message ?? "", /Paused after 3 failed attempts: Error: the bucket is missing/);
    await started.engine.advance("10d");
    assert.equal(statusOf(started.engine, started.id), "paused");
    isFixed = true;
    await request(started.engine, { kind: "resume", id: started.id, deployment: undefined });
    assert.equal(await started.outcome(), "done");
    assert.equal(steps, 1);
  });

  it("too often fails the invocation if the retry policy specifies that", async () => {
    await using started = await start(
      () => {
        throw new Error("down");
      },
      { retry: { attempts: 2, initial: "1s", whenExhausted: "kill" } },
    );
    await started.engine.advance("1h");
    await assert.rejects(started.outcome(), { status: 500, message: /down/ });
  });
});

describe("code that no longer matches its journal", () => {
  it("is detected and reported with both commands, and no new side effect is recorded", async () => {
    let effects = 0;
    const before = service("flow", {
      go: async (ctx) => {
        await ctx.run("charge", () => 1);
        await ctx.sleep("1h");
      },
    });
    const after = service("flow", {
      go: async (ctx) => {
        await ctx.run("refund", () => {
          effects += 1;
        });
        await ctx.sleep("1h");
      },
    });
    const first = await createTestEngine({ services: [before] });
    const { invocationId } = await first.send(before.go);
    await first.settle();
    const engine = await first.restart([after]);
    await engine.advance("2h");
    const row = rowOf(engine, invocationId);
    assert.ok(["backing-off", "paused"].includes(row.status), row.status);
    assert.equal(row.lastFailure?.code, "journal-mismatch");
    assert.match(row.lastFailure.message, /charge/);
    assert.match(row.lastFailure.message, /refund/);
    assert.equal(effects, 0);
    const runs = journalOf(engine, invocationId).filter(({ type }) => type === MessageType.Run);
    assert.equal(runs.length, 1);
    const mended = await engine.restart([before]);
    await request(mended, { kind: "resume", id: invocationId, deployment: undefined });
    await mended.settle();
    assert.equal(statusOf(mended, invocationId), "completed");
    await mended.close();
  });
});

describe("an attempt that hangs", () => {
  it("is aborted after the abort timeout, and retried", async () => {
    const gate = new Gate();
    const reasons: unknown[] = [];
    await using started = await start(
      (ctx) =>
        ctx.run("hang", async ({ signal }) => {
          signal.addEventListener("abort", () => reasons.push(signal.reason));
          if (gate.arrivals === 0) await gate.pass();
          return "second try";
        }),
      { inactivityTimeout: "10s", abortTimeout: "20s" },
    );
    await started.engine.advance("29s");
    assert.equal(statusOf(started.engine, started.id), "running");
    await started.engine.advance("10s");
    assert.equal(reasons.length, 1);
    assert.deepEqual(eventsOf(started), ["attempt-failed abort-timeout x1"]);
    assert.equal(await started.outcome(), "second try");
  });

  it("is not aborted while it executes a step, unless an abort timeout is set", async () => {
    const gate = new Gate();
    await using started = await start((ctx) =>
      ctx.run("build", async () => {
        await gate.pass();
        return "built";
      }),
    );
    await started.engine.advance("5h");
    gate.open();
    assert.equal(await started.outcome(), "built");
    assert.deepEqual([gate.arrivals, rowOf(started.engine, started.id).attempt], [1, 1]);
  });

  it("outside of a step is aborted by default", async () => {
    const gate = new Gate();
    await using started = await start(async () => {
      if (gate.arrivals === 0) await gate.pass();
      return "second try";
    });
    await started.engine.advance("12m");
    assert.deepEqual(eventsOf(started), ["attempt-failed abort-timeout x1"]);
    assert.equal(await started.outcome(), "second try");
  });

  it("but keeps making progress is not aborted, however long it takes in total", async () => {
    await using started = await start(
      async (ctx, clock) => {
        for (let i = 0; i < 20; i++) {
          await new Promise<void>((resolve) => {
            clock.after(15_000, resolve);
          });
          await ctx.run(`part ${i}`, () => i);
        }
        return "done";
      },
      { inactivityTimeout: "10s", abortTimeout: "20s" },
    );
    await started.engine.advance("10m");
    assert.equal(await started.outcome(), "done");
    assert.equal(rowOf(started.engine, started.id).attempt, 1);
  });
});
