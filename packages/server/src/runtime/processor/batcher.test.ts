import assert from "node:assert/strict";
import { it } from "node:test";

import { RecordBatcher } from "./batcher.ts";
import { waitTicks } from "./testing/partition-harness.ts";

it("a backlog gets one end-of-tick callback, however many appends complete", async () => {
  const scheduled = [];
  const ignore = () => {};
  const batcher = new RecordBatcher({
    clock: { elapsed: () => 0, soon: (run) => scheduled.push(run) },
    log: { tail: () => 0, append: async () => "ok" },
    batchBytesMax: Infinity,
    beforeClose: () => batcher.requestTick(),
    onDurable: () => batcher.durablePosition % 2 === 1 && batcher.requestAppend(),
    onClosed: ignore,
    edition: () => 0,
    onFull: ignore,
    onFailed: assert.ifError,
  });
  for (let tick = 1; tick <= 5; tick++) {
    batcher.requestAppend();
    for (const run of scheduled.splice(0)) run();
    await waitTicks(1);
    assert.deepEqual([batcher.durablePosition, scheduled.length], [2 * tick, 1]);
  }
});

it("a record that is proposed at the end of a tick is appended without another tick", () => {
  const scheduled = [];
  const appended = [];
  const ignore = () => {};
  const batcher = new RecordBatcher({
    clock: { elapsed: () => 0, soon: (run) => scheduled.push(run) },
    log: { tail: () => 0, append: ({ position }) => (appended.push(position), new Promise(ignore)) },
    batchBytesMax: Infinity,
    beforeClose: () => {
      batcher.encode({ at: 1, body: { kind: "timers-fired", keys: [] } });
      batcher.add({ outcome: { ok: true }, effects: [] }, undefined, "urgent");
    },
    onDurable: ignore,
    onClosed: ignore,
    edition: () => 0,
    onFull: ignore,
    onFailed: assert.ifError,
  });
  batcher.requestTick();
  scheduled.pop()();
  assert.deepEqual([appended, scheduled], [[1], []]);
});

it("an append that is requested at the end of a tick causes no further ticks while the log does not respond", () => {
  const scheduled = [];
  const appended = [];
  const ignore = () => {};
  const batcher = new RecordBatcher({
    clock: { elapsed: () => 0, soon: (run) => scheduled.push(run) },
    log: {
      isShared: true,
      tail: () => 0,
      append: ({ position }) => (appended.push(position), new Promise(ignore)),
    },
    batchBytesMax: Infinity,
    beforeClose: () => batcher.requestAppend(),
    onDurable: ignore,
    onClosed: ignore,
    edition: () => 0,
    onFull: ignore,
    onFailed: assert.ifError,
  });
  for (let tick = 1; tick <= 2; tick++) {
    batcher.requestTick();
    scheduled.pop()();
    assert.deepEqual([appended, scheduled], [[1], []]);
  }
});
