/** Maps an environment's serving state to an icon and a label. */
import type { BadgeState } from "@holdfast/ui";

import { formatInstanceFailure } from "../../../model/instance-failure.ts";
import type { EnvironmentView } from "../../../operations/views.ts";

/** `phrase` follows the environment's name. */
type EnvironmentStatus = BadgeState & { readonly phrase: string };

const NEVER: EnvironmentStatus = {
  word: "No live deployment",
  phrase: "has no live deployment",
  mark: "wait",
};
const STOPPED: EnvironmentStatus = { word: "Stopped", phrase: "is stopped", mark: "stopped" };
const PASSIVE: EnvironmentStatus = {
  word: "Not activated",
  phrase: "starts when Slipway is activated",
  mark: "pause",
};
const AWAITED: EnvironmentStatus = {
  word: "Requests are waiting for the next version",
  phrase: "is being replaced, and requests are waiting",
  mark: "pause",
};
const ASLEEP: EnvironmentStatus = {
  word: "Sleeping",
  phrase: "is sleeping until the next request",
  mark: "idle",
};
const FAILED: EnvironmentStatus = { word: "Failed to start", phrase: "failed to start", mark: "fail" };
const DOWN: EnvironmentStatus = {
  word: "Stopped unexpectedly",
  phrase: "has stopped unexpectedly",
  mark: "fail",
};
export const DELETED_ENVIRONMENT_BADGE: EnvironmentStatus = {
  word: "Offline",
  phrase: "is offline",
  mark: "off",
};
export const LIVE_ENVIRONMENT_BADGE: EnvironmentStatus = { word: "Live", phrase: "is live", mark: "done" };

export function environmentBadge(environment: EnvironmentView): EnvironmentStatus {
  const { live, isStopped, isStoppedUnexpectedly, awaited, instances, startFailure } = environment;
  const { all, healthy, trouble } = instances;
  if (live === undefined) return NEVER;
  if (isStopped) return STOPPED;
  if (environment.isPassive === true) return PASSIVE;
  if (awaited !== undefined) return AWAITED;
  if (all === 0 && startFailure !== undefined) return FAILED;
  if (all === 0) return isStoppedUnexpectedly === true ? DOWN : ASLEEP;
  if (trouble === undefined && healthy > 0) return LIVE_ENVIRONMENT_BADGE;
  const phrase = trouble === undefined ? "is not responding" : formatInstanceFailure(trouble);
  return { word: `${phrase.charAt(0).toUpperCase()}${phrase.slice(1)}`, phrase, mark: "fail" };
}
