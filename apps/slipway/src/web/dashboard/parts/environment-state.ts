/** Maps an environment's serving state to an icon and a label. */
import type { State } from "@holdfast/ui";

import { troubleWords } from "../../../model/instance-trouble.ts";
import type { EnvironmentView } from "../../../operations/views.ts";

/** `words` is a phrase that follows the environment's name. */
type Life = State & { readonly words: string };

const NEVER: Life = {
  word: "No live deployment",
  words: "has no live deployment",
  mark: "wait",
};
const STOPPED: Life = { word: "Stopped", words: "is stopped", mark: "stopped" };
const AWAITED: Life = {
  word: "Requests are waiting for the next version",
  words: "is being replaced, and requests are waiting",
  mark: "pause",
};
const ASLEEP: Life = {
  word: "Sleeping",
  words: "is sleeping until the next request",
  mark: "idle",
};
const FAILED: Life = { word: "Failed to start", words: "failed to start", mark: "fail" };
const DOWN: Life = { word: "Stopped unexpectedly", words: "has stopped unexpectedly", mark: "fail" };
export const DELETED: Life = { word: "Offline", words: "is offline", mark: "off" };
export const LIVE: Life = { word: "Live", words: "is live", mark: "done" };

export function lifeOf(environment: EnvironmentView): Life {
  const { live, isStopped, isStoppedUnexpectedly, awaited, instances, startFailure } = environment;
  const { all, healthy, trouble } = instances;
  if (live === undefined) return NEVER;
  if (isStopped) return STOPPED;
  if (awaited !== undefined) return AWAITED;
  if (all === 0 && startFailure !== undefined) return FAILED;
  if (all === 0) return isStoppedUnexpectedly === true ? DOWN : ASLEEP;
  if (trouble === undefined && healthy > 0) return LIVE;
  const words = trouble === undefined ? "is not responding" : troubleWords(trouble);
  return { word: `${words.charAt(0).toUpperCase()}${words.slice(1)}`, words, mark: "fail" };
}
