/**
 * Runs generated programs in TypeScript, in Go, and with the language changing at every call, and compares what happens.
 * PARITY_SEEDS selects other seeds, as in "17" or "1000-1500".
 */
import assert from "node:assert/strict";
import { test } from "node:test";

import { byDepth } from "@holdfast/testkit";

import { lacksGo } from "../testing/go-checks.ts";
import { CrashBarrier } from "./testing/crash-barrier.ts";
import { Deployment } from "./testing/deployment.ts";
import { generateScenario } from "./testing/generator.ts";
import { checkInvariants } from "./testing/invariants.ts";
import type { Scenario } from "./testing/program.ts";
import { type Observation, Run, type Variant } from "./testing/run.ts";
import { summarize } from "./testing/summary.ts";

const SELECTED_SEEDS = process.env["PARITY_SEEDS"] ?? byDepth({ sample: "1-10", full: undefined });
const [FIRST_SEED = 1, LAST_SEED = FIRST_SEED] = (SELECTED_SEEDS ?? "1-200").split("-").map(Number);
/** The number of programs that share their crashes. */
const BATCH_SIZE = 100;

/** Situations that the seeds of the full depth must reach, as patterns for their summaries. */
const SITUATIONS = [
  ...[
    "crash of the handlers",
    "crash of the server",
    "cancellation of the root",
    "cancellation of a child",
  ].flatMap((fault) => [`${fault} at s\\d`, `${fault} at undo`, `${fault} at (w\\d|approval)`]),
  String.raw`undo s\d+ \(unknown\): ok`,
  String.raw`undo s\d+ \(s\d+ done\): terminal`,
  String.raw`w\d+ settled`,
  String.raw`undo c\d+`,
  "approval settled",
  "abandonedSteps",
  // A step has used all of its attempts.
  String.raw`(s\d+): error","\1: error","(?!\1:)`,
  "step-outcome-unknown",
  "phase 0, key 0.,.phase 1, key 0",
  "phase 1, key 1",
  "sameKey",
  String.raw`"keptCount":[1-9]`,
  "restart-unsafe",
];

/** Starts three runs of each scenario. The first one uses only TypeScript. */
function startBatch(deployment: Deployment, scenarios: readonly Scenario[]): Promise<Observation>[][] {
  const barrier = new CrashBarrier(scenarios.length * 3, (victim) => deployment.crash(victim));
  return scenarios.map((scenario) => {
    const variants: Variant[] = [
      { language: "ts", isMixed: false },
      { language: "go", isMixed: false },
      { language: scenario.seed % 2 === 0 ? "go" : "ts", isMixed: true },
    ];
    return variants.map((variant) => new Run(scenario, variant, deployment, barrier).perform());
  });
}

test(
  "generated programs behave the same in Go and TypeScript",
  { skip: lacksGo, timeout: 1_800_000 },
  async (t) => {
    await using deployment = new Deployment();
    await deployment.start();
    const summaries: unknown[] = [];
    for (let first = FIRST_SEED; first <= LAST_SEED; first += BATCH_SIZE) {
      const length = Math.min(BATCH_SIZE, LAST_SEED - first + 1);
      const scenarios = Array.from({ length }, (_, index) => generateScenario(first + index));
      const runs = startBatch(deployment, scenarios);
      await Promise.allSettled(runs.flat());
      for (const [index, scenario] of scenarios.entries()) {
        await t.test(`seed ${scenario.seed}`, async () => {
          const observations = await Promise.all(runs[index]);
          const [expected, go, mixed] = observations.map(summarize);
          summaries.push(expected);
          assert.deepEqual({ go }, { go: expected });
          assert.deepEqual({ mixed }, { mixed: expected });
          for (const observation of observations) checkInvariants(scenario, observation);
        });
      }
    }
    if (SELECTED_SEEDS !== undefined) return;
    const text = JSON.stringify(summaries);
    const missed = SITUATIONS.filter((situation) => !new RegExp(situation).test(text));
    assert.deepEqual(missed, [], "the programs must reach every situation");
  },
);
