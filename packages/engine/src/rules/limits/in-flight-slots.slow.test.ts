import assert from "node:assert/strict";
import { test } from "node:test";

import * as fc from "fast-check";

import { finishInFlightCounts, inFlightHistory } from "../../testing/in-flight-history.ts";
import { object, service } from "../../testing/manifest-builders.ts";
import { Partitions } from "../../testing/partitions.ts";
import { playHistory } from "../../testing/random-history.ts";
import { World } from "../../testing/test-world.ts";
import { neededInFlightSlot } from "./in-flight-slots.ts";

const BUILDS = "handler:builds/build";

function setLimit(world: World, pattern: string, inFlight: number | undefined): void {
  const rule = inFlight && { concurrency: undefined, inFlight, description: "", disabled: false };
  world.must({ kind: "change-limit-rules", changes: [{ pattern, rule, expectedVersion: -1 }] });
}

function partitioned() {
  const all = new Partitions(3, [object("builds", ["build"])]);
  const ids = [];
  const invoke = (partition: number) =>
    ids.push(all.invoke(`builds/${all.keyIn(partition, `k${ids.length}-`)}/build`));
  const settle = (counting = all.worlds) => {
    all.settle();
    for (const world of counting) finishInFlightCounts(world);
    all.settle();
  };
  /** Pauses the running invocations, so that none has an attempt, and returns all that are in flight. */
  const inFlight = () => {
    for (const id of ids) if (all.row(id).status === "running") all.ownerOf(id).must({ kind: "pause", id });
    all.settle();
    return ids.filter((id) => ["running", "paused"].includes(all.row(id).status));
  };
  return { all, ids, invoke, settle, inFlight };
}

test("partitions share a limit, which admits nothing until each of them has counted", () => {
  const { all, invoke, settle, inFlight } = partitioned();
  for (const partition of [1, 2]) invoke(partition);
  assert.equal(inFlight().length, 2);
  setLimit(all.at(0), BUILDS, 3);
  settle(all.worlds.slice(0, 2));
  for (const partition of [0, 0, 1, 1, 2, 2]) invoke(partition);
  assert.equal(inFlight().length, 2);
  for (const [round, expected] of [3, 3, 3, 2, 2, 2, 2, 1].entries()) {
    settle();
    const ids = inFlight();
    assert.equal(ids.length, expected);
    if (round === 2) setLimit(all.at(0), BUILDS, 2);
    all.at(round % 3).restart();
    settle();
    all.ownerOf(ids[0]).must({ kind: "kill", id: ids[0] });
  }
  settle();
  all.recover();
});

test("removing a limit starts the waiting calls of every partition", () => {
  const { all, invoke, settle, inFlight } = partitioned();
  setLimit(all.at(0), BUILDS, 1);
  settle();
  for (const partition of [0, 1, 2]) invoke(partition);
  assert.equal(inFlight().length, 1);
  setLimit(all.at(0), BUILDS, undefined);
  assert.equal(inFlight().length, 3);
});

test("a callee in another partition needs its own slot", () => {
  const { all, ids, invoke, settle } = partitioned();
  setLimit(all.at(0), BUILDS, 1);
  settle();
  invoke(1);
  settle();
  all.attempt(ids[0]).call(`builds/${all.keyIn(2, "callee")}/build`);
  settle();
  assert.deepEqual(
    [...all.at(2).tables.invocations.all()].map(([, { status }]) => status),
    ["ready"],
  );
});

test("raising a limit starts the waiting calls in slices", () => {
  const w = new World({ services: [service("builds", ["build"])], settings: { sliceSize: 2 } });
  setLimit(w, BUILDS, 1);
  finishInFlightCounts(w);
  const ids = Array.from({ length: 30 }, (_, index) => w.invoke("builds/build", { scope: `s${index % 10}` }));
  const countRunning = () => ids.filter((id) => w.tables.invocations.get(id).status === "running").length;
  setLimit(w, BUILDS, 20);
  assert.ok(countRunning() <= 3);
  w.finishSlices();
  assert.equal(countRunning(), 20);
});

test("in random histories with slices and a backlog, no call starts without its slot, and no slot leaks", async () => {
  const applied = (_record, { effects }, tables) => {
    for (const { kind, id, attempt } of effects) {
      const row = kind === "start-attempt" && attempt === 1 ? tables.invocations.get(id) : undefined;
      if (row?.status === "running")
        assert.equal(neededInFlightSlot(tables, { ...row, attempt: 0 }), undefined);
    }
  };
  const histories = fc.array(fc.nat(100_000), { minLength: 400, maxLength: 1_200, size: "max" });
  const settings = fc.record({
    sliceSize: fc.integer({ min: 1, max: 4 }),
    attemptsMax: fc.constantFrom(1, 1_000),
  });
  await fc.assert(
    fc.property(histories, settings, (numbers, drawn) =>
      playHistory(numbers, { settings: drawn, watcher: { applied } }, inFlightHistory),
    ),
    { numRuns: Number(process.env["HOLDFAST_HISTORIES"] ?? 15), endOnFailure: true },
  );
});
