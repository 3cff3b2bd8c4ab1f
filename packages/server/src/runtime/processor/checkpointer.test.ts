import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { verifyTables, type ApplyOutcome } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { MemoryStoreData } from "@holdfast/storage";

import { checkpointDefaults } from "./checkpointer.ts";
import {
  failingStore,
  PartitionHarness,
  slowStore,
  START_TIME,
  waitTicks,
} from "./testing/partition-harness.ts";

const EVERYTHING = { dirtyRows: 1, logBytes: 1, intervalMs: 1_000 };
const NEVER = { dirtyRows: 1e9, logBytes: 1e9, intervalMs: 1e9 };

describe("a checkpoint", () => {
  it("stores everything proposed before it and trims the log up to that position", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: NEVER });
    const body = harness.invoke();
    const told = harness.propose([body]);
    await harness.processor.checkpoint();
    assert.equal(told.length, 1);
    assert.equal(harness.storeMemory.appliedPosition, harness.log.tail());
    assert.equal(harness.processor.checkpointPosition, harness.log.tail());
    assert.equal(harness.log.head(), harness.log.tail() + 1);
    assert.ok(harness.storeMemory.tables.get("invocations")?.has(body.id));
  });

  it("is triggered by the row, byte and time thresholds", async () => {
    const thresholds = [
      { ...NEVER, dirtyRows: 10 },
      { ...NEVER, logBytes: 2_000 },
      { ...NEVER, intervalMs: 5_000 },
    ];
    for (const checkpoints of thresholds) {
      const harness = await PartitionHarness.open({ checkpoints });
      for (let i = 0; i < 20; i++) {
        harness.propose([harness.invoke({ bytes: 200 })]);
        await waitTicks();
      }
      await harness.advance(5_000);
      assert.ok(harness.storeMemory.appliedPosition > 1, JSON.stringify(checkpoints));
      await harness.processor.close();
    }
  });

  it("can be requested when the open batch alone exceeds the threshold", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: { ...NEVER, dirtyRows: 5 } });
    harness.propose(Array.from({ length: 20 }, () => harness.invoke()));
    await harness.processor.checkpoint();
    assert.deepEqual(harness.failures, []);
    assert.equal(harness.storeMemory.tables.get("invocations")?.size, 20);
  });

  it("is scheduled for changes made while the previous checkpoint was running", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: { ...NEVER, intervalMs: 5_000 } });
    harness.log.isHeld = true;
    const late = harness.invoke();
    harness.propose([harness.invoke()]);
    await waitTicks();
    const taken = harness.processor.checkpoint();
    harness.propose([late]);
    await waitTicks();
    harness.log.resume();
    await taken;
    await harness.advance(5_000);
    assert.ok(harness.storeMemory.tables.get("invocations")?.has(late.id));
  });

  it("contains exactly the rows as of its position while the state machine keeps running", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: NEVER });
    const bodies = Array.from({ length: 1_000 }, () => harness.invoke());
    harness.propose(bodies);
    const taken = harness.processor.checkpoint();
    const position = harness.log.tail() + 1;
    // Encoding takes several ticks. In each tick, change rows that have not been encoded yet.
    for (const { id } of bodies.slice(500)) {
      harness.propose([harness.end(id)]);
      if (Number(id.slice(4)) % 50 === 0) await waitTicks(1);
    }
    await taken;
    const stored = await PartitionHarness.open({
      storeMemory: harness.storeMemory,
      checkpoints: NEVER,
      clock: harness.clock,
    });
    assert.equal(harness.storeMemory.appliedPosition, position);
    while (stored.processor.isBusy) await waitTicks();
    for (const { id } of bodies) assert.equal(stored.processor.tables.invocations.get(id)?.attempt, 2);
    stored.processor.abandon();
  });

  it("evicts more rows than fit in one tick, and a later checkpoint still works", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: NEVER });
    const later = START_TIME + 1_000_000;
    for (let round = 1; round <= 2; round++) {
      harness.propose(Array.from({ length: 2_500 }, () => harness.invoke({ startAt: later })));
      await harness.processor.checkpoint();
      const { invocations, timers } = harness.processor.tables;
      assert.deepEqual([harness.failures, invocations.loadedCount, timers.loadedCount], [[], 0, 0]);
      assert.equal(harness.storeMemory.tables.get("invocations")?.size, round * 2_500);
    }
  });

  it("is not committed before its position is durable in the log", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: NEVER });
    harness.log.isHeld = true;
    harness.propose([harness.invoke()]);
    const taken = harness.processor.checkpoint();
    await waitTicks(10);
    assert.equal(harness.storeMemory.appliedPosition, 0);
    harness.log.resume();
    await taken;
    assert.ok(harness.storeMemory.appliedPosition > 0);
  });
});

describe("a failing store", () => {
  it("is retried until it succeeds, and the log keeps all records in the meantime", async () => {
    const storeMemory = new MemoryStoreData();
    const failures = { left: 3 };
    const store = await failingStore(storeMemory, failures);
    await using harness = await PartitionHarness.open({ storeMemory, store, checkpoints: EVERYTHING });
    let askedForRoom = 0;
    Object.assign(harness.log, { reclaimSpace: () => void askedForRoom++ });
    const bodies = [harness.invoke(), harness.invoke()];
    const told = harness.propose(bodies);
    await waitTicks();
    assert.equal(told.length, 2, "proposals do not wait for checkpoints");
    assert.equal(storeMemory.appliedPosition, 0);
    assert.equal(harness.log.head(), 1);
    await harness.advance(10_000);
    assert.equal(failures.left, 0);
    assert.equal(harness.warnings.length, 3);
    assert.ok(askedForRoom > 0);
    assert.match(harness.warnings[0] ?? "", /Could not write the checkpoint.*no space left/);
    assert.equal(storeMemory.appliedPosition, harness.log.tail());
    assert.deepEqual(harness.failures, []);
  });

  it("causes waiting proposals to be rejected, as well as new ones that would have to wait", async () => {
    const storeMemory = new MemoryStoreData();
    const failures = { left: 1 };
    const store = await failingStore(storeMemory, failures);
    await using harness = await PartitionHarness.open({ storeMemory, store, checkpoints: EVERYTHING });
    failures.left = 1_000_000;
    harness.propose([harness.invoke()]);
    await waitTicks();
    assert.match(harness.processor.checkpointFailure ?? "", /no space left/);
    // Propose more than is allowed to accumulate for the next checkpoint.
    const told: ApplyOutcome[] = [];
    const crowd = Array.from({ length: 1_500 }, () => harness.invoke());
    let rejected = 0;
    for (const body of crowd) {
      try {
        harness.propose([body], told);
      } catch (error) {
        assert.ok(error instanceof HoldfastError && error.code === "overloaded", String(error));
        assert.match(error.message, /checkpoint cannot be written.*no space left/);
        rejected += 1;
      }
    }
    await waitTicks();
    assert.ok(rejected > 0, "all were accepted");
    assert.equal(told.length + rejected, crowd.length, "some wait for a store that fails");
    failures.left = 0;
    await harness.advance(5_000);
    assert.equal(harness.processor.checkpointFailure, undefined);
    harness.propose([harness.invoke()], told);
    await waitTicks();
    assert.equal(told.length + rejected, crowd.length + 1);
  });

  it("is reported to the proposers that are already waiting for it", async () => {
    const storeMemory = new MemoryStoreData();
    const slow = await slowStore(storeMemory);
    const harness = await PartitionHarness.open({ storeMemory, store: slow.store, checkpoints: EVERYTHING });
    slow.hold();
    const told: ApplyOutcome[] = [];
    for (let count = 0; count < 1_500; count++) {
      harness.propose([harness.invoke()], told);
      if (count % 20 === 0) await waitTicks();
    }
    await waitTicks();
    assert.ok(told.length < 1_500, "nobody waits");
    slow.release(new Error("no space left on the device"));
    await waitTicks();
    assert.equal(told.length, 1_500);
    assert.ok(told.some((outcome) => !outcome.ok && outcome.code === "overloaded"));
    harness.processor.abandon();
  });

  it("does not block closing", async () => {
    const storeMemory = new MemoryStoreData();
    const store = await failingStore(storeMemory, { left: 1_000_000 });
    const harness = await PartitionHarness.open({ storeMemory, store, checkpoints: EVERYTHING });
    harness.propose([harness.invoke()]);
    await waitTicks();
    const closed = harness.processor.close();
    await harness.advance(5_000);
    await closed;
    await using again = await harness.reopen();
    assert.deepEqual(verifyTables(again.processor.tables).problems, []);
    assert.equal(verifyTables(again.processor.tables).invocations, 1);
  });
});

describe("a log that cannot be trimmed", () => {
  it("causes a warning and is trimmed by the next checkpoint", async () => {
    await using harness = await PartitionHarness.open({ checkpoints: NEVER });
    harness.log.trimError = new Error("EPERM: unlink");
    harness.propose([harness.invoke()]);
    await harness.processor.checkpoint();
    assert.match(harness.warnings.join(), /Could not trim the log.*EPERM/);
    assert.equal(harness.log.head(), 1);
    harness.log.trimError = undefined;
    harness.propose([harness.invoke()]);
    await harness.processor.checkpoint();
    assert.equal(harness.log.head(), harness.log.tail() + 1);
  });
});

describe("memory", () => {
  it("is released for parked invocations, which can still be woken", async () => {
    await using harness = await PartitionHarness.open({
      checkpoints: { ...checkpointDefaults, dirtyRows: 500 },
    });
    for (let i = 0; i < 6; i++) {
      harness.propose(
        Array.from({ length: 100 }, () => harness.invoke({ startAt: harness.clock.now() + 3_600_000 })),
      );
      await waitTicks();
    }
    await harness.processor.checkpoint();
    const { tables } = harness.processor;
    assert.equal([...tables.invocations.loaded()].length, 0);
    assert.equal([...tables.timers.loaded()].length, 0);
    await harness.advance(3_600_000);
    assert.equal(harness.performed.filter(({ kind }) => kind === "start-attempt").length, 600);
    assert.deepEqual(verifyTables(tables).problems, []);
  });
});
