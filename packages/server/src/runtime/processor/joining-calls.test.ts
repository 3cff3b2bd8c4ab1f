import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { evenLayout } from "@holdfast/engine";
import { encodeMessage, MessageType } from "@holdfast/protocol";

import { PartitionHarness, waitTicks } from "./testing/partition-harness.ts";

const STEP = [
  { type: MessageType.Run, completionId: 1 },
  {
    type: MessageType.ProposeRunCompletion,
    completionId: 1,
    result: { kind: "value", value: new Uint8Array() },
  },
].map((message) => ({ type: message.type, body: encodeMessage(message), message }));

/** Returns a harness whose latest batch has just acknowledged a step of each of `handlers` handlers. */
async function afterBatchOf(handlers, { isPartitioned = true } = {}) {
  const harness = await PartitionHarness.open();
  if (isPartitioned) harness.processor.tables.partitions.setPlacement({ ...evenLayout(1), partition: 0 });
  const calls = Array.from({ length: handlers }, () => harness.invoke());
  harness.propose(calls);
  await waitTicks();
  harness.propose(calls.map(({ id }) => ({ ...harness.end(id), messages: STEP })));
  await waitTicks();
  assert.equal(harness.performed.filter(({ kind }) => kind === "ack-run").length, handlers);
  harness.log.appended.length = 0;
  return harness;
}

/** Submits a call as the ingress does, and returns a function that tells whether its handler has started. */
async function call(harness) {
  const record = harness.invoke();
  harness.processor.submitFromOutside(record, () => {}, "deferrable");
  await waitTicks();
  return () => harness.performed.some((effect) => effect.kind === "start-attempt" && effect.id === record.id);
}

describe("a new call in a partition whose handlers are about to respond", () => {
  it("shares their next batch", async () => {
    await using harness = await afterBatchOf(4);
    const hasStarted = await call(harness);
    assert.equal(hasStarted(), false);
    harness.propose([harness.end(harness.performed[0].id)]);
    await waitTicks();
    assert.deepEqual([hasStarted(), harness.log.appended.length], [true, 1]);
  });

  it("waits at most 3 ms, even if more calls arrive", async () => {
    await using harness = await afterBatchOf(4);
    const first = await call(harness);
    await harness.advance(2);
    const second = await call(harness);
    await harness.advance(1);
    await waitTicks();
    assert.deepEqual([first(), second(), harness.log.appended.length], [true, true, 1]);
  });

  it("stops waiting when a caller repeats it", async () => {
    await using harness = await afterBatchOf(4);
    const record = { ...harness.invoke(), idempotencyKey: "key" };
    for (const appends of [0, 1]) {
      harness.processor.submitFromOutside(record, () => {}, "deferrable");
      await waitTicks();
      assert.deepEqual([harness.log.appended.length, harness.failures], [appends, []]);
    }
  });

  it("becomes durable when the partition closes", async () => {
    const harness = await afterBatchOf(4);
    await call(harness);
    await harness.processor.close();
    assert.equal(harness.log.appended.length, 1);
  });
});

describe("a new call starts immediately", () => {
  it("after a batch for few handlers", async () => {
    await using harness = await afterBatchOf(3);
    assert.equal((await call(harness))(), true);
  });

  it("after a batch that only started handlers", async () => {
    await using harness = await afterBatchOf(4);
    harness.propose(Array.from({ length: 4 }, () => harness.invoke()));
    await waitTicks();
    assert.equal((await call(harness))(), true);
  });

  it("if the handlers have not responded in time", async () => {
    await using harness = await afterBatchOf(4);
    await harness.advance(3);
    assert.equal((await call(harness))(), true);
  });

  it("on a server with one partition", async () => {
    await using harness = await afterBatchOf(4, { isPartitioned: false });
    assert.equal((await call(harness))(), true);
  });
});
