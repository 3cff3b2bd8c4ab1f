import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { verifyTables } from "@holdfast/engine";
import { handler, service, workflow, type Context } from "@holdfast/sdk";
import { MemoryStore, type RowWrite } from "@holdfast/storage";

import { VirtualClock } from "../../base/virtual-clock.ts";
import { createTestEngine, TestEngine } from "../../hosts/embedded/test-engine.ts";
import { RetentionSweeper } from "./retention.ts";
import { waitTicks } from "./testing/partition-harness.ts";

const work = service("work", {
  go: async (ctx, size: number) => ctx.run("make", () => "x".repeat(size)),
  brief: handler({ journalRetention: "1h" }, async (ctx: Context) => ctx.run("make", () => "done")),
  forgotten: handler({ journalRetention: "0s" }, async (ctx: Context) => ctx.run("make", () => "done")),
});
const flow = workflow("flow", {}, async (ctx) => {
  ctx.state.set("n", 1);
  return ctx.run("make", () => "done");
});

function remaining(engine: TestEngine): number {
  return verifyTables(engine.engine.tables).invocations;
}

function journalLength(engine: TestEngine, id: string): number | undefined {
  return engine.engine.tables.invocations.get(id)?.journalLength;
}

describe("retention by time", () => {
  it("removes a completed invocation and its journal one day after completion, and not earlier", async () => {
    await using engine = await createTestEngine({ services: [work] });
    const { invocationId } = await engine.send(work.go, 10);
    await engine.advance("23h");
    assert.ok((journalLength(engine, invocationId) ?? 0) > 2);
    await engine.advance("3h");
    assert.equal(journalLength(engine, invocationId), undefined);
    assert.deepEqual(verifyTables(engine.engine.tables).problems, []);
  });

  it("retries after a rejection, runs its steps without checkpoints, and takes one checkpoint at the end", async () => {
    const store = await MemoryStore.open();
    const rows = Array.from({ length: 450 }, (_, index): RowWrite => ({
      table: "invocations",
      key: `inv_${String(index).padStart(3, "0")}`,
      value: new Uint8Array(1),
      columns: {
        status: "completed",
        service: "cart",
        handler: "add",
        key: "",
        deployment: "dp_1",
        createdAt: 1,
        modifiedAt: 1,
        completedAt: 1,
        nextRemovalAt: 1 + (index % 7),
        size: 10,
      },
    }));
    await store.commit(rows, 1);
    const did: Array<number | string> = [];
    const clock = new VirtualClock(100);
    const retention = new RetentionSweeper({
      clock,
      store,
      budget: { invocationBytesMax: () => Infinity, scanIfDue: async () => {}, close: () => {} },
      stepRows: 200,
      intervalMs: 1_000,
      expire: async (ids) => {
        if (did.length === 0) {
          did.push("refused");
          throw new Error("overloaded");
        }
        did.push(ids.length);
        return { ok: true, detail: { removed: ids.length } };
      },
      checkpoint: async () => {
        did.push("checkpoint");
      },
    });
    retention.start();
    for (const time of [1_100, 2_100]) {
      clock.step(time);
      await waitTicks(1);
    }
    retention.close();
    assert.deepEqual(did, ["refused", 200, 200, 50, "checkpoint"]);
  });

  it("keeps running, sleeping and paused invocations indefinitely", async () => {
    const slow = service("slow", {
      sleep: async (ctx) => ctx.sleep("30d"),
      fail: handler({ retry: { attempts: 1 } }, async (_ctx: Context) => {
        throw new Error("down");
      }),
    });
    await using engine = await createTestEngine({ services: [slow] });
    const sleeping = await engine.send(slow.sleep);
    const paused = await engine.send(slow.fail);
    await engine.advance("10d");
    assert.equal(engine.engine.tables.invocations.get(sleeping.invocationId)?.status, "suspended");
    assert.equal(engine.engine.tables.invocations.get(paused.invocationId)?.status, "paused");
  });

  it("drops a journal earlier than the outcome that an idempotency key or a workflow needs", async () => {
    await using engine = await createTestEngine({ services: [work] });
    const { invocationId } = await engine.send(work.brief, undefined, { idempotencyKey: "k" });
    await engine.advance("3h");
    assert.equal(journalLength(engine, invocationId), 0);
    assert.equal(await engine.handle(invocationId).attach(), "done");
    await engine.advance("23h");
    assert.equal(journalLength(engine, invocationId), undefined);
  });

  it("does not keep proposing an invocation whose journal was purged", async () => {
    await using engine = await createTestEngine({ services: [work] });
    const { invocationId: id } = await engine.send(work.brief, undefined, { idempotencyKey: "k" });
    await engine.advance("1s");
    assert.ok((await engine.engine.propose({ kind: "purge", id, journalOnly: true })).ok);
    await engine.advance("4h");
    const { appliedPosition } = engine.engine.health();
    await engine.advance("4h");
    assert.equal(engine.engine.health().appliedPosition, appliedPosition);
  });

  it("of zero removes an invocation on completion, after its caller has received the response", async () => {
    await using engine = await createTestEngine({ services: [work] });
    assert.equal(await engine.call(work.forgotten), "done");
    assert.equal(remaining(engine), 0);
  });

  it("continues after a crash", async () => {
    const first = await createTestEngine({ services: [work] });
    await first.call(work.go, 1);
    await first.engine.checkpoint();
    await first.call(work.go, 1);
    await using engine = await first.restart();
    assert.equal(remaining(engine), 2);
    await engine.advance("26h");
    assert.equal(remaining(engine), 0);
  });
});

describe("retention by disk budget", () => {
  const BUDGET = 100_000;
  const open = (): Promise<TestEngine> =>
    createTestEngine({ services: [work, flow], limits: { diskBudgetBytes: BUDGET } });

  it("removes the oldest invocations, and no more than necessary", async () => {
    await using engine = await open();
    const ids: string[] = [];
    for (let i = 0; i < 60; i++) {
      const { invocationId } = await engine.send(work.go, 1_000);
      ids.push(invocationId);
      await engine.advance("1s");
    }
    await engine.advance("2h");
    await engine.engine.checkpoint();
    assert.ok(engine.engine.store.completedBytes() <= BUDGET);
    assert.ok(engine.engine.store.completedBytes() > BUDGET * 0.9, `${engine.engine.store.completedBytes()}`);
    const kept = ids.filter((id) => journalLength(engine, id) !== undefined);
    assert.deepEqual(kept, ids.slice(-kept.length));
  });

  it("removes only the journal of a call with an idempotency key or a workflow, and keeps its outcome", async () => {
    await using engine = await open();
    const keyed = await engine.send(work.go, 20_000, { idempotencyKey: "k" });
    const run = await engine.send(flow, "f");
    await engine.advance("1s");
    for (let i = 0; i < 20; i++) await engine.call(work.go, 10_000);
    await engine.advance("2h");
    assert.equal(journalLength(engine, keyed.invocationId), 0);
    assert.equal(journalLength(engine, run.invocationId), 0);
    assert.equal(((await keyed.attach()) as string).length, 20_000);
    assert.equal(await run.attach(), "done");
    await assert.rejects(engine.send(flow, "f"), { code: "workflow-already-started" });
    await engine.advance("26h");
    assert.equal(journalLength(engine, keyed.invocationId), undefined);
    assert.equal(journalLength(engine, run.invocationId), undefined);
  });

  it("neither writes nor scans while only needed results are left, even after a restart", async (t) => {
    const first = await createTestEngine({ services: [work], limits: { diskBudgetBytes: 1 } });
    for (let i = 0; i < 20; i++) await first.call(work.go, 1, { idempotencyKey: `k${i}` });
    await first.advance("2h");
    await using engine = await first.restart();
    const { appliedPosition } = engine.engine.health();
    await engine.advance("2h");
    const find = t.mock.method(engine.engine.store, "findInvocations");
    await engine.advance("3h");
    assert.equal(engine.engine.health().appliedPosition, appliedPosition);
    await engine.call(work.go, 1);
    await engine.advance("2h");
    assert.equal(find.mock.calls.flatMap(({ result }) => result).length, 1, "only the new call is read");
    assert.equal(remaining(engine), 20);
  });

  it("removes an old invocation that completes after newer ones were examined", async () => {
    const slow = service("slow", { go: async (ctx) => ctx.sleep("5h") });
    await using engine = await createTestEngine({ services: [work, slow], limits: { diskBudgetBytes: 1 } });
    const { invocationId } = await engine.send(slow.go);
    await engine.advance("1s");
    await engine.call(work.go, 1, { idempotencyKey: "k" });
    await engine.advance("8h");
    assert.equal(journalLength(engine, invocationId), undefined);
  });

  it("never removes in-flight invocations, however large they are", async () => {
    const hoarder = service("hoarder", {
      go: async (ctx) => {
        for (let i = 0; i < 10; i++) await ctx.run("hoard", () => "x".repeat(30_000));
        await ctx.sleep("10h");
        return "done";
      },
    });
    await using engine = await createTestEngine({ services: [hoarder], limits: { diskBudgetBytes: BUDGET } });
    const handle = await engine.send(hoarder.go);
    await engine.advance("5h");
    assert.ok((journalLength(engine, handle.invocationId) ?? 0) > 20);
    await engine.advance("5h");
    assert.equal(await handle.attach(), "done");
  });
});
