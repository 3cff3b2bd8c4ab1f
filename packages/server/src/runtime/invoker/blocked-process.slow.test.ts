/** Tests that a handler process keeps the outcomes of its steps if it is blocked until the engine gives up on it. */

import assert from "node:assert/strict";
import { once } from "node:events";
import { after, describe, it, type TestContext } from "node:test";
import { Worker } from "node:worker_threads";

import { object, service, shared, workflow } from "@holdfast/sdk";
import { until } from "@holdfast/testkit";

import { systemClock, type Clock } from "../../base/clock.ts";
import { inProcess, quickRetries, SessionWorld } from "./testing/session-harness.ts";
import { TcpProxy } from "./testing/tcp-proxy.ts";

const events: string[] = [];
const count = (event: string): number => events.filter((one) => one === event).length;

async function startProcess(name: string) {
  const blocks = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(new URL("./testing/blocking-handlers.ts", import.meta.url), {
    workerData: { name, blocks },
  });
  const [{ port, fetchUrl }] = await once(worker, "message");
  worker.on("message", (event) => events.push(event));
  return {
    port,
    fetchUrl,
    worker,
    blockNextStep: () => Atomics.store(blocks, 0, 1),
    release: () => void (Atomics.store(blocks, 0, 0), Atomics.notify(blocks, 0)),
  };
}

const [a, b] = await Promise.all([startProcess("a"), startProcess("b")]);
after(() => Promise.all([a.worker.terminate(), b.worker.terminate()]));

const remote = () => assert.fail("runs in a worker");
const HANDLERS = [
  "last",
  "middle",
  "throws",
  "timesOut",
  "waits",
  "reserves",
  "undoes",
  "commits",
  "orders",
  "setsStatus",
];
const jobs = service("jobs", Object.fromEntries(HANDLERS.map((name) => [name, remote])));
const order = workflow("order", remote);
const profile = object("profile", {
  set: remote,
  render: shared(remote),
  publish: remote,
  upload: remote,
  remove: remote,
});

/** A system clock that can skip ahead. */
function skippingClock(): Clock & { skip(ms: number): void } {
  let skippedMs = 0;
  const timers = new Set<{ readonly at: number; readonly fire: () => void }>();
  const elapsed = () => systemClock.elapsed() + skippedMs;
  return {
    ...systemClock,
    elapsed,
    after(ms, callback) {
      const stop = () => (timers.delete(timer), stopTimer());
      const timer = { at: elapsed() + ms, fire: () => (stop(), callback()) };
      const stopTimer = systemClock.after(ms, timer.fire);
      timers.add(timer);
      return stop;
    },
    skip(ms) {
      skippedMs += ms;
      for (const timer of timers) if (timer.at <= elapsed()) timer.fire();
    },
  };
}

async function open(t: TestContext, url: string, attempts = 5) {
  events.length = 0;
  const clock = skippingClock();
  const world = await SessionWorld.open({ url }, { clock, settings: quickRetries(attempts) });
  t.after(() => (a.release(), b.release(), world.close()));
  return {
    world,
    clock,
    /** Starts an invocation that blocks the process, and returns when the engine has given up on its attempt. */
    async block(process: typeof a, send: () => Promise<{ invocationId: string }>): Promise<string> {
      process.blockNextStep();
      const earlier = count("blocked");
      const { invocationId: id } = await send();
      await until(() => count("blocked") > earlier);
      await until(() => {
        if (world.row(id).events.some(({ kind }) => kind === "attempt-failed")) return true;
        clock.skip(url.endsWith("/") ? 60_000 : 10_000);
      });
      return id;
    },
    outcome: (id: string): Promise<unknown> =>
      world.client
        .handle(id)
        .attach()
        .catch((error: Error) => error.message),
  };
}

for (const [title, process, url, name] of [
  ["serve", a, `http://127.0.0.1:${a.port}`, "a"],
  ["serve with interceptors", b, `http://127.0.0.1:${b.port}`, "b"],
  ["fetchHandler", a, `${a.fetchUrl}/`, "a"],
] as const)
  describe(`a blocked process with ${title}`, () => {
    for (const options of [undefined, { timeout: "5s" }, { atMostOnce: true }])
      it(`keeps the result of its last step, with ${JSON.stringify(options)}`, async (t) => {
        const { world, block, outcome } = await open(t, url);
        const id = await block(process, () => world.client.send(jobs.last, options));
        process.release();
        assert.deepEqual([await outcome(id), count("export")], [`export in ${name}`, 1]);
      });

    it("keeps the result of the blocking step, and the running step of another invocation", async (t) => {
      const { world, block, outcome } = await open(t, url);
      const { invocationId: other } = await world.client.send(jobs.waits, false);
      await until(() => count("upload") === 1);
      const id = await block(process, () => world.client.send(jobs.middle));
      await until(() => world.row(other).attempt > 1);
      process.release();
      assert.equal((await outcome(id))[1], `export in ${name}`);
      process.worker.postMessage("finish");
      assert.equal(await outcome(other), "uploaded");
      assert.deepEqual(events, ["upload", "before", "export", "blocked", "after"]);
    });

    it("repeats a running step that uses ctx.abortSignal", async (t) => {
      const { world, block, outcome } = await open(t, url);
      const { invocationId: other } = await world.client.send(jobs.waits, true);
      await until(() => count("upload") === 1);
      await block(process, () => world.client.send(jobs.last));
      await until(() => world.row(other).attempt > 1);
      process.release();
      await until(() => count("upload") === 2);
      process.worker.postMessage("finish");
      assert.equal(await outcome(other), "uploaded");
    });

    for (const [kind, options, expected] of [
      ["terminal", undefined, /^declined$/],
      ["ordinary", { retry: { attempts: 1 } }, /failed after 1 attempt/],
    ] as const)
      it(`fails with the ${kind} error of the step`, async (t) => {
        const { world, block, outcome } = await open(t, url);
        const id = await block(process, () => world.client.send(jobs.throws, { kind, options }));
        process.release();
        assert.match(await outcome(id), expected);
        assert.equal(count("export"), 1);
      });

    it("counts a failed execution toward the step's retry policy", async (t) => {
      const { world, block } = await open(t, url);
      const options = { retry: { attempts: 2, initial: "1m" } };
      const id = await block(process, () => world.client.send(jobs.throws, { kind: "ordinary", options }));
      process.release();
      await until(() => world.row(id).open.get(1)?.failures === 1);
      assert.equal(count("export"), 1);
    });

    it("pauses once for a PauseError", async (t) => {
      const { world, block } = await open(t, url);
      const id = await block(process, () => world.client.send(jobs.throws, { kind: "pause" }));
      process.release();
      await until(() => world.status(id) === "paused");
      assert.match(world.reason(id), /needs an operator/);
      assert.equal(count("export"), 1);
      await world.request({ kind: "resume", id, deployment: undefined });
      await until(() => count("export") === 2);
    });

    it("counts a timeout that expires during the block", async (t) => {
      const { world, block, outcome } = await open(t, url);
      const id = await block(process, () => world.client.send(jobs.timesOut));
      process.release();
      assert.match(await outcome(id), /took longer than/);
      assert.equal(count("export"), 1);
    });

    for (const [handler, event, expected] of [
      ["undoes", "undo", "sold out"],
      ["commits", "book", `book in ${name}`],
    ])
      it(`executes the function once in a handler that ${handler}`, async (t) => {
        const { world, block, outcome } = await open(t, url);
        const id = await block(process, () => world.client.send(jobs[handler]));
        process.release();
        assert.deepEqual([await outcome(id), count(event)], [expected, 1]);
      });

    it("passes the result to the undo after a cancellation", async (t) => {
      const { world, block, outcome } = await open(t, url);
      const id = await block(process, () => world.client.send(jobs.reserves));
      await world.client.handle(id).cancel();
      process.release();
      assert.match(await outcome(id), /Cancelled/);
      await until(() => events.length === 3);
      assert.deepEqual(events, ["reserve", "blocked", `undo reserve in ${name}`]);
    });

    it("does not give the result to a restart", async (t) => {
      const { world, block, outcome } = await open(t, url);
      const id = await block(process, () => world.client.send(jobs.last));
      await world.request({ kind: "kill", id });
      const { newInvocationId } = await world.client.handle(id).act("restart");
      process.release();
      assert.equal(await outcome(newInvocationId), `export in ${name}`);
      await until(() => count("export") === 2);
    });

    for (const [what, send] of [
      ["workflow key", (client, item) => client.send(order, "key", item)],
      ["idempotency key", (client, item) => client.send(jobs.orders, item, { idempotencyKey: "key" })],
    ] as const)
      it(`does not give the result to a call that reuses a purged ${what}`, async (t) => {
        const { world, block, outcome } = await open(t, url);
        const first = await block(process, () => send(world.client, "lamp"));
        await world.request({ kind: "kill", id: first });
        await world.client.handle(first).act("purge");
        const { invocationId: id } = await send(world.client, "chair");
        if (what === "idempotency key") assert.equal(id, first);
        // The new call also has a lost attempt, so only its journal distinguishes it.
        await world.request({ kind: "pause", id });
        await world.request({ kind: "resume", id, deployment: undefined });
        process.release();
        assert.equal(await outcome(id), `chair in ${name}`);
      });
  });

describe("a blocked process", () => {
  const url = `http://127.0.0.1:${a.port}`;

  it("keeps the result while the invocation is paused for its lost attempt", async (t) => {
    const { world, block, outcome } = await open(t, url, 1);
    const id = await block(a, () => world.client.send(jobs.last));
    await until(() => world.status(id) === "paused");
    a.release();
    await world.request({ kind: "resume", id, deployment: undefined });
    assert.deepEqual([await outcome(id), count("export")], ["export in a", 1]);
  });

  for (const [value, executions] of [
    ["old", 1],
    ["new", 2],
  ] as const)
    it(`uses the result in a shared handler only if the state is unchanged: ${value} value`, async (t) => {
      const { world, block, outcome } = await open(t, url, 1);
      await world.client.call(profile.set, "key", "old");
      const id = await block(a, () => world.client.send(profile.render, "key"));
      a.release();
      await world.client.call(profile.set, "key", value);
      await world.request({ kind: "resume", id, deployment: undefined });
      assert.deepEqual(await outcome(id), [value, `${value} in a`]);
      assert.equal(count("old") + count("new"), executions);
    });

  for (const [value, executions] of [
    ["old", 1],
    ["new", 2],
  ] as const)
    it(`uses the result in an exclusive handler only if an operator has not changed the state: ${value} value`, async (t) => {
      const { world, block, outcome } = await open(t, url, 1);
      await world.client.call(profile.set, "key", "old");
      const id = await block(a, () => world.client.send(profile.publish, "key"));
      a.release();
      const entries = [["value", new TextEncoder().encode(JSON.stringify(value))]];
      await world.request({
        kind: "patch-state",
        service: "profile",
        key: "key",
        expectedVersion: -1,
        entries,
      });
      await world.request({ kind: "resume", id, deployment: undefined });
      assert.deepEqual(await outcome(id), [value, `${value} in a`]);
      assert.equal(count("old") + count("new"), executions);
    });

  it("does not give the result to a step of the cleanup that has the same name", async (t) => {
    const { world, block, outcome } = await open(t, url);
    const id = await block(a, () => world.client.send(jobs.setsStatus));
    await world.client.handle(id).cancel();
    a.release();
    assert.match(await outcome(id), /Cancelled/);
    await world.client.call(jobs.last);
    await until(() => count("export") === 1);
    assert.deepEqual(events, ["active", "blocked", "closed", "export"]);
  });

  it("starts the next call of an object key only after the running step has stopped", async (t) => {
    const { world, block } = await open(t, url);
    const { invocationId: id } = await world.client.send(profile.upload, "key");
    await until(() => count("upload") === 1);
    await block(a, () => world.client.send(jobs.last));
    await world.request({ kind: "kill", id });
    await world.client.send(profile.remove, "key");
    a.release();
    await until(() => count("stopped") + count("remove") === 2);
    assert.deepEqual(events.slice(-2), ["stopped", "remove"]);
  });

  it("aborts a running step whose invocation was killed", async (t) => {
    const { world, block } = await open(t, url);
    const { invocationId: id } = await world.client.send(jobs.waits, false);
    await until(() => count("upload") === 1);
    await block(a, () => world.client.send(jobs.last));
    await world.request({ kind: "kill", id });
    a.release();
    await until(() => count("aborted") === 1);
  });
});

describe("one of two blocked processes", () => {
  async function openBoth(t: TestContext) {
    const proxy = await TcpProxy.listen([a.port]);
    const opened = await open(t, proxy.url);
    t.after(() => proxy.close());
    const routeTo = ({ port }: typeof a): void => {
      proxy.targets = [port];
      // A connection to a blocked process would otherwise have to time out.
      proxy.cutAll();
    };
    return { ...opened, routeTo };
  }

  it("does not replace the result that the other has recorded", async (t) => {
    const { world, clock, block, routeTo } = await openBoth(t);
    const id = await block(a, () => world.client.send(jobs.reserves));
    routeTo(b);
    await until(() => (clock.skip(1_000), world.status(id) === "suspended"));
    a.release();
    routeTo(a);
    await world.crash();
    await world.client.handle(id).cancel();
    await until(() => events.length === 4);
    assert.deepEqual(events, ["reserve", "blocked", "reserve", "undo reserve in b"]);
  });

  it("provides its result if the repetition blocks the other", async (t) => {
    const { world, clock, block, outcome, routeTo } = await openBoth(t);
    b.blockNextStep();
    const id = await block(a, () => world.client.send(jobs.last));
    routeTo(b);
    await until(() => (clock.skip(1_000), count("blocked") === 2));
    a.release();
    routeTo(a);
    await until(() => (clock.skip(1_000), world.status(id) === "completed"));
    assert.deepEqual([await outcome(id), count("export")], ["export in a", 2]);
  });
});

for (const isDeposed of [true, false])
  it(`an embedded engine ${isDeposed ? "keeps a result if it is deposed" : "loses a result in a simulated crash"}`, async () => {
    let executions = 0;
    const reports = service("reports", {
      export: (ctx) =>
        ctx.run("export", () => {
          if (executions === 0) world.log.isHeld = true;
          return (executions += 1);
        }),
    });
    await using world = await SessionWorld.open(await inProcess([reports]));
    const { invocationId } = await world.client.send(reports.export);
    await until(() => executions === 1);
    if (isDeposed) world.engine.dismiss();
    await world.crash();
    assert.equal(await world.client.handle(invocationId).attach(), isDeposed ? 1 : 2);
  });
