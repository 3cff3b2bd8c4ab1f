import assert from "node:assert/strict";
import { it } from "node:test";

import { emptyReport } from "./seed-report.ts";
import { coverageProblems, SEEDS_FOR_COVERAGE } from "./summary.ts";

it("a batch must reach the markers and verb pairs as soon as it has enough seeds", () => {
  const problemsAt = (seeds: number) => coverageProblems({ ...emptyReport(), seeds }).join("\n");
  assert.match(problemsAt(SEEDS_FOR_COVERAGE), /markers that no run reached.*of verb pairs/s);
  assert.doesNotMatch(problemsAt(SEEDS_FOR_COVERAGE - 1), /markers|verb pairs/);
});
