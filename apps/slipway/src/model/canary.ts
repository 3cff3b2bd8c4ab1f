/** The stored state of a canary rollout, and the pure rules that advance it. See docs/slipway/canary.md. */

import type { CanarySettings } from "./canary-settings.ts";
import { compareVersions, withoutWarmUp, type CanaryLimits, type Comparison } from "./canary-verdict.ts";
import type { EdgeCanary } from "./interfaces/edge.ts";
import { addCounts, emptyCounts, type TrafficCounts } from "./traffic-counts.ts";

export type CanaryState =
  /** The deployment is starting and receives no traffic yet. */
  | "pending"
  | "running"
  /** Every step was healthy. */
  | "passed"
  /** A user ended the rollout in favor of the new version. */
  | "promoted"
  | "rolled-back"
  | "aborted"
  /** Another request stopped the rollout. It starts again from the first step if the deployment resumes. */
  | "interrupted"
  /** The deployment goes live without a rollout. */
  | "skipped";

/** The value of a deployment's `canary` column. Change it only in the transaction that read it. */
export interface Canary {
  state: CanaryState;
  /** Why the rollout was skipped or has ended, in complete sentences. */
  reason?: string;
  /** The live deployment that the canary is compared with. */
  readonly baseline?: string;
  /** Incremented whenever the rollout starts from its first step, so that the samples of an earlier run are ignored. */
  readonly run: number;
  /** True if the rollout has passed or was promoted, but the deployment had to yield before it went live. */
  readonly isWithdrawn?: true;
  /** The user who has paused the rollout. */
  pausedBy?: string | undefined;
  /** Why the canary's instances currently prevent the rollout from advancing. */
  problem?: string | undefined;
  readonly limits: Partial<CanaryLimits>;
  readonly steps: readonly CanaryStep[];
  /** The index of the current step, or of the step in which the rollout ended. */
  current: number;
  /** The time of the last event that reported new counts. */
  announcedAt?: number;
}

export interface InstanceProblem {
  /** A complete sentence. */
  readonly reason: string;
  /** True if the canary must be rolled back. Otherwise, the rollout waits. */
  readonly isFatal: boolean;
}

export interface CanaryStep {
  readonly region: string;
  readonly percent: number;
  readonly durationMs: number;
  /** The time during which the canary received requests in `region`. */
  measuredMs: number;
  startedAt?: number;
  /** The time at which `measuredMs` last increased. */
  measuredAt?: number;
  /** True once `durationMs` has passed since `startedAt`. */
  isOverdue?: true;
  /** The latest comparison in each region with traffic. */
  evidence: readonly RegionEvidence[];
  /** The counts behind `evidence`. Kept only while samples can still arrive. */
  counts?: readonly RegionCounts[] | undefined;
}

export interface RegionEvidence extends Comparison {
  readonly region: string;
}

/** The requests of both versions in a period. */
interface Period {
  readonly live: TrafficCounts;
  readonly canary: TrafficCounts;
  /** The time during which the canary received requests. */
  measuredMs: number;
}

export interface RegionCounts extends Period {
  readonly region: string;
  /**
   * The latest period after the step's duration, during a pause or a wait. It is also compared on its own, because the earlier
   * requests would dilute a failure that begins late.
   */
  recent?: Period;
}

/** The new requests of one step in one region. */
export interface Measurement extends Period {
  readonly region: string;
  /** See `stepId`. */
  readonly step: string;
}

/** The shortest length of `RegionCounts.recent`. In a shorter period, a single stall could cause a rollback. */
const RECENT_MS_MIN = 300_000;

/** Returns the steps of a rollout. Each region goes through all configured steps before the next region starts. */
export function stepsOf({ steps }: CanarySettings, regions: readonly string[]): readonly CanaryStep[] {
  return regions.flatMap((region) => steps.map((step) => ({ region, ...step, measuredMs: 0, evidence: [] })));
}

export function parseCanary(text: string | null): Canary | undefined {
  return text === null ? undefined : (JSON.parse(text) as Canary);
}

/** Returns the ID that the edge proxy copies into the samples of a step. */
export function stepId(deployment: string, { run }: Canary, index: number): string {
  return `${deployment}/${run}/${index}`;
}

export function deploymentOfStep(step: string): string {
  return step.slice(0, step.indexOf("/"));
}

/** Returns the canary's share of traffic. A region that has completed its steps keeps its last percentage. */
export function splitOf(deployment: string, canary: Canary): EdgeCanary | undefined {
  const { state, steps, current } = canary;
  if (state !== "running" && state !== "passed" && state !== "promoted") return undefined;
  if (canary.isWithdrawn === true) return undefined;
  const percent = Object.fromEntries(steps.slice(0, current + 1).map((step) => [step.region, step.percent]));
  return { deployment, step: stepId(deployment, canary, current), percent };
}

/**
 * Adds a measurement to a running rollout, and rolls back if the result is unhealthy. A late measurement of the previous step
 * counts for that step and can still cause a rollback. Older measurements are ignored.
 */
export function addMeasurement(deployment: string, canary: Canary, more: Measurement, now: number): void {
  const { region } = more;
  const index = [canary.current, canary.current - 1].find(
    (each) => stepId(deployment, canary, each) === more.step,
  );
  const step = canary.steps[index ?? -1];
  if (canary.state !== "running" || step === undefined) return;
  if (region === step.region && more.measuredMs > 0) {
    step.measuredMs += more.measuredMs;
    step.measuredAt = now;
  }
  const { counts = [] } = step;
  const sum: RegionCounts = counts.find((each) => each.region === region) ?? { region, ...emptyPeriod() };
  const { durationMs } = step;
  const recentMs = Math.max(durationMs, RECENT_MS_MIN);
  // The late requests of the previous step are mostly slow ones, so they must not be compared on their own.
  if (index === canary.current && sum.measuredMs >= durationMs) {
    if (sum.recent === undefined || sum.recent.measuredMs >= recentMs) sum.recent = emptyPeriod();
    addPeriod(sum.recent, more);
  }
  // The canary has already warmed up in the regions that have completed their steps.
  const warm = (version: TrafficCounts): TrafficCounts =>
    region === step.region ? withoutWarmUp(version, step.measuredMs / durationMs) : version;
  addPeriod(sum, { ...more, live: warm(more.live), canary: warm(more.canary) });
  step.counts = counts.includes(sum) ? counts : [...counts, sum];
  // Compare all regions again, because the verdicts depend on the progress.
  step.evidence = step.counts.map((each) => {
    const { recent } = each;
    // A region that has completed its steps makes progress even while the step's own region has no traffic.
    const progress = Math.max(step.measuredMs, each.measuredMs) / durationMs;
    const whole = {
      region: each.region,
      ...compareVersions(each.live, each.canary, canary.limits, progress),
    };
    if (recent === undefined || whole.verdict === "unhealthy") return whole;
    const late = compareVersions(recent.live, recent.canary, canary.limits, recent.measuredMs / recentMs);
    const reason = `This comparison covers the most recent requests. ${late.reason}`;
    return late.verdict === "unhealthy" ? { ...whole, ...late, reason } : whole;
  });
  const failed = step.evidence.find(({ verdict }) => verdict === "unhealthy");
  if (failed === undefined) return;
  const percent =
    canary.steps.slice(0, canary.steps.indexOf(step) + 1).findLast((each) => each.region === failed.region)
      ?.percent ?? 0;
  endCanary(
    canary,
    "rolled-back",
    `The canary was rolled back, because it was unhealthy in ${failed.region} at ${percent}%. ${failed.reason}`,
  );
}

export function emptyPeriod(): Period {
  return { live: emptyCounts(), canary: emptyCounts(), measuredMs: 0 };
}

function addPeriod(sum: Period, more: Period): void {
  addCounts(sum.live, more.live);
  addCounts(sum.canary, more.canary);
  sum.measuredMs += more.measuredMs;
}

/** Returns the comparison that decides whether a step is complete. */
export function evidenceOf({ evidence, region }: CanaryStep): RegionEvidence | undefined {
  return evidence.find((each) => each.region === region);
}

/**
 * Continues with the next step if the current one is complete and the canary is healthy. Rolls back if `problem` is fatal.
 * Returns true if the state has changed.
 */
export function advanceCanary(canary: Canary, now: number, problem: InstanceProblem | undefined): boolean {
  const { steps, current } = canary;
  const [previous, step, next] = [steps[current - 1], steps[current], steps[current + 1]];
  if (canary.state !== "running" || step === undefined) return false;
  const isComplete = step.measuredMs >= step.durationMs && evidenceOf(step)?.verdict === "healthy";
  if (problem?.isFatal === true)
    endCanary(canary, "rolled-back", `The canary was rolled back. ${problem.reason}`);
  else if (canary.problem !== problem?.reason) canary.problem = problem?.reason;
  else if (!isComplete || canary.pausedBy !== undefined || problem !== undefined) {
    if (step.isOverdue === true || now < dueAt(step)) return false;
    step.isOverdue = true;
  } else if (next === undefined) endCanary(canary, "passed", "The canary was healthy in every step.");
  else {
    if (previous !== undefined) previous.counts = undefined;
    next.startedAt = now;
    canary.current += 1;
  }
  return true;
}

export function dueAt({ startedAt = 0, durationMs }: CanaryStep): number {
  return startedAt + durationMs;
}

export function endCanary(canary: Canary, state: CanaryState, reason: string): void {
  canary.state = state;
  canary.reason = reason;
  for (const step of canary.steps) step.counts = undefined;
}
