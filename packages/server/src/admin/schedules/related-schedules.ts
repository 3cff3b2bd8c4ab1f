/** Finds other schedules that may do the same work as a schedule, for example after a rename. */

import {
  coveredPeriods,
  periodOfAllRuns,
  settingsOfSchedule,
  twinKey,
  workKey,
  type CoveredPeriod,
  type ScheduleRow,
  type Tables,
} from "@holdfast/engine";

import type { EngineAccess } from "../../engine/engine-access.ts";

/** A period in which another schedule may have run the occurrences, and a sentence that says so. */
export type RelatedPeriod = Pick<CoveredPeriod, "from" | "until"> & { readonly reason: string };

/** Only a declared schedule is compared with the run-time schedules, which can be many. The scan yields to other work. */
export async function relatedPeriods(
  engine: EngineAccess,
  row: Readonly<ScheduleRow>,
): Promise<RelatedPeriod[]> {
  const { schedules } = engine.tables;
  const settings = settingsOfSchedule(row);
  const work = workKey(settings);
  const periods: RelatedPeriod[] = [];
  const deleted = schedules.deletedTwins(twinKey(settings));
  if (deleted !== undefined)
    periods.push({
      ...deleted,
      reason: "a deleted schedule with the same handler and timing ran in that period",
    });
  for (const other of row.declared === undefined ? schedules.declared() : schedules.all()) {
    if (other.name !== row.name) periods.push(...periodsOf(other, row, work, engine.now()));
    const pause = engine.pause();
    if (pause !== undefined) await pause;
  }
  return periods;
}

/** `work` is the `workKey` of `row`. */
function periodsOf(
  other: Readonly<ScheduleRow>,
  row: Readonly<ScheduleRow>,
  work: string,
  now: number,
): RelatedPeriod[] {
  const [own, theirs] = [settingsOfSchedule(row), settingsOfSchedule(other)];
  const reason = `the schedule "${other.name}" may have done the same work in that period`;
  const isSameWork = workKey(theirs) === work;
  if (isSameWork && own.service === theirs.service && own.handler === theirs.handler)
    return coveredPeriods(other, now).map((period) => ({ ...period, reason }));
  const runs = periodOfAllRuns([other], now);
  if (runs === undefined || row.declared === undefined || other.declared === undefined) return [];
  // A manifest does not say that a schedule was renamed, so any schedule that started later may succeed one that has ended.
  if (row.ended?.why === "undeclared" && other.since > row.createdAt && other.counts.ran > 0) {
    // The schedule ended no later than its last modification.
    const from = Math.min(periodOfAllRuns([row], now)?.until ?? row.createdAt, row.modifiedAt + 1);
    return [
      { from, until: runs.until, reason: `the schedule has ended, and "${other.name}" may be its successor` },
    ];
  }
  const isPredecessor = isSameWork && other.ended?.why === "undeclared";
  return isPredecessor ? [{ from: runs.from, until: Math.min(runs.until, row.createdAt + 1), reason }] : [];
}

/** Warns if an active run-time schedule duplicates an active declared one. */
export function twinWarnings({ schedules }: Tables, row: Readonly<ScheduleRow>): string[] {
  if (row.declared !== undefined || !isActive(row)) return [];
  const settings = settingsOfSchedule(row);
  const key = twinKey(settings);
  return [...schedules.all(`${settings.service}/${settings.handler}`)]
    .filter((other) => isActive(other) && twinKey(settingsOfSchedule(other)) === key)
    .map(
      ({ name }) =>
        `The declared schedule ${name} has the same handler, timing and input, so each occurrence runs twice. Pause or delete one of them.`,
    );
}

function isActive({ paused, ended }: Readonly<ScheduleRow>): boolean {
  return paused === undefined && ended === undefined;
}
