/** Finds steps that have been running far longer than normal, and have not finished. */

import { isNamedUndoStep, isWaitingForCallees } from "@holdfast/engine";
import { HOUR, MINUTE, formatDuration } from "@holdfast/protocol";

import { metricMean, stepMetricName } from "../../admin/index.ts";
import { formatHandler, consoleHref, shortenText, type Finding, type HandlerName } from "./finding.ts";
import type { ScannedCall, InvocationScan } from "./invocation-scan.ts";
import { findSeries, type MetricBaselines } from "./metric-baselines.ts";
import { suggestCancel, inspectCallLink } from "./suggested-actions.ts";

/**
 * A step counts as slow after this multiple of its usual duration, but no sooner than `SLOW_STEP_MS_MIN`. If the usual duration
 * is unknown, the threshold is `SLOW_MS_WITHOUT_PAST`.
 */
const FACTOR = 10;
export const SLOW_STEP_MS_MIN: number = 5 * MINUTE;
const SLOW_MS_WITHOUT_PAST = HOUR;
/** The number of hung calls at which the incident becomes urgent. */
export const URGENT_HUNG_CALLS = 10;

export const STUCK_STEP_ADVICE: string =
  "To interrupt a step and run it again, pause and resume its call. A timeout on the step does this automatically";

type Running = ScannedCall & { readonly step: string; readonly isUndo: boolean; readonly since: number };

/** Finds slow steps. `startedAt` is the time at which this server started running attempts. */
export async function findSlowSteps(
  scan: InvocationScan,
  baselines: MetricBaselines,
  startedAt: number,
): Promise<Finding[]> {
  const { now } = scan;
  const findings: Finding[] = [];
  for (const [handler, limit] of scan.handlers(({ status }) => status === "running")) {
    const running: Running[] = [];
    for await (const row of scan.rows(
      { ...handler, status: ["running"], createdBefore: now - SLOW_STEP_MS_MIN },
      limit,
    )) {
      if (row.status !== "running" || scan.explained.has(row.id) || isWaitingForCallees(row)) continue;
      const step = [...row.open.values()].find(
        ({ kind, since }) => kind === "run" && now - since >= SLOW_STEP_MS_MIN,
      );
      if (step === undefined) continue;
      // Count the step's duration from no earlier than server startup, because a restart executes the step again and the
      // downtime is unknown. A step that was reported before the restart keeps its original start time, so that it stays in
      // its incident.
      const known = scan.known.get(identityOf(handler, step.detail));
      const wasSlow =
        known !== undefined && known.since < startedAt && known.finding.callIds?.includes(row.id) === true;
      const began = wasSlow ? step.since : Math.max(step.since, startedAt);
      // Exclude the time in which the invocation was paused, suspended or waiting for its next attempt.
      const rested = row.breaks.reduce(
        (sum, { from, to }) => sum + Math.max(0, to - Math.max(from, began)),
        0,
      );
      running.push({
        ...scan.summarize(row),
        step: step.detail,
        isUndo: isNamedUndoStep(row, step.detail),
        since: began + rested,
      });
    }
    for (const [name, calls] of Map.groupBy(running, ({ step }) => stepMetricName(step))) {
      const of = { ...handler, step: name };
      const baselineMs =
        metricMean(findSeries(await baselines.week(now), "step", of)) ??
        metricMean(findSeries(await baselines.recent(now), "step", of));
      // Undo steps run too rarely to establish a normal duration, so they get the shorter threshold.
      const withoutPastMs = calls.some(({ isUndo }) => isUndo) ? SLOW_STEP_MS_MIN : SLOW_MS_WITHOUT_PAST;
      const slowMs =
        baselineMs === undefined ? withoutPastMs : Math.max(SLOW_STEP_MS_MIN, FACTOR * baselineMs);
      const slow = calls.filter(({ since }) => now - since >= slowMs).toSorted((a, b) => a.since - b.since);
      const [longest] = slow;
      if (longest !== undefined) findings.push(await findingOf(scan, handler, longest, slow, baselineMs));
    }
  }
  return findings;
}

function identityOf(of: HandlerName, step: string): string {
  return `slow-step ${formatHandler(of)} ${stepMetricName(step)}`;
}

async function findingOf(
  scan: InvocationScan,
  of: HandlerName,
  longest: Running,
  slow: readonly Running[],
  baselineMs: number | undefined,
): Promise<Finding> {
  const { who, behind, queued: _queued, ...hit } = await scan.impactOf(slow, { ...of, status: "running" });
  const { id, step, isUndo, since } = longest;
  const usually = baselineMs === undefined ? "" : `, normally ${formatDuration(baselineMs, 1)}`;
  return {
    identity: identityOf(of, step),
    kind: "slow-step",
    severity: slow.length >= URGENT_HUNG_CALLS ? "page" : "ticket",
    ...of,
    since,
    title: `Step "${shortenText(step)}" of ${formatHandler(of)} has been running for ${formatDuration(scan.now - since, 2)}${usually}`,
    impact: who + behind,
    outlook: `The step keeps running until it returns, or until the step or the handler times out. ${STUCK_STEP_ADVICE}`,
    ...hit,
    ...(slow.length === 1 ? { page: consoleHref(["invocations", id]) } : {}),
    actions: [
      inspectCallLink(slow.length === 1 ? "Inspect the call" : "Inspect the slowest call", id),
      // Suggest cancelling only if a single call hangs, because many hanging calls point to an external cause. Never suggest
      // cancelling an undo step, which must be allowed to finish.
      ...(slow.length === 1 && !isUndo ? [suggestCancel("Cancel the call and undo its steps", id)] : []),
    ],
  };
}
