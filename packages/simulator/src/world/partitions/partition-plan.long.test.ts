import assert from "node:assert/strict";
import { it } from "node:test";

import { runTrapped } from "../../batch/worker.ts";
import { planOf } from "../../run-seed.ts";

const SEEDS = 10;
/** Only short plans are tested, because a slow start or a long outage can affect all of their operations. */
const SHORT_MS = 10_000;
/** PAR-3 makes about three checks for each call to another partition. */
const CHECKS_MIN = 15;

function shortSeeds(base: string) {
  const seeds = [];
  for (let number = 0; seeds.length < SEEDS; number++)
    if (planOf(`${base}-${number}`).healAt < SHORT_MS) seeds.push(`${base}-${number}`);
  return seeds;
}

for (const base of ["partitions-1", "growth-1"])
  it(`the seeds of ${base} register their services first, and make calls between partitions`, async () => {
    const idle = [];
    for (const seed of shortSeeds(base)) {
      const { failure, checks, trace } = await runTrapped(seed, planOf(seed), { traced: true });
      assert.equal(failure, undefined, `${seed}: ${failure?.message}`);
      const rejected = trace.lines.find((line) => line.includes("service-not-found"));
      assert.equal(rejected, undefined, `${seed}: ${rejected}`);
      if ((checks.get("PAR-3") ?? 0) < CHECKS_MIN) idle.push(seed);
    }
    // A fault can keep a partition down until the plan has ended.
    assert.ok(idle.length <= 2, `These seeds made almost no calls between partitions: ${idle.join(", ")}`);
  });
