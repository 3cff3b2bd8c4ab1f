import assert from "node:assert/strict";
import { it } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { compareVerdicts, problemsOf } from "./verdicts.ts";

it("the replay check predicts the outcome of changed programs", async () => {
  const tally = await compareVerdicts("long", byDepth({ sample: 200, full: 25_000 }));
  assert.deepEqual(problemsOf(tally), []);
});

it("every kind of change gets the expected verdicts", async () => {
  const tally = await compareVerdicts("sample", 600);
  assert.deepEqual(problemsOf(tally), []);
  for (const [change, row] of tally.counts) {
    assert.ok(row.compatible > 0, `no program is compatible after "${change}"`);
    assert.equal(
      row.incompatible > 0,
      change !== "insert with ctx.since",
      `${row.incompatible} are incompatible after "${change}"`,
    );
  }
});
