/** Formats the progress and evidence of a canary rollout. */

import { formatDuration } from "@holdfast/sdk";
import { shownLine } from "@holdfast/ui/text";

import type { VersionEvidence } from "../model/canary-verdict.ts";
import type { CanaryStepView, CanaryView } from "../operations/canary-view.ts";
import type { Style } from "./style.ts";

const VERDICTS = {
  healthy: "healthy",
  unhealthy: "unhealthy",
  "not-enough-data": "not enough data",
} as const;

/** Describes a running rollout in one line. Returns undefined if the rollout is not running. */
export function canaryProgress(canary: CanaryView | undefined): string | undefined {
  const step = canary?.steps.find(({ status }) => status === "running");
  if (canary === undefined || step === undefined) return undefined;
  if (canary.state !== "running") return shownLine(canary.summary);
  const evidence = step.evidence.find(({ region }) => region === step.region);
  if (evidence === undefined) return `canary ${stepText(step)}`;
  const { canary: own, live } = evidence;
  const latency = own.latency && live.latency && `, p50 ${own.latency.p50} ms (live: ${live.latency.p50} ms)`;
  return `canary ${stepText(step)}: errors ${own.serverErrorPercent}% (live: ${live.serverErrorPercent}%)${latency ?? ""}`;
}

/** Lists the steps of a rollout, each with its comparisons. */
export function canaryLines(canary: CanaryView | undefined, { dim }: Style): readonly string[] {
  return (canary?.steps ?? []).flatMap((step) => [
    `    canary ${stepText(step)}${dim(` (${step.status})`)}`,
    ...step.evidence.flatMap(({ region, verdict, live, canary: own }) => [
      `      ${region}: ${VERDICTS[verdict]}`,
      `        ${dim("canary")}  ${versionText(own)}`,
      `        ${dim("live  ")}  ${versionText(live)}`,
    ]),
  ]);
}

function stepText({ percent, region, measuredMs, durationMs }: CanaryStepView): string {
  const seconds = Math.floor(measuredMs / 1_000);
  const measured = seconds === 0 ? "0s" : formatDuration(seconds * 1_000, 2);
  return `${percent}% in ${region}, measured ${measured} of ${formatDuration(durationMs)}`;
}

function versionText({ requests, serverErrorPercent, clientErrorPercent, latency }: VersionEvidence): string {
  if (requests === 0) return "no requests";
  const errors = `${serverErrorPercent}% server errors, ${clientErrorPercent}% client errors`;
  const times = latency === undefined ? "" : `, p50 ${latency.p50} ms, p99 ${latency.p99} ms`;
  return `${requests} requests, ${errors}${times}`;
}
