import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { ApplyOutcome } from "@holdfast/engine";

import { PartitionHarness, waitTicks } from "./testing/partition-harness.ts";

/** Fills the disk and proposes two invocations in two batches. Both are accepted before the full disk is detected. */
async function harnessOnFullDisk(): Promise<{
  harness: PartitionHarness;
  accepted: string[];
  told: ApplyOutcome[];
}> {
  const harness = await PartitionHarness.open();
  harness.log.memory.capacityBytes = harness.log.memory.usedBytes;
  harness.log.isHeld = true;
  const first = harness.invoke();
  const told = harness.propose([first]);
  await waitTicks();
  const second = harness.invoke();
  harness.propose([second], told);
  await waitTicks();
  harness.log.resume();
  await waitTicks();
  return { harness, accepted: [first.id, second.id], told };
}

describe("on a full disk", () => {
  it("accepted proposals wait, and new ones are rejected with the reason", async () => {
    const { harness, told } = await harnessOnFullDisk();
    assert.deepEqual(told, []);
    assert.equal(harness.processor.isFull, true);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "disk-full" });
    assert.throws(() => harness.propose([harness.invoke()]), { code: "disk-full" });
    assert.deepEqual(harness.failures, []);
    harness.processor.abandon();
  });

  it("proposals are still rejected while append retries keep failing", async () => {
    const { harness, told } = await harnessOnFullDisk();
    const tail = harness.log.tail();
    harness.log.isHeld = true;
    for (let time = 0; time < 20; time++) {
      // The disk must also count as full while a retry is in flight.
      assert.equal(harness.processor.isFull, true);
      harness.clock.step(harness.clock.now() + 250);
      assert.equal(harness.processor.isFull, true);
      harness.log.release();
      await waitTicks(2);
    }
    assert.deepEqual([told, harness.performed, harness.log.tail()], [[], [], tail]);
    harness.processor.abandon();
  });

  it("all accepted proposals are stored in order once there is space, without a restart", async () => {
    const { harness, accepted, told } = await harnessOnFullDisk();
    await harness.advance(1_000);
    harness.log.memory.capacityBytes = Number.POSITIVE_INFINITY;
    await harness.advance(1_000);
    assert.equal(told.length, 2);
    assert.equal(harness.processor.isFull, false);
    assert.deepEqual(
      harness.performed.map((effect) => ("id" in effect ? effect.id : effect.kind)),
      accepted,
    );
    const later = harness.invoke();
    harness.propose([later], told);
    await waitTicks();
    assert.equal(told.length, 3);
    const logged = (await harness.log.records()).flatMap(({ body }) =>
      body.kind === "invoke" ? [body.id] : [],
    );
    assert.deepEqual(logged, [...accepted, later.id]);
    await harness.processor.close();
  });

  it("the engine's own records also wait, and none is lost", async () => {
    const { harness } = await harnessOnFullDisk();
    const told: string[] = [];
    harness.processor.submit({ kind: "timers-fired", keys: [] }, () => told.push("done"));
    await harness.advance(1_000);
    assert.deepEqual(told, []);
    harness.log.memory.capacityBytes = Number.POSITIVE_INFINITY;
    await harness.advance(1_000);
    assert.deepEqual(told, ["done"]);
    await harness.processor.close();
  });

  it("the batches that fit are stored when only some space is freed", async () => {
    const { harness, accepted, told } = await harnessOnFullDisk();
    const [first] = harness.log.appended;
    harness.log.memory.capacityBytes = harness.log.memory.usedBytes + (first?.payload.length ?? 0);
    await harness.advance(250);
    assert.equal(told.length, 1);
    assert.equal(harness.processor.isFull, true);
    harness.log.memory.capacityBytes = Number.POSITIVE_INFINITY;
    await harness.advance(1_000);
    assert.equal(told.length, accepted.length);
    await harness.processor.close();
  });
});

/** Starts a read of the current state and returns the responses that the reader receives. */
function readerOf({ processor }: PartitionHarness): string[] {
  const told: string[] = [];
  processor.whenDurable(
    () => told.push("told"),
    ({ code }) => told.push(code),
  );
  return told;
}

describe("readers of state that is not durable yet", () => {
  it("are notified once it is durable, without appending a record", async () => {
    await using harness = await PartitionHarness.open();
    harness.log.isHeld = true;
    harness.propose([harness.invoke()]);
    const first = readerOf(harness);
    await waitTicks();
    harness.propose([harness.invoke()]);
    const second = readerOf(harness);
    await waitTicks();
    assert.deepEqual([first, second], [[], []]);
    harness.log.release();
    await waitTicks();
    assert.deepEqual([first, second], [["told"], ["told"]]);
    assert.deepEqual(readerOf(harness), ["told"]);
    assert.equal(harness.log.appended.length, 2);
  });

  it("are rejected if the disk fills up while they wait, and for as long as it stays full", async () => {
    await using harness = await PartitionHarness.open();
    harness.log.memory.capacityBytes = harness.log.memory.usedBytes;
    harness.propose([harness.invoke()]);
    const waiting = readerOf(harness);
    await waitTicks();
    assert.deepEqual(waiting, ["disk-full"]);
    assert.deepEqual(readerOf(harness), ["disk-full"]);
    harness.log.memory.capacityBytes = Number.POSITIVE_INFINITY;
    await harness.advance(1_000);
    assert.deepEqual(readerOf(harness), ["told"]);
  });

  it("are rejected if the partition stops first", async () => {
    const harness = await PartitionHarness.open();
    harness.log.isHeld = true;
    harness.propose([harness.invoke()]);
    const waiting = readerOf(harness);
    harness.log.verdict = () => "unknown";
    await waitTicks();
    harness.processor.abandon();
    assert.deepEqual(waiting, ["shutting-down"]);
  });
});

describe("closing on a full disk", () => {
  it("does not wait for space, because non-durable records were never acknowledged", async () => {
    const { harness, told } = await harnessOnFullDisk();
    await harness.processor.close();
    assert.deepEqual(told, []);
  });

  it("gives up if the disk turns out to be full after closing has started", async () => {
    const harness = await PartitionHarness.open();
    harness.log.memory.capacityBytes = harness.log.memory.usedBytes;
    const told = harness.propose([harness.invoke()]);
    await harness.processor.close();
    assert.deepEqual(told, []);
  });
});
