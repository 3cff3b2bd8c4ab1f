import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

import { object, service, TerminalError } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { TestClock } from "../../base/virtual-clock.ts";
import { JOURNAL_LOAD_BUDGET } from "./journal-loading-session.ts";
import { overRequests, SessionWorld } from "./testing/session-harness.ts";

const range = (count) => [...Array(count).keys()];
const all = async (ctx, calls) => (await Promise.all(calls)).length;
const quorum = (needed) => (ctx, calls) => {
  let count = 0;
  return new Promise((resolve) => {
    for (const call of calls) void call.then(() => ++count === needed && resolve(count));
  });
};
/** Calls `report` after each result, with the number of results so far. */
const reporting = (report) => (ctx, calls) => {
  let count = 0;
  return all(
    ctx,
    calls.map((call) => call.then(() => report(ctx, ++count))),
  );
};
const rule = (pattern, content) => ({
  kind: "change-limit-rules",
  changes: [{ pattern, rule: { description: "", disabled: false, ...content }, expectedVersion: -1 }],
});

/** Starts `count` calls that end when the test says so, and passes them to `collect`. The server's clock moves only in `finish`. */
async function fanOut(count, collect, failing = [], settings = {}) {
  const gates = range(count).map(() => new Gate());
  const mail = service("mail", {
    send: async (ctx, index) => {
      await ctx.run("send", ({ signal }) => gates[index].pass(signal));
      if (failing.includes(index)) throw new TerminalError(`mail ${index} failed`);
      return index;
    },
  });
  const campaign = object("campaign", {
    run: (ctx) =>
      collect(
        ctx,
        range(count).map((index) => ctx.call(mail.send, index)),
      ),
  });
  const clock = new TestClock(Date.now());
  const world = await SessionWorld.open(await overRequests("2")([mail, campaign]), { clock, settings });
  const handle = await world.client.send(campaign.run, "spring");
  const id = handle.invocationId;
  const isInRequest = () => world.engine.runningIds().includes(id);
  // Only a request takes real time. The log is in memory, so the next request follows within a few ticks.
  const rest = async () => {
    for (let quiet = 0; quiet < 50; quiet = isInRequest() ? 0 : quiet + 1) await setImmediate();
  };
  await until(() => gates.every(({ arrivals }) => arrivals > 0) && world.status(id) === "suspended");
  const advance = async (ms) => {
    const to = clock.now() + ms;
    while (clock.step(to));
    await rest();
  };
  const finish = async (indexes, apartMs = 20) => {
    for (const index of indexes) {
      await advance(apartMs);
      const { journalLength } = world.row(id);
      gates[index].open();
      await until(() => world.row(id).journalLength > journalLength);
      await rest();
    }
  };
  const isDelayed = () => world.status(id) === "running" && !isInRequest();
  return {
    world,
    campaign,
    handle,
    id,
    advance,
    finish,
    isDelayed,
    /** Finishes calls without letting time pass at the end, so that an attempt is delayed. Returns the next index. */
    async finishUntilDelayed() {
      await finish(range(3));
      await finish([3], 0);
      assert.ok(isDelayed());
      return 4;
    },
    async [Symbol.asyncDispose]() {
      for (const gate of gates) gate.open();
      await world.close();
    },
  };
}

const COLLECTORS = {
  "Promise.all": all,
  "Promise.allSettled": async (ctx, calls) => (await Promise.allSettled(calls)).length,
  "a Promise.all with timeouts": (ctx, calls) =>
    all(
      ctx,
      calls.map((call) => Promise.race([call, ctx.sleep("1h")])),
    ),
  "a loop": async (ctx, calls) => {
    for (const call of calls) await call;
    return calls.length;
  },
  "a handler that counts them in its state": reporting(async (ctx) =>
    ctx.state.set("done", ((await ctx.state.get("done")) ?? 0) + 1),
  ),
  "a handler that appends them to a list": reporting((ctx, count) => ctx.state.list("done").append(count)),
  "a handler that writes them to a stream": reporting((ctx, count) => ctx.stream("progress").write(count)),
};

for (const [name, collect] of Object.entries(COLLECTORS))
  test(`the results of a fan-out reach ${name} in batches, and the last one immediately`, async () => {
    const failing = name === "Promise.allSettled" ? range(120) : [];
    await using run = await fanOut(120, collect, failing);
    await run.finish(range(120));
    assert.equal(await run.handle.attach(), 120);
    assert.ok(run.world.row(run.id).attempt <= 36, `${run.world.row(run.id).attempt} attempts`);
  });

test("batches with more writes than the pacer examines do not restart the batching", async () => {
  const report = (ctx, count) => {
    for (const key of range(JOURNAL_LOAD_BUDGET / 5)) ctx.state.set(`${key}`, count);
  };
  await using run = await fanOut(120, reporting(report));
  await run.finish(range(120));
  assert.equal(await run.handle.attach(), 120);
  assert.ok(run.world.row(run.id).attempt <= 45, `${run.world.row(run.id).attempt} attempts`);
});

test("results that each lead to a step are not delayed", async () => {
  let steps = 0;
  await using run = await fanOut(
    30,
    reporting((ctx) => ctx.run("report", () => ++steps)),
  );
  await run.finish(range(3));
  await run.finish([3, 4, 5], 0);
  assert.equal(steps, 6);
});

test("a race sees its first result, and the steps after it are not delayed by the losers", async () => {
  const steps = range(6).map(() => new Gate());
  await using run = await fanOut(30, async (ctx, calls) => {
    const winner = await Promise.race(calls);
    for (const step of steps) await ctx.run("step", step.open).then(() => ctx.signal("next"));
    return winner;
  });
  await run.finish([7], 0);
  for (const [index, step] of steps.entries()) {
    await step.pass();
    await run.finish([10 + index]);
    await run.world.signal(run.id, "next", null);
  }
  assert.equal(await run.handle.attach(), 7);
});

test("a race that follows a wait for other calls sees its first result", async () => {
  await using run = await fanOut(30, async (ctx, calls) => {
    await Promise.all(calls.slice(0, 5));
    return Promise.race(calls.slice(5));
  });
  await run.finish([await run.finishUntilDelayed()]);
  await run.advance(20);
  assert.equal(run.world.status(run.id), "suspended");
  await run.finish([20], 0);
  assert.equal(await run.handle.attach(), 20);
});

test("a delayed attempt starts when its interval ends, with the results that arrived meanwhile", async () => {
  await using run = await fanOut(30, quorum(6));
  await run.finishUntilDelayed();
  const { attempt } = run.world.row(run.id);
  await run.finish([4, 5], 0);
  assert.ok(run.isDelayed());
  await run.advance(10);
  assert.equal(await run.handle.attach(), 6);
  assert.equal(run.world.row(run.id).attempt, attempt);
});

test("results that are far apart are not delayed", async () => {
  await using run = await fanOut(30, all);
  for (const index of range(15)) {
    await run.finish([index], 500);
    assert.equal(run.world.status(run.id), "suspended");
  }
});

test("the first failure is not delayed", async () => {
  await using run = await fanOut(30, all, [4]);
  await run.finish([await run.finishUntilDelayed()], 0);
  await assert.rejects(run.handle.attach(), /mail 4 failed/);
});

test("the first success is not delayed by earlier failures", async () => {
  await using run = await fanOut(30, (ctx, calls) => Promise.any(calls), range(4));
  await run.finish([await run.finishUntilDelayed()], 0);
  assert.equal(run.world.status(run.id), "completed");
  assert.equal(await run.handle.attach(), 4);
});

test("a signal ends the delay", async () => {
  await using run = await fanOut(30, (ctx, calls) => Promise.race([Promise.all(calls), ctx.signal("stop")]));
  await run.finishUntilDelayed();
  await run.world.signal(run.id, "stop", "stopped");
  assert.equal(await run.handle.attach(), "stopped");
});

for (const kind of ["cancel", "kill"])
  test(`a ${kind} ends an invocation whose attempt is delayed`, async () => {
    await using run = await fanOut(30, all);
    await run.finishUntilDelayed();
    await run.world.request({ kind, id: run.id });
    await assert.rejects(run.handle.attach(), { status: 409 });
  });

test("a paused invocation does not start its delayed attempt, and continues when it is resumed", async () => {
  let requests = 0;
  await using run = await fanOut(30, (ctx, calls) => (requests++, quorum(4)(ctx, calls)));
  await run.finishUntilDelayed();
  await run.world.request({ kind: "pause", id: run.id });
  const before = requests;
  await run.advance(1_000);
  assert.equal(requests, before);
  await run.world.request({ kind: "resume", id: run.id, deployment: undefined });
  assert.equal(await run.handle.attach(), 4);
});

test("a pause of the service queues a delayed attempt without a step or a failure, until the pause ends", async () => {
  let steps = 0;
  await using run = await fanOut(30, async (ctx, calls) => {
    await quorum(4)(ctx, calls);
    return ctx.run("charge", () => ++steps);
  });
  await run.finishUntilDelayed();
  await run.world.request(rule("handler:campaign/*", { concurrency: 0 }));
  await until(() => run.world.status(run.id) !== "running");
  await run.advance(60_000);
  assert.deepEqual([run.world.status(run.id), steps], ["ready", 0]);
  const { lastFailure, events } = run.world.row(run.id);
  await run.world.request(rule("handler:campaign/*", { concurrency: 1 }));
  assert.equal(await run.handle.attach(), 1);
  assert.deepEqual([lastFailure, events.filter(({ kind }) => kind === "attempt-failed")], [undefined, []]);
});

test("a pause does not withdraw a delayed attempt until a cluster's upgrade is finished", async () => {
  await using run = await fanOut(30, all, [], { edition: 9 });
  await run.finishUntilDelayed();
  await run.world.request(rule("handler:campaign/*", { concurrency: 0 }));
  await until(() => run.world.status(run.id) !== "running");
  assert.deepEqual([run.world.status(run.id), run.world.row(run.id).lastFailure], ["suspended", undefined]);
});

test("a move can ask a delayed attempt to suspend", async () => {
  await using run = await fanOut(30, all);
  await run.finishUntilDelayed();
  run.world.engine.askToSuspend(run.id);
  await until(() => run.world.status(run.id) === "suspended");
});

test("a delayed attempt starts after a crash", async () => {
  await using run = await fanOut(30, quorum(4));
  await run.finishUntilDelayed();
  await run.world.crash();
  await until(() => run.world.status(run.id) === "completed");
});

test("a caller does not keep a slot that another invocation waits for", async () => {
  await using run = await fanOut(30, all);
  await run.world.request(rule("handler:campaign/*", { concurrency: 1 }));
  await run.finishUntilDelayed();
  const other = await run.world.client.send(run.campaign.run, "autumn");
  assert.equal(run.world.status(other.invocationId), "ready");
  await run.finish([4], 0);
  await until(() => run.world.status(other.invocationId) !== "ready");
});

test("an attempt that a rate limit has admitted is not delayed", async () => {
  await using run = await fanOut(30, quorum(4));
  await run.world.request(
    rule("handler:campaign/*", { rate: { limit: 1_000, periodMs: 1_000, burst: 1_000 } }),
  );
  await run.finish(range(3));
  await run.finish([3], 0);
  assert.equal(run.world.status(run.id), "completed");
});

test("an operation that needs a suspended invocation ends the delay, and waits for the attempt", async () => {
  await using run = await fanOut(30, all);
  await run.finishUntilDelayed();
  let status;
  void run.world.engine.suspendHeldAttempts([run.id]).then(() => (status = run.world.status(run.id)));
  await until(() => run.world.status(run.id) === "suspended");
  await run.advance(10);
  assert.equal(status, "suspended");
});

test("batching continues after an operation has ended a delay", async () => {
  await using run = await fanOut(30, all);
  await run.finishUntilDelayed();
  void run.world.engine.suspendHeldAttempts([run.id]);
  await until(() => run.world.status(run.id) === "suspended");
  await run.finish([4], 0);
  assert.ok(run.isDelayed());
});
