/** The label and icon for each state of an invocation. */
import type { InvocationSummary } from "@holdfast/client";
import type { WaitReason } from "@holdfast/protocol";
import type { State } from "@holdfast/ui";

export const RUNS: State = { word: "Running", mark: "run", tone: "run" };
const BY_REASON: Readonly<Record<WaitReason, State>> = {
  decision: { word: "Decision", mark: "ask", tone: "ask" },
  paused: { word: "Paused", mark: "pause", tone: "stop" },
  "no-process": { word: "Unavailable", mark: "off", tone: "stop" },
  retry: { word: "Retrying", mark: "retry", tone: "retry" },
  key: { word: "Key lock", mark: "queue", tone: "calm" },
  limit: { word: "Limit", mark: "queue", tone: "calm" },
  timer: { word: "Timer", mark: "wait", tone: "calm" },
  call: { word: "Call", mark: "call", tone: "calm" },
  signal: { word: "Signal", mark: "wait", tone: "calm" },
  scheduled: { word: "Scheduled", mark: "wait", tone: "calm" },
  running: RUNS,
};
export const DONE: State = { word: "Succeeded", mark: "done", tone: "calm" };
export const FAILED: State = { word: "Failed", mark: "fail", tone: "stop" };

export function stateOf({ status, result, reason }: InvocationSummary): State {
  if (status === "completed") return result === "failure" ? FAILED : DONE;
  return reason === undefined ? RUNS : waitState(reason.kind);
}

export function waitState(reason: WaitReason): State {
  return BY_REASON[reason];
}
