/** Maps a deployment's state to an icon and a label. */
import type { BadgeState } from "@holdfast/ui";

import { DEPLOYING_STATUSES, type DeploymentStatus } from "../../../model/deployment-status.ts";
import { formatInstanceFailure } from "../../../model/instance-failure.ts";
import type { DeploymentView } from "../../../operations/views.ts";

const STATES: Readonly<Record<DeploymentStatus, BadgeState>> = {
  awaiting_upload: { word: "Waiting for upload", mark: "wait" },
  queued: { word: "Queued", mark: "queue" },
  building: { word: "Building", mark: "run" },
  deploying: { word: "Starting", mark: "run" },
  verifying: { word: "Verifying", mark: "run" },
  ready: { word: "Standby", mark: "idle" },
  stopped: { word: "Stopped", mark: "stopped" },
  failed: { word: "Failed", mark: "fail" },
  cancelled: { word: "Cancelled", mark: "cancelled" },
  superseded: { word: "Superseded", mark: "cancelled" },
};
const LIVE: BadgeState = { word: "Live", mark: "done" };
const DOWN: BadgeState = { word: "Live, but not responding", mark: "fail" };
const AWAITED: BadgeState = {
  word: "Live, but requests are waiting for the next version",
  mark: "pause",
};
const ASLEEP: BadgeState = { word: "Live, but stopped", mark: "stopped" };
const HELD: BadgeState = { word: "Held", mark: "pause" };

export const DEPLOYMENT_HELD_TEXT =
  "A rollback, promotion or stop was requested while it was in flight. It goes live only if you promote it.";

/** A deployment that stops before it has been live was held. Every other such deployment has a final status. */
export function isDeploymentHeld({ status, liveAt }: Pick<DeploymentView, "status" | "liveAt">): boolean {
  return status === "stopped" && liveAt === undefined;
}

type StateInput = Pick<DeploymentView, "status" | "liveAt" | "isLive" | "awaited" | "isDown" | "unwell">;

export function deploymentBadge(deployment: StateInput): BadgeState {
  const { status, isLive, awaited, isDown, unwell } = deployment;
  if (isLive && awaited !== undefined) return AWAITED;
  if (isLive && unwell !== undefined) return { ...DOWN, word: `Live, but ${formatInstanceFailure(unwell)}` };
  if (isLive && isDown === true) return DOWN;
  if (isLive && status === "ready") return LIVE;
  if (!isLive && isDeploymentHeld(deployment)) return HELD;
  return isLive && status === "stopped" ? ASLEEP : STATES[status];
}

/** The phrases that differ from "is" and the word of the state. */
const PHRASES: ReadonlyMap<BadgeState, string> = new Map([
  [STATES.failed, "failed"],
  [STATES.cancelled, "was cancelled"],
  [STATES.superseded, "was superseded"],
  [STATES.verifying, "is being verified"],
  [STATES.ready, "is running, but does not receive the environment's traffic"],
]);

/** Returns a phrase that follows the deployment's name, such as "is building". */
export function deploymentStatePhrase(deployment: StateInput): string {
  const state = deploymentBadge(deployment);
  return PHRASES.get(state) ?? `is ${state.word.charAt(0).toLowerCase()}${state.word.slice(1)}`;
}

export function isDeploying({ status }: Pick<DeploymentView, "status">): boolean {
  return DEPLOYING_STATUSES.includes(status);
}
