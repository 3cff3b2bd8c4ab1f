import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { Outcome } from "@holdfast/engine";
import {
  type AppendOutcome,
  MemoryStore,
  storeDamage,
  type CheckpointStore,
  type InvocationCount,
  type StoreCorruptError,
} from "@holdfast/storage";

import { HeldProposals } from "./held-proposals.ts";
import { PartitionHarness, START_TIME, turns } from "./testing/partition-harness.ts";

const verdicts: ReadonlyArray<[name: string, verdict: AppendOutcome | Error, reason: RegExp]> = [
  ["an append that rejects", new Error("EIO: fdatasync"), /EIO: fdatasync/],
  ["another writer", "fenced", /taken over/],
  ["an append of unknown outcome", "unknown", /unknown/],
];

describe("a log that others may take over", () => {
  it("is written to before anybody is answered from the tables, or an attempt starts that has waited", async () => {
    const harness = await PartitionHarness.open();
    const { processor, log } = harness;
    const told: string[] = [];
    const ask = (): void => {
      const refuse = ({ code }: { readonly code: string }): number => told.push(code);
      processor.whenDurable(() => told.push("read"), refuse);
      processor.whenLeading(() => told.push("not ready"), refuse);
      processor.whenLeading(() => told.push("attempt"));
    };
    ask();
    assert.deepEqual(told.splice(0), ["read", "not ready", "attempt"]);
    log.isShared = true;
    log.isHeld = true;
    // An append of a moment ago is proof enough for an attempt.
    const wait = (): boolean => harness.clock.step(harness.clock.now() + 1_000);
    wait();
    ask();
    await turns();
    assert.deepEqual(told, []);
    log.release();
    await turns();
    assert.deepEqual(new Set(told.splice(0)), new Set(["read", "not ready", "attempt"]));
    log.verdict = () => "fenced";
    wait();
    ask();
    await turns();
    assert.deepEqual(told, ["shutting-down", "shutting-down"]);
    processor.abandon();
  });
});

for (const [name, verdict, reason] of verdicts) {
  describe(`after ${name}`, () => {
    it("the partition has failed, once, and nothing is performed or told any more", async () => {
      await using harness = await PartitionHarness.open();
      harness.log.isHeld = true;
      const before = harness.propose([harness.invoke()]);
      await turns();
      const failing = harness.log.tail() + 2;
      harness.log.verdict = (position) => (position === failing ? verdict : undefined);
      const lost = harness.propose([harness.invoke()]);
      await turns();
      // The one before was on its way when the log failed: it may have become durable, but this process is done acting.
      harness.log.resume();
      await turns(10);
      assert.equal(harness.failures.length, 1);
      assert.match(harness.failures[0]?.message ?? "", reason);
      assert.deepEqual([before, lost, harness.performed], [[], [], []]);
      assert.equal(harness.processor.failure, harness.failures[0]);
      await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
      harness.processor.submit(harness.invoke(), () => assert.fail("told of something after the failure"));
      await turns();
      assert.equal(harness.log.appended.length, 1);
      assert.equal(harness.failures.length, 1);
    });

    it("whoever waits for the outcome of a proposal is told that it is unknown", async () => {
      await using harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      await assert.rejects(harness.processor.propose(harness.invoke()), (error: Error) => {
        assert.match(error.message, /before it could tell whether this was recorded/);
        assert.match(error.message, reason);
        return true;
      });
    });

    it("everybody whose proposal is not durable is answered by a process that goes on without it", async () => {
      const harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      const told = harness.propose([harness.invoke(), harness.invoke()]);
      await turns();
      assert.deepEqual(told, []);
      harness.processor.dismiss();
      assert.deepEqual(
        told.map((outcome) => outcome.ok || outcome.code),
        ["outcome-unknown", "outcome-unknown"],
      );
    });

    it("a start that meets it rejects instead of waiting for ever", async () => {
      const crashed = await PartitionHarness.open();
      const opening = crashed.reopen({
        whileStarting: async ({ log }) => void (log.verdict = () => verdict),
      });
      await assert.rejects(opening, reason);
    });

    it("fires no timer any more", async () => {
      await using harness = await PartitionHarness.open();
      harness.propose([harness.invoke({ startAt: harness.clock.now() + 1_000 })]);
      await turns();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      await turns();
      assert.equal(harness.failures.length, 1);
      await harness.advance(10_000);
      assert.equal(harness.failures.length, 1);
      assert.deepEqual(harness.performed, []);
    });

    it("closing ends, also while a checkpoint waits for the log", async () => {
      const harness = await PartitionHarness.open();
      harness.log.isHeld = true;
      harness.propose([harness.invoke()]);
      const checkpoint = assert.rejects(harness.processor.checkpoint(), { code: "shutting-down" });
      await turns();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      await turns();
      assert.equal(harness.failures.length, 1);
      await checkpoint;
      await harness.processor.close();
      assert.equal(harness.storeMemory.appliedPosition, 0);
    });

    it("closing that had begun before ends too", async () => {
      const harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      const closed = harness.processor.close();
      await closed;
      assert.equal(harness.failures.length, 1);
    });
  });
}

/** Schedules an invocation and then breaks its row in memory, as a bug would: its timer, once due, meets the impossible. */
async function damage(harness: PartitionHarness) {
  const scheduled = harness.invoke({ startAt: harness.clock.now() + 1 });
  harness.propose([scheduled]);
  await turns();
  harness.processor.tables.invocations.edit(scheduled.id).status = "paused";
  return scheduled;
}

describe("a record that the fold finds impossible", () => {
  it("fails the partition and does not reach the log, nor does what shares its batch", async () => {
    await using harness = await PartitionHarness.open();
    await damage(harness);
    const durable = harness.log.tail();
    const told = harness.propose([harness.invoke()]);
    harness.clock.step(harness.clock.now() + 1);
    await turns();
    assert.equal(harness.failures.length, 1);
    assert.match(harness.failures[0]?.message ?? "", /start timer of .* which is paused/);
    assert.equal(harness.log.tail(), durable);
    assert.deepEqual(told, []);
  });

  it("leaves what was durable to the next start", async () => {
    const harness = await PartitionHarness.open();
    const kept = await damage(harness);
    harness.clock.step(harness.clock.now() + 1);
    await using again = await harness.reopen();
    assert.equal(again.status(kept.id), "scheduled");
    await again.advance(1_000);
    assert.equal(again.status(kept.id), "running");
  });
});

describe("when the store is damaged", () => {
  /** An empty store with the methods that the test gives. */
  async function storeWith(methods: Partial<CheckpointStore>): Promise<CheckpointStore> {
    return Object.assign(await MemoryStore.open(), methods);
  }

  it("the partition fails, whoever it was that wanted to read", async () => {
    const listeners: Array<(reason: StoreCorruptError) => void> = [];
    const store = await storeWith({ onDamaged: (listener) => void listeners.push(listener) });
    const harness = await PartitionHarness.open({ store });
    const damage = storeDamage(
      "checkpoint.db",
      { table: "objects", key: "a" },
      "it has changed since it was written",
    );
    for (const listener of listeners) listener(damage);
    assert.deepEqual(harness.failures, [damage]);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
    await harness.processor.close();
  });

  it("a commit that finds it is not tried again: the partition fails", async () => {
    const damage = storeDamage("checkpoint.db", { table: "store" }, "it has changed since it was written");
    const harness = await PartitionHarness.open({
      store: await storeWith({ commit: () => Promise.reject(damage) }),
    });
    await assert.rejects(harness.processor.checkpoint(), { code: "shutting-down" });
    assert.deepEqual(harness.failures, [damage]);
    assert.deepEqual(harness.warnings, []);
    await harness.processor.close();
  });

  it("a start that finds fewer running invocations than there are rejects, and leaves none behind", async () => {
    const counts: InvocationCount[] = [{ service: "greeter", handler: "greet", status: "running", count: 1 }];
    const opening = PartitionHarness.open({ store: await storeWith({ countInvocations: () => counts }) });
    await assert.rejects(opening, /an index has 0 running ones, and there are 1/);
  });
});

describe("a record that cannot be written down", () => {
  const unwritable = (harness: PartitionHarness) => ({ ...harness.invoke(), startAt: 0.5 });

  it("is refused alone: nothing of it is in the tables, and what shares its batch becomes durable", async () => {
    await using harness = await PartitionHarness.open();
    const [before, after, refused] = [harness.invoke(), harness.invoke(), unwritable(harness)];
    const told = harness.propose([before]);
    assert.throws(() => harness.propose([refused]), {
      code: "request-invalid",
      message: /cannot be recorded as "invoke": uint out of range: 0\.5/,
    });
    harness.propose([after], told);
    await turns();
    assert.equal(harness.processor.tables.invocations.get(refused.id), undefined);
    assert.deepEqual(
      (await harness.log.records()).slice(-2).map(({ body }) => body.kind === "invoke" && body.id),
      [before.id, after.id],
    );
    assert.equal(told.length, 2);
    assert.deepEqual(harness.failures, []);
  });

  it("rejects the promise of whoever waits for its outcome, and only that one", async () => {
    await using harness = await PartitionHarness.open();
    const accepted = harness.processor.propose(harness.invoke());
    await assert.rejects(harness.processor.propose(unwritable(harness)), { code: "request-invalid" });
    assert.equal((await accepted).ok, true);
  });

  it("is told when its turn comes, if it had to wait for the store", async () => {
    const outcomes: Outcome[] = [];
    const done = (outcome: Outcome): number => outcomes.push(outcome);
    let mustWait = true;
    await using harness = await PartitionHarness.open();
    const held = new HeldProposals({
      soon: (run) => setImmediate(run),
      mustWait: () => mustWait,
      submit: (body, told, urgency) => harness.processor.submit(body, told, urgency),
    });
    held.take(unwritable(harness), done);
    held.take(harness.invoke(), done);
    mustWait = false;
    held.release();
    await turns();
    assert.deepEqual(
      outcomes.map((outcome) => outcome.ok || outcome.code),
      ["request-invalid", true],
    );
  });

  it("fails the partition when the engine itself must record it", async () => {
    await using harness = await PartitionHarness.open();
    harness.propose([harness.invoke({ startAt: harness.clock.now() + 1 })]);
    await turns();
    // A clock that is broken stands for whatever could make its own records unwritable.
    harness.clock.now = () => Number.POSITIVE_INFINITY;
    harness.clock.step(START_TIME + 1);
    await turns();
    assert.match(harness.failures[0]?.message ?? "", /cannot be recorded as "timers-fired"/);
  });
});

describe("a log that finds out by itself that it can take nothing more", () => {
  it("ends the partition at once, and not with the next proposal", async () => {
    await using harness = await PartitionHarness.open();
    harness.log.tellFailure(new Error("EIO: the seal"));
    assert.match(harness.failures[0]?.message ?? "", /the seal/);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
  });

  it("says nothing of a partition that is closing anyway", async () => {
    const harness = await PartitionHarness.open();
    await harness.processor.close();
    harness.log.tellFailure(new Error("EIO: the seal"));
    assert.deepEqual(harness.failures, []);
  });
});
