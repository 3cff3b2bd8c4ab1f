import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { ApplyOutcome } from "@holdfast/engine";
import {
  type AppendOutcome,
  MemoryStore,
  storeCorruptError,
  type CheckpointStore,
  type InvocationCount,
  type StoreCorruptError,
} from "@holdfast/storage";

import { ProposalBackpressure } from "./proposal-backpressure.ts";
import { PartitionHarness, START_TIME, waitTicks } from "./testing/partition-harness.ts";

const verdicts: ReadonlyArray<[name: string, verdict: AppendOutcome | Error, reason: RegExp]> = [
  ["an append that rejects", new Error("EIO: fdatasync"), /EIO: fdatasync/],
  ["another writer", "fenced", /taken over/],
  ["an append of unknown outcome", "unknown", /unknown/],
];

describe("a log that other servers can take over", () => {
  it("is appended to before a read is answered from the tables or a delayed attempt starts", async () => {
    const harness = await PartitionHarness.open();
    const { processor, log } = harness;
    processor.takeOver();
    const told: string[] = [];
    const ask = (): void => {
      const reject = ({ code }: { readonly code: string }): number => told.push(code);
      processor.whenDurable(() => told.push("read"), reject);
      processor.whenLeading(() => told.push("not ready"), reject);
      processor.whenLeading(() => told.push("attempt"));
    };
    ask();
    assert.deepEqual(told.splice(0), ["read", "not ready", "attempt"]);
    log.isShared = true;
    log.isHeld = true;
    // Let time pass, because a recent append is sufficient proof of leadership for an attempt.
    const wait = (): boolean => harness.clock.step(harness.clock.now() + 1_000);
    wait();
    ask();
    await waitTicks();
    assert.deepEqual(told, []);
    log.release();
    await waitTicks();
    assert.deepEqual(new Set(told.splice(0)), new Set(["read", "not ready", "attempt"]));
    log.verdict = () => "fenced";
    wait();
    ask();
    await waitTicks();
    assert.deepEqual(told, ["shutting-down", "shutting-down"]);
    processor.abandon();
  });
});

for (const [name, verdict, reason] of verdicts) {
  describe(`after ${name}`, () => {
    it("the partition fails once, and performs no more effects and reports no more outcomes", async () => {
      await using harness = await PartitionHarness.open();
      harness.log.isHeld = true;
      const before = harness.propose([harness.invoke()]);
      await waitTicks();
      const failing = harness.log.tail() + 2;
      harness.log.verdict = (position) => (position === failing ? verdict : undefined);
      const lost = harness.propose([harness.invoke()]);
      await waitTicks();
      // The earlier batch was in flight when the log failed. It may have become durable, but this process must no longer
      // act.
      harness.log.resume();
      await waitTicks(10);
      assert.equal(harness.failures.length, 1);
      assert.match(harness.failures[0]?.message ?? "", reason);
      assert.deepEqual([before, lost, harness.performed], [[], [], []]);
      assert.equal(harness.processor.failure, harness.failures[0]);
      await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
      harness.processor.submit(harness.invoke(), () => assert.fail("told of something after the failure"));
      await waitTicks();
      assert.equal(harness.log.appended.length, 1);
      assert.equal(harness.failures.length, 1);
    });

    it("a caller that is waiting for a proposal is told that its outcome is unknown", async () => {
      await using harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      await assert.rejects(harness.processor.propose(harness.invoke()), (error: Error) => {
        assert.match(error.message, /before it could confirm that the request was recorded/);
        assert.match(error.message, reason);
        return true;
      });
    });

    it("every non-durable proposal gets a response if the process continues without the partition", async () => {
      const harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      const told = harness.propose([harness.invoke(), harness.invoke()]);
      await waitTicks();
      assert.deepEqual(told, []);
      harness.processor.dismiss();
      assert.deepEqual(
        told.map((outcome) => outcome.ok || outcome.code),
        ["outcome-unknown", "outcome-unknown"],
      );
    });

    it("startup rejects instead of waiting forever", async () => {
      const crashed = await PartitionHarness.open();
      const opening = crashed.reopen({
        whileStarting: async ({ log }) => void (log.verdict = () => verdict),
      });
      await assert.rejects(opening, reason);
    });

    it("no more timers fire", async () => {
      await using harness = await PartitionHarness.open();
      harness.propose([harness.invoke({ startAt: harness.clock.now() + 1_000 })]);
      await waitTicks();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      await waitTicks();
      assert.equal(harness.failures.length, 1);
      await harness.advance(10_000);
      assert.equal(harness.failures.length, 1);
      assert.deepEqual(harness.performed, []);
    });

    it("closing finishes even while a checkpoint is waiting for the log", async () => {
      const harness = await PartitionHarness.open();
      harness.log.isHeld = true;
      harness.propose([harness.invoke()]);
      const checkpoint = assert.rejects(harness.processor.checkpoint(), { code: "shutting-down" });
      await waitTicks();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      await waitTicks();
      assert.equal(harness.failures.length, 1);
      await checkpoint;
      await harness.processor.close();
      assert.equal(harness.storeMemory.appliedPosition, 0);
    });

    it("a close that started before the failure also finishes", async () => {
      const harness = await PartitionHarness.open();
      harness.log.verdict = () => verdict;
      harness.propose([harness.invoke()]);
      const closed = harness.processor.close();
      await closed;
      assert.equal(harness.failures.length, 1);
    });
  });
}

/** Schedules an invocation and corrupts its row in memory, as a bug would. Its timer then violates an invariant. */
async function damage(harness: PartitionHarness) {
  const scheduled = harness.invoke({ startAt: harness.clock.now() + 1 });
  harness.propose([scheduled]);
  await waitTicks();
  harness.processor.tables.invocations.edit(scheduled.id).status = "paused";
  return scheduled;
}

describe("a record that violates an invariant of the state machine", () => {
  it("fails the partition, and neither it nor the rest of its batch reaches the log", async () => {
    await using harness = await PartitionHarness.open();
    await damage(harness);
    const durable = harness.log.tail();
    const told = harness.propose([harness.invoke()]);
    harness.clock.step(harness.clock.now() + 1);
    await waitTicks();
    assert.equal(harness.failures.length, 1);
    assert.match(harness.failures[0]?.message ?? "", /start timer of .* which is paused/);
    assert.equal(harness.log.tail(), durable);
    assert.deepEqual(told, []);
  });

  it("leaves the durable state intact for the next startup", async () => {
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
  /** Returns an empty store with the given methods overridden. */
  async function storeWith(methods: Partial<CheckpointStore>): Promise<CheckpointStore> {
    return Object.assign(await MemoryStore.open(), methods);
  }

  it("the partition fails, regardless of which reader detected the damage", async () => {
    const listeners: Array<(reason: StoreCorruptError) => void> = [];
    const store = await storeWith({ onDamaged: (listener) => void listeners.push(listener) });
    const harness = await PartitionHarness.open({ store });
    const damage = storeCorruptError(
      "checkpoint.db",
      { table: "objects", key: "a" },
      "it does not match its checksum",
    );
    for (const listener of listeners) listener(damage);
    assert.deepEqual(harness.failures, [damage]);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
    await harness.processor.close();
  });

  it("a commit that detects the damage is not retried, and the partition fails", async () => {
    const damage = storeCorruptError("checkpoint.db", { table: "store" }, "it does not match its checksum");
    const harness = await PartitionHarness.open({
      store: await storeWith({ commit: () => Promise.reject(damage) }),
    });
    await assert.rejects(harness.processor.checkpoint(), { code: "shutting-down" });
    assert.deepEqual(harness.failures, [damage]);
    assert.deepEqual(harness.warnings, []);
    await harness.processor.close();
  });

  it("startup rejects if it finds fewer running invocations than the store counts, instead of skipping some", async () => {
    const counts: InvocationCount[] = [{ service: "greeter", handler: "greet", status: "running", count: 1 }];
    const opening = PartitionHarness.open({ store: await storeWith({ countInvocations: () => counts }) });
    await assert.rejects(opening, /an index lists 0 running invocations, but the stored count is 1/);
  });
});

describe("a record that cannot be encoded", () => {
  const unwritable = (harness: PartitionHarness) => ({ ...harness.invoke(), startAt: 0.5 });

  it("is rejected without changing the tables, and the rest of its batch becomes durable", async () => {
    await using harness = await PartitionHarness.open();
    const [before, after, rejected] = [harness.invoke(), harness.invoke(), unwritable(harness)];
    const told = harness.propose([before]);
    assert.throws(() => harness.propose([rejected]), {
      code: "request-invalid",
      message: /cannot be recorded as "invoke": uint out of range: 0\.5/,
    });
    harness.propose([after], told);
    await waitTicks();
    assert.equal(harness.processor.tables.invocations.get(rejected.id), undefined);
    assert.deepEqual(
      (await harness.log.records()).slice(-2).map(({ body }) => body.kind === "invoke" && body.id),
      [before.id, after.id],
    );
    assert.equal(told.length, 2);
    assert.deepEqual(harness.failures, []);
  });

  it("rejects only its own proposer's promise", async () => {
    await using harness = await PartitionHarness.open();
    const accepted = harness.processor.propose(harness.invoke());
    await assert.rejects(harness.processor.propose(unwritable(harness)), { code: "request-invalid" });
    assert.equal((await accepted).ok, true);
  });

  it("is reported to its proposer on release if it had to wait for the store", async () => {
    const outcomes: ApplyOutcome[] = [];
    const done = (outcome: ApplyOutcome): number => outcomes.push(outcome);
    let mustWait = true;
    await using harness = await PartitionHarness.open();
    const held = new ProposalBackpressure({
      thresholds: { dirtyRows: 0, logBytes: 0 },
      soon: (run) => setImmediate(run),
      mustWait: () => mustWait,
      submit: (body, told, urgency) => harness.processor.submit(body, told, urgency),
    });
    held.take(unwritable(harness), done);
    held.take(harness.invoke(), done);
    mustWait = false;
    held.release();
    await waitTicks();
    assert.deepEqual(
      outcomes.map((outcome) => outcome.ok || outcome.code),
      ["request-invalid", true],
    );
  });

  it("fails the partition if it is one of the engine's own records", async () => {
    await using harness = await PartitionHarness.open();
    harness.propose([harness.invoke({ startAt: harness.clock.now() + 1 })]);
    await waitTicks();
    // The broken clock represents anything that could make the engine's own records unencodable.
    harness.clock.now = () => Number.POSITIVE_INFINITY;
    harness.clock.step(START_TIME + 1);
    await waitTicks();
    assert.match(harness.failures[0]?.message ?? "", /cannot be recorded as "timers-fired"/);
  });
});

describe("a log that reports a failure on its own", () => {
  it("fails the partition immediately, not at the next proposal", async () => {
    await using harness = await PartitionHarness.open();
    harness.log.tellFailure(new Error("EIO: the seal"));
    assert.match(harness.failures[0]?.message ?? "", /the seal/);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "shutting-down" });
  });

  it("does not fail a partition that is already closing", async () => {
    const harness = await PartitionHarness.open();
    await harness.processor.close();
    harness.log.tellFailure(new Error("EIO: the seal"));
    assert.deepEqual(harness.failures, []);
  });
});
