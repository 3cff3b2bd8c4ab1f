import type { DeploymentInfo } from "@holdfast/client";
import { countNoun } from "@holdfast/protocol";

/** Returns text such as "3 unrepaired failures", or undefined if the deployment has none. */
export function unrepairedFailuresText({
  unrepairedFailures = 0,
  hasUncountedFailures,
}: DeploymentInfo): string | undefined {
  const count = countNoun(unrepairedFailures, "unrepaired failure");
  if (hasUncountedFailures !== true) return unrepairedFailures === 0 ? undefined : count;
  return unrepairedFailures === 0 ? "an unknown number of unrepaired failures" : `at least ${count}`;
}
