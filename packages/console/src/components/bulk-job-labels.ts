import type { BulkProgress, RepairReport } from "@holdfast/client";
import { callActionInfo, countNoun } from "@holdfast/protocol";
import { formatCount, type BadgeState } from "@holdfast/ui";

import type { BarSegment } from "./stacked-bar.tsx";

export function jobHeading({ action, matched, repair }: BulkProgress): string {
  return `${repair === undefined ? callActionInfo(action).title : "Repair"} ${countNoun(matched, "invocation")}`;
}

export function repairResultText({ resumed, restarted, undecided }: RepairReport): string {
  const open = undecided === 0 ? "" : `, ${formatCount(undecided)} left with open questions`;
  return `${formatCount(resumed)} resumed, ${formatCount(restarted)} restarted${open}`;
}

export function jobProgressText({ finished, stopped, failedCount, done, matched }: BulkProgress): string {
  const progress = `Applied to ${formatCount(done)} of ${countNoun(matched, "invocation")}${failedCount === 0 ? "" : `, ${formatCount(failedCount)} rejected`}`;
  if (stopped === undefined) return progress;
  return finished ? `${progress}. Ended early: ${stopped}` : `${progress}. Stopping`;
}

export function jobBadge({ finished, stopped, failedCount, repair }: BulkProgress): BadgeState {
  if (!finished) return { word: "Running", mark: "run" };
  if (stopped !== undefined) return { word: "Stopped", mark: "stopped" };
  const isComplete = repair === undefined ? failedCount === 0 : repair.outcome === "complete";
  return isComplete ? { word: "Completed", mark: "done" } : { word: "Incomplete", mark: "warn" };
}

export function bulkJobRequesterName({ by }: BulkProgress): string {
  return by?.name ?? by?.role ?? "an anonymous user";
}

export function jobBarSegments({
  action,
  matched,
  done,
  failedCount,
  leftOutCount,
  finished,
}: BulkProgress): readonly BarSegment[] {
  const rest = Math.max(0, matched - done - failedCount - leftOutCount);
  const parts: readonly BarSegment[] = [
    { title: "Succeeded", fill: "done", amount: done },
    { title: "Rejected", fill: "stop", amount: failedCount },
    {
      title: action === "move" ? "Already on the target deployment" : "Skipped",
      fill: "call",
      amount: leftOutCount,
    },
    { title: finished ? "Not processed" : "Remaining", fill: "rest", amount: rest },
  ];
  return parts.filter(({ amount }) => amount > 0);
}

/** Describes what can still go wrong after a bulk restart. Each sentence ends with a space. */
export function bulkRestartWarningText({ waitingForLock, skippedCallees }: BulkProgress): string {
  return (
    (waitingForLock === undefined
      ? ""
      : `${formatCount(waitingForLock)} had to wait for a lock, and may still stop if the state has changed. `) +
    (skippedCallees === undefined
      ? ""
      : `Callees that changed during their restart and remain failed: ${formatCount(skippedCallees)}. `)
  );
}
