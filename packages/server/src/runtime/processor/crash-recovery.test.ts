import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { decodeRecords, type Effect } from "@holdfast/engine";

import { PartitionHarness, waitTicks } from "./testing/partition-harness.ts";

/** Returns the attempts that were started, in order, as "<id>#<attempt>". */
function startsIn(effects: readonly Effect[]): string[] {
  return effects.flatMap((effect) =>
    effect.kind === "start-attempt" ? [`${effect.id}#${effect.attempt}`] : [],
  );
}

describe("starting after a crash", () => {
  it("gives every running invocation one new attempt, whether it is in the store or only in the log", async () => {
    const crashed = await PartitionHarness.open();
    const stored = crashed.invoke();
    crashed.propose([stored]);
    await crashed.processor.checkpoint();
    const logged = crashed.invoke();
    const ended = crashed.invoke();
    crashed.propose([logged, ended, crashed.end(ended.id)]);
    await waitTicks();
    await using harness = await crashed.reopen();
    await waitTicks();
    assert.deepEqual(startsIn(harness.performed).toSorted(), [`${stored.id}#2`, `${logged.id}#2`].toSorted());
  });

  it("restarts many invocations in several batches", async () => {
    const crashed = await PartitionHarness.open();
    crashed.propose(Array.from({ length: 1_100 }, () => crashed.invoke()));
    await crashed.processor.checkpoint();
    const before = crashed.processor.durablePosition;
    await using harness = await crashed.reopen();
    while (harness.processor.isBusy) await waitTicks();
    assert.equal(new Set(startsIn(harness.performed)).size, 1_100);
    assert.equal(harness.processor.tables.backlog.running, 1_100);
    for await (const { payload } of harness.log.read(before + 1))
      assert.ok(decodeRecords(payload).length <= 201);
  });

  it("starts an invocation only once if a timer wakes it during startup", async () => {
    const crashed = await PartitionHarness.open();
    const delayed = crashed.invoke({ startAt: crashed.clock.now() + 1_000 });
    crashed.propose([delayed]);
    await waitTicks();
    await using harness = await crashed.reopen({
      whileStarting: async (starting) => {
        starting.log.isHeld = true;
        await waitTicks();
        await starting.advance(2_000);
        assert.equal(starting.status(delayed.id), "running");
        starting.log.resume();
      },
    });
    await waitTicks();
    assert.deepEqual(startsIn(harness.performed), [`${delayed.id}#1`]);
  });

  it("rejects late proposals from an attempt of the crashed process", async () => {
    const crashed = await PartitionHarness.open();
    const body = crashed.invoke();
    crashed.propose([body]);
    await waitTicks();
    await using harness = await crashed.reopen();
    const late = await harness.processor.propose(harness.end(body.id, 1));
    assert.equal(late.ok ? "accepted" : late.code, "stale-attempt");
    assert.equal(harness.status(body.id), "running");
    const own = await harness.processor.propose(harness.end(body.id, 2));
    assert.equal(own.ok, true);
    assert.equal(harness.status(body.id), "completed");
  });
});
