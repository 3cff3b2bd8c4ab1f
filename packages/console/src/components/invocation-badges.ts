/** The label, icon and explanation for each state of an invocation. */

import type { InvocationSummary } from "@holdfast/client";
import {
  capitalize,
  invocationStatusNote,
  toSingleLine,
  truncateText,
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
const KILLED: BadgeState = { word: "Killed", mark: "stopped" };

export function invocationBadge({
  status,
  result,
  endedBy,
  reason,
  waitingFor,
}: Pick<InvocationSummary, "status" | "result" | "endedBy" | "reason" | "waitingFor">): BadgeState {
  if (endedBy !== undefined) return endedBy === "kill" ? KILLED : CANCELLED_BADGE;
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
