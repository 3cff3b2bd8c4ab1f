import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";

import { runTrapped } from "./batch/worker.ts";
import { readPlan } from "./replay.ts";
import { planOf } from "./run-seed.ts";
import { shrink } from "./shrink.ts";

const REGRESSIONS = new URL("../regressions/", import.meta.url);
/**
 * Each plan is named after the seeded bug that reproduces the original defect. `mutation-testing.long.test.ts` runs the
 * plan with that bug.
 */
const PLANS = readdirSync(REGRESSIONS).filter((file) => file.endsWith(".json"));

describe("the simulator", () => {
  it("produces an identical event sequence from the same seed", async () => {
    const first = await runTrapped("twice-13");
    const second = await runTrapped("twice-13");
    assert.equal(first.failure, undefined, first.failure?.message);
    assert.ok(first.events > 100);
    assert.equal(second.traceHash, first.traceHash);
    assert.notEqual((await runTrapped("twice-8")).traceHash, first.traceHash);
  });

  it("runs several partitions, and produces an identical event sequence from the same seed", async () => {
    const results = [];
    for (const number of [7, 7]) results.push(await runTrapped(`partitions-mutants-${number}`));
    for (const { failure, checks } of results) {
      assert.equal(failure, undefined, failure?.message);
      assert.ok((checks.get("PAR-2") ?? 0) > 0);
    }
    assert.equal(results[1]?.traceHash, results[0]?.traceHash);
  });

  it("adds partitions while work is in flight", async () => {
    const { failure, checks } = await runTrapped("growth-mutants-1");
    assert.equal(failure, undefined, failure?.message);
    assert.ok((checks.get("PAR-7") ?? 0) > 0);
  });

  for (const seed of [
    "partitions-mutants-1",
    "growth-mutants-15",
    "growth-mypcus5f-13",
    "remote-events-mypkdz7y-4",
  ])
    it(`compares each partition with the reference model: ${seed}`, async () => {
      const { failure, checks } = await runTrapped(seed);
      assert.equal(failure, undefined, failure?.message);
      assert.ok((checks.get("MODEL-1") ?? 0) > 0);
    });

  it("lets a backfill start an occurrence that another partition has rejected", async () => {
    const { failure, checks } = await runTrapped("remote-schedules-mypkdz7y-25");
    assert.equal(failure, undefined, failure?.message);
    assert.ok((checks.get("SCH-4") ?? 0) > 0);
  });

  it("shrinks a plan to the items that its failure needs", async () => {
    const plan = planOf("shrink");
    const [wanted] = plan.operations.filter(({ kind }) => kind === "submit");
    const small = await shrink(plan, {
      runsMax: 2_000,
      fails: ({ operations }) => Promise.resolve(operations.some(({ id }) => id === wanted?.id)),
    });
    assert.deepEqual(
      small.operations.map(({ kind }) => kind),
      ["register", "submit"],
    );
    assert.deepEqual(small.faults, []);
  });
});

describe("a regression plan", () => {
  it("exists", () => assert.ok(PLANS.length > 0));

  for (const name of PLANS) {
    const file = fileURLToPath(new URL(name, REGRESSIONS));
    it(`passes: ${name}`, async () => {
      const { seed, plan } = readPlan(file);
      const { failure } = await runTrapped(seed, plan);
      assert.equal(failure, undefined, failure?.message);
    });
  }
});
