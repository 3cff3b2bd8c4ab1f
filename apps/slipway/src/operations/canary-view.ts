import { formatDuration } from "@holdfast/sdk/v1";
import type { Selectable } from "kysely";

import type { DeploymentDbTable } from "../database/tables.ts";
import { CANARY_GAP_MS_MAX } from "../model/canary-measurements.ts";
import { toBasicCanaryStats, type VersionTraffic } from "../model/canary-traffic-stats.ts";
import { minCanaryRequests } from "../model/canary-verdict.ts";
import {
  canaryStepDeadline,
  canaryStepComparison,
  parseCanaryState,
  canaryTimeoutResult,
  canarySplit,
  type Canary,
  type CanaryState,
  type CanaryStep,
  type CanaryByRegion,
} from "../model/canary.ts";
import { DEPLOYING_STATUSES } from "../model/deployment-status.ts";
import type { Region } from "../model/interfaces/region.ts";

const MINUTE_MS = 60_000;

export type CanaryAction = "promote" | "pause" | "resume" | "abort";

export interface CanaryReport {
  readonly deployment: string;
  /**
   * "paused" and "waiting" are variants of "running", in which the canary keeps its traffic. "waiting" means that the step's
   * duration has passed without enough data, that the canary's instances are not healthy, or that the step's region is not
   * configured.
   */
  readonly state: CanaryState | "paused" | "waiting";
  /** The state and its reason, in complete sentences. */
  readonly summary: string;
  /** The live deployment that the canary is compared with. */
  readonly baseline?: string;
  /** The canary's current share of requests, by region. Empty if the canary receives no traffic. */
  readonly percent: Readonly<Record<string, number>>;
  readonly steps: readonly CanaryStepView[];
  /** When the current step ends at the latest, and its result in the current state. Absent unless the rollout is advancing. */
  readonly deadline?: { readonly at: number; readonly result: "rollback" | "continue" };
  /** The environment's requests in the ten minutes before the release command. Absent without such a command. */
  readonly beforeRelease?: VersionTraffic;
  readonly actions: readonly CanaryAction[];
}

export interface CanaryStepView {
  readonly region: string;
  readonly percent: number;
  readonly durationMs: number;
  /** The time during which the canary received requests in `region`. The step needs `durationMs` of it. */
  readonly measuredMs: number;
  /** "ended" marks the step in which the rollout was promoted, rolled back, aborted or interrupted. */
  readonly status: "pending" | "running" | "passed" | "ended";
  readonly startedAt?: number;
  /** True if the step reached its deadline without a verdict. */
  readonly isInconclusive?: true;
  /** The comparison in each region that had traffic. It includes the regions that had already completed their steps. */
  readonly evidence: readonly CanaryByRegion[];
}

type Row = Pick<Selectable<DeploymentDbTable>, "id" | "status" | "canary">;

export function canaryView(
  { id, status, canary: text }: Row,
  now: number,
  regions: readonly Region[],
): CanaryReport | undefined {
  const canary = parseCanaryState(text);
  if (canary === undefined) return undefined;
  // A cancellation, a deletion or a killed workflow changes only the deployment's status.
  if (
    canary.state === "running"
      ? status !== "verifying"
      : canary.state === "pending" && !DEPLOYING_STATUSES.includes(status)
  )
    Object.assign(canary, {
      state: "interrupted",
      reason: "The deployment stopped before the rollout was complete.",
    });
  const { state, baseline, pausedBy, steps, beforeRelease } = canary;
  const isRunning = state === "running";
  const step = isRunning && pausedBy === undefined ? steps[canary.current] : undefined;
  return {
    deployment: id,
    ...describeState(canary, now, regions),
    ...(baseline !== undefined && { baseline }),
    percent: (isRunning ? canarySplit(id, canary)?.percent : undefined) ?? {},
    steps: steps.map(
      ({ region, percent, durationMs, measuredMs, startedAt, isInconclusive, evidence }, index) => ({
        region,
        percent,
        durationMs,
        measuredMs,
        status: startedAt === undefined ? "pending" : stepStatus(canary, index),
        ...(startedAt !== undefined && { startedAt }),
        ...(isInconclusive && { isInconclusive }),
        evidence,
      }),
    ),
    ...(step && {
      deadline: { at: canaryStepDeadline(canary, step), result: canaryTimeoutResult(canary, step) },
    }),
    ...(beforeRelease && { beforeRelease: toBasicCanaryStats(beforeRelease) }),
    actions: isRunning ? ["promote", pausedBy === undefined ? "pause" : "resume", "abort"] : [],
  };
}

function stepStatus({ state, current, steps }: Canary, index: number): CanaryStepView["status"] {
  if (steps[index]?.evidence.some(({ verdict }) => verdict === "unhealthy") === true) return "ended";
  if (index < current || state === "passed") return "passed";
  return state === "running" ? "running" : "ended";
}

function describeState(
  canary: Canary,
  now: number,
  regions: readonly Region[],
): Pick<CanaryReport, "state" | "summary"> {
  const { state, pausedBy, reason = "The rollout starts when the deployment is healthy." } = canary;
  const step = canary.steps[canary.current];
  if (state !== "running" || step === undefined) return { state, summary: reason };
  if (!regions.some(({ name }) => name === step.region)) {
    const summary =
      `The canary receives no requests in ${step.region}, because the region is not configured. ` +
      "Restore the region, or abort the canary.";
    if (pausedBy !== undefined) return { state: "paused", summary: `Paused by ${pausedBy}. ${summary}` };
    return { state: "waiting", summary };
  }
  const share = `The canary receives ${step.percent}% of the requests in ${step.region}.`;
  const details = canary.problem === undefined ? share : `${canary.problem} ${share}`;
  if (pausedBy !== undefined) return { state: "paused", summary: `Paused by ${pausedBy}. ${details}` };
  if (canary.problem !== undefined) return { state: "waiting", summary: details };
  const lack = step.isOverdue === true ? overdueReason(step, now) : undefined;
  if (lack === undefined) return { state, summary: share };
  return {
    state: "waiting",
    summary: `Not enough data. ${lack} ${share}${formatEstimate(canary, step, now)}`,
  };
}

/** Returns a sentence, with a leading space, about the time that the step still needs. Returns "" if that is unknown. */
function formatEstimate({ limits }: Canary, step: CanaryStep, now: number): string {
  const { requests = 0, excluded = 0 } = canaryStepComparison(step)?.canary ?? {};
  const [compared, needed] = [requests - excluded, minCanaryRequests(limits)];
  if (compared === 0 || compared >= needed) return "";
  const ms = ((now - (step.startedAt ?? now)) * (needed - compared)) / compared;
  const minutes = Math.max(1, Math.ceil(ms / MINUTE_MS));
  return ` At this rate, a verdict takes at least another ${formatDuration(minutes * MINUTE_MS, 2)}.`;
}

/** Explains why an overdue step is not complete. Returns undefined if it only needs more time. */
function overdueReason(step: CanaryStep, now: number): string | undefined {
  const evidence = canaryStepComparison(step);
  if (evidence === undefined) {
    const none = `No requests have been measured in ${step.region}.`;
    if (step.evidence.length === 0) return none;
    const others = step.evidence.map(({ region }) => region).join(", ");
    return `${none} All requests went to ${others}.`;
  }
  if (evidence.verdict !== "healthy") return evidence.reason;
  const isSilent = now - (step.measuredAt ?? step.startedAt ?? 0) > CANARY_GAP_MS_MAX;
  return isSilent ? "The canary has not received requests recently." : undefined;
}
