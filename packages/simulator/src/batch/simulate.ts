/** Implements `npm run sim`, which runs a batch of seeds and reports the results. */

import { availableParallelism } from "node:os";

import { readNumber } from "@holdfast/testkit";

import { runBatch } from "./batch.ts";
import { rotationOf } from "./rotation.ts";
import { describeFailure } from "./seed-report.ts";
import { coverageProblems, summaryOf } from "./summary.ts";

const MINUTES = 1;
const JOBS_MAX = 2;
const FAILURES_MAX = 5;
const NAME_WIDTH = 14;

export type SimulateOptions = {
  readonly seeds?: string | undefined;
  readonly minutes?: string | undefined;
  readonly jobs?: string | undefined;
  readonly base?: string | undefined;
  readonly mutant?: string | undefined;
};

/**
 * Runs a batch, and returns the reasons why it fails. A batch with a number of seeds must reach the coverage that its size
 * requires. A batch with only a time limit includes every theme, and its coverage is not checked, because that depends on the
 * speed of the machine.
 */
export async function simulate(options: SimulateOptions): Promise<string[]> {
  const seeds = readNumber("--seeds", options.seeds);
  const isTimed = seeds === undefined;
  const minutes = readNumber("--minutes", options.minutes) ?? (isTimed ? MINUTES : 24 * 60);
  const jobs = readNumber("--jobs", options.jobs) ?? Math.min(JOBS_MAX, availableParallelism());
  // Use fresh seeds on each run. Passing the same base reproduces all of them.
  const { base = Date.now().toString(36), mutant } = options;
  const print = (name: string, what: string): void => console.log(`${name.padEnd(NAME_WIDTH - 1)} ${what}`);
  print("base", base);
  const rotation = rotationOf(base, { withThemes: isTimed });
  const report = await runBatch({
    rotation,
    end: seeds ?? Number.MAX_SAFE_INTEGER,
    seconds: minutes * 60,
    jobs,
    failuresMax: FAILURES_MAX,
    mutant,
    onFailure: (found) => console.log(`FAILED ${describeFailure(found, mutant)}`),
  });
  for (const [name, what] of summaryOf(report, { checksCoverage: !isTimed })) print(name, what);
  const omitted = [...new Set(rotation.slice(0, seeds))].filter((each) => report.bases[each] === undefined);
  return [
    ...report.failures.map((found) => describeFailure(found, mutant)),
    ...(omitted.length === 0 ? [] : [`no seed was run with these bases: ${omitted.join(", ")}`]),
    ...(isTimed ? [] : coverageProblems(report)),
  ];
}
