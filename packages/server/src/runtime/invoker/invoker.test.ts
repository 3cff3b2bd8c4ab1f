import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { FIRST_AWAKEABLE_INDEX } from "@holdfast/protocol";
import { handler, service, type Context } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { request, rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

describe("attempts in excess of attemptsMax", () => {
  it("wait in the order in which they became due", async () => {
    const gates = Array.from({ length: 9 }, () => new Gate());
    const order: number[] = [];
    const work = service("work", {
      go: async (ctx, n: number) => {
        order.push(n);
        await ctx.run("wait", () => gates[n]?.pass());
      },
    });
    await using engine = await createTestEngine({ services: [work], limits: { attemptsMax: 3 } });
    const handles = [];
    for (let n = 0; n < 9; n++) handles.push(await engine.send(work.go, n));
    await until(() => order.length === 3);
    assert.equal(engine.engine.health().runningAttempts, 3);
    for (const n of [1, 0, 2, 3, 4, 5, 6, 7, 8]) {
      await until(() => (gates[n]?.arrivals ?? 0) === 1);
      gates[n]?.open();
      await handles[n]?.attach();
    }
    assert.deepEqual(order, [0, 1, 2, 3, 4, 5, 6, 7, 8]);
  });

  it("receive everything that arrived while they were waiting", async () => {
    const gate = new Gate();
    const work = service("work", {
      block: async (ctx) => ctx.run("block", () => gate.pass()),
      listen: async (ctx) => {
        const { promise } = ctx.awakeable<string>();
        return [await promise, await ctx.signal<string>("s"), await ctx.signal<string>("s")];
      },
    });
    await using engine = await createTestEngine({ services: [work], limits: { attemptsMax: 1 } });
    const blocking = await engine.send(work.block);
    await until(() => gate.arrivals === 1);
    const listening = await engine.send(work.listen);
    assert.equal(statusOf(engine, listening.invocationId), "running", "due, and waiting for a place");
    const value = (text: string) =>
      ({ kind: "value", value: new TextEncoder().encode(JSON.stringify(text)) }) as const;
    const signal = { kind: "signal", id: listening.invocationId, cause: "test" } as const;
    await request(engine, { ...signal, index: undefined, name: "s", result: value("first") });
    await request(engine, {
      ...signal,
      index: FIRST_AWAKEABLE_INDEX,
      name: undefined,
      result: value("awake"),
    });
    await request(engine, { ...signal, index: undefined, name: "s", result: value("second") });
    gate.open();
    await blocking.attach();
    assert.deepEqual(await listening.attach(), ["awake", "first", "second"]);
    assert.equal(rowOf(engine, listening.invocationId).attempt, 1);
  });

  it("can be cancelled, killed and paused while waiting, without releasing a slot that they never held", async () => {
    const gate = new Gate();
    const begun: string[] = [];
    const work = service("work", {
      block: async (ctx) => ctx.run("block", () => gate.pass()),
      go: async (ctx) => {
        begun.push(ctx.invocationId);
        await ctx.sleep("1s");
        return "done";
      },
    });
    await using engine = await createTestEngine({ services: [work], limits: { attemptsMax: 1 } });
    const blocking = await engine.send(work.block);
    await until(() => gate.arrivals === 1);
    const [cancelled, killed, paused, last] = await Promise.all([1, 2, 3, 4].map(() => engine.send(work.go)));
    assert.ok(cancelled && killed && paused && last);
    await cancelled.cancel();
    await request(engine, { kind: "kill", id: killed.invocationId });
    await request(engine, { kind: "pause", id: paused.invocationId });
    assert.deepEqual(begun, []);
    gate.open();
    await blocking.attach();
    await engine.advance("1m");
    await assert.rejects(cancelled.attach(), { code: 409 });
    assert.equal(await last.attach(), "done");
    assert.deepEqual(new Set(begun), new Set([cancelled.invocationId, last.invocationId]));
    assert.deepEqual(verifyTables(engine.engine.tables).problems, []);
  });

  it("all run eventually, whether other attempts fail, suspend or complete", async () => {
    const work = service("work", {
      go: handler(
        { inactivityTimeout: "1s", retry: { initial: "10ms" } },
        async (ctx: Context, n: number) => {
          if (n % 3 === 0 && ctx.attempt === 1) throw new Error("once");
          if (n % 3 === 1) await ctx.sleep("1m");
          return ctx.run("step", () => n);
        },
      ),
    });
    await using engine = await createTestEngine({ services: [work], limits: { attemptsMax: 2 } });
    const handles = [];
    for (let n = 0; n < 40; n++) handles.push(await engine.send(work.go, n));
    await engine.advance("10m");
    const results = await Promise.all(handles.map((handle) => handle.attach()));
    assert.deepEqual(
      results,
      Array.from({ length: 40 }, (_, n) => n),
    );
    assert.equal(engine.engine.health().runningAttempts, 0);
  });
});
