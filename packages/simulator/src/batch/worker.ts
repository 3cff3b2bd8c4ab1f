/** The process that runs one share of a batch. It runs every `step`th seed from `first` until it reaches `end` or times out. */

import { setTraps } from "../determinism-traps.ts";
import { planOf, runSeed, type SeedOptions, type SeedResult } from "../run-seed.ts";
import {
  addSeed,
  emptyReport,
  failureOf,
  plainReport,
  type BatchReport,
  type PlainReport,
} from "./seed-report.ts";

export type SeedShard = {
  /** The seed prefix. Each seed is this prefix followed by a number. */
  readonly base: string;
  readonly first: number;
  readonly step: number;
  /** The exclusive upper bound of the seed numbers. */
  readonly end: number;
  readonly seconds: number;
  /** The number of failures after which the worker stops. */
  readonly failuresMax: number;
  /** If true, some seeds run twice to check that the simulator is deterministic. */
  readonly repeats: boolean;
};

/**
 * The interval, in passing seeds, at which a worker runs a seed twice, starting with the first. Failing seeds are always run
 * twice.
 */
const REPEAT_EVERY = 100;

export async function runShard(
  share: SeedShard,
  onFailure: (found: ReturnType<typeof failureOf>) => void,
): Promise<PlainReport> {
  const report = emptyReport();
  const cpu = (): number => {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  };
  let passed = 0;
  const realNow = performance.now.bind(performance);
  const deadline = realNow() + share.seconds * 1_000;
  for (let number = share.first; number < share.end && realNow() < deadline; number += share.step) {
    const seed = `${share.base}-${number}`;
    const before = cpu();
    const plan = planOf(seed);
    const result = await runTrapped(seed, plan);
    addSeed(report, result, plan.healAt, cpu() - before);
    const isFailed = result.failure !== undefined;
    if (isFailed) onFailure(failureOf(seed, result.failure));
    if (!isFailed) passed += 1;
    if (share.repeats && (isFailed || passed % REPEAT_EVERY === 1)) await repeat(report, result, onFailure);
    if (report.failures.length >= share.failuresMax) break;
  }
  return plainReport(report);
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
  onFailure: (found: ReturnType<typeof failureOf>) => void,
): Promise<void> {
  report.repeated += 1;
  const second = await runTrapped(first.seed);
  if (second.traceHash === first.traceHash) return;
  const what = `LOG-5: two runs of the same seed have different traces: ${first.traceHash} and ${second.traceHash}`;
  const found = failureOf(first.seed, new Error(what));
  report.failures.push(found);
  onFailure(found);
}
