/** Registers the short form of an experiment as a test. */
import assert from "node:assert/strict";
import { test } from "node:test";

import { byDepth, type Depth, testDepth } from "@holdfast/testkit";

import type { Experiment } from "../experiment.ts";
import { missingRequirements } from "../requirements.ts";
import { failureReasons, isInconclusive, runExperiment, type Result } from "../run-experiment.ts";

const ATTEMPT_MS = 900_000;
/** On a busy machine, a short run may end before its fault affects any work. Such a run is inconclusive and is retried. */
const ATTEMPTS_MAX = 3;

/**
 * `rounds` overrides the number of rounds of a short run at the given depths. Set `FAULT_SEED` to reproduce the random choices
 * of an earlier run.
 */
export function testShortRun(experiment: Experiment, rounds: Partial<Record<Depth, number>> = {}): void {
  const { name, tries, needs } = experiment;
  test(
    `${name}: no acknowledged work is lost or duplicated (${tries})`,
    { skip: missingRequirements(needs), timeout: ATTEMPTS_MAX * ATTEMPT_MS },
    async (t) => {
      const run = (chosen: number): Promise<Result> =>
        runExperiment(experiment, {
          length: "short",
          rounds: rounds[testDepth()],
          seed: chosen,
          say: (text) => t.diagnostic(text),
        });
      const seed = Number(
        process.env["FAULT_SEED"] ??
          process.env["CRUCIBLE_SEED"] ??
          byDepth({ sample: 1, full: Date.now() % 1_000_000 }),
      );
      t.diagnostic(`FAULT_SEED=${seed}`);
      let result = await run(seed);
      for (let attempts = 1; attempts < ATTEMPTS_MAX && isInconclusive(result); attempts++) {
        t.diagnostic(failureReasons(result).join("; "));
        result = await run(seed + attempts);
      }
      assert.deepEqual(failureReasons(result), [], `repeat it with FAULT_SEED=${seed}`);
    },
  );
}
