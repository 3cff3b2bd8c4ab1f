/** Finds a small run that fails in this process, into which a seeded bug has been injected. */

import { failureOf } from "../batch/seed-report.ts";
import { runTrapped } from "../batch/worker.ts";
import { failureOfHistory } from "../model/histories.ts";
import { inNewestEdition, type SavedPlan } from "../replay.ts";
import { planOf, type SeedResult } from "../run-seed.ts";
import { shrink } from "../shrink.ts";
import { CLUSTER_PREFIX } from "../world/cluster/cluster-plan.ts";
import type { Plan } from "../world/plan.ts";
import type { Mutant } from "./mutant.ts";
import { clusterMutants } from "./mutants-cluster.ts";
import type { Reproduction } from "./saved-plans.ts";

/** A bug counts as undetected after this many seeds have passed. */
const SEEDS_MAX = 500;
const HISTORIES_MAX = 200;
/** The number of seeds with which an outdated plan is repeated. */
const REPEATS_MAX = 100;
const STATE_MACHINE = /^packages\/engine\/src\/(rules|records)\//;
/** Histories have one partition, and are compared with the model, which has no slices. */
const THEMES_WITHOUT_HISTORIES = ["slices", "backlog", "partitions", "remote-events", "remote-schedules"];
/** The number of events to spend on shrinking one plan, which is a few seconds of CPU time. */
const SHRINK_EVENTS = 120_000;
/** The cost of creating and checking a world, expressed in events. */
const SETUP_EVENTS = 1_000;

export type Finding = {
  readonly reproduction: Reproduction;
  readonly message: string;
  /** The finding before its plan was shrunk. */
  readonly original?: Finding;
};

/** Returns the failure message of a run, or undefined if it passes. */
export async function failureOfReproduction(reproduction: Reproduction): Promise<string | undefined> {
  if ("history" in reproduction) return failureOfHistory(reproduction.history, reproduction.theme);
  try {
    const { failure } = await runTrapped(reproduction.seed, inNewestEdition(reproduction.plan));
    return failure?.message;
  } catch (error) {
    // A plan in an outdated format can fail before its run starts.
    return String(error);
  }
}

/**
 * Tries the cheapest runs first. `outdated` is a plan that used to detect the bug. A change to the product shifts the random
 * timing of a run, so the same plan often detects the bug again with another seed.
 */
export async function search(mutant: Mutant, outdated: SavedPlan | undefined): Promise<Finding | undefined> {
  if (outdated !== undefined) {
    const plan = inNewestEdition(outdated.plan);
    const found = await byPlans(seedsOf(mutant, REPEATS_MAX), () => plan);
    if (found !== undefined) return found;
  }
  return byHistories(mutant, HISTORIES_MAX) ?? byPlans(seedsOf(mutant, SEEDS_MAX), planOf);
}

function seedsOf(mutant: Mutant, count: number): string[] {
  const themed = mutant.theme === undefined ? "mutants" : `${mutant.theme}-mutants`;
  // Cluster bugs can be detected only by seeds with several servers.
  const base = clusterMutants.includes(mutant) ? `${CLUSTER_PREFIX}mutants` : themed;
  return Array.from({ length: count }, (_, number) => `${base}-${number}`);
}

export function byHistories({ file, theme }: Mutant, count: number): Finding | undefined {
  if (!STATE_MACHINE.test(file) || THEMES_WITHOUT_HISTORIES.includes(theme ?? "")) return undefined;
  for (let history = 0; history < count; history++) {
    const message = failureOfHistory(history, theme);
    if (message !== undefined) return { reproduction: { history, theme }, message };
  }
  return undefined;
}

export async function byPlans(
  seeds: readonly string[],
  planFor: (seed: string) => Plan,
): Promise<Finding | undefined> {
  for (const seed of seeds) {
    const plan = planFor(seed);
    const result = await runTrapped(seed, plan);
    if (result.failure !== undefined) return shrunk(plan, result, result.failure);
  }
  return undefined;
}

/** Shrinks a failing plan within a budget of events, so that the result does not depend on the speed of the machine. */
async function shrunk(plan: Plan, result: SeedResult, failure: Error): Promise<Finding> {
  const { seed } = result;
  const { id } = failureOf(seed, failure);
  let { message } = failure;
  let { events } = result;
  let spent = 0;
  const fails = async (candidate: Plan): Promise<boolean> => {
    if (spent > SHRINK_EVENTS) return false;
    // A candidate that runs much longer than the last failing plan is no improvement.
    const again = await runTrapped(seed, candidate, { eventBudget: 2 * events });
    spent += SETUP_EVENTS + again.events;
    if (again.failure === undefined || failureOf(seed, again.failure).id !== id) return false;
    ({ events } = again);
    ({ message } = again.failure);
    return true;
  };
  const early = until(plan, result.virtualMs);
  const start = result.virtualMs < plan.healAt && (await fails(early)) ? early : plan;
  const small = await shrink(start, { fails, runsMax: Number.POSITIVE_INFINITY });
  const original = { reproduction: { seed, plan }, message: failure.message };
  return { reproduction: { seed, plan: small }, message, original };
}

/** Removes the operations and faults after the time `end` (ms). */
function until(plan: Plan, end: number): Plan {
  return {
    ...plan,
    operations: plan.operations.filter(({ at }) => at <= end),
    faults: plan.faults.filter(({ at }) => at <= end),
  };
}
