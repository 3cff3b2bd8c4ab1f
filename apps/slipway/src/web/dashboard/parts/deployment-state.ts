/** Maps a deployment's state to an icon and a label. */
import type { State } from "@holdfast/ui";

import { UNDER_WAY, type DeploymentStatus } from "../../../model/deployment-status.ts";
import { troubleWords } from "../../../model/instance-trouble.ts";
import type { DeploymentView } from "../../../operations/views.ts";

const STATES: Readonly<Record<DeploymentStatus, State>> = {
  awaiting_upload: { word: "Waits for its source", mark: "wait", tone: "calm" },
  queued: { word: "Waits to be built", mark: "queue", tone: "calm" },
  building: { word: "Is being built", mark: "run", tone: "run" },
  deploying: { word: "Starts", mark: "run", tone: "run" },
  verifying: { word: "Is being tried", mark: "run", tone: "run" },
  ready: { word: "Runs", mark: "done", tone: "calm" },
  stopped: { word: "Stopped", mark: "pause", tone: "calm" },
  failed: { word: "Failed", mark: "fail", tone: "stop" },
  cancelled: { word: "Cancelled", mark: "off", tone: "calm" },
  superseded: { word: "Replaced before it was live", mark: "off", tone: "calm" },
};
const LIVE: State = { word: "Live", mark: "done", tone: "run" };
const DOWN: State = { word: "Live, but does not answer", mark: "fail", tone: "stop" };
const AWAITED: State = { word: "Live, but visitors wait for the next one", mark: "pause", tone: "retry" };
const ASLEEP: State = { word: "Live, but stopped", mark: "pause", tone: "calm" };

type Facts = Pick<DeploymentView, "status" | "isLive" | "awaited" | "isDown" | "unwell">;

export function stateOf({ status, isLive, awaited, isDown, unwell }: Facts): State {
  if (isLive && awaited !== undefined) return AWAITED;
  if (isLive && unwell !== undefined) return { ...DOWN, word: `Live, but ${troubleWords(unwell)}` };
  if (isLive && isDown === true) return DOWN;
  if (isLive && status === "ready") return LIVE;
  return isLive && status === "stopped" ? ASLEEP : STATES[status];
}

/** Returns a phrase that follows the deployment's name, such as "is being built". */
export function stateWords(deployment: Facts): string {
  const { word } = stateOf(deployment);
  const words = `${word.charAt(0).toLowerCase()}${word.slice(1)}`;
  if (/^(live|stopped)/.test(words)) return `is ${words}`;
  return /^(cancelled|replaced)/.test(words) ? `was ${words}` : words;
}

export function isUnderWay({ status }: Pick<DeploymentView, "status">): boolean {
  return UNDER_WAY.includes(status);
}
