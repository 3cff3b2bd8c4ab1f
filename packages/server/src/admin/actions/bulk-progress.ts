/** Adds the results for single invocations to the progress of a bulk action. */

import { HoldfastError } from "@holdfast/protocol";

import type { StepTally } from "../restart/plan-view.ts";
import type { Job, Progress } from "./bulk-job.ts";
import type { StepResult } from "./bulk-steps.ts";

export const SHOWN_MAX = 100;

/** Returns true if the plan must omit the invocation. Otherwise counts the preview's explanation in `reasons`. */
export function notePreview(
  job: Job,
  id: string,
  { error, skipped, plan, reason }: StepResult,
  { reasons, tally }: { readonly reasons: Map<string, number>; readonly tally: StepTally | undefined },
): boolean {
  if (error !== undefined) {
    noteFailure(job, id, new HoldfastError(error.code, {}, error));
    return true;
  }
  // Only a dry run skips an invocation that is already on the target. A real move keeps it in the plan, because the move may
  // have to resume it.
  if (job.order.dryRun && skipped !== undefined) {
    noteSkipped(job, id, skipped);
    return true;
  }
  if (plan !== undefined) tally?.add(plan);
  if (reason !== undefined) reasons.set(reason, (reasons.get(reason) ?? 0) + 1);
  return false;
}

/**
 * Counts the results of a slice, and returns the errors that must end the job. `below` maps an id to the number of other
 * invocations to which the action propagates from it.
 */
export function noteResults(
  job: Job,
  results: ReadonlyMap<string, StepResult>,
  below: ReadonlyMap<string, number>,
): HoldfastError[] {
  const faults: HoldfastError[] = [];
  for (const [id, { error: failed, skipped, newInvocationId }] of results) {
    const reached = below.get(id) ?? 0;
    const error = failed === undefined ? undefined : new HoldfastError(failed.code, {}, failed);
    if (error !== undefined && isServersFault(error)) faults.push(error);
    else if (error !== undefined) {
      noteFailure(job, id, error);
      if (reached > 0) job.refusedTops.push(id);
      job.hasNewLines ||= reached > 0;
    } else if (skipped === undefined) job.progress.done += 1 + reached;
    else noteSkipped(job, id, skipped);
    if (newInvocationId === undefined) continue;
    job.hasNewLines ||= (job.progress.restarted?.length ?? 0) < SHOWN_MAX;
    noteRestart(job.progress, id, newInvocationId);
  }
  return faults;
}

export function noteSkipped(job: Job, id: string, reason: string): void {
  const { progress } = job;
  progress.leftOutCount += 1;
  if (progress.leftOut.length >= SHOWN_MAX) return;
  progress.leftOut = [...progress.leftOut, { id, reason }];
  job.hasNewLines = true;
}

export function mostFrequent(reasons: ReadonlyMap<string, number>): NonNullable<Progress["reasons"]> {
  const counted = [...reasons].map(([reason, count]) => ({ reason, count }));
  return counted.toSorted((a, b) => b.count - a.count).slice(0, SHOWN_MAX);
}

export function noteRestart(progress: Progress, id: string, newInvocationId: string): void {
  if ((progress.restarted ??= []).length < SHOWN_MAX) progress.restarted.push({ id, newInvocationId });
}

/** Records that the action was rejected for an invocation. Rethrows errors that affect all invocations. */
export function noteFailure(job: Job, id: string, error: unknown): void {
  if (!(error instanceof HoldfastError) || isServersFault(error)) throw error;
  const { progress } = job;
  progress.failedCount += 1;
  if (progress.failed.length >= SHOWN_MAX) return;
  progress.failed.push({ id, code: error.code, message: error.message });
  job.hasNewLines = true;
}

/** Returns true for errors that would also occur for all remaining invocations. */
function isServersFault(error: HoldfastError): boolean {
  return error.status >= 500 || error.code === "overloaded";
}
