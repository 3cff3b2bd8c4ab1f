/** Maps an environment's serving state to an icon and a label. */
import type { BadgeState } from "@holdfast/ui";

import { formatInstanceFailure } from "../../../model/instance-failure.ts";
import type { EnvironmentView } from "../../../operations/views.ts";

/** `words` is a phrase that follows the environment's name. */
type EnvironmentStatus = BadgeState & { readonly words: string };

const NEVER: EnvironmentStatus = {
  word: "No live deployment",
  words: "has no live deployment",
  mark: "wait",
};
const STOPPED: EnvironmentStatus = { word: "Stopped", words: "is stopped", mark: "stopped" };
const AWAITED: EnvironmentStatus = {
  word: "Requests are waiting for the next version",
  words: "is being replaced, and requests are waiting",
  mark: "pause",
};
const ASLEEP: EnvironmentStatus = {
  word: "Sleeping",
  words: "is sleeping until the next request",
  mark: "idle",
};
const FAILED: EnvironmentStatus = { word: "Failed to start", words: "failed to start", mark: "fail" };
const DOWN: EnvironmentStatus = {
  word: "Stopped unexpectedly",
  words: "has stopped unexpectedly",
  mark: "fail",
};
export const DELETED_STATUS: EnvironmentStatus = { word: "Offline", words: "is offline", mark: "off" };
export const LIVE_STATUS: EnvironmentStatus = { word: "Live", words: "is live", mark: "done" };

export function environmentStatus(environment: EnvironmentView): EnvironmentStatus {
  const { live, isStopped, isStoppedUnexpectedly, awaited, instances, startFailure } = environment;
  const { all, healthy, trouble } = instances;
  if (live === undefined) return NEVER;
  if (isStopped) return STOPPED;
  if (awaited !== undefined) return AWAITED;
  if (all === 0 && startFailure !== undefined) return FAILED;
  if (all === 0) return isStoppedUnexpectedly === true ? DOWN : ASLEEP;
  if (trouble === undefined && healthy > 0) return LIVE_STATUS;
  const words = trouble === undefined ? "is not responding" : formatInstanceFailure(trouble);
  return { word: `${words.charAt(0).toUpperCase()}${words.slice(1)}`, words, mark: "fail" };
}
