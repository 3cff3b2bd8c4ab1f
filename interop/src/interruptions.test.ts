/** Engines, connections and attempts that end in the middle of a handler of Restate's SDK. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { until } from "@holdfast/testkit";
import * as restate from "@restatedev/restate-sdk";

import { serveOverHttp1, serveOverHttp2 } from "./restate-endpoint.ts";
import { count, ran, services } from "./scenarios.ts";
import { fresh, keyedRef, pause, ref, World } from "./world.ts";

/** Blocks all callers until it is opened, and none afterwards. */
class Gate {
  arrivals = 0;
  readonly #opened = Promise.withResolvers<void>();

  pass(): Promise<void> {
    this.arrivals += 1;
    return this.#opened.promise;
  }

  open(): void {
    this.#opened.resolve();
  }
}

const THREE = ["one", "two", "three"];

/** Three steps, the second of which waits at the gate the first time it runs. */
function gated(gate: Gate, name: string) {
  return restate.service({
    name: "gated",
    handlers: {
      go: async (ctx: restate.Context) => {
        const results: string[] = [];
        for (const step of THREE) {
          results.push(
            await ctx.run(step, async () => {
              if (count(`${name}/${step}`) === 1 && step === "two") await gate.pass();
              return step;
            }),
          );
        }
        return results;
      },
    },
  });
}

const executions = (name: string): unknown[] => THREE.map((step) => ran.get(`${name}/${step}`));

describe("a handler of Restate's SDK goes on with the results it had", () => {
  const modes = [
    ["HTTP/2", serveOverHttp2],
    ["HTTP/1.1", serveOverHttp1],
  ] as const;
  for (const [mode, serve] of modes) {
    it(`after a crash of the engine, over ${mode}`, async () => {
      const gate = new Gate();
      const name = fresh("crash");
      const world = await World.open([await serve({ services: [gated(gate, name)] })]);
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => gate.arrivals === 1, "the second step");
      await until(() => world.countOf(invocationId, "Run") >= 1, "the first step's record");
      await world.crash();
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions(name), [1, 2, 1]);
      gate.open();
      await pause(10);
      assert.deepEqual(executions(name), [1, 2, 1], "the attempt of the crashed engine does not go on");
    });

    it(`after a planned stop of the engine, which waits for the running step, over ${mode}`, async () => {
      const gate = new Gate();
      const name = fresh("stop");
      const world = await World.open([await serve({ services: [gated(gate, name)] })], { drainMs: 60_000 });
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => world.countOf(invocationId, "Run") === 2, "the second step");
      const restarted = world.restart();
      await pause(50);
      gate.open();
      await restarted;
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions(name), [1, 1, 1]);
    });

    it(`after its connection was cut, over ${mode}`, async () => {
      const gate = new Gate();
      const name = fresh("cut");
      const endpoint = await serve({ services: [gated(gate, name)] });
      const world = await World.open([endpoint]);
      const { invocationId } = await world.client.send(ref("gated/go"));
      await until(() => gate.arrivals === 1, "the second step");
      endpoint.cut();
      assert.deepEqual(await world.client.handle(invocationId).attach(), THREE);
      assert.deepEqual(executions(name), [1, 2, 1]);
      assert.match(world.failures(invocationId).join(), /^connection-lost: The session was cut off: /);
      gate.open();
    });
  }

  it("again and again, wherever the engine crashed", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    const key = fresh("crashes");
    const handles: string[] = [];
    for (let crash = 0; crash < 6; crash++) {
      for (let n = 0; n < 4; n++) {
        handles.push((await world.client.send(keyedRef("counter/add"), key, 1)).invocationId);
        handles.push((await world.client.send(ref("callers/callObject"), `${key}/${n}`)).invocationId);
      }
      await pause(crash);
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

describe("a handler of Restate's SDK that waits for long", () => {
  it("leaves memory after the inactivity timeout, and comes back for what it waits for", async () => {
    const world = await World.open([await serveOverHttp2({ services })], {
      settings: { inactivityTimeoutMs: 40 },
    });
    const { invocationId: id } = await world.client.send(ref("waiting/forSignals"), ["a", "b"]);
    await until(() => world.status(id) === "suspended", "the suspension");
    await world.client.call(ref("waiting/signal"), { id, name: "a", value: "1" });
    await until(() => world.row(id).attempt === 2, "the second attempt");
    await until(() => world.status(id) === "suspended", "the second suspension");
    // What it has seen does not wake it again.
    await pause(120);
    assert.equal(world.row(id).attempt, 2);
    await world.client.call(ref("waiting/signal"), { id, name: "b", value: "2" });
    assert.deepEqual(await world.client.handle(id).attach(), ["1", "2"]);
    assert.deepEqual(world.failures(id), []);
  });

  it("finishes the step that is under way before it is suspended", async () => {
    const gate = new Gate();
    const name = fresh("busy");
    const world = await World.open([await serveOverHttp2({ services: [gated(gate, name)] })], {
      settings: { inactivityTimeoutMs: 0 },
    });
    const { invocationId: id } = await world.client.send(ref("gated/go"));
    await until(() => gate.arrivals === 1, "the second step");
    await pause(60);
    assert.equal(world.status(id), "running");
    gate.open();
    assert.deepEqual(await world.client.handle(id).attach(), THREE);
    assert.deepEqual(executions(name), [1, 1, 1]);
  });

  it("and makes no progress is cut off after the abort timeout, and tried again", async () => {
    const gate = new Gate();
    const name = fresh("stuck");
    const world = await World.open([await serveOverHttp2({ services: [gated(gate, name)] })], {
      // Long enough for the second attempt to get through, on however busy a machine.
      settings: { inactivityTimeoutMs: 20, abortTimeoutMs: 500 },
    });
    const { invocationId: id } = await world.client.send(ref("gated/go"));
    assert.deepEqual(await world.client.handle(id).attach(), THREE);
    assert.match(world.failures(id).join(), /^abort-timeout: /);
    assert.equal(ran.get(`${name}/two`), 2);
    gate.open();
  });

  for (const isCancelled of [false, true]) {
    it(`in a step is cut off by default ${isCancelled ? "for a cancel that cannot reach it" : "at no time"}`, async () => {
      const gate = new Gate();
      const name = fresh("long");
      const world = await World.open([await serveOverHttp2({ services: [gated(gate, name)] })], {
        settings: { inactivityTimeoutMs: 0 },
      });
      const handle = await world.client.send(ref("gated/go"));
      await until(() => world.countOf(handle.invocationId, "Run") === 2, "the second step");
      if (isCancelled) await handle.cancel();
      for (let hour = 0; hour < 3 && world.failures(handle.invocationId).length === 0; hour++) {
        world.skippedMs += 3_600_000;
        await pause(50);
      }
      if (isCancelled) await assert.rejects(handle.attach(), { status: 409 });
      gate.open();
      if (isCancelled) return;
      assert.deepEqual(await handle.attach(), THREE);
      assert.deepEqual(executions(name), [1, 1, 1]);
    });
  }

  it("is woken by a cancel", async () => {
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

describe("an object of Restate's SDK", () => {
  for (const kind of ["cancel", "kill"] as const) {
    it(`begins its next call a moment after a ${kind} that has left a step running`, async () => {
      const gate = new Gate();
      const file = restate.object({
        name: "file",
        handlers: {
          write: async (ctx: restate.ObjectContext) => ctx.run("write", () => gate.pass()),
          time: async (_ctx: restate.ObjectContext) => performance.now(),
        },
      });
      const world = await World.open([await serveOverHttp2({ services: [file] })]);
      const { invocationId: id } = await world.client.send(keyedRef("file/write"), "a");
      await until(() => world.countOf(id, "Run") === 1, "the step");
      const next = await world.client.send(keyedRef<undefined, number>("file/time"), "a");
      const endedAt = performance.now();
      await world.propose({ kind, id });
      assert.ok((await next.attach()) - endedAt > 900);
      gate.open();
    });
  }

  it("that is called with an empty key fails the call at once", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    await assert.rejects(world.client.call(ref("callers/callObject"), ""), {
      status: 400,
      message: /not empty/,
    });
  });
});

describe("many handlers of Restate's SDK at a time", () => {
  it("share connections and do not wait for each other", async () => {
    const world = await World.open([await serveOverHttp2({ services })]);
    const fans = Array.from({ length: 20 }, () => world.client.call(ref("callers/fan"), 30));
    assert.deepEqual(
      await Promise.all(fans),
      fans.map(() => 30),
    );
    assert.deepEqual(world.troubles, []);
  });
});
