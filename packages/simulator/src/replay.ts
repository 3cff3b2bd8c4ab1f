/** Reruns one seed or plan to investigate a failure. */

import { readFileSync } from "node:fs";

import { OptionError } from "@holdfast/testkit";

import { failureOf } from "./batch/seed-report.ts";
import { runTrapped } from "./batch/worker.ts";
import { planOf, type SeedResult } from "./run-seed.ts";
import { describePlan, shrink } from "./shrink.ts";
import type { Plan } from "./world/plan.ts";
import { MODELED_SETTINGS } from "./world/tuning.ts";

/** The maximum number of runs to spend on shrinking. */
const RUNS_MAX = 600;

export type ReplayOptions = {
  readonly seed?: string | undefined;
  /** The path of a file that contains a `SavedPlan`. */
  readonly plan?: string | undefined;
  /** If true, prints the full trace and skips shrinking. */
  readonly trace: boolean;
};

/** A plan that once failed, saved in its own file. */
export type SavedPlan = { readonly seed: string; readonly plan: Plan };

export async function replay(options: ReplayOptions): Promise<number> {
  const { seed, plan } = options.plan === undefined ? fromSeed(options.seed ?? "") : readPlan(options.plan);
  const result = await runTrapped(seed, plan, { traced: options.trace });
  for (const line of result.trace.lines) console.log(line);
  console.log(describeResult(result));
  if (result.failure === undefined) return 0;
  console.log(result.failure.stack);
  if (!options.trace) await showShrunk(seed, plan, result.failure);
  return 1;
}

function fromSeed(seed: string): SavedPlan {
  return { seed, plan: planOf(seed) };
}

/**
 * Upgrades a plan to the newest edition, which is the only one that the reference model implements. Settings that are newer
 * than the plan get their defaults.
 */
export function inNewestEdition({ tuning, ...plan }: Plan): Plan {
  const settings = { ...MODELED_SETTINGS, ...tuning.fold, edition: MODELED_SETTINGS.edition };
  return { ...plan, tuning: { ...tuning, fold: settings } };
}

/** Reads a saved plan. Throws an `OptionError` if the file does not contain one. */
export function readPlan(file: string): SavedPlan {
  try {
    const kept = JSON.parse(readFileSync(file, "utf8")) as Partial<SavedPlan> | null;
    if (kept?.seed !== undefined && kept.plan !== undefined)
      return { seed: kept.seed, plan: inNewestEdition(kept.plan) };
  } catch (error) {
    throw new OptionError(`Could not read a plan from "${file}": ${(error as Error).message}`);
  }
  throw new OptionError(`Could not read a plan from "${file}": the fields "seed" and "plan" are required`);
}

async function showShrunk(seed: string, plan: Plan, failure: Error): Promise<void> {
  const { id } = failureOf(seed, failure);
  const small = await shrink(plan, {
    runsMax: RUNS_MAX,
    fails: async (candidate) => {
      const again = await runTrapped(seed, candidate);
      return again.failure !== undefined && failureOf(seed, again.failure).id === id;
    },
  });
  const lines = describePlan(small);
  console.log(`\nSmallest plan that fails in the same way (${lines.length} events):`);
  for (const line of lines) console.log(line);
  console.log(`\n${JSON.stringify({ seed, plan: small })}`);
}

function describeResult({ seed, events, virtualMs, traceHash, struck, failure }: SeedResult): string {
  const hours = (virtualMs / 3_600_000).toFixed(1);
  const faults = [...struck].map(([kind, count]) => `${count} ${kind}`).join(", ");
  const verdict = failure === undefined ? "all invariants held" : `FAILED ${failure.message}`;
  return `seed ${seed}: ${events} events, ${hours} simulated hours, trace ${traceHash}, faults: ${faults || "none"}\n${verdict}`;
}
