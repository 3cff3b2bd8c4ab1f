import assert from "node:assert/strict";
import { it } from "node:test";

import { compareVerdicts, problemsOf } from "./verdicts.ts";

it("the check says of changed programs what then happens", async () => {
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
