import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { verifyTables, timerDueAt } from "@holdfast/engine";
import { handler, serve, service, type Context } from "@holdfast/sdk";
import { Gate, until } from "@holdfast/testkit";

import { createTestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";
import { inProcess, SessionWorld } from "./testing/session-harness.ts";

const times = (length, make) => Promise.all(Array.from({ length }, (_, n) => make(n)));
const settings = { inactivityTimeoutMs: 3_600_000 };
const callee = service("callee", {
  quick: async () => 1,
  wait: async (ctx) => {
    await ctx.run("prepare", () => 1);
    return ctx.signal("go");
  },
});

const limited = {
  attemptsMax: async (services) =>
    SessionWorld.open(await inProcess(services), { settings, limits: { attemptsMax: 8 } }),
  sessionsMax: async (services) => {
    const served = await serve({ services, port: 0, sessionsMax: 8 });
    return SessionWorld.open({ url: served.url, close: () => served.close() }, { settings });
  },
};

for (const [limit, open] of Object.entries(limited)) {
  describe(`near ${limit}`, () => {
    it("the oldest waiting handler suspends before the limit is reached", async () => {
      await using world = await open([callee]);
      const handles = await times(7, () => world.client.send(callee.wait));
      const [{ invocationId: oldest }] = handles;
      await until(() => world.status(oldest) === "suspended");
      const { timer, createdAt } = world.row(oldest);
      assert.ok(
        timerDueAt(timer) >= createdAt + 3_600_000,
        "a blocked handler is not replayed within an hour",
      );
      for (const { invocationId } of handles) await world.signal(invocationId, "go", 2);
      for (const handle of handles) assert.equal(await handle.attach(), 2);
    });

    it("callers make room for their callees", async () => {
      const caller = service("caller", { go: (ctx) => times(2, () => ctx.call(callee.quick)) });
      await using world = await open([caller, callee]);
      const handles = await times(10, () => world.client.send(caller.go));
      await until(() => handles.every(({ invocationId }) => world.status(invocationId) === "completed"));
    });
  });
}

describe("early suspension", () => {
  it("leaves handlers alone while there is no shortage", async () => {
    await using engine = await createTestEngine({ services: [callee], limits: { attemptsMax: 8 } });
    await times(20, () => engine.send(callee.wait));
    await engine.advance("30s");
    assert.equal(engine.engine.health().runningAttempts, 6);
  });

  it("resumes handlers that have left a race and await a promise that is not from ctx", async () => {
    const gate = new Gate();
    const racer = service("racer", {
      go: async (ctx) => {
        await Promise.race([ctx.run("winner", () => 1), ctx.signal("never")]);
        await gate.pass();
      },
    });
    await using engine = await createTestEngine({ services: [racer, callee], limits: { attemptsMax: 4 } });
    const ids = await times(8, async () => (await engine.send(racer.go)).invocationId);
    const quick = await engine.send(callee.quick);
    await engine.advance("10s");
    assert.equal(statusOf(engine, quick.invocationId), "completed");
    assert.ok(ids.some((id) => statusOf(engine, id) === "suspended"));
    for (const id of ids.slice(0, 2))
      assert.deepEqual([statusOf(engine, id), rowOf(engine, id).attempt], ["running", 1]);
    assert.deepEqual(verifyTables(engine.engine.tables).problems, []);
    gate.open();
    await engine.advance("30s");
    for (const id of ids) assert.equal(statusOf(engine, id), "completed");
  });

  it("resumes blocked handlers once, because another branch may await a promise that is not from ctx", async () => {
    const gate = new Gate();
    const racer = service("racer", { go: (ctx) => Promise.race([ctx.signal("never"), gate.pass()]) });
    await using engine = await createTestEngine({ services: [racer, callee], limits: { attemptsMax: 8 } });
    const { invocationId } = await engine.send(racer.go);
    const ids = await times(8, async () => (await engine.send(callee.wait)).invocationId);
    await engine.advance("2s");
    assert.equal(statusOf(engine, invocationId), "suspended");
    gate.open();
    await engine.advance("3h");
    assert.equal(statusOf(engine, invocationId), "completed");
    for (const id of ids) assert.ok(rowOf(engine, id).timer === "" && rowOf(engine, id).attempt <= 2);
  });

  it("eventually stops resuming handlers that wait for the rest of a Promise.all", async () => {
    const both = service("both", {
      go: (ctx) => Promise.all([ctx.run("first", () => 1), ctx.signal("never")]),
    });
    await using engine = await createTestEngine({ services: [both], limits: { attemptsMax: 4 } });
    const ids = await times(8, async () => (await engine.send(both.go)).invocationId);
    await engine.advance("30m");
    for (const id of ids)
      assert.deepEqual([statusOf(engine, id), rowOf(engine, id).timer], ["suspended", ""]);
  });

  it("does not start the abort timeout, and does not apply to later waits", async () => {
    const gate = new Gate();
    const slow = service("slow", {
      go: handler({ abortTimeout: "1s" }, async (ctx: Context) => {
        await gate.pass();
        await ctx.run("step", () => 1);
        await ctx.sleep("10ms");
        return ctx.attempt;
      }),
    });
    await using engine = await createTestEngine({ services: [slow], limits: { attemptsMax: 1 } });
    const handle = await engine.send(slow.go);
    await engine.advance("30s");
    gate.open();
    await engine.advance("1s");
    assert.equal(await handle.attach(), 1);
  });
});
