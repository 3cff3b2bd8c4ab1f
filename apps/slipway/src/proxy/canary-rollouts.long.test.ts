// The error rates of whole rollouts. To try other seeds, run `testing/rollout-simulation.ts`.

import assert from "node:assert/strict";
import { it } from "node:test";

import { FAULTS, simulateRollout } from "./testing/rollout-simulation.ts";

const RELEASES = 100;
const SEEDS = Array.from({ length: RELEASES }, (_, index) => index + 1);

it("completes at least 98 of 100 healthy releases", () => {
  const failed = SEEDS.map((seed) => ({ seed, ...simulateRollout(seed) })).filter(
    ({ result }) => result !== "completed",
  );
  assert(failed.length <= 2, JSON.stringify(failed));
});

it("rolls back at least 95 of 100 releases that break 5% of the requests, most of them before a deadline", (test) => {
  const faults = Object.values(FAULTS);
  const results = SEEDS.map((seed) => simulateRollout(seed, faults[seed % faults.length]).result);
  const { completed = [], inconclusive = [] } = Object.groupBy(results, (result) => result);
  const summary = `${completed.length} completed, and ${inconclusive.length} were rolled back at a deadline`;
  test.diagnostic(summary);
  assert(completed.length <= 5 && inconclusive.length <= 25, summary);
});
