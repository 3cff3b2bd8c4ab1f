/** A canary rollout, as the API reports it. */

import {
  evidenceOf,
  parseCanary,
  splitOf,
  type Canary,
  type CanaryState,
  type CanaryStep,
  type RegionEvidence,
} from "../model/canary.ts";
import { UNDER_WAY, type DeploymentStatus } from "../model/deployment-status.ts";
import type { Region } from "../model/interfaces/region.ts";
import { GAP_MS_MAX } from "./canary-samples.ts";

export type CanaryAction = "promote" | "pause" | "resume" | "abort";

export interface CanaryView {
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
  /** The actions that are currently possible. */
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
  /** The comparison in each region that had traffic. It includes the regions that had already completed their steps. */
  readonly evidence: readonly RegionEvidence[];
}

interface Row {
  readonly id: string;
  readonly status: DeploymentStatus;
  readonly canary: string | null;
}

export function canaryView(
  { id, status, canary: text }: Row,
  now: number,
  regions: readonly Region[],
): CanaryView | undefined {
  const canary = parseCanary(text);
  if (canary === undefined) return undefined;
  // A cancellation, a deletion or a killed workflow changes only the deployment's status.
  if (
    canary.state === "running"
      ? status !== "verifying"
      : canary.state === "pending" && !UNDER_WAY.includes(status)
  )
    Object.assign(canary, {
      state: "interrupted",
      reason: "The deployment stopped before the rollout was complete.",
    });
  const { state, baseline, pausedBy, steps } = canary;
  const isRunning = state === "running";
  return {
    deployment: id,
    ...stateOf(canary, now, regions),
    ...(baseline !== undefined && { baseline }),
    percent: (isRunning ? splitOf(id, canary)?.percent : undefined) ?? {},
    steps: steps.map(({ region, percent, durationMs, measuredMs, startedAt, evidence }, index) => ({
      region,
      percent,
      durationMs,
      measuredMs,
      status: startedAt === undefined ? "pending" : statusOf(canary, index),
      ...(startedAt !== undefined && { startedAt }),
      evidence,
    })),
    actions: isRunning ? ["promote", pausedBy === undefined ? "pause" : "resume", "abort"] : [],
  };
}

function statusOf({ state, current, steps }: Canary, index: number): CanaryStepView["status"] {
  if (steps[index]?.evidence.some(({ verdict }) => verdict === "unhealthy") === true) return "ended";
  if (index < current || state === "passed") return "passed";
  return state === "running" ? "running" : "ended";
}

function stateOf(
  canary: Canary,
  now: number,
  regions: readonly Region[],
): Pick<CanaryView, "state" | "summary"> {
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
  const lack = step.isOverdue === true ? lackOf(step, now) : undefined;
  if (lack !== undefined) return { state: "waiting", summary: `Not enough data. ${lack} ${share}` };
  return { state, summary: share };
}

/** Explains why an overdue step is not complete. Returns undefined if it only needs more time. */
function lackOf(step: CanaryStep, now: number): string | undefined {
  const evidence = evidenceOf(step);
  if (evidence === undefined) {
    const none = `No requests have been measured in ${step.region}.`;
    if (step.evidence.length === 0) return none;
    const others = step.evidence.map(({ region }) => region).join(", ");
    return (
      `${none} All requests went to ${others}, and each client address stays with one region. ` +
      `Send requests that reach ${step.region}, or promote the canary.`
    );
  }
  if (evidence.verdict !== "healthy") return evidence.reason;
  const isSilent = now - (step.measuredAt ?? step.startedAt ?? 0) > GAP_MS_MAX;
  return isSilent ? "The canary has not received requests recently." : undefined;
}
