/** The label, icon and explanation for each state of an invocation. */

import type { InvocationSummary } from "@holdfast/client";
import {
  capitalize,
  invocationStatusNote,
  toSingleLine,
  truncateText,
  type InvocationEnding,
  type WaitReason,
} from "@holdfast/protocol";
import type { BadgeState } from "@holdfast/ui";

export const RUNNING_BADGE: BadgeState = { word: "Running", mark: "run" };
const BY_REASON: Readonly<Record<WaitReason, BadgeState>> = {
  decision: { word: "Awaiting promise or event", mark: "ask" },
  paused: { word: "Paused", mark: "pause" },
  "no-process": { word: "Unavailable", mark: "off" },
  retry: { word: "Retrying", mark: "retry" },
  key: { word: "Queued for key", mark: "queue" },
  limit: { word: "Queued by limit", mark: "queue" },
  timer: { word: "Sleeping", mark: "wait" },
  call: { word: "Awaiting call", mark: "call" },
  callees: { word: "Stopping callees", mark: "call" },
  signal: { word: "Awaiting signal", mark: "wait" },
  scheduled: { word: "Scheduled", mark: "wait" },
  running: RUNNING_BADGE,
};
export const SUCCEEDED_BADGE: BadgeState = { word: "Succeeded", mark: "done" };
export const FAILED_BADGE: BadgeState = { word: "Failed", mark: "fail" };
export const CANCELLED_BADGE: BadgeState = { word: "Cancelled", mark: "cancelled" };
const BY_ENDING: Readonly<Record<InvocationEnding, BadgeState>> = {
  succeeded: SUCCEEDED_BADGE,
  failed: FAILED_BADGE,
  "timed-out": { word: "Timed out", mark: "fail" },
  cancelled: CANCELLED_BADGE,
  killed: { word: "Killed", mark: "stopped" },
  replaced: { word: "Replaced", mark: "cancelled" },
  dropped: { word: "Dropped", mark: "cancelled" },
};

export function invocationBadge({
  status,
  result,
  ending,
  cleanupFailed,
  endedBy,
  reason,
  waitingFor,
}: Pick<
  InvocationSummary,
  "status" | "result" | "ending" | "cleanupFailed" | "endedBy" | "reason" | "waitingFor"
>): BadgeState {
  if (ending !== undefined)
    return cleanupFailed === true ? { ...BY_ENDING[ending], mark: "fail" } : BY_ENDING[ending];
  // The nodes of a call tree have no `ending`.
  if (endedBy !== undefined) return endedBy === "kill" ? BY_ENDING.killed : CANCELLED_BADGE;
  if (status === "completed") return result === "failure" ? FAILED_BADGE : SUCCEEDED_BADGE;
  // Promises and events share one wait reason.
  const wait = waitingFor?.find(({ kind }) => kind === "event" || kind === "promise" || kind === "awakeable");
  if (reason?.kind === "decision")
    return { word: wait?.kind === "event" ? "Awaiting event" : "Awaiting promise", mark: "ask" };
  return reason === undefined ? RUNNING_BADGE : waitReasonBadge(reason.kind);
}

export function waitReasonBadge(reason: WaitReason): BadgeState {
  return BY_REASON[reason];
}

/**
 * The maximum length of a sentence in a heading or row. A longer failure message is shown in a separate section of the
 * invocation's page.
 */
const LENGTH_MAX = 500;

/** Returns why the invocation is waiting, or the failure that it completed with. Returns an empty string if there is neither. */
export function waitOrFailureText(summary: InvocationSummary): string {
  const note = toSingleLine(truncateText(invocationStatusNote(summary), LENGTH_MAX));
  // A failure message keeps its original capitalization.
  return summary.status === "completed" ? note : capitalize(note);
}
