import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Effect } from "@holdfast/engine";

import { PartitionRig, turns } from "./testing/partition-rig.ts";

/** Attempts that were started, in order: "<id>#<attempt>". */
function startsIn(effects: readonly Effect[]): string[] {
  return effects.flatMap((effect) =>
    effect.kind === "start-attempt" ? [`${effect.id}#${effect.attempt}`] : [],
  );
}

describe("starting after a crash", () => {
  it("gives every invocation that was running one new attempt, whether the store or the log has it", async () => {
    const crashed = await PartitionRig.open();
    const stored = crashed.invoke();
    crashed.propose([stored]);
    await crashed.processor.checkpoint();
    const logged = crashed.invoke();
    const ended = crashed.invoke();
    crashed.propose([logged, ended, crashed.end(ended.id)]);
    await turns();
    await using rig = await crashed.reopen();
    await turns();
    assert.deepEqual(startsIn(rig.performed).toSorted(), [`${stored.id}#2`, `${logged.id}#2`].toSorted());
  });

  it("starts what a timer wakes during the start only once", async () => {
    const crashed = await PartitionRig.open();
    const delayed = crashed.invoke({ startAt: crashed.clock.now() + 1_000 });
    crashed.propose([delayed]);
    await turns();
    await using rig = await crashed.reopen({
      whileStarting: async (starting) => {
        starting.log.isHeld = true;
        await turns();
        await starting.advance(2_000);
        assert.equal(starting.status(delayed.id), "running");
        starting.log.resume();
      },
    });
    await turns();
    assert.deepEqual(startsIn(rig.performed), [`${delayed.id}#1`]);
  });

  it("refuses what an attempt of the crashed process still proposes", async () => {
    const crashed = await PartitionRig.open();
    const body = crashed.invoke();
    crashed.propose([body]);
    await turns();
    await using rig = await crashed.reopen();
    const late = await rig.processor.propose(rig.end(body.id, 1));
    assert.equal(late.ok ? "accepted" : late.code, "stale-attempt");
    assert.equal(rig.status(body.id), "running");
    const own = await rig.processor.propose(rig.end(body.id, 2));
    assert.equal(own.ok, true);
    assert.equal(rig.status(body.id), "completed");
  });
});
