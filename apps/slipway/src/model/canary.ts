/** The stored state of a canary rollout, and the pure rules that advance it. See docs/slipway/canary.md. */

import type { CanaryRules, CanarySettings } from "./canary-settings.ts";
import { failureRatesText } from "./canary-traffic-stats.ts";
import { compareCanary, comparableTrafficCounts, type CanaryComparison } from "./canary-verdict.ts";
import type { EdgeCanary } from "./interfaces/edge.ts";
import { addTrafficCounts, emptyTrafficCounts, type TrafficCounts } from "./traffic-counts.ts";

export type CanaryState =
  /** The deployment is starting and receives no traffic yet. */
  | "pending"
  | "running"
  /** Every step was healthy, or was allowed to continue without a verdict. */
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
  pausedBy?: string | undefined;
  /** Why the canary's instances currently prevent the rollout from advancing. */
  problem?: string | undefined;
  readonly limits: Partial<CanaryRules>;
  readonly steps: readonly CanaryStep[];
  /** The index of the current step, or of the step in which the rollout ended. */
  current: number;
  /**
   * The environment's requests before the release command. Null without such a command or if a failover lost the history.
   * Undefined until it is read.
   */
  beforeRelease?: TrafficCounts | null;
  /** True if `beforeRelease` is null because of a failover. */
  isHistoryLost?: true;
  /** See `EdgeCanary.spreadsRegions`. */
  spreadsRegions?: true;
  /** The time of the last event that reported new counts. */
  announcedAt?: number;
}

export interface CanaryInstanceFault {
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
  /** The time since which the overdue step has waited for a verdict. Undefined during a pause. */
  waitingSince?: number | undefined;
  /** True if the step reached its deadline without a verdict. */
  isInconclusive?: true;
  /** The latest comparison in each region with traffic. */
  evidence: readonly CanaryByRegion[];
  /** The counts behind `evidence`. Kept only while samples can still arrive. */
  counts?: readonly RegionCanaryTraffic[] | undefined;
}

export interface CanaryByRegion extends CanaryComparison {
  readonly region: string;
}

/** The requests of both versions in a period. */
interface Period {
  readonly live: TrafficCounts;
  readonly canary: TrafficCounts;
  /** The time during which the canary received requests. */
  measuredMs: number;
}

export interface RegionCanaryTraffic extends Period {
  readonly region: string;
  /**
   * The latest period after the step's duration, during a pause or a wait. It is also compared on its own, because the earlier
   * requests would dilute a failure that begins late.
   */
  recent?: Period;
}

/** The new requests of one step in one region. */
export interface CanaryMeasurement extends Period {
  readonly region: string;
  /** See `canaryStepId`. */
  readonly step: string;
}

/** The shortest length of `RegionCanaryTraffic.recent`. In a shorter period, a single stall could cause a rollback. */
const RECENT_MS_MIN = 300_000;
/** The number of requests after which the distribution over the regions is meaningful. */
const DISTRIBUTION_REQUESTS = 100;
/** A region lacks traffic if it receives less than this part of an equal share. */
const REGION_SHARE_MIN = 0.25;
/** By default, an overdue step waits for another `durationMs`, but at least this long. */
const WAIT_MS_MIN = 3_600_000;

/** Returns the steps of a rollout. Each region goes through all configured steps before the next region starts. */
export function canarySteps({ steps }: CanarySettings, regions: readonly string[]): readonly CanaryStep[] {
  return regions.flatMap((region) => steps.map((step) => ({ region, ...step, measuredMs: 0, evidence: [] })));
}

export function parseCanaryState(text: string | null): Canary | undefined {
  return text === null ? undefined : (JSON.parse(text) as Canary);
}

/** Returns the ID that the edge proxy copies into the samples of a step. */
export function canaryStepId(deployment: string, { run }: Canary, index: number): string {
  return `${deployment}/${run}/${index}`;
}

export function deploymentOfCanaryStep(step: string): string {
  return step.slice(0, step.indexOf("/"));
}

/** Returns the canary's share of traffic. A region that has completed its steps keeps its last percentage. */
export function canarySplit(deployment: string, canary: Canary): EdgeCanary | undefined {
  const { state, steps, current, spreadsRegions } = canary;
  if (state !== "running" && state !== "passed" && state !== "promoted") return undefined;
  if (canary.isWithdrawn === true) return undefined;
  const percent = Object.fromEntries(steps.slice(0, current + 1).map((step) => [step.region, step.percent]));
  return {
    deployment,
    step: canaryStepId(deployment, canary, current),
    percent,
    ...(spreadsRegions && { spreadsRegions }),
  };
}

/** Adds the measurements that have arrived together to a running rollout, and rolls back if the result is unhealthy. */
export function recordCanaryMeasurements(
  deployment: string,
  canary: Canary,
  all: readonly CanaryMeasurement[],
  now: number,
): void {
  for (const measurement of all) addMeasurement(deployment, canary, measurement, now);
  // Each measurement covers one region, so the distribution is known only after the last one.
  const step = canary.steps[canary.current];
  if (step !== undefined && lacksTraffic(canary, step)) canary.spreadsRegions = true;
}

/** A late measurement of the previous step counts for that step and can still cause a rollback. Older ones are ignored. */
function addMeasurement(deployment: string, canary: Canary, more: CanaryMeasurement, now: number): void {
  const { region } = more;
  const index = [canary.current, canary.current - 1].find(
    (each) => canaryStepId(deployment, canary, each) === more.step,
  );
  const step = canary.steps[index ?? -1];
  if (canary.state !== "running" || step === undefined) return;
  if (region === step.region && more.measuredMs > 0) {
    step.measuredMs += more.measuredMs;
    step.measuredAt = now;
  }
  const { counts = [] } = step;
  const sum: RegionCanaryTraffic = counts.find((each) => each.region === region) ?? {
    region,
    ...emptyCanaryPeriod(),
  };
  const { durationMs } = step;
  // The late requests of the previous step are mostly slow ones, so they must not be compared on their own.
  if (index === canary.current && sum.measuredMs >= durationMs) {
    if (sum.recent === undefined || sum.recent.measuredMs >= recentWindowMs(step))
      sum.recent = emptyCanaryPeriod();
    addPeriod(sum.recent, more);
  }
  // The canary has already warmed up in the regions that have completed their steps.
  const warm = (version: TrafficCounts): TrafficCounts =>
    region === step.region ? comparableTrafficCounts(version, step.measuredMs / durationMs) : version;
  addPeriod(sum, { ...more, live: warm(more.live), canary: warm(more.canary) });
  step.counts = counts.includes(sum) ? counts : [...counts, sum];
  // Compare all regions again, because the verdicts depend on the progress.
  step.evidence = step.counts.map((each) => compareRegion(canary, step, each));
  const failed = step.evidence.find(({ verdict }) => verdict === "unhealthy");
  if (failed === undefined) return;
  const percent = regionPercent(canary, step, failed.region);
  endCanary(
    canary,
    "rolled-back",
    `The canary was rolled back, because it was unhealthy in ${failed.region} at ${percent}%. ${failed.reason}`,
  );
}

function compareRegion(canary: Canary, step: CanaryStep, counts: RegionCanaryTraffic): CanaryByRegion {
  const { limits, beforeRelease: before } = canary;
  const { region, recent } = counts;
  const percent = regionPercent(canary, step, region);
  const release = before ? { before, after: totalCounts(step.counts ?? []) } : undefined;
  // A region that has completed its steps makes progress even while the step's own region has no traffic.
  const progress = Math.max(step.measuredMs, counts.measuredMs) / step.durationMs;
  const complete = {
    region,
    ...compareCanary(counts.live, counts.canary, limits, progress, { percent, release }),
  };
  if (recent === undefined || complete.verdict === "unhealthy") return complete;
  const late = compareCanary(recent.live, recent.canary, limits, recent.measuredMs / recentWindowMs(step));
  const reason = `This comparison covers the most recent requests. ${late.reason}`;
  return late.verdict === "unhealthy" ? { ...complete, ...late, reason } : complete;
}

function recentWindowMs({ durationMs }: CanaryStep): number {
  return Math.max(durationMs, RECENT_MS_MIN);
}

function regionPercent({ steps }: Canary, step: CanaryStep, region: string): number {
  return steps.slice(0, steps.indexOf(step) + 1).findLast((each) => each.region === region)?.percent ?? 0;
}

/** Returns true if almost all requests go to other regions than the step's, as they do if there are few client addresses. */
function lacksTraffic({ steps }: Canary, { region, counts = [] }: CanaryStep): boolean {
  const all = totalCounts(counts).requests;
  const own = totalCounts(counts.filter((each) => each.region === region)).requests;
  const regions = new Set([...steps, ...counts].map((each) => each.region)).size;
  return all >= DISTRIBUTION_REQUESTS && own < (REGION_SHARE_MIN * all) / regions;
}

function totalCounts(periods: readonly Period[]): TrafficCounts {
  const total = emptyTrafficCounts();
  for (const { live, canary } of periods)
    for (const counts of [live, canary]) addTrafficCounts(total, counts);
  return total;
}

export function emptyCanaryPeriod(): Period {
  return { live: emptyTrafficCounts(), canary: emptyTrafficCounts(), measuredMs: 0 };
}

function addPeriod(sum: Period, more: Period): void {
  addTrafficCounts(sum.live, more.live);
  addTrafficCounts(sum.canary, more.canary);
  sum.measuredMs += more.measuredMs;
}

/** Returns the comparison that decides whether a step is complete. */
export function canaryStepComparison({ evidence, region }: CanaryStep): CanaryByRegion | undefined {
  return evidence.find((each) => each.region === region);
}

/**
 * Continues with the next step if the current one is complete and the canary is healthy. Rolls back if `problem` is fatal.
 * Decides a step that has reached its deadline. Returns true if the state has changed.
 *
 * `observedSince` is the time since which the caller has followed the step without interruption. The wait for a verdict starts
 * again at that time, so that an outage of Slipway cannot use it up.
 */
export function advanceCanary(
  canary: Canary,
  now: number,
  problem: CanaryInstanceFault | undefined,
  observedSince: number,
): boolean {
  const step = canary.steps[canary.current];
  if (canary.state !== "running" || step === undefined) return false;
  const isPaused = canary.pausedBy !== undefined;
  const isHealthy = problem === undefined && canaryStepComparison(step)?.verdict === "healthy";
  const isOverdue = now >= dueAt(step);
  const waitingSince = isOverdue && !isPaused ? Math.max(step.waitingSince ?? now, observedSince) : undefined;
  if (problem?.isFatal === true)
    endCanary(canary, "rolled-back", `The canary was rolled back. ${problem.reason}`);
  else if (canary.problem !== problem?.reason) canary.problem = problem?.reason;
  else if (isHealthy && !isPaused && step.measuredMs >= step.durationMs) passStep(canary, now);
  else if (step.waitingSince !== waitingSince || (isOverdue && step.isOverdue !== true))
    Object.assign(step, { waitingSince }, isOverdue && { isOverdue });
  else if (waitingSince === undefined || now < canaryStepDeadline(canary, step)) return false;
  else if (isHealthy) passStep(canary, now);
  else endWithoutVerdict(canary, step, now);
  return true;
}

function passStep(canary: Canary, now: number): void {
  const { steps, current } = canary;
  const [previous, next] = [steps[current - 1], steps[current + 1]];
  if (next === undefined) {
    const unverified = steps.filter(({ isInconclusive }) => isInconclusive === true).length;
    const reason =
      unverified === 0
        ? "The canary was healthy in every step."
        : `The canary had no verdict in ${unverified} of ${steps.length} steps. It continued, because "onInconclusive" is "continue".`;
    return endCanary(canary, "passed", reason);
  }
  if (previous !== undefined) previous.counts = undefined;
  next.startedAt = now;
  canary.current += 1;
}

function endWithoutVerdict(canary: Canary, step: CanaryStep, now: number): void {
  step.isInconclusive = true;
  if (canaryTimeoutResult(canary, step) === "continue") return passStep(canary, now);
  const reason =
    canary.problem ?? canaryStepComparison(step)?.reason ?? `No requests were measured in ${step.region}.`;
  endCanary(
    canary,
    "rolled-back",
    `The canary was rolled back, because its step at ${step.percent}% in ${step.region} had no verdict at its deadline. ${reason}`,
  );
}

/** Returns what happens if the step's deadline arrives in the current state. */
export function canaryTimeoutResult(canary: Canary, step: CanaryStep): CanaryRules["onInconclusive"] {
  if (canary.problem !== undefined) return "rollback";
  const evidence = canaryStepComparison(step);
  if (evidence?.verdict === "healthy") return "continue";
  const { requests = 0, serverErrors = 0 } = evidence?.canary ?? {};
  return serverErrors * 2 > requests ? "rollback" : (canary.limits.onInconclusive ?? "rollback");
}

function dueAt({ startedAt = 0, durationMs }: CanaryStep): number {
  return startedAt + durationMs;
}

/** Returns the time at which a step that is not paused ends at the latest. */
export function canaryStepDeadline({ limits }: Canary, step: CanaryStep): number {
  return (step.waitingSince ?? dueAt(step)) + (limits.maxWaitMs ?? Math.max(step.durationMs, WAIT_MS_MIN));
}

/** Returns the next time at which `advanceCanary` can change the state without new input, if there is one. */
export function nextCanaryCheckAt(canary: Canary, step: CanaryStep): number | undefined {
  if (step.isOverdue !== true) return dueAt(step);
  return step.waitingSince === undefined ? undefined : canaryStepDeadline(canary, step);
}

export function passedCanaryStepText(step: CanaryStep): string {
  const result = step.isInconclusive === true ? "no verdict at the deadline" : "healthy";
  const { canary, live } = canaryStepComparison(step) ?? {};
  if (canary === undefined || live === undefined) return `${result}: no requests`;
  const { requests, excluded = 0 } = canary;
  const exclusion =
    excluded === 0 ? "" : `; ${excluded} requests of very active or failing clients were not compared`;
  return `${result}: ${requests} requests, ${failureRatesText(canary, live)}${exclusion}`;
}

export function endCanary(canary: Canary, state: CanaryState, reason: string): void {
  canary.state = state;
  canary.reason = reason;
  for (const step of canary.steps) step.counts = undefined;
}
