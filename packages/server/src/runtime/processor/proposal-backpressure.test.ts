import assert from "node:assert/strict";
import { describe, it } from "node:test";

import type { ApplyOutcome, RecordBody } from "@holdfast/engine";

import type { RecordUrgency } from "./batcher.ts";
import { ProposalBackpressure } from "./proposal-backpressure.ts";

const COUNT_MAX = 10_000;
const BYTES_MAX = 32 * 1024 * 1024;
const RELEASED_PER_TICK = 200;
const MEBIBYTE = 1024 * 1024;
const HEADROOM = 1.1;

const done = (_outcome: ApplyOutcome): void => {};

/** Simulates a store. The test controls whether it is falling behind. */
class World {
  isBehind = true;
  readonly submitted: string[] = [];
  readonly urgencies: RecordUrgency[] = [];
  /** The callbacks that were deferred to the next tick. */
  readonly soon: Array<() => void> = [];
  readonly held: ProposalBackpressure;

  /** Without `dirtyRows`, there is no allowance. */
  constructor(dirtyRows = 0) {
    this.held = new ProposalBackpressure({
      thresholds: { dirtyRows, logBytes: Infinity },
      soon: (run) => this.soon.push(run),
      mustWait: () => this.isBehind,
      submit: (body, _done, urgency) => {
        this.submitted.push("id" in body ? body.id : body.kind);
        this.urgencies.push(urgency);
      },
    });
  }

  take(body: RecordBody): void {
    this.held.take(body, done);
  }

  takeMany(count: number): string[] {
    const ids = Array.from({ length: count }, (_, index) => `inv_${index}`);
    for (const id of ids) this.take({ kind: "cancel", id });
    return ids;
  }

  turn(): void {
    for (const run of this.soon.splice(0)) run();
  }
}

describe("held proposals", () => {
  it("are submitted immediately while the store keeps up", () => {
    const { held, submitted, urgencies } = Object.assign(new World(), { isBehind: false });
    held.take({ kind: "cancel", id: "a" }, done, "deferrable");
    assert.deepEqual([submitted, urgencies, held.count], [["a"], ["deferrable"], 0]);
  });

  it("are not held within the allowance of a checkpoint", () => {
    const world = new World(70);
    const ids = world.takeMany(5);
    assert.deepEqual(world.submitted, ids.slice(0, 3));
    world.isBehind = false;
    world.held.release();
    world.isBehind = true;
    world.takeMany(5);
    assert.deepEqual(world.submitted, [...ids, ...ids.slice(0, 3)]);
  });

  it("count their documents against the allowance", () => {
    const { held } = new World(70);
    const documents = ["a", "b", "c"].map((key) => ({ collection: "notes", key, value: undefined }));
    held.take({ kind: "keep-documents" }, done, "urgent", documents);
    assert.equal(held.count, 1);
  });

  it("do not use the allowance to overtake a larger proposal", () => {
    const world = new World(70);
    world.take({ kind: "cancel", id: "x".repeat(2_000) });
    world.takeMany(1);
    assert.deepEqual([world.submitted, world.held.count], [[], 2]);
  });

  it("keep their order and precede proposals that arrive after the wait is over", () => {
    const world = new World();
    world.take({ kind: "cancel", id: "a" });
    world.take({ kind: "kill", id: "b" });
    world.isBehind = false;
    world.take({ kind: "pause", id: "c" });
    assert.deepEqual(world.submitted, []);
    world.held.release();
    assert.deepEqual(world.submitted, ["a", "b", "c"]);
    assert.equal(world.held.count, 0);
  });

  it("are full at the count limit, and no longer full after a release", () => {
    const world = new World();
    world.takeMany(COUNT_MAX - 1);
    assert.ok(!world.held.isFull);
    world.take({ kind: "cancel", id: "last" });
    assert.ok(world.held.isFull);
    world.isBehind = false;
    world.held.release();
    assert.ok(!world.held.isFull);
  });

  const payload = new Uint8Array(MEBIBYTE);
  const text = "x".repeat(MEBIBYTE);
  const value = { kind: "value", value: payload } as const;
  const heavy: readonly RecordBody[] = [
    {
      kind: "invoke",
      id: "inv",
      target: { service: "S", handler: "h", key: "", kind: "plain" },
      input: payload,
      inputHash: 0,
      idempotencyKey: undefined,
      startAt: 0,
      source: { kind: "ingress", id: "" },
    },
    { kind: "signal", id: "inv", index: 1, name: undefined, result: value, cause: "" },
    {
      kind: "signal",
      id: "inv",
      index: 1,
      name: undefined,
      result: { kind: "failure", failure: { code: 500, message: text, metadata: [] } },
      cause: "",
    },
    { kind: "complete-promise", service: "W", key: "k", name: "n", result: value },
    { kind: "patch-state", service: "O", key: "k", expectedVersion: -1, entries: [["entry", payload]] },
    {
      kind: "register-deployment",
      id: "dep",
      url: "http://localhost",
      manifest: { wires: ["native"], sdk: "", runtime: "", services: [] },
      metadata: {},
      headers: { [text]: "" },
      force: false,
      breaking: false,
      dryRun: false,
    },
  ];
  for (const body of heavy) {
    it(`are full at the byte limit: ${body.kind}`, () => {
      const world = new World();
      while (!world.held.isFull) world.take(body);
      assert.ok(world.held.count <= BYTES_MAX / MEBIBYTE, `${world.held.count}`);
      assert.ok(world.held.count >= BYTES_MAX / MEBIBYTE / HEADROOM, `${world.held.count}`);
      world.held.releaseAll();
      world.take(body);
      assert.ok(!world.held.isFull);
    });
  }

  it("are released in small slices, one per tick", () => {
    const world = new World();
    const ids = world.takeMany(2 * RELEASED_PER_TICK + 1);
    world.isBehind = false;
    world.held.release();
    assert.equal(world.submitted.length, RELEASED_PER_TICK);
    // A second call in the same tick releases nothing more.
    world.held.release();
    assert.equal(world.submitted.length, RELEASED_PER_TICK);
    world.turn();
    assert.equal(world.submitted.length, 2 * RELEASED_PER_TICK);
    world.turn();
    assert.deepEqual(world.submitted, ids);
    assert.deepEqual(world.soon, []);
  });

  it("are held again if the store falls behind between two ticks", () => {
    const world = new World();
    const ids = world.takeMany(RELEASED_PER_TICK + 1);
    world.isBehind = false;
    world.held.release();
    world.isBehind = true;
    world.turn();
    assert.equal(world.held.count, 1);
    world.isBehind = false;
    world.held.release();
    assert.deepEqual(world.submitted, ids);
  });

  it("are never submitted after they are dropped, and free their space", () => {
    const world = new World();
    world.takeMany(COUNT_MAX);
    world.held.drop();
    assert.deepEqual([world.held.count, world.held.isFull], [0, false]);
    world.isBehind = false;
    world.held.releaseAll();
    world.held.release();
    world.take({ kind: "cancel", id: "later" });
    assert.deepEqual(world.submitted, ["later"]);
  });
});
