import assert from "node:assert/strict";
import { test } from "node:test";

import { defaultApplySettings, evenLayout } from "@holdfast/engine";
import { sendToPartition } from "@holdfast/engine/internals";

import { BoundedWorkMonitor } from "./bounded-work.ts";
import { DurableState } from "./durable-state.ts";
import { CountingChecker } from "./monitor.ts";

/** Returns a partition with the smallest budget, and 2,000 messages in its outbox. */
function partitionWithBacklog() {
  const durable = new DurableState();
  const apply = (body) => durable.apply({ at: 1, body }, 1, true);
  apply({ kind: "engine-started", epoch: 1, settings: { ...defaultApplySettings, sliceSize: 1 } });
  apply({ kind: "set-placement", placement: { ...evenLayout(2), partition: 0 } });
  for (let count = 0; count < 2_000; count++)
    sendToPartition({ tables: durable.tables, at: 1, effects: [] }, 1, {
      kind: "stop-run",
      id: "",
      how: "kill",
    });
  return {
    monitor: new BoundedWorkMonitor(new CountingChecker(), durable),
    acknowledge: (acknowledged: number) =>
      apply({ kind: "receive", from: 1, first: 0, messages: [], acknowledged }),
  };
}

test("each record may remove 1,000 acknowledged messages, whatever its budget", () => {
  const { monitor, acknowledge } = partitionWithBacklog();
  for (const step of [acknowledge(1_000), acknowledge(2_000)]) {
    assert.equal(step.removedMessages, 1_000);
    monitor.follow(step);
  }
});

test("a record may not remove more messages", () => {
  const { monitor, acknowledge } = partitionWithBacklog();
  assert.throws(() => monitor.follow(acknowledge(1_001)), /WORK-1: a record removed 1001 messages/);
});

test("a removal does not permit other work", () => {
  const { monitor, acknowledge } = partitionWithBacklog();
  const step = acknowledge(1_000);
  assert.throws(
    () => monitor.follow({ ...step, rowAccesses: step.rowAccesses + 150 }),
    /WORK-1: .* row accesses/,
  );
  assert.throws(() => monitor.follow({ ...acknowledge(1_000), rowAccesses: 151 }), /the limit is 150/);
});
