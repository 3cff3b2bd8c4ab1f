import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { systemClock } from "../../base/index.ts";
import { RecordBatcher } from "../processor/batcher.ts";
import { waitTicks } from "../processor/testing/partition-harness.ts";
import { CROSS_INVOCATION_COMMAND_COST, SDK_MESSAGES_PER_RECORD_MAX } from "./attempt-session.ts";
import { JOURNAL_LOAD_BUDGET, JournalLoadingSession } from "./journal-loading-session.ts";
import { inProcess, overRequests, overSocket, SessionWorld } from "./testing/session-harness.ts";
import { FairTickQueue } from "./tick-queue.ts";

const WIDTH = 1_200;
const range = (length) => Array.from({ length }, (_, n) => n);

for (const [name, reach] of Object.entries({ inProcess, overSocket, overRequests: overRequests("1.1") })) {
  describe(`a wide invocation (${name})`, () => {
    it("proposes one bounded record at a time, and survives a crash between two records", async () => {
      const echo = service("echo", { go: async (_ctx, n: number) => n });
      const wide = service("wide", {
        go: async (ctx) => {
          if (ctx.attempt === 1) world.log.isHeld = true;
          const sent = await Promise.all(range(WIDTH).map((n) => ctx.send(echo.go, n, { delay: "1d" })));
          return [new Set(sent.map(({ invocationId }) => invocationId)).size, await ctx.signal("go")];
        },
      });
      await using world = await SessionWorld.open(await reach([wide, echo]));
      const { invocationId: id } = await world.client.send(wide.go);
      await until(() => world.row(id).commandCount > 1);
      await waitTicks(20);
      if (name === "inProcess") assert.equal(world.row(id).commandCount, 1 + SDK_MESSAGES_PER_RECORD_MAX);
      world.log.resume();
      while (world.row(id).commandCount < WIDTH / 2) await waitTicks(1);
      await world.crash();
      await world.signal(id, "go", "late");
      await until(() => world.status(id) === "completed");
      assert.deepEqual(JSON.parse(new TextDecoder().decode(world.row(id).result.value)), [WIDTH, "late"]);
      assert.equal([...world.engine.tables.invocations.all()].length, 1 + WIDTH);
    });
  });
}

it("a record holds fewer signals than other messages", async () => {
  const signals = service("signals", {
    wait: (ctx) => ctx.signal("done"),
    send: async (ctx, target: string) => {
      world.log.isHeld = true;
      for (const n of range(SDK_MESSAGES_PER_RECORD_MAX)) ctx.sendSignal(target, "progress", n);
    },
  });
  await using world = await SessionWorld.open(await inProcess([signals]));
  const { invocationId: target } = await world.client.send(signals.wait);
  const { invocationId: id } = await world.client.send(signals.send, target);
  await until(() => world.row(id).commandCount > 1);
  await waitTicks(20);
  assert.equal(world.row(id).commandCount, 1 + SDK_MESSAGES_PER_RECORD_MAX / CROSS_INVOCATION_COMMAND_COST);
  world.log.resume();
  await until(() => world.status(id) === "completed");
  assert.equal(world.row(target).namedSignals.get("progress"), SDK_MESSAGES_PER_RECORD_MAX);
});

it("a graceful shutdown records the step results of an attempt that has already ended", async () => {
  let executions = 0;
  const run = () => {
    if (executions++ === 0) world.log.isHeld = true;
  };
  const wide = service("wide", { go: (ctx) => Promise.all(range(400).map(() => ctx.run("step", run))) });
  await using world = await SessionWorld.open(await overRequests("1.1")([wide]), { drainMs: 60_000 });
  const { invocationId: id } = await world.client.send(wide.go);
  await until(() => executions === 400 && world.engine.health().runningAttempts === 0);
  const closed = world.engine.close();
  world.log.resume();
  await closed;
  await world.crash();
  await until(() => world.status(id) === "completed");
  assert.equal(executions, 400);
});

it("a pause records the step results of an attempt that has already ended", async () => {
  let executions = 0;
  const run = () => {
    if (executions++ === 0) world.log.isHeld = true;
  };
  const wide = service("wide", { go: (ctx) => Promise.all(range(400).map(() => ctx.run("step", run))) });
  await using world = await SessionWorld.open(await overRequests("1.1")([wide]));
  const { invocationId: id } = await world.client.send(wide.go);
  await until(() => executions === 400 && world.engine.health().runningAttempts === 0);
  const paused = world.engine.propose({ kind: "pause", id });
  world.log.resume();
  await paused;
  await world.engine.propose({ kind: "resume", id, deployment: undefined });
  await until(() => world.status(id) === "completed");
  assert.equal(executions, 400);
});

it("a long journal waits for a slow shared log with one request, and without using the event loop", async (t) => {
  const long = service("long", {
    go: async (ctx) => {
      await Promise.all(range(WIDTH).map((n) => ctx.run("step", () => n)));
      return ctx.signal("go");
    },
  });
  let [aheadMs, ticks] = [0, 0];
  const clock = {
    ...systemClock,
    elapsed: () => systemClock.elapsed() + aheadMs,
    soon: (run) => (ticks++, systemClock.soon(run)),
  };
  await using world = await SessionWorld.open(await inProcess([long]), { clock });
  const { invocationId: id } = await world.client.send(long.go);
  await until(() => world.row(id).commandCount > WIDTH && world.engine.isQuiet);
  await world.request({ kind: "pause", id });
  await until(() => world.status(id) === "paused");
  await world.signal(id, "go", "done");
  const { log, engine } = world;
  [log.isShared, log.isHeld] = [true, true];
  const resumed = world.request({ kind: "resume", id, deployment: undefined });
  await waitTicks();
  // The append that starts the attempt takes too long to prove that this server is still the leader.
  aheadMs += 1_000;
  const confirmations = t.mock.method(RecordBatcher.prototype, "requestAppend").mock;
  log.release();
  await resumed;
  await waitTicks();
  const before = ticks;
  await waitTicks(50);
  assert.ok(ticks - before < 5, `the engine ran in ${ticks - before} of 50 ticks`);
  // Other records cause ticks, which must not each queue another run of the loading work.
  for (let count = 0; count < 5; count++) {
    void engine.propose({ kind: "timers-fired", keys: [] });
    await waitTicks();
  }
  assert.equal(confirmations.callCount(), 1);
  log.resume();
  await until(() => world.status(id) === "completed");
});

describe("a session with a long journal", () => {
  const entry = (at) => ({ at, body: new Uint8Array(0) });
  function load(read = (index) => range(100).map((n) => entry(index + n))) {
    const seen = [];
    const open = () => ({
      deliver: ({ at }) => seen.push(at),
      requestSuspend: (drains) => seen.push(drains ? "drain" : "suspend"),
      abort: (reason) => seen.push(reason),
    });
    return { seen, session: new JournalLoadingSession({ length: 1_950, isStreamed: true, read, open }) };
  }

  it("sends bounded slices, a drain before them, and later calls after them in order", () => {
    const { seen, session } = load();
    session.requestSuspend();
    session.requestSuspend(true);
    const later = [];
    while (session.isLoading) {
      later.push(`later ${later.length}`);
      session.deliver(entry(later.at(-1)));
      const before = seen.length;
      session.loadSlice();
      assert.ok(seen.length - before <= JOURNAL_LOAD_BUDGET);
    }
    assert.deepEqual(seen, ["drain", ...range(1_950), "suspend", ...later]);
  });

  it("sends nothing after an abort", () => {
    const { seen, session } = load();
    while (seen.length === 0) session.loadSlice();
    session.abort("killed");
    session.loadSlice();
    assert.equal(seen.at(-1), "killed");
  });

  it("does not open if a record has ended the attempt", () => {
    const { seen, session } = load(() => undefined);
    session.loadSlice();
    session.deliver(entry(0));
    assert.deepEqual([session.isLoading, seen], [false, []]);
  });
});

it("a tick queue stops at its budget and serves its items in rotation", () => {
  const served = [];
  const serve = (item) => {
    served.push(item);
    queue.add(item);
    return 1;
  };
  const queue = new FairTickQueue(2, serve, () => {});
  for (const item of "abc") queue.add(item);
  queue.run();
  assert.equal(served.join(""), "ab");
  queue.run();
  assert.equal(served.join(""), "abca");
});

it("a tick queue that is late serves one item and requests another turn", () => {
  const served = [];
  let turnsRequested = 0;
  const queue = new FairTickQueue(
    100,
    (item) => (served.push(item), 1),
    () => (turnsRequested += 1),
  );
  for (const item of "abc") queue.add(item);
  turnsRequested = 0;
  queue.run(() => true);
  assert.deepEqual([served, turnsRequested], [["a"], 1]);
});

it("a burst in one group of a tick queue does not delay another group", () => {
  const served = [];
  const queue = new FairTickQueue(
    4,
    (item) => (served.push(item), 1),
    () => {},
  );
  for (const item of range(100)) queue.add(item, "burst");
  queue.add("small", "other");
  queue.run();
  assert.deepEqual(served, [0, "small", 1, 2]);
});

describe("a paced item of a tick queue", () => {
  /** Upper-case items cause work of cost 4. Each other item costs 2. The first letter is the group. */
  function orderOf(items) {
    const served = [];
    const serve = (item) => (served.push(item), 2);
    const queue = new FairTickQueue(
      3,
      serve,
      () => {},
      (item) => (/[A-Z]/.test(item) ? 4 : 0),
    );
    for (const item of items.split(" ")) queue.add(item, item[0].toLowerCase());
    while (!queue.isEmpty) queue.run();
    return served.join(" ");
  }

  it("waits for ordinary items of the previous paced item's cost, however many remain", () => {
    assert.equal(orderOf("A1 A2 A3 b1 b2 b3 b4 b5 b6"), "A1 b1 b2 A2 b3 b4 A3 b5 b6");
  });

  it("does not wait if no ordinary item is left, and does not delay the ordinary items of its group", () => {
    assert.equal(orderOf("A1 A2 A3 a4"), "A1 a4 A2 A3");
  });

  it("is served in rotation with the paced items of other groups", () => {
    assert.equal(orderOf("A1 A2 A3 A4 B1"), "A1 B1 A2 A3 A4");
  });
});

for (const parents of [1, 40]) {
  it(`fan-outs do not start callees faster than their results are recorded (${parents} concurrently)`, async () => {
    const callees = 16 * SDK_MESSAGES_PER_RECORD_MAX;
    let runningMax = 0;
    const child = service("child", {
      go: async () => void (runningMax = Math.max(runningMax, world.engine.tables.backlog.running)),
    });
    const parent = service("parent", {
      go: async (ctx) => void (await Promise.all(range(callees / parents).map(() => ctx.call(child.go)))),
    });
    await using world = await SessionWorld.open(await inProcess([parent, child]));
    await Promise.all(range(parents).map(() => world.client.call(parent.go)));
    assert.ok(runningMax <= callees / 2, `${runningMax} invocations were running concurrently`);
  });
}
