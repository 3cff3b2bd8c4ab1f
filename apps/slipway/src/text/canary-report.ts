import { formatDuration } from "@holdfast/sdk/v1";
import { escapeLine } from "@holdfast/ui/text";

import { failureRatesText, type VersionTraffic } from "../model/canary-traffic-stats.ts";
import type { CanaryStepView, CanaryReport } from "../operations/canary-view.ts";
import type { AnsiColors } from "./escape-for-terminal.ts";

const VERDICTS = {
  healthy: "healthy",
  unhealthy: "unhealthy",
  "not-enough-data": "not enough data",
} as const;

/** Describes a running rollout in one line. Returns undefined if the rollout is not running. */
export function canaryProgressText(canary: CanaryReport | undefined): string | undefined {
  const step = canary?.steps.find(({ status }) => status === "running");
  if (canary === undefined || step === undefined) return undefined;
  if (canary.state !== "running") return escapeLine(canary.summary);
  const evidence = step.evidence.find(({ region }) => region === step.region);
  if (evidence === undefined) return `canary ${stepText(step)}`;
  const { canary: own, live } = evidence;
  const latency = own.latency && live.latency && `, p50 ${own.latency.p50} ms (live: ${live.latency.p50} ms)`;
  return `canary ${stepText(step)}: ${failureRatesText(own, live)}${latency ?? ""}`;
}

/** States when the current step ends at the latest, and with which result. Returns undefined if it has no deadline. */
export function canaryDeadlineText({ deadline }: CanaryReport, now: number): string | undefined {
  if (deadline === undefined) return undefined;
  const left = formatDuration(Math.max(1, Math.ceil((deadline.at - now) / 1_000)) * 1_000, 2);
  const result = deadline.result === "rollback" ? "the canary is rolled back" : "the rollout continues";
  return `If nothing changes within ${left}, ${result}.`;
}

/** Lists the steps of a rollout, each with its comparisons. */
export function canaryStepLines(canary: CanaryReport | undefined, { dim }: AnsiColors): readonly string[] {
  const steps = (canary?.steps ?? []).flatMap((step) => [
    `    canary ${stepText(step)}${dim(` (${step.status}${step.isInconclusive ? " without a verdict" : ""})`)}`,
    ...step.evidence.flatMap(({ region, verdict, live, canary: own }) => [
      `      ${region}: ${VERDICTS[verdict]}`,
      `        ${dim("canary")}  ${versionText(own)}`,
      `        ${dim("live  ")}  ${versionText(live)}`,
    ]),
  ]);
  const before = canary?.beforeRelease;
  return before === undefined ? steps : [`    before the release command: ${versionText(before)}`, ...steps];
}

function stepText({ percent, region, measuredMs, durationMs }: CanaryStepView): string {
  const seconds = Math.floor(measuredMs / 1_000);
  const measured = seconds === 0 ? "0s" : formatDuration(seconds * 1_000, 2);
  return `${percent}% in ${region}, measured ${measured} of ${formatDuration(durationMs)}`;
}

function versionText(version: VersionTraffic): string {
  const { requests, excluded = 0, latency } = version;
  if (requests === 0) return "no requests";
  const times = latency === undefined ? "" : `, p50 ${latency.p50} ms, p99 ${latency.p99} ms`;
  const exclusion = excluded === 0 ? "" : ` (${excluded} requests not compared)`;
  return `${requests} requests, ${failureRatesText(version)}${times}${exclusion}`;
}
