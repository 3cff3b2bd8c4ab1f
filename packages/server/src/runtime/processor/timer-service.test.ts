import assert from "node:assert/strict";
import { describe, it } from "node:test";

import { timerDueAt } from "@holdfast/engine";
import * as fc from "fast-check";

import { VirtualClock } from "../../base/virtual-clock.ts";
import { PartitionHarness, START_TIME, waitTicks } from "./testing/partition-harness.ts";
import { TimerService } from "./timer-service.ts";

const START = 1_000_000;
const HOUR = 3_600_000;

function keyOf(due: number, seq: number): string {
  return `${String(due).padStart(16, "0")}-${String(seq).padStart(15, "0")}`;
}

/** A timers table, a timer service on top of it, and a record of every timer that fired. */
class World {
  readonly clock = new VirtualClock(START);
  readonly rows = new Map<string, true>();
  readonly fired: Array<{ readonly key: string; readonly at: number }> = [];
  readonly service: TimerService;
  loads = 0;
  readonly #removed = new Set<string>();
  #seq = 0;

  constructor(window: number) {
    this.service = new TimerService({
      clock: this.clock,
      timers: {
        scanPage: (from, to, limit) => {
          this.loads += 1;
          // A removed row stays in the store until the next checkpoint, and takes a place in the page.
          const stored = [...this.rows.keys(), ...this.#removed]
            .filter((key) => key >= from && key < to)
            .sort();
          const rows = stored.slice(0, limit).flatMap((key) => (this.rows.has(key) ? [[key, true]] : []));
          return { rows, last: stored[limit - 1] };
        },
      },
      fire: (keys) => {
        for (const key of keys) {
          if (this.rows.delete(key)) this.fired.push({ key, at: this.clock.now() });
        }
      },
      window,
    });
  }

  /** Adds a row, as the state machine would. The service is notified separately, once the row is durable. */
  add(due: number): string {
    const key = keyOf(due, this.#seq++);
    this.rows.set(key, true);
    return key;
  }

  remove(key: string): void {
    if (this.rows.delete(key)) this.#removed.add(key);
  }

  run(until: number): void {
    while (this.clock.step(until));
  }
}

describe("the timer service", () => {
  it("loads no distant timers while they are being cleared, and fires the one that remains on time", () => {
    const world = new World(4);
    const cleared = Array.from({ length: 100 }, (_, i) => world.add(START + HOUR + i));
    const kept = world.add(START + 2 * HOUR);
    world.service.start();
    for (const [i, key] of cleared.entries()) {
      world.remove(key);
      world.service.clear(key);
      world.service.set(world.add(START + i));
      world.run(START + i);
    }
    assert.deepEqual([world.fired.length, world.loads], [100, 1]);
    world.run(START + 3 * HOUR);
    assert.deepEqual(world.fired.slice(100), [{ key: kept, at: START + 2 * HOUR }]);
    assert.equal(world.service.nextDue(), Infinity);
  });

  it("fires timers in due order and never early, with a window much smaller than the table", () => {
    const world = new World(4);
    const dues = Array.from({ length: 500 }, (_, i) => START + ((i * 7_919) % 1_000));
    for (const due of dues) world.add(due);
    world.service.start();
    assert.ok(world.service.liveCount <= 4);
    world.run(START + 1_000);
    assert.deepEqual(
      world.fired.map(({ key }) => timerDueAt(key)),
      dues.toSorted((a, b) => a - b),
    );
    for (const { key, at } of world.fired) assert.equal(at, timerDueAt(key));
  });

  it("fires each timer once and in order for any sequence of set and clear operations", async () => {
    const operation = fc.oneof(
      {
        weight: 5,
        arbitrary: fc.record({ kind: fc.constant("set" as const), wait: fc.nat(100), late: fc.boolean() }),
      },
      { weight: 2, arbitrary: fc.record({ kind: fc.constant("clear" as const), pick: fc.nat() }) },
      { weight: 2, arbitrary: fc.record({ kind: fc.constant("advance" as const), ms: fc.nat(50) }) },
    );
    await fc.assert(
      fc.property(
        fc.array(operation, { maxLength: 120 }),
        fc.integer({ min: 1, max: 5 }),
        (operations, window) => {
          const world = new World(window);
          const expected = new Set<string>();
          const untold: string[] = [];
          world.service.start();
          for (const step of operations) {
            if (step.kind === "set") {
              const key = world.add(world.clock.now() + step.wait);
              expected.add(key);
              // The effect runs once the record is durable, which may be after the window has been reloaded.
              if (step.late) untold.push(key);
              else world.service.set(key);
            } else if (step.kind === "clear") {
              const key = [...world.rows.keys()].at(step.pick % Math.max(1, world.rows.size));
              if (key === undefined || untold.includes(key)) continue;
              world.remove(key);
              expected.delete(key);
              world.service.clear(key);
            } else {
              for (const key of untold.splice(0)) world.service.set(key);
              world.run(world.clock.now() + step.ms);
            }
          }
          for (const key of untold) world.service.set(key);
          world.run(START + 1_000_000);
          assert.deepEqual(new Set(world.fired.map(({ key }) => key)), expected);
          assert.equal(world.fired.length, expected.size);
          for (const { key, at } of world.fired) assert.ok(at >= timerDueAt(key), "early");
          assert.equal(world.rows.size, 0);
        },
      ),
      { numRuns: 300 },
    );
  });

  it("evicts timers from memory when many more are set than fit in the window", () => {
    const world = new World(10);
    world.service.start();
    for (let i = 0; i < 1_000; i++) {
      world.service.set(world.add(START + 1 + ((i * 7_919) % 5_000)));
      assert.ok(world.service.liveCount <= 20);
    }
    world.run(START + 5_001);
    assert.equal(world.fired.length, 1_000);
  });

  it("continues when all timers in the window have been cleared", () => {
    const world = new World(3);
    const near = [1, 2, 3].map((wait) => world.add(START + wait));
    world.add(START + 100);
    world.service.start();
    for (const key of near) {
      world.remove(key);
      world.service.clear(key);
    }
    world.run(START + 200);
    assert.deepEqual(
      world.fired.map(({ at }) => at),
      [START + 100],
    );
  });

  it("neither fires early nor stops when the clock goes backward", () => {
    const world = new World(10);
    world.add(START + 1_000);
    world.service.start();
    const { now } = world.clock;
    world.clock.now = () => now.call(world.clock) - 500;
    world.run(START + 1_400);
    assert.deepEqual(world.fired, [], "the clock shows 900");
    world.run(START + 1_500);
    assert.deepEqual(
      world.fired.map(({ key }) => timerDueAt(key)),
      [START + 1_000],
    );
  });

  it("fires a new timer on time after the clock has jumped past the timer it is waiting for", () => {
    const world = new World(10);
    world.add(START + HOUR / 2);
    world.service.start();
    const { now } = world.clock;
    world.clock.now = () => now.call(world.clock) + HOUR;
    world.service.set(world.add(START + HOUR + 1_000));
    world.run(START + 1_000);
    assert.deepEqual(
      world.fired.map(({ at }) => at),
      [START + HOUR, START + HOUR + 1_000],
    );
  });

  it("continues reading after the window and does not reread fired timers", () => {
    const world = new World(10);
    const keys = Array.from({ length: 35 }, (_, i) => world.add(START + i));
    const reads: string[] = [];
    const service = new TimerService({
      clock: world.clock,
      timers: {
        scanPage: (from, to, limit) => {
          reads.push(from);
          const rows = [...world.rows].filter(([key]) => key >= from && key < to).slice(0, limit);
          return { rows, last: rows[limit - 1]?.[0] };
        },
      },
      // The rows remain, as they do in the store until the next checkpoint.
      fire: (due) => world.fired.push(...due.map((key) => ({ key, at: world.clock.now() }))),
      window: 10,
    });
    service.start();
    world.run(START + 100);
    assert.deepEqual(
      world.fired.map(({ key }) => key),
      keys,
    );
    assert.deepEqual(reads, ["", `${keys[9]}~`, `${keys[19]}~`, `${keys[29]}~`]);
  });

  it("fires a backlog in batches", () => {
    const world = new World(5_000);
    for (let i = 0; i < 250; i++) world.add(START - 10_000 + i);
    const portions: number[] = [];
    const service = new TimerService({
      clock: world.clock,
      timers: { scanPage: () => ({ rows: [...world.rows], last: undefined }) },
      fire: (keys) => {
        portions.push(keys.length);
        for (const key of keys) world.rows.delete(key);
      },
    });
    service.start();
    world.run(START);
    assert.deepEqual(portions, [100, 100, 50]);
  });
});

describe("timers of a partition", () => {
  it("start more delayed invocations than the window holds, once each and none early, across a restart", async () => {
    const crashed = await PartitionHarness.open({ timerWindow: 5 });
    const bodies = Array.from({ length: 60 }, (_, i) =>
      crashed.invoke({ startAt: START_TIME + 1 + ((i * 37) % 60) }),
    );
    const started = ({ performed }: PartitionHarness): string[] =>
      performed.flatMap((effect) =>
        effect.kind === "start-attempt" && effect.attempt === 1 ? [effect.id] : [],
      );
    const inDueOrder = bodies.toSorted((a, b) => a.startAt - b.startAt).map(({ id }) => id);
    crashed.propose(bodies);
    await crashed.advance(30);
    assert.deepEqual(started(crashed), inDueOrder.slice(0, 30));
    await using harness = await crashed.reopen({ timerWindow: 5 });
    await harness.advance(30);
    assert.deepEqual(started(harness), inDueOrder.slice(30));
  });

  it("fire after their full delay when the clock is set back across a restart", async () => {
    const crashed = await PartitionHarness.open();
    const body = crashed.invoke({ startAt: START_TIME + 10_000 });
    crashed.propose([body]);
    await waitTicks();
    await using harness = await crashed.reopen({ clock: new VirtualClock(START_TIME - HOUR) });
    await harness.advance(9_999);
    assert.equal(harness.status(body.id), "scheduled");
    await harness.advance(1);
    assert.equal(harness.status(body.id), "running");
  });
});
