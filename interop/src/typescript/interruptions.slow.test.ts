/** Tests Restate SDK handlers whose engine, connection or attempt is interrupted. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout } from "node:timers/promises";

import { systemClock } from "@holdfast/server/internals";
import { Gate, until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";
import { ran, services } from "./scenarios.ts";
import { fresh, keyedRef, ref, World } from "./world.ts";

const THREE = ["one", "two", "three"];
/** The interval at which a draining engine checks its attempts. */
const DRAIN_POLL_MS = 10;

const HOUR_MS = 3_600_000;

/** The execution count of each step, keyed by invocation id. */
const executions = new Map<string, number[]>();

/** Returns a service with three steps. The second step waits at the gate the first time it runs. */
function gated(gate: Gate) {
  const go = async (ctx: restate.Context): Promise<string[]> => {
    const { id } = ctx.request();
    const times = executions.get(id) ?? [0, 0, 0];
    executions.set(id, times);
    const results: string[] = [];
    for (const [index, step] of THREE.entries()) {
      const execute = async (): Promise<string> => {
        times[index] = (times[index] ?? 0) + 1;
        if (step === "two" && times[index] === 1) await gate.pass();
        return step;
      };
      results.push(await ctx.run(step, execute));
    }
    return results;
  };
  return restate.service({ name: "gated", handlers: { go } });
}

/** Advances the engine's clock by an hour at a time until an attempt of the invocation fails. */
async function skipUntilFailure(world: World, id: string): Promise<void> {
  await until(() => {
    if (world.failures(id).length > 0) return true;
    world.skippedMs += HOUR_MS;
    return false;
  }, "the abort");
}

describe("a Restate SDK handler resumes with its recorded results", () => {
  const modes = [
    ["HTTP/2", serveOverHttp2],
    ["HTTP/1.1", serveOverHttp1],
  ] as const;
  for (const [mode, serve] of modes) {
    it(`after an engine crash, over ${mode}`, async () => {
      const gate = new Gate();
      const world = await World.open([await serve({ services: [gated(gate)] })]);
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => gate.arrivals === 1, "the second step");
      await until(() => world.countOf(invocationId, "Run") >= 1, "the first step's record");
      await world.crash();
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions.get(invocationId), [1, 2, 1]);
      gate.open();
      await world.client.call(ref("gated/go"));
      assert.deepEqual(
        executions.get(invocationId),
        [1, 2, 1],
        "the attempt of the crashed engine does not go on",
      );
    });

    it(`after a graceful engine shutdown, which waits for the running step, over ${mode}`, async () => {
      const gate = new Gate();
      let drainPolls = 0;
      const after: typeof systemClock.after = (ms, wake) => {
        if (ms === DRAIN_POLL_MS) drainPolls += 1;
        return systemClock.after(ms, wake);
      };
      const world = await World.open([await serve({ services: [gated(gate)] })], { drainMs: HOUR_MS, after });
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => world.countOf(invocationId, "Run") === 2, "the second step");
      const restarted = world.restart();
      await until(() => drainPolls > 2, "a stop that waits for the step");
      gate.open();
      await restarted;
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions.get(invocationId), [1, 1, 1]);
    });

    it(`after its connection is dropped, over ${mode}`, async () => {
      const gate = new Gate();
      const endpoint = await serve({ services: [gated(gate)] });
      const world = await World.open([endpoint]);
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => gate.arrivals === 1, "the second step");
      endpoint.cut();
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions.get(invocationId), [1, 2, 1]);
      assert.match(world.failures(invocationId).join(), /^connection-lost: The session was interrupted: /);
      gate.open();
    });
  }

  it("after repeated engine crashes at different points", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    const key = fresh("crashes");
    const handles: string[] = [];
    for (let crash = 0; crash < 6; crash++) {
      for (let n = 0; n < 4; n++) {
        handles.push((await world.client.send(keyedRef("counter/add"), key, 1)).invocationId);
        handles.push((await world.client.send(ref("callers/callObject"), `${key}/${n}`)).invocationId);
      }
      await setTimeout(crash);
      await world.crash();
    }
    for (const id of handles) await world.client.handle(id).attach();
    assert.equal(await world.client.call(keyedRef("counter/read", "shared"), key), 24);
    for (let n = 0; n < 4; n++) {
      assert.equal(await world.client.call(keyedRef("counter/read", "shared"), `${key}/${n}`), 30);
    }
    assert.deepEqual(world.troubles, []);
  });
});

describe("a Restate SDK handler that waits for a long time", () => {
  it("is suspended after the inactivity timeout, and resumes when the awaited signal arrives", async () => {
    const world = await World.open([await serveOverHttp2({ services })], {
      settings: { inactivityTimeoutMs: 40 },
    });
    const { invocationId: id } = await world.client.send(ref("waiting/forSignals"), ["a", "b"]);
    await until(() => world.status(id) === "suspended", "the suspension");
    await world.client.call(ref("waiting/signal"), { id, name: "a", value: "1" });
    await until(() => world.row(id).attempt === 2, "the second attempt");
    await until(() => world.status(id) === "suspended", "the second suspension");
    // A signal that the handler has already received does not wake it again.
    assert.equal(world.row(id).attempt, 2);
    await world.client.call(ref("waiting/signal"), { id, name: "b", value: "2" });
    assert.deepEqual(await world.client.handle(id).attach(), ["1", "2"]);
    assert.equal(world.row(id).attempt, 3);
    assert.deepEqual(world.failures(id), []);
  });

  it("without making progress is aborted after the abort timeout and retried", async () => {
    const gate = new Gate();
    const world = await World.open([await serveOverHttp2({ services: [gated(gate)] })], {
      settings: { inactivityTimeoutMs: 0, abortTimeoutMs: HOUR_MS },
    });
    const { invocationId: id, attach } = await world.client.send(ref("gated/go"));
    await until(() => gate.arrivals === 1, "the second step");
    await skipUntilFailure(world, id);
    assert.deepEqual(await attach(), THREE);
    assert.match(world.failures(id).join(), /^abort-timeout: /);
    assert.deepEqual(executions.get(id), [1, 2, 1]);
    gate.open();
  });

  it("in a step is not suspended, and by default is aborted only if a cancellation cannot reach it", async () => {
    const gate = new Gate();
    const world = await World.open([await serveOverHttp2({ services: [gated(gate)] })], {
      settings: { inactivityTimeoutMs: 0 },
    });
    const spared = await world.client.send(ref("gated/go"));
    const cancelled = await world.client.send(ref("gated/go"));
    for (const { invocationId } of [spared, cancelled])
      await until(() => world.countOf(invocationId, "Run") === 2, "the second step");
    await cancelled.cancel();
    // The timeout check that aborts the cancelled invocation has also examined the other one.
    await skipUntilFailure(world, cancelled.invocationId);
    await assert.rejects(cancelled.attach(), { status: 409 });
    assert.equal(world.status(spared.invocationId), "running");
    gate.open();
    assert.deepEqual(await spared.attach(), THREE);
    assert.deepEqual(executions.get(spared.invocationId), [1, 1, 1]);
  });

  it("in a step is paused immediately, and executes the step again when it is resumed", async () => {
    const gate = new Gate();
    const world = await World.open([await serveOverHttp2({ services: [gated(gate)] })]);
    const { invocationId: id, attach } = await world.client.send(ref("gated/go"));
    await until(() => gate.arrivals === 1, "the second step");
    await world.propose({ kind: "pause", id });
    await until(() => world.status(id) === "paused", "the pause");
    gate.open();
    await world.propose({ kind: "resume", id, deployment: undefined });
    assert.deepEqual(await attach(), THREE);
    assert.deepEqual(executions.get(id), [1, 2, 1]);
  });

  it("is woken by a cancellation", async () => {
    const world = await World.open([await serveOverHttp2({ services })], {
      settings: { inactivityTimeoutMs: 20 },
    });
    const name = fresh("cancelled");
    const top = await world.client.send(keyedRef("chain/link"), name, { depth: 1, name });
    await until(() => world.status(top.invocationId) === "suspended", "the suspension");
    await top.cancel();
    await assert.rejects(top.attach(), { status: 409 });
    await until(() => ran.get(`${name}/cleaned`) === 1, "the clean-up of the callee");
  });
});

describe("a Restate SDK object", () => {
  for (const kind of ["cancel", "kill"] as const) {
    it(`starts its next call one second after a ${kind} that left a step running`, async () => {
      const gate = new Gate();
      const read: string[] = [];
      const file = restate.object({
        name: "file",
        handlers: {
          write: async (ctx: restate.ObjectContext) => ctx.run("write", () => gate.pass()),
          read: async (ctx: restate.ObjectContext) => void read.push(ctx.key),
        },
      });
      // Timers of exactly one second are held until the test fires them.
      const held = new Set<() => void>();
      const after = (ms: number, wake: () => void): (() => void) => {
        if (ms !== 1_000) return systemClock.after(ms, wake);
        held.add(wake);
        return () => held.delete(wake);
      };
      const world = await World.open([await serveOverHttp2({ services: [file] })], { after });
      const { invocationId: id } = await world.client.send(keyedRef("file/write"), "a");
      await until(() => world.countOf(id, "Run") === 1, "the step");
      const next = await world.client.send(keyedRef("file/read"), "a");
      await world.propose({ kind, id });
      await until(() => world.status(id) === "completed", "the end");
      await world.client.call(keyedRef("file/read"), "b");
      assert.deepEqual(read, ["b"]);
      world.skippedMs += 1_000;
      for (const wake of Array.from(held)) wake();
      await next.attach();
      assert.deepEqual(read, ["b", "a"]);
      gate.open();
    });
  }

  it("that is called with an empty key fails the call immediately", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    await assert.rejects(world.client.call(ref("callers/callObject"), ""), {
      status: 400,
      message: /not empty/,
    });
  });
});

describe("many concurrent Restate SDK handlers", () => {
  it("share connections and do not block each other", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    const fans = Array.from({ length: 20 }, () => world.client.call(ref("callers/fan"), 30));
    assert.deepEqual(
      await Promise.all(fans),
      fans.map(() => 30),
    );
    assert.deepEqual(world.troubles, []);
  });
});
