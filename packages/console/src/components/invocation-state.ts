/** The label and icon for each state of an invocation. */
import type { InvocationSummary } from "@holdfast/client";
import type { WaitReason } from "@holdfast/protocol";
import type { BadgeState } from "@holdfast/ui";

export const RUNNING: BadgeState = { word: "Running", mark: "run" };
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
  running: RUNNING,
};
export const SUCCEEDED: BadgeState = { word: "Succeeded", mark: "done" };
export const FAILED: BadgeState = { word: "Failed", mark: "fail" };
export const CANCELLED: BadgeState = { word: "Cancelled", mark: "cancelled" };
const KILLED: BadgeState = { word: "Killed", mark: "stopped" };

export function invocationState({
  status,
  result,
  endedBy,
  reason,
  waitingFor,
}: Pick<InvocationSummary, "status" | "result" | "endedBy" | "reason" | "waitingFor">): BadgeState {
  if (endedBy !== undefined) return endedBy === "kill" ? KILLED : CANCELLED;
  if (status === "completed") return result === "failure" ? FAILED : SUCCEEDED;
  // Promises and events share one wait reason.
  const wait = waitingFor?.find(({ kind }) => kind === "event" || kind === "promise" || kind === "awakeable");
  if (reason?.kind === "decision")
    return { word: wait?.kind === "event" ? "Awaiting event" : "Awaiting promise", mark: "ask" };
  return reason === undefined ? RUNNING : waitState(reason.kind);
}

export function waitState(reason: WaitReason): BadgeState {
  return BY_REASON[reason];
}
