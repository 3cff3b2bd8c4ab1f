/** Maps a deployment's state to an icon and a label. */
import type { State } from "@holdfast/ui";

import { UNDER_WAY, type DeploymentStatus } from "../../../model/deployment-status.ts";
import { troubleWords } from "../../../model/instance-trouble.ts";
import type { DeploymentView } from "../../../operations/views.ts";

const STATES: Readonly<Record<DeploymentStatus, State>> = {
  awaiting_upload: { word: "Waiting for upload", mark: "wait", tone: "calm" },
  queued: { word: "Queued", mark: "queue", tone: "calm" },
  building: { word: "Building", mark: "run", tone: "run" },
  deploying: { word: "Starting", mark: "run", tone: "run" },
  verifying: { word: "Being verified", mark: "run", tone: "run" },
  ready: { word: "Running", mark: "done", tone: "calm" },
  stopped: { word: "Stopped", mark: "pause", tone: "calm" },
  failed: { word: "Failed", mark: "fail", tone: "stop" },
  cancelled: { word: "Cancelled", mark: "off", tone: "calm" },
  superseded: { word: "Superseded", mark: "off", tone: "calm" },
};
const LIVE: State = { word: "Live", mark: "done", tone: "run" };
const DOWN: State = { word: "Live, but not responding", mark: "fail", tone: "stop" };
const AWAITED: State = {
  word: "Live, but requests are waiting for the next version",
  mark: "pause",
  tone: "retry",
};
const ASLEEP: State = { word: "Live, but stopped", mark: "pause", tone: "calm" };

type Facts = Pick<DeploymentView, "status" | "isLive" | "awaited" | "isDown" | "unwell">;

export function stateOf({ status, isLive, awaited, isDown, unwell }: Facts): State {
  if (isLive && awaited !== undefined) return AWAITED;
  if (isLive && unwell !== undefined) return { ...DOWN, word: `Live, but ${troubleWords(unwell)}` };
  if (isLive && isDown === true) return DOWN;
  if (isLive && status === "ready") return LIVE;
  return isLive && status === "stopped" ? ASLEEP : STATES[status];
}

/** Returns a phrase that follows the deployment's name, such as "is building". */
export function stateWords(deployment: Facts): string {
  const { word } = stateOf(deployment);
  const words = `${word.charAt(0).toLowerCase()}${word.slice(1)}`;
  if (words === "failed") return words;
  return /^(cancelled|superseded)/.test(words) ? `was ${words}` : `is ${words}`;
}

export function isUnderWay({ status }: Pick<DeploymentView, "status">): boolean {
  return UNDER_WAY.includes(status);
}
