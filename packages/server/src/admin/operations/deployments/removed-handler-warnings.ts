/** Describes what happens to delayed and queued calls when a registration or a rollback removes their handler. */

import { countNoun, type ServiceManifest } from "@holdfast/protocol";

import type { ReleaseDataSource } from "../history/release-health.ts";

/**
 * Returns one warning for each handler that has such calls and is missing from `next`. The counts are as of the last
 * checkpoint.
 */
export function removedHandlerWarnings(
  { tables, store }: ReleaseDataSource,
  next: ServiceManifest,
): readonly string[] {
  const calls = store
    .countInvocations()
    .filter((group) => group.service === next.name && group.deployment === "" && group.status !== "completed")
    .filter(({ handler, count }) => count > 0 && !next.handlers.some(({ name }) => name === handler));
  const isKilled = tables.settingsOf(next).retryPolicy.onMaxAttempts === "kill";
  return Array.from(
    Map.groupBy(calls, ({ handler }) => handler),
    ([handler, groups]) => {
      const count = groups.reduce((sum, group) => sum + group.count, 0);
      // The handler's kind is unknown if an earlier release has removed it.
      const kind = tables.service(next.name)?.handlers.get(handler)?.kind;
      const blocksKey = kind === undefined ? next.kind === "object" : kind === "exclusive";
      return [
        `${countNoun(count, "delayed or queued call")} to ${next.name}/${handler} will have no handler`,
        "Each call runs on the earlier deployment if that still serves the handler",
        `Otherwise, it still starts when it is due, then fails, and is ${isKilled ? "killed" : "paused"} when its retries run out`,
        ...(blocksKey ? ["It blocks other calls to the same key until it completes"] : []),
        `${isKilled ? "Unless it was killed, it" : "It"} resumes automatically when a release restores the handler`,
      ].join(". ");
    },
  );
}
