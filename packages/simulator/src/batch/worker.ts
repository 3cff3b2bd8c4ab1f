/** The process that runs one share of a batch. */

import { setTraps } from "../determinism-traps.ts";
import { planOf, runSeed, type SeedOptions, type SeedResult } from "../run-seed.ts";
import { seedAt } from "./rotation.ts";
import {
  addSeed,
  emptyReport,
  failureOf,
  plainReport,
  type BatchReport,
  type FoundFailure,
  type PlainReport,
} from "./seed-report.ts";

/** Every `step`th position of a batch, from `first` up to, but excluding, `end`. */
export type SeedShard = {
  /** The bases of the seeds. See `rotation.ts`. */
  readonly rotation: readonly string[];
  readonly first: number;
  readonly step: number;
  readonly end: number;
  /** The time after which no seed starts. The first round of the rotation always runs, however slow the machine is. */
  readonly seconds: number;
  /** The number of failures after which the worker stops. */
  readonly failuresMax: number;
};

/** A line that a worker prints. `started` identifies the seed if the process crashes. */
export type WorkerLine =
  | { readonly started: string }
  | { readonly failure: FoundFailure }
  | { readonly report: PlainReport };

/**
 * The interval, in passing seeds, at which a worker runs a seed twice, starting with the first. Failing seeds are always run
 * twice.
 */
const REPEAT_EVERY = 100;

export async function runShard(share: SeedShard, print: (line: WorkerLine) => void): Promise<void> {
  const onFailure = (failure: FoundFailure): void => print({ failure });
  const report = emptyReport();
  const cpu = (): number => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  };
  let passed = 0;
  const realNow = performance.now.bind(performance);
  const deadline = realNow() + share.seconds * 1_000;
  for (let position = share.first; position < share.end; position += share.step) {
    if (position >= share.rotation.length && realNow() >= deadline) break;
    const { base, seed } = seedAt(share.rotation, position);
    print({ started: seed });
    const before = cpu();
    const plan = planOf(seed);
    const result = await runTrapped(seed, plan);
    addSeed(report, result, plan.healAt, cpu() - before);
    report.bases[base] = (report.bases[base] ?? 0) + 1;
    const isFailed = result.failure !== undefined;
    if (isFailed) onFailure(failureOf(seed, result.failure));
    if (!isFailed) passed += 1;
    if (isFailed || passed % REPEAT_EVERY === 1) await repeat(report, result, onFailure);
    if (report.failures.length >= share.failuresMax) break;
  }
  print({ report: plainReport(report) });
}

export async function runTrapped(
  seed: string,
  plan = planOf(seed),
  options: SeedOptions = {},
): Promise<SeedResult> {
  const release = setTraps();
  try {
    return await runSeed(seed, plan, options);
  } finally {
    release();
  }
}

/** Reruns a seed and checks that it produces exactly the same events. */
async function repeat(
  report: BatchReport,
  first: SeedResult,
  onFailure: (found: FoundFailure) => void,
): Promise<void> {
  report.repeated += 1;
  const second = await runTrapped(first.seed);
  if (second.traceHash === first.traceHash) return;
  const what = `LOG-5: two runs of the same seed have different traces: ${first.traceHash} and ${second.traceHash}. Run the seed twice to compare them.`;
  const found = failureOf(first.seed, new Error(what));
  report.failures.push(found);
  onFailure(found);
}
