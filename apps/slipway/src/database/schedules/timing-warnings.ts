import { additionalRunWarning } from "../../model/schedules/schedule-state.ts";
import { nextDueAt } from "../../model/schedules/schedule-timing.ts";
import type { DbReader } from "../database.ts";
import { readLiveSchedules } from "./live-schedules.ts";
import { scheduleStates } from "./schedule-records.ts";

interface SwitchTarget {
  readonly environmentId: string;
  readonly deployment: string;
  readonly isAutomationPaused: boolean | undefined;
}

/** Describes the additional runs that a deployment's timings cause. Returns none unless the deployment is live. */
export async function readTimingWarnings(
  read: DbReader,
  target: SwitchTarget,
  now: number,
): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const live of await readLiveSchedules(read, target)) {
    if (live.deployment !== target.deployment || live.pausedReason !== undefined) continue;
    const warning = additionalRunWarning(await scheduleStates.get(read, live), nextDueAt(live.entry, now));
    if (warning !== undefined) warnings.push(warning);
  }
  return warnings;
}
