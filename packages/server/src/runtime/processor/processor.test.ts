import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { type ApplyOutcome, invocationSerial } from "@holdfast/engine";
import { HoldfastError } from "@holdfast/protocol";
import { MemoryStoreData } from "@holdfast/storage";

import { ANY_SERIAL, CompletionWaiters } from "./completion-waiters.ts";
import { PartitionHarness, slowStore, START_TIME, waitTicks } from "./testing/partition-harness.ts";

const serialOf = ({ processor }, id) => invocationSerial(processor.tables.invocations.get(id));
const created = (harness, id) => ({
  ok: true,
  detail: { id, existed: false, serial: serialOf(harness, id) },
});

describe("group commit", () => {
  it("puts all proposals of one tick into one batch", async () => {
    await using harness = await PartitionHarness.open();
    const bodies = Array.from({ length: 50 }, () => harness.invoke());
    const outcomes = harness.propose(bodies);
    await waitTicks();
    assert.equal(harness.log.appended.length, 1);
    assert.deepEqual(
      outcomes,
      bodies.map(({ id }) => created(harness, id)),
    );
  });

  for (const [log, isShared, appends] of [
    ["its own log, of which one is synced and one waits for it", false, 2],
    ["a log that servers share, which are slow", true, 1],
  ] as const) {
    it(`collects proposals that arrive during appends to ${log}, into one more batch`, async () => {
      await using harness = await PartitionHarness.open();
      harness.log.isShared = isShared;
      harness.log.isHeld = true;
      const outcomes: ApplyOutcome[] = [];
      for (let turn = 0; turn < 10; turn++) {
        harness.propose([harness.invoke()], outcomes);
        await waitTicks(2);
      }
      assert.equal(harness.log.appended.length, appends);
      harness.log.resume();
      await waitTicks();
      assert.equal(harness.log.appended.length, appends + 1);
      assert.equal(outcomes.length, 10);
    });
  }

  it("closes a batch early when it reaches its maximum size", async () => {
    await using harness = await PartitionHarness.open({ batchBytesMax: 10_000 });
    const outcomes = harness.propose(Array.from({ length: 10 }, () => harness.invoke({ bytes: 4_000 })));
    await waitTicks();
    assert.equal(harness.log.appended.length, 4);
    for (const { payload } of harness.log.appended) assert.ok(payload.length < 15_000, `${payload.length}`);
    assert.equal(outcomes.length, 10);
  });

  it("includes the records that sessions flush at the end of the tick in the same batch", async () => {
    await using harness = await PartitionHarness.open();
    const handedOver = harness.invoke();
    let pending: typeof handedOver | undefined = handedOver;
    harness.onFlush = () => {
      const body = pending;
      pending = undefined;
      if (body !== undefined) harness.processor.submit(body, () => {});
    };
    harness.propose([harness.invoke()]);
    await waitTicks();
    assert.equal(harness.log.appended.length, 1);
    assert.ok(harness.processor.tables.invocations.get(handedOver.id));
  });
});

describe("a deferrable record", () => {
  /** Returns a harness with a busy object, so that another call to the object is only queued. */
  async function harnessWithBusyObject(): Promise<PartitionHarness> {
    const harness = await PartitionHarness.open();
    harness.propose([harness.invoke({ key: "busy" })]);
    await waitTicks();
    harness.log.appended.length = 0;
    return harness;
  }

  it("that only queues a call joins the batch of the next record with a waiting caller", async () => {
    await using harness = await harnessWithBusyObject();
    const outcomes: ApplyOutcome[] = [];
    const queued = harness.invoke({ key: "busy" });
    harness.processor.submitFromOutside(queued, (outcome) => outcomes.push(outcome), "deferrable");
    await waitTicks();
    assert.deepEqual([harness.log.appended.length, outcomes.length, harness.processor.isBusy], [0, 0, false]);
    harness.propose([harness.invoke()], outcomes);
    await waitTicks();
    assert.deepEqual([harness.log.appended.length, outcomes.length], [1, 2]);
    assert.deepEqual(outcomes[0], created(harness, queued.id));
  });

  it("becomes durable automatically after a short delay", async () => {
    await using harness = await harnessWithBusyObject();
    const outcomes: ApplyOutcome[] = [];
    for (let count = 0; count < 3; count++) {
      const done = (outcome: ApplyOutcome): number => outcomes.push(outcome);
      harness.processor.submitFromOutside(harness.invoke({ key: "busy" }), done, "deferrable");
    }
    await harness.advance(1);
    await waitTicks();
    assert.deepEqual([harness.log.appended.length, outcomes.length], [1, 3]);
  });

  it("becomes durable when the partition closes", async () => {
    const harness = await harnessWithBusyObject();
    const outcomes: ApplyOutcome[] = [];
    const done = (outcome: ApplyOutcome): number => outcomes.push(outcome);
    harness.processor.submitFromOutside(harness.invoke({ key: "busy" }), done, "deferrable");
    await harness.processor.close();
    assert.equal(outcomes.length, 1);
  });

  it("is not deferred if it has effects", async () => {
    await using harness = await harnessWithBusyObject();
    const outcomes: ApplyOutcome[] = [];
    const done = (outcome: ApplyOutcome): number => outcomes.push(outcome);
    harness.processor.submitFromOutside(harness.invoke({ key: "idle" }), done, "deferrable");
    await waitTicks();
    assert.deepEqual([harness.log.appended.length, outcomes.length], [1, 1]);
  });
});

describe("acting after durability", () => {
  it("applies a record immediately, but performs no effects and reports no outcome until the append resolves", async () => {
    await using harness = await PartitionHarness.open();
    harness.log.isHeld = true;
    const body = harness.invoke();
    const completed: string[] = [];
    harness.processor.addWaiter({
      id: body.id,
      serial: ANY_SERIAL,
      onCompleted: () => completed.push(body.id),
    });
    const outcomes = harness.propose([body, harness.end(body.id)]);
    assert.equal(harness.status(body.id), "completed");
    await waitTicks(10);
    assert.deepEqual([outcomes, harness.performed, completed], [[], [], []]);
    harness.log.release();
    await waitTicks();
    assert.equal(outcomes.length, 2);
    assert.deepEqual(
      harness.performed.map(({ kind }) => kind),
      ["start-attempt"],
    );
    assert.deepEqual(completed, [body.id]);
    harness.log.isHeld = false;
  });

  it("performs effects in record order and reports outcomes in proposal order", async () => {
    await using harness = await PartitionHarness.open();
    const order: string[] = [];
    harness.log.isHeld = true;
    const first = [harness.invoke(), harness.invoke(), harness.invoke()];
    const second = [harness.invoke(), harness.invoke()];
    const perform = harness.performed.push.bind(harness.performed);
    harness.performed.push = (...effects) => {
      for (const effect of effects) order.push(`effect ${"id" in effect ? effect.id : ""}`);
      return perform(...effects);
    };
    for (const body of first)
      harness.processor.submitFromOutside(body, () => order.push(`outcome ${body.id}`));
    await waitTicks();
    for (const body of second)
      harness.processor.submitFromOutside(body, () => order.push(`outcome ${body.id}`));
    await waitTicks();
    harness.log.release();
    await waitTicks();
    harness.log.release();
    await waitTicks();
    assert.deepEqual(order, [
      ...first.map(({ id }) => `effect ${id}`),
      ...first.map(({ id }) => `outcome ${id}`),
      ...second.map(({ id }) => `effect ${id}`),
      ...second.map(({ id }) => `outcome ${id}`),
    ]);
    harness.log.isHeld = false;
  });

  it("does not notify a listener that has been removed", async () => {
    await using harness = await PartitionHarness.open();
    const body = harness.invoke();
    const heard: string[] = [];
    const stop = harness.processor.addWaiter({
      id: body.id,
      serial: ANY_SERIAL,
      onCompleted: () => heard.push("stopped"),
    });
    harness.processor.addWaiter({
      id: body.id,
      serial: ANY_SERIAL,
      onCompleted: () => heard.push("listening"),
    });
    stop();
    stop();
    harness.propose([body, harness.end(body.id)]);
    await waitTicks();
    assert.deepEqual(heard, ["listening"]);
  });

  it("lets a proposer wait for an invocation that completes in the same batch", async () => {
    await using harness = await PartitionHarness.open();
    const body = harness.invoke();
    const heard = [];
    harness.processor.submitFromOutside(body, ({ detail }) =>
      harness.processor.addWaiter({ ...detail, onCompleted: ({ kind }) => heard.push(kind) }),
    );
    harness.propose([{ kind: "kill", id: body.id }]);
    await waitTicks();
    assert.deepEqual(heard, ["failure"]);
  });
});

describe("a caller that waits across a change of the leader", () => {
  /** Returns a caller of an invocation that replaces a killed one. The replacement is durable only if the log is not held. */
  async function waitForReplacement(isHeld) {
    const completions = new CompletionWaiters();
    const harness = await PartitionHarness.open({ completions });
    const body = { ...harness.invoke(), idempotencyKey: "key" };
    const { id } = body;
    await harness.processor.propose(body);
    harness.log.isHeld = isHeld;
    harness.propose([{ kind: "kill", id }, { kind: "purge", id, journalOnly: false }, body]);
    await waitTicks();
    const heard = [];
    completions.add({
      id,
      serial: serialOf(harness, id),
      onCompleted: ({ kind }) => heard.push(kind),
      onLost: () => heard.push("lost"),
    });
    return { harness, completions, body, id, heard };
  }

  it("does not receive an earlier invocation's outcome from the recovery", async () => {
    const { harness, completions, id, heard } = await waitForReplacement(false);
    await using next = await harness.reopen({ completions });
    await next.processor.propose(next.end(id, 2));
    assert.deepEqual(heard, ["value"]);
  });

  it("is told if its invocation was lost with the term", async () => {
    const { harness, completions, id, heard } = await waitForReplacement(true);
    await using next = await harness.reopen({ completions });
    await next.processor.propose(next.end(id, 2));
    assert.deepEqual([heard, completions.count], [["lost"], 0]);
  });

  it("does not receive a later invocation's outcome if a checkpoint skips its own", async () => {
    const { harness, completions, body, id, heard } = await waitForReplacement(false);
    const other = await harness.reopen();
    other.propose([other.end(id, 2), { kind: "purge", id, journalOnly: false }, body]);
    await other.processor.checkpoint();
    await other.processor.propose({ kind: "kill", id });
    await using _next = await other.reopen({ completions });
    assert.deepEqual(heard, ["lost"]);
  });

  for (const [isPurged, expected] of [
    [false, "value"],
    [true, "lost"],
  ])
    it(`gets "${expected}" if a checkpoint skips the ${isPurged ? "purge" : "completion"} of its invocation`, async () => {
      const { harness, completions, id, heard } = await waitForReplacement(false);
      const other = await harness.reopen();
      await other.processor.propose(other.end(id, 2));
      if (isPurged) await other.processor.propose({ kind: "purge", id, journalOnly: false });
      await other.processor.checkpoint();
      await using _next = await other.reopen({ completions });
      assert.deepEqual(heard, [expected]);
    });
});

describe("time", () => {
  it("never goes backward in the log, regardless of the machine's clock", async () => {
    await using harness = await PartitionHarness.open();
    const stamps = [0, 5_000, -3_600_000, 10, 7_000];
    for (const shift of stamps) {
      harness.clock.now = () => START_TIME + shift;
      harness.propose([harness.invoke()]);
      await waitTicks();
    }
    const times = (await harness.log.records()).map(({ at }) => at);
    assert.deepEqual(
      times,
      times.toSorted((a, b) => a - b),
    );
    assert.equal(times.at(-1), START_TIME + 7_000);
  });
});

describe("a disk that takes seconds for an append", () => {
  it("is detected independently of the wall clock, and is no longer reported once it catches up", async () => {
    await using harness = await PartitionHarness.open();
    const { clock, log, processor } = harness;
    log.isHeld = true;
    harness.propose([harness.invoke()]);
    await waitTicks();
    clock.now = () => clock.elapsed() + 3_600_000;
    assert.equal(processor.slowAppend, undefined);
    clock.step(clock.elapsed() + 2_001);
    assert.match(processor.slowAppend, /more than 2s/);
    log.resume();
    await waitTicks();
    assert.equal(processor.slowAppend, undefined);
  });
});

describe("overload", () => {
  it("rejects external proposals while too much is not yet durable, and accepts them again afterwards", async () => {
    await using harness = await PartitionHarness.open({ pendingBytesMax: 50_000, batchBytesMax: 10_000 });
    harness.log.isHeld = true;
    const outcomes: ApplyOutcome[] = [];
    let rejection: unknown;
    let accepted = 0;
    for (; accepted < 1_000 && rejection === undefined; accepted++) {
      try {
        harness.propose([harness.invoke({ bytes: 1_000 })], outcomes);
      } catch (error) {
        rejection = error;
        break;
      }
    }
    assert.ok(rejection instanceof HoldfastError);
    assert.equal(rejection.code, "overloaded");
    assert.doesNotMatch(rejection.message, /\?/, "the message names the reason");
    assert.ok(accepted > 40 && accepted < 60, `${accepted}`);
    await assert.rejects(harness.processor.propose(harness.invoke()), { code: "overloaded" });
    // The engine's own records are never rejected.
    harness.processor.submit({ kind: "timers-fired", keys: [] }, () => {});
    harness.log.resume();
    await waitTicks(10);
    assert.equal(outcomes.length, accepted);
    harness.propose([harness.invoke()], outcomes);
    await waitTicks();
    assert.equal(outcomes.length, accepted + 1);
  });
});

describe("a store that cannot keep up", () => {
  it("accepts a few more external proposals after it has fallen behind", async () => {
    const storeMemory = new MemoryStoreData();
    const slow = await slowStore(storeMemory);
    const checkpoints = { dirtyRows: 500, logBytes: 1e9, intervalMs: 1e9 };
    await using harness = await PartitionHarness.open({ store: slow.store, storeMemory, checkpoints });
    slow.hold();
    for (let count = 1; count <= 2_000; count++) {
      harness.processor.submit(harness.invoke(), () => {});
      if (count % 100 === 0) await waitTicks();
    }
    const outcomes = harness.propose(Array.from({ length: 100 }, () => harness.invoke()));
    await waitTicks();
    assert.ok(outcomes.length > 10 && outcomes.length <= 25, `${outcomes.length}`);
    slow.release();
    await harness.advance(5_000);
    await waitTicks(200);
    assert.equal(outcomes.length, 100);
  });

  it("makes external proposals and timers wait until it catches up, and rejects proposals that cannot wait", async () => {
    const storeMemory = new MemoryStoreData();
    const slow = await slowStore(storeMemory);
    const { store } = slow;
    const checkpoints = { dirtyRows: 10, logBytes: 1e9, intervalMs: 1e9 };
    await using harness = await PartitionHarness.open({ store, storeMemory, checkpoints });
    slow.hold();
    const outcomes = harness.propose([harness.invoke({ startAt: START_TIME + 5_000 })]);
    await waitTicks();
    const bodies = Array.from({ length: 1_500 }, () => harness.invoke());
    for (const [index, body] of bodies.entries()) {
      harness.propose([body], outcomes);
      if (index % 20 === 0) await waitTicks();
    }
    await waitTicks();
    const accepted = outcomes.length;
    assert.ok(accepted >= 1_000 && accepted < 1_100, `${accepted}`);
    const proposed = harness.processor.propose(harness.invoke());
    harness.performed.length = 0;
    await harness.advance(10_000);
    assert.deepEqual([harness.performed, outcomes.length], [[], accepted]);

    let rejection: unknown;
    for (let i = 0; i < 10_000 && rejection === undefined; i++) {
      try {
        harness.propose([harness.invoke()], outcomes);
      } catch (error) {
        rejection = error;
      }
    }
    assert.ok(rejection instanceof HoldfastError);
    assert.equal(rejection.code, "overloaded");
    assert.match(rejection.message, /the checkpoint store cannot keep up/);

    slow.release();
    await harness.advance(5_000);
    await waitTicks(200);
    assert.equal((await proposed).ok, true);
    assert.ok(outcomes.length > 10_000, `${outcomes.length}`);
    assert.deepEqual(
      outcomes.slice(1, 1_501).map((outcome) => (outcome.ok ? outcome.detail?.id : undefined)),
      bodies.map(({ id }) => id),
    );
    const first = outcomes[0]?.ok === true ? outcomes[0].detail?.id : undefined;
    assert.ok(harness.performed.some((effect) => effect.kind === "start-attempt" && effect.id === first));
  });

  it("leaves no proposer without a response when the process continues without the partition", async () => {
    const slow = await slowStore(new MemoryStoreData());
    const checkpoints = { dirtyRows: 10, logBytes: 1e9, intervalMs: 1e9 };
    const harness = await PartitionHarness.open({ store: slow.store, checkpoints });
    slow.hold();
    const outcomes: ApplyOutcome[] = [];
    for (let count = 0; count < 1_500; count++) {
      harness.propose([harness.invoke()], outcomes);
      if (count % 20 === 0) await waitTicks();
    }
    assert.ok(outcomes.length < 1_500);
    harness.processor.dismiss();
    harness.processor.abandon();
    assert.equal(outcomes.length, 1_500);
    slow.release();
  });

  it("does not prevent held proposals from becoming durable when the partition closes", async () => {
    const slow = await slowStore(new MemoryStoreData());
    const { store } = slow;
    const checkpoints = { dirtyRows: 10, logBytes: 1e9, intervalMs: 1e9 };
    const harness = await PartitionHarness.open({ store, checkpoints });
    slow.hold();
    const outcomes: ApplyOutcome[] = [];
    for (let i = 0; i < 1_500; i++) {
      harness.propose([harness.invoke()], outcomes);
      if (i % 20 === 0) await waitTicks();
    }
    await waitTicks();
    assert.ok(outcomes.length < 1_500);
    const closed = harness.processor.close();
    await waitTicks();
    assert.equal(outcomes.length, 1_500);
    slow.release();
    await closed;
  });
});

describe("closing", () => {
  it("lets accepted proposals become durable and rejects later ones", async () => {
    const harness = await PartitionHarness.open();
    harness.log.isHeld = true;
    const body = harness.invoke();
    const outcomes = harness.propose([body]);
    const closed = harness.processor.close();
    assert.throws(() => harness.propose([harness.invoke()]), { code: "shutting-down" });
    await waitTicks();
    harness.log.release();
    await closed;
    assert.deepEqual(outcomes, [created(harness, body.id)]);
  });

  it("drops non-durable records when the partition is abandoned, as a crash would", async () => {
    const harness = await PartitionHarness.open();
    harness.log.isHeld = true;
    const outcomes = harness.propose([harness.invoke()]);
    await waitTicks();
    harness.processor.abandon();
    harness.log.release();
    await waitTicks(10);
    assert.deepEqual([outcomes, harness.performed, harness.failures], [[], [], []]);
  });
});
