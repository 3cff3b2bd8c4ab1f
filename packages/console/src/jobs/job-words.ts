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
  if (!finished) return stopped === undefined ? "Goes on" : "Stops";
  if (stopped !== undefined) return `Ended early: ${stopped}`;
  return failedCount === 0 ? "Done" : `Done, ${shownCount(failedCount)} refused`;
}

export function whoOrdered({ by }: BulkProgress): string {
  return by?.name ?? by?.role ?? "somebody";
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
    { title: "Done", fill: "code", amount: done },
    { title: "Refused", fill: "stop", amount: failedCount },
    {
      title:
        action === "move"
          ? "Already on the target deployment"
          : "Left out: cancelled, killed, or would be done twice",
      fill: "call",
      amount: leftOutCount,
    },
    { title: finished ? "Not reached" : "To do", fill: "sleep", amount: rest },
  ].filter(({ amount }) => amount > 0);
}
