import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { handler, object, service, shared, type Context } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine, type TestEngineOptions } from "../../hosts/embedded/test-engine.ts";
import { request, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const LARGE = "x".repeat(200_000);
const busy = () => Promise.reject(new Error("busy"));
const backoff = (delay: string) => ({ retry: { attempts: 100, initial: delay, factor: 1, max: delay } });
const loop = (wait) => async (ctx: Context) => {
  for (;;) await wait(ctx);
};

/** Starts an invocation whose second attempt runs `body`. Its input determines the size of its journal. */
async function resumed(body, { input = LARGE, options = {}, limits = {}, settings = {}, rules = {} } = {}) {
  const watch = service("watch", {
    run: handler(options, async (ctx: Context, _input: string) => {
      await ctx.sleep("10s");
      return await body(ctx);
    }),
    quick: async () => "done",
  });
  const engine = await createTestEngine({
    services: [watch],
    log: () => {},
    settings,
    limits: { heldJournalBytes: 1_000_000, ...limits },
  } as TestEngineOptions);
  await engine.setLimitRules(rules);
  const start = async (): Promise<string> => {
    const { invocationId } = await engine.send(watch.run, input);
    await engine.advance("11s");
    return invocationId;
  };
  const id = await start();
  const state = (of = id) => `${statusOf(engine, of)} ${rowOf(engine, of).attempt}`;
  return { engine, watch, id, start, state, [Symbol.asyncDispose]: () => engine.close() };
}

const sleeps = (duration: string) => loop((ctx) => ctx.sleep(duration));

describe("an attempt with a long journal", () => {
  const waits = {
    "sleeps of 6 seconds": sleeps("6s"),
    "sleeps that exceed the inactivity timeout": sleeps("90s"),
    "races of a sleep and a signal": loop((ctx) => Promise.race([ctx.sleep("90s"), ctx.signal("stop")])),
    "a wait for a signal": (ctx) => ctx.signal("stop"),
  };
  for (const [name, body] of Object.entries(waits)) {
    it(`is not replayed during ${name}`, async () => {
      await using world = await resumed(body);
      await world.engine.advance("200s");
      assert.equal(world.state(), "running 2");
    });
  }

  it("suspends for a caller that polls its status", async () => {
    await using world = await resumed(sleeps("10m"));
    assert.equal(world.engine.describe(world.id).status, "running");
    await world.engine.advance("2s");
    assert.equal(world.engine.describe(world.id).status, "suspended");
  });

  it("is held if its entries are many but small", async () => {
    const body = async (ctx) => {
      await Promise.all(Array.from({ length: 700 }, () => ctx.run("step", () => 1)));
      await sleeps("6s")(ctx);
    };
    await using world = await resumed(body, { input: "" });
    await world.engine.advance("1m");
    assert.equal(world.state(), "running 3");
  });

  it("suspends immediately for a sleep of more than 15 minutes", async () => {
    await using world = await resumed(sleeps("16m"));
    assert.equal(world.state(), "suspended 2");
  });

  it("ends for a step's backoff, so that operators find the failing invocation", async () => {
    await using world = await resumed((ctx) => ctx.run("poll", busy, backoff("90s")));
    assert.equal(world.state(), "backing-off 2");
  });

  it("suspends after 15 minutes without a message", async () => {
    await using world = await resumed((ctx) => ctx.signal("stop"));
    await world.engine.advance("898s");
    assert.equal(world.state(), "running 2");
    await world.engine.advance("3s");
    assert.equal(world.state(), "suspended 2");
  });
});

describe("no attempt is held", () => {
  const cases = {
    "with a short journal": { input: "" },
    "in the test engine by default": { limits: { heldJournalBytes: undefined } },
    "under a rate limit, which counts each wake-up": { rules: { "handler:watch/*": { rate: "10/1s" } } },
    "beyond the handler's inactivity timeout": { options: { inactivityTimeout: "1m" } },
    "beyond the server's inactivity timeout": { settings: { inactivityTimeoutMs: 30_000 } },
  };
  for (const [name, options] of Object.entries(cases)) {
    it(name, async () => {
      await using world = await resumed(sleeps("90s"), options);
      assert.equal(world.state(), "suspended 2");
    });
  }

  it("in a shared handler, which sees new state only in a new attempt", async () => {
    const job = object("job", {
      finish: async (ctx) => ctx.state.set("isDone", true),
      poll: shared({}, async (ctx, _input: string) => {
        while ((await ctx.state.get("isDone")) !== true) await ctx.sleep("10s");
      }),
    });
    await using engine = await createTestEngine({ services: [job], limits: { heldJournalBytes: 1_000_000 } });
    const { invocationId } = await engine.send(job.poll, "key", LARGE);
    await engine.advance("15s");
    await engine.call(job.finish, "key");
    await engine.advance("1h");
    assert.equal(statusOf(engine, invocationId), "completed");
  });
});

describe("the timeouts of a held attempt", () => {
  it("suspend it after an explicit inactivity timeout", async () => {
    const body = async (ctx) => (await ctx.sleep("20s"), ctx.signal("stop"));
    await using world = await resumed(body, { options: { inactivityTimeout: "30s" } });
    await world.engine.advance("48s");
    assert.equal(world.state(), "running 2");
    await world.engine.advance("3s");
    assert.equal(world.state(), "suspended 2");
  });

  it("abort a handler that waits outside ctx", async () => {
    await using world = await resumed(() => new Gate().pass(), { options: { abortTimeout: "5s" } });
    await world.engine.advance("67s");
    assert.equal(rowOf(world.engine, world.id).lastFailure?.code, "abort-timeout");
  });

  it("do not report its sleep as a wait outside ctx", async () => {
    await using world = await resumed(sleeps("10m"));
    for (let checks = 0; checks < 3; checks++) {
      await world.engine.advance("70s");
      assert.deepEqual(await world.engine.engine.findOutsideWaits(120_000), []);
    }
    assert.equal(world.state(), "running 2");
  });
});

describe("a held attempt gives way", () => {
  it("within the memory budget, which an ended attempt frees", async () => {
    await using world = await resumed(sleeps("10m"), { limits: { heldJournalBytes: 500_000 } });
    const [second, third] = [await world.start(), await world.start()];
    assert.deepEqual([world.state(), world.state(second)], ["running 2", "running 2"]);
    assert.equal(world.state(third), "suspended 2");
    await world.engine.handle(world.id).cancel();
    assert.equal(world.state(await world.start()), "running 2");
  });

  it("within a memory budget that includes the states that attempts can fetch", async () => {
    const watch = object("watch", {
      run: async (ctx) => {
        ctx.state.set("large", LARGE);
        await ctx.sleep("10s");
        await sleeps("10m")(ctx);
      },
    });
    const options = { services: [watch], limits: { heldJournalBytes: 500_000 } };
    await using engine = await createTestEngine(options as TestEngineOptions);
    const statuses: string[] = [];
    for (const key of ["a", "b"]) {
      const { invocationId } = await engine.send(watch.run, key);
      await engine.advance("11s");
      statuses.push(statusOf(engine, invocationId));
    }
    assert.deepEqual(statuses, ["running", "suspended"]);
  });

  it("when its journal outgrows the budget", async () => {
    const body = loop(async (ctx) => (await ctx.sleep("30s"), ctx.run("poll", () => LARGE)));
    await using world = await resumed(body, { limits: { heldJournalBytes: 500_000 } });
    await world.engine.advance("35s");
    assert.equal(world.state(), "running 2");
    await world.engine.advance("30s");
    assert.equal(world.state(), "suspended 2");
  });

  it("to a call that needs its concurrency slot", async () => {
    await using world = await resumed(sleeps("10m"), { rules: { "handler:watch/*": { concurrency: 1 } } });
    assert.equal(world.state(), "running 2");
    const { invocationId } = await world.engine.send(world.watch.quick);
    await world.engine.advance("1s");
    assert.deepEqual([world.state(), world.state(invocationId)], ["suspended 2", "completed 1"]);
  });

  it("when attempts are scarce, without the idle time that a wide caller gets", async () => {
    const gate = new Gate();
    let isFirst = true;
    const body = async (ctx) => {
      if (!(await ctx.run("is first", () => isFirst))) return await ctx.run("work", () => gate.pass());
      await Promise.all(Array.from({ length: 3_000 }, () => ctx.run("step", () => 1)));
      await ctx.signal("go");
      await ctx.sleep("10m");
    };
    await using world = await resumed(body, { limits: { attemptsMax: 2, heldJournalBytes: 10_000_000 } });
    isFirst = false;
    const other = await world.engine.send(world.watch.run, "");
    await world.engine.advance("9900ms");
    await request(world.engine, {
      kind: "signal",
      id: world.id,
      name: "go",
      result: { kind: "void" },
      cause: "test",
    });
    await world.engine.advance("50ms");
    assert.equal(world.state(), "running 2");
    await world.engine.advance("500ms");
    assert.deepEqual([world.state(), world.state(other.invocationId)], ["suspended 2", "running 2"]);
    gate.open();
  });

  it("to a pause", async () => {
    let polls = 0;
    await using world = await resumed(
      loop(async (ctx) => (await ctx.sleep("30s"), ctx.run("poll", () => ++polls))),
    );
    await world.engine.pauseCalls("handler:watch/*", { because: "test" });
    await world.engine.advance("1s");
    assert.equal(world.state(), "suspended 2");
    await world.engine.advance("2m");
    assert.equal(polls, 0);
  });
});
