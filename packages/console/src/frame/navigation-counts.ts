import type { HealthInfo } from "@holdfast/client";
import type { ServerCounts } from "@holdfast/protocol";
import type { NavigationCount } from "@holdfast/ui";

/** Returns the counts that the navigation shows, by section. */
export function navigationCounts(
  counts: ServerCounts | undefined,
  health: HealthInfo | undefined,
): Readonly<Record<string, NavigationCount>> {
  const { urgent = 0, canWait = 0, acknowledged = 0 } = health?.incidents ?? {};
  const tone = urgent > 0 ? "stop" : canWait > 0 ? "retry" : "calm";
  return {
    incidents: { value: urgent + canWait + acknowledged, meaning: "open", tone },
    health: { value: health?.problems.length ?? 0, meaning: "unresolved", tone: "stop" },
    ...(counts && {
      invocations: { value: counts.inFlight, meaning: "in flight" },
      failures: { value: counts.backingOff, meaning: "retrying", tone: "retry" },
      decisions: { value: counts.decisions, meaning: "pending", tone: "ask" },
      services: { value: counts.services, meaning: "registered" },
      schedules: { value: counts.schedules, meaning: "defined" },
      limits: { value: counts.limitRules, meaning: "defined" },
      jobs: { value: counts.runningJobs, meaning: "running", tone: "run" },
    }),
  };
}
