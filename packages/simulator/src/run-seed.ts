/** Runs a seed's plan, or a subset of it, with all monitors. */

import { workBudgetPerRecord, defaultApplySettings } from "@holdfast/engine";

import { Invariants, type InvariantsOptions } from "./invariants/invariants.ts";
import { PartitionedInvariants } from "./invariants/partitioned-invariants.ts";
import { Markers } from "./markers.ts";
import { VerbCoverage } from "./programs/coverage.ts";
import { generateProgram } from "./programs/generate.ts";
import type { Verb } from "./programs/verbs.ts";
import { createRandom } from "./random.ts";
import { isUnstable, run, type Observer, type RunOptions, type RunResult } from "./run.ts";
import { themeOf } from "./themes.ts";
import { Trace } from "./trace.ts";
import { CLUSTER_PREFIX, withServers } from "./world/cluster/cluster-plan.ts";
import { withScopes } from "./world/plan-scopes.ts";
import { drawPlan, type Plan } from "./world/plan.ts";

export type SeedResult = RunResult & {
  readonly seed: string;
  /** A hash of all events. The same seed and plan produce the same hash. */
  readonly traceHash: string;
  readonly trace: Trace;
  readonly coverage: VerbCoverage;
  readonly markers: ReadonlyMap<string, number>;
  /** The number of times each invariant was checked. */
  readonly checks: ReadonlyMap<string, number>;
};

/** The maximum duration of a step, which is below the shortest abort timeout. */
const STEP_MS_MAX = 20_000;

/** The durations of cluster runs, in milliseconds. They are short because heartbeats dominate the cost of such a run. */
const CLUSTER_SPANS = [2_000, 20_000, 300_000];

export function planOf(seed: string): Plan {
  const random = createRandom(seed);
  const isCluster = seed.startsWith(CLUSTER_PREFIX);
  const unstable = random.fork("unstable").chance(0.1);
  const plan = drawPlan(
    random.fork("plan"),
    (draw) =>
      generateProgram(draw, {
        nodesMax: draw.pick([4, 12, 30]),
        unstable,
        stepMsMax: STEP_MS_MAX,
        // Occasionally use results so large that a few of them in one journal exceed the session's flow-control credit.
        resultSizeMax: draw.chance(0.1) ? 500_000 : 20_000,
      }),
    isCluster ? CLUSTER_SPANS : undefined,
  );
  const scoped = withScopes(random.fork("scopes"), plan);
  const theme = themeOf(isCluster ? seed.slice(CLUSTER_PREFIX.length) : seed);
  const themed = theme?.plan(random.fork("theme"), scoped) ?? scoped;
  if (isCluster && themed.tuning.partitions !== undefined)
    throw new RangeError("The simulator cannot run several partitions on a shared log");
  return isCluster ? withServers(random.fork("servers"), themed) : themed;
}

/**
 * Matches the expected retryable errors: those that programs throw, and the SDK's errors for steps that time out or do not
 * stop.
 */
const ACCIDENTS =
  /fault at |thrown at |took longer than |cannot be undone yet|may already have been committed/;

/**
 * Returns the error codes that must not occur. All handlers use the real SDK, and they are deterministic unless the plan is
 * unstable.
 */
function impossibleIn(plan: Plan): string[] {
  return ["protocol-violation", ...(isUnstable(plan) ? [] : ["journal-mismatch"])];
}

export type SeedOptions = Pick<RunOptions, "eventBudget"> & {
  /** If true, the trace keeps a line for each event. */
  readonly traced?: boolean;
};

export async function runSeed(
  seed: string,
  plan: Plan = planOf(seed),
  { traced = false, eventBudget }: SeedOptions = {},
): Promise<SeedResult> {
  const trace = new Trace(traced);
  const coverage = new VerbCoverage();
  const markerCounts = new Map<string, number>();
  let markers: Markers | undefined;
  const options: InvariantsOptions = {
    impossible: impossibleIn(plan),
    accidents: ACCIDENTS,
    usesModel: workBudgetPerRecord(plan.tuning.fold) >= defaultApplySettings.sliceSize,
    hasStreams: plan.tuning.hasStreams === true,
    further: (durable) => {
      markers = new Markers(coverage, durable.tables, markerCounts);
      return [markers];
    },
  };
  const { partitions } = plan.tuning;
  const invariants =
    partitions === undefined ? new Invariants(options) : new PartitionedInvariants(options, partitions);
  const observers: Observer[] = [trace, invariants];
  const result = await run({
    seed,
    plan,
    observers,
    eventBudget,
    onVerb: (invocation, attempt, verb) => coverage.note(invocation, attempt, verb as Verb),
    accountOf: (invocation) => invariants.account(invocation),
  });
  markers?.noteRun(result);
  return {
    ...result,
    seed,
    traceHash: trace.hash,
    trace,
    coverage,
    markers: markerCounts,
    checks: invariants.checks,
  };
}
