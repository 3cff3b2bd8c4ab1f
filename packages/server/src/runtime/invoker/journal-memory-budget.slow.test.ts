import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { service, type Context } from "@holdfast/sdk";
import { Gate } from "@holdfast/testkit";

import { createTestEngine, type TestEngine } from "../../hosts/embedded/test-engine.ts";
import { rowOf, statusOf } from "../../hosts/embedded/testing/semantics-harness.ts";

const LARGE = "x".repeat(1_100_000);
/** Two large journals exhaust this budget. */
const limits = { journalBudgetBytes: 2_000_000 };

/** Queues large calls to a step that blocks until the gate opens, and then resumes the service. */
async function drainingQueue(count: number, rules: Parameters<TestEngine["setLimitRules"]>[0] = {}) {
  const gate = new Gate();
  const files = service("files", {
    store: async (ctx: Context, _content: string) => {
      await ctx.run("store", () => gate.pass());
    },
    wait: (ctx: Context, _content: string) => ctx.sleep("1d"),
  });
  const engine = await createTestEngine({ services: [files], limits });
  await engine.setLimitRules(rules);
  await engine.pauseCalls("handler:files/*", { because: "test" });
  const ids: string[] = [];
  while (ids.length < count) ids.push((await engine.send(files.store, LARGE)).invocationId);
  await engine.resumeCalls("handler:files/*");
  await engine.advance("1s");
  return { engine, files, gate, ids, [Symbol.asyncDispose]: () => engine.close() };
}

function assertCompleted(engine: TestEngine, ids: readonly string[]): void {
  for (const id of ids) assert.equal(statusOf(engine, id), "completed");
}

describe("the journal budget", () => {
  it("delays large attempts, but not small attempts", async () => {
    await using queue = await drainingQueue(6);
    const { engine, files, gate, ids } = queue;
    assert.equal(gate.arrivals, 2);
    await engine.send(files.store, "small");
    await engine.settle();
    assert.equal(gate.arrivals, 3);
    gate.open();
    await engine.advance("10ms");
    assertCompleted(engine, ids);
    for (const id of ids) assert.equal(rowOf(engine, id).attempt, 1);
  });

  it("starts further attempts when the reservations of slow steps expire", async () => {
    await using queue = await drainingQueue(6);
    await queue.engine.advance("10s");
    assert.equal(queue.gate.arrivals, 4);
    await queue.engine.advance("10s");
    assert.equal(queue.gate.arrivals, 6);
    queue.gate.open();
  });

  it("does not delay rate-limited attempts", async () => {
    await using queue = await drainingQueue(4, { "handler:files/*": { rate: "10/1s" } });
    assert.equal(queue.gate.arrivals, 4);
    queue.gate.open();
  });

  it("suspends a large caller that waits for a large callee, even if each exceeds the budget", async () => {
    const child = service("child", { size: async (_ctx: Context, text: string) => text.length });
    const parent = service("parent", { go: (ctx: Context, text: string) => ctx.call(child.size, text) });
    await using engine = await createTestEngine({
      services: [parent, child],
      limits: { journalBudgetBytes: 1 },
    });
    const handle = await engine.send(parent.go, LARGE);
    await engine.advance("1s");
    assertCompleted(engine, [handle.invocationId]);
    assert.equal(await handle.attach(), LARGE.length);
  });

  it("starts a large attempt if the budget is 0", async () => {
    const files = service("files", { size: async (_ctx: Context, text: string) => text.length });
    await using engine = await createTestEngine({ services: [files], limits: { journalBudgetBytes: 0 } });
    const handle = await engine.send(files.size, LARGE);
    await engine.advance("1s");
    assertCompleted(engine, [handle.invocationId]);
  });

  it("runs no step of a delayed attempt that was cancelled or killed", async () => {
    await using queue = await drainingQueue(2);
    const { engine, files, gate } = queue;
    const cancelled = await engine.send(files.store, LARGE);
    const killed = await engine.send(files.store, LARGE);
    await cancelled.cancel();
    await engine.engine.propose({ kind: "kill", id: killed.invocationId });
    gate.open();
    await engine.advance("1s");
    assertCompleted(engine, [cancelled.invocationId, killed.invocationId]);
    assert.equal(gate.arrivals, 2);
    await assert.rejects(cancelled.attach(), { status: 409 });
  });

  it("runs the undo once if a delayed attempt that resumes an invocation is cancelled", async () => {
    const gate = new Gate();
    const ran: string[] = [];
    const files = service("files", {
      store: (ctx: Context, _content: string) => ctx.run("store", () => gate.pass()),
      publish: async (ctx: Context, _content: string) => {
        await ctx.run("copy", () => void ran.push("copy"), { undo: () => void ran.push("undo") });
        await ctx.sleep("5s");
        await ctx.run("publish", () => void ran.push("publish"));
      },
    });
    await using engine = await createTestEngine({ services: [files], limits: { journalBudgetBytes: 1 } });
    const handle = await engine.send(files.publish, LARGE);
    await engine.send(files.store, LARGE);
    await engine.advance("7s");
    await handle.cancel();
    gate.open();
    await engine.advance("1s");
    assertCompleted(engine, [handle.invocationId]);
    assert.deepEqual(ran, ["copy", "undo"]);
  });

  it("delivers a cancellation that arrives while the attempt is delayed", async () => {
    await using queue = await drainingQueue(2);
    const { engine, files, gate } = queue;
    const handle = await engine.send(files.wait, LARGE);
    await handle.cancel();
    gate.open();
    await engine.advance("1s");
    assertCompleted(engine, [handle.invocationId]);
    await assert.rejects(handle.attach(), { status: 409 });
  });

  it("runs no step of a delayed attempt during a pause", async () => {
    await using queue = await drainingQueue(6);
    const { engine, gate, ids } = queue;
    await engine.pauseCalls("handler:files/*", { because: "test" });
    gate.open();
    await engine.advance("1m");
    assert.equal(gate.arrivals, 2);
    await engine.resumeCalls("handler:files/*");
    await engine.advance("1s");
    assertCompleted(engine, ids);
    assert.equal(gate.arrivals, 6);
  });

  it("starts delayed attempts after a restart", async () => {
    await using queue = await drainingQueue(6);
    await using restarted = await queue.engine.restart();
    queue.gate.open();
    await restarted.advance("1m");
    assertCompleted(restarted, queue.ids);
  });
});
