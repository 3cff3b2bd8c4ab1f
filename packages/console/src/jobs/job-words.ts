/** Formats a job's action and progress as text. */
import type { BulkProgress } from "@holdfast/client";
import { actionInfo, counted } from "@holdfast/protocol";
import { shownCount } from "@holdfast/ui";

import type { BarPart } from "../parts/bar.tsx";

/** Returns a heading such as "Cancel 412 invocations". */
export function jobHeading({ action, matched }: BulkProgress): string {
  return `${actionInfo(action).title} ${counted(matched, "invocation")}`;
}

export function jobSentence({ finished, stopped, failedCount }: BulkProgress): string {
  if (!finished) return stopped === undefined ? "Running" : "Stopping";
  if (stopped !== undefined) return `Ended early: ${stopped}`;
  return failedCount === 0 ? "Completed" : `Completed, ${shownCount(failedCount)} rejected`;
}

export function whoOrdered({ by }: BulkProgress): string {
  return by?.name ?? by?.role ?? "an anonymous user";
}

/** Splits a job's invocations by outcome, for its progress bar. */
export function jobParts({
  action,
  matched,
  done,
  failedCount,
  leftOutCount,
  finished,
}: BulkProgress): readonly BarPart[] {
  const rest = Math.max(0, matched - done - failedCount - leftOutCount);
  return [
    { title: "Succeeded", fill: "code", amount: done },
    { title: "Rejected", fill: "stop", amount: failedCount },
    {
      title:
        action === "move"
          ? "Already on the target deployment"
          : "Skipped: cancelled, killed, or would duplicate work",
      fill: "call",
      amount: leftOutCount,
    },
    { title: finished ? "Not processed" : "Remaining", fill: "sleep", amount: rest },
  ].filter(({ amount }) => amount > 0);
}
