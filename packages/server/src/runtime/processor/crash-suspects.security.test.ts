import assert from "node:assert/strict";
import { describe, it } from "node:test";

import {
  planCrashSuspectResumes,
  toCrashSuspect,
  type EngineCrashPolicy,
  type CrashSuspect,
} from "./crash-suspects.ts";
import { PartitionHarness, waitTicks } from "./testing/partition-harness.ts";

const RULES: EngineCrashPolicy = { crashesMax: 5, holdMs: 30_000 };

/**
 * Simulates a process that restarts after each crash. `culprit` crashes it `fuseMs` after starting to run, and no other
 * invocation ever finishes a step. Returns the first paused invocation and the number of crashes until then.
 */
function crashUntilPaused(
  ids: readonly string[],
  culprit: string,
  fuseMs: number,
  crashesBefore: (index: number) => number = () => 0,
): { crashes: number; paused: string } {
  const all = ids.map((id, index) => ({ id, crashes: crashesBefore(index), resumedLater: false, waitMs: 0 }));
  for (let crashes = 1; crashes < 1_000; crashes++) {
    const crashAfterMs = (all.find(({ id }) => id === culprit)?.waitMs ?? 0) + fuseMs;
    const running = all.filter(({ waitMs }) => waitMs <= crashAfterMs);
    for (const one of running) one.crashes += 1;
    const plan = planCrashSuspectResumes(running, RULES);
    for (const one of all) one.waitMs = Math.max(0, one.waitMs - crashAfterMs);
    for (const one of running) {
      const restart = plan.get(one.id);
      if (restart?.kind === "pause") return { crashes, paused: one.id };
      one.waitMs = restart?.kind === "wait" ? restart.delayMs : 0;
      one.resumedLater = restart?.kind === "wait";
    }
  }
  assert.fail("nobody was ever paused");
}

describe("the search for the invocation that crashes the process", () => {
  for (const fuseMs of [1, 29_999, 45_000, 15 * 60_000]) {
    for (const count of [1, 2, 3, 8, 1_000]) {
      it(`pauses only the culprit among ${count} invocations if it crashes after ${fuseMs} ms, at any position`, () => {
        const ids = Array.from({ length: count }, (_, index) => `inv_${String(index).padStart(4, "0")}`);
        for (const at of new Set([0, count >> 1, count - 1])) {
          const culprit = ids[at] ?? "";
          const { crashes, paused } = crashUntilPaused(ids, culprit, fuseMs);
          assert.equal(paused, culprit);
          // After seven crashes, the delay exceeds the longest `fuseMs` here. Then every three crashes halve the suspects.
          assert.ok(crashes <= RULES.crashesMax + 8 + 3 * Math.ceil(Math.log2(count)), `${crashes} crashes`);
        }
      });
    }
  }

  it("is not misled by an innocent invocation that was running in more crashes than the culprit", () => {
    const ids = Array.from({ length: 16 }, (_, index) => `inv_${String(index).padStart(2, "0")}`);
    for (const culprit of ids) {
      // The invocations start with up to eleven earlier crashes. The culprit's count depends on its position.
      const { paused } = crashUntilPaused(ids, culprit, 1_000, (index) => 5 + (index % 7));
      assert.equal(paused, culprit);
    }
  });

  it("suspects no invocation before the crash limit is reached", () => {
    const plan = planCrashSuspectResumes([running("a", 4), running("b", 1)], RULES);
    assert.deepEqual([...plan.values()], [{ kind: "go on" }, { kind: "go on" }]);
  });

  it("never delays a suspect for more than an hour", () => {
    const plan = planCrashSuspectResumes([running("a", 5_000), running("b", 5_000)], RULES);
    assert.deepEqual([...plan.values()], [{ kind: "go on" }, { kind: "wait", delayMs: 3_600_000 }]);
  });
});

function running(id: string, crashes: number): CrashSuspect {
  return { id, crashes, resumedLater: false };
}

describe("an invocation that was running when the engine crashed", () => {
  const rules: EngineCrashPolicy = { crashesMax: 3, holdMs: 1_000 };

  async function reopen(
    crashed: PartitionHarness,
    afterCrash: EngineCrashPolicy | undefined,
  ): Promise<PartitionHarness> {
    const harness = await crashed.reopen(afterCrash === undefined ? {} : { afterCrash });
    await waitTicks();
    return harness;
  }

  it("is retried, and is paused with a reason once it reaches the crash limit", async () => {
    let harness = await PartitionHarness.open();
    const body = harness.invoke();
    harness.propose([body]);
    await waitTicks();
    const statuses: Array<string | undefined> = [];
    for (let crash = 1; crash <= 3; crash++) {
      harness = await reopen(harness, rules);
      statuses.push(harness.status(body.id));
      // The crash count must survive a checkpoint.
      await harness.processor.checkpoint();
    }
    assert.deepEqual(statuses, ["running", "running", "paused"]);
    const row = harness.processor.tables.invocations.get(body.id);
    assert.equal(row?.lastFailure?.code, "crash-loop");
    assert.match(row?.events.at(-1)?.message ?? "", /in each of the last 3 crashes/);
    assert.match(harness.warnings.join("\n"), new RegExp(`${body.id} \\(greeter/greet\\).*was paused`));
    await harness.processor.close();
  });

  it("is known to have been delayed from its idle periods, whatever its message", async () => {
    let harness = await PartitionHarness.open();
    const bodies = [harness.invoke(), harness.invoke()];
    harness.propose(bodies);
    await waitTicks();
    for (let crash = 1; crash <= 3; crash++) harness = await reopen(harness, rules);
    await harness.advance(rules.holdMs);
    const rows = bodies.map(({ id }) => harness.processor.tables.invocations.get(id));
    const suspects = rows.map((row) =>
      toCrashSuspect({ ...row, lastFailure: { ...row.lastFailure, message: "" } }),
    );
    assert.deepEqual(new Set(rows.map(({ status }) => status)), new Set(["running"]));
    assert.equal(suspects.filter(({ resumedLater }) => resumedLater).length, 1);
    await harness.processor.close();
  });

  it("has its crash count reset when an operator resumes it", async () => {
    let harness = await PartitionHarness.open();
    const body = harness.invoke();
    harness.propose([body]);
    await waitTicks();
    for (let crash = 1; crash <= 3; crash++) harness = await reopen(harness, rules);
    assert.ok((await harness.processor.propose({ kind: "resume", id: body.id, deployment: undefined })).ok);
    harness = await reopen(harness, rules);
    assert.equal(harness.status(body.id), "running");
    await harness.processor.close();
  });

  it("does not become a suspect through any number of planned restarts", async () => {
    let harness = await PartitionHarness.open();
    const body = harness.invoke();
    harness.propose([body]);
    await waitTicks();
    for (let restart = 0; restart < 10; restart++) harness = await reopen(harness, undefined);
    assert.equal(harness.status(body.id), "running");
    await harness.processor.close();
  });
});

it("recognizes a suspect whose retry was delayed by an earlier release", () => {
  const wasDelayed = (message: string): boolean =>
    toCrashSuspect({ id: "a", breaks: [], lastFailure: { code: "engine-crashed", count: 1, message } })
      .resumedLater;
  const crashed = "The engine crashed while this attempt ran";
  assert.equal(wasDelayed(crashed), false);
  assert.equal(
    wasDelayed(`${crashed}. It follows later, in case one of those that go on crashes it again`),
    true,
  );
});
