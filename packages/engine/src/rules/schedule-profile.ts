/** Records when a schedule existed and what it called, so that a backfill can compare it with other schedules. */
import { comparableNumber, isExactNumber } from "@holdfast/protocol";

import { hashText } from "../hash.ts";
import { SCHEDULE_PERIODS_MAX } from "../limits.ts";
import type { CoveredPeriod, ScheduleProfile, ScheduleRow } from "../schedule-rows.ts";
import { byCodeUnit } from "../tables/key-order.ts";
import type { Fold } from "./fold.ts";
import { coveredPeriods, periodOfAllRuns, spanning, waitingPeriods } from "./schedule-coverage.ts";
import { settingsOfSchedule, timingOf } from "./schedules.ts";
import { clearTimer } from "./timers.ts";

/** The `until` of an absence that has not ended. Rows are stored as JSON, which has no infinity. */
const OPEN_END = Number.MAX_SAFE_INTEGER;

export function profileOf(row: Readonly<ScheduleRow>, now: number): ScheduleProfile {
  const settings = settingsOfSchedule(row);
  const { service, handler, key, scope, limitKey, input } = settings;
  // Earlier editions did not record run periods, so assume that their runs cover all occurrences up to `lastActive`.
  const lastActive = row.ended?.why === "undeclared" ? row.modifiedAt : now;
  return {
    name: row.name,
    isDeclared: row.declared !== undefined,
    settings: { service, handler, ...(key === undefined ? {} : { key }), ...timingOf(settings) },
    argumentsHash: hashText(JSON.stringify({ key, scope, limitKey, input }, normalized)),
    createdAt: row.createdAt,
    absences: absencesOf(row),
    runs: [...coveredPeriods(row, lastActive), ...waitingPeriods(row)],
  };
}

/** Deletes a schedule, and keeps what a later backfill needs to know about its runs. */
export function deleteSchedule(fold: Fold, row: Readonly<ScheduleRow>): void {
  const { schedules } = fold.tables;
  if (row.timer !== "") clearTimer(fold, row.timer);
  const period = fold.tables.hasBehavior("schedulePeriods") ? periodOfAllRuns(row, fold.at) : undefined;
  if (period !== undefined) {
    schedules.rememberDeleted(row.name, period);
    schedules.keepProfile(deletedProfile(row, period, fold.at));
  }
  schedules.delete(row);
}

/** Returns the profile to keep for a schedule that is deleted at `now`. All of its runs lie in `period`. */
function deletedProfile(row: Readonly<ScheduleRow>, period: CoveredPeriod, now: number): ScheduleProfile {
  const absences = row.ended?.why === "undeclared" ? absencesOf(row) : [{ from: now, until: OPEN_END }];
  return { ...profileOf(row, now), absences, runs: [period] };
}

/** Starts a period in which the schedule is not declared. Call this before the schedule is marked as undeclared. */
export function beginAbsence(row: ScheduleRow, now: number): void {
  const absences = [...absencesOf(row), { from: now, until: OPEN_END }];
  if (absences.length > SCHEDULE_PERIODS_MAX) absences.unshift(spanning(absences.splice(0, 2)));
  row.absences = absences;
}

/** Ends the current absence. Call this before the schedule is marked as declared again. */
export function endAbsence(row: ScheduleRow, now: number): void {
  row.absences = absencesOf(row).map(({ from, until }) => ({ from, until: Math.min(until, now) }));
}

/**
 * Returns the periods in which the schedule was not declared. Earlier editions did not record these periods. If such an
 * edition undeclared the schedule, the absence is assumed to have started at the last modification.
 */
function absencesOf({ absences, ended, modifiedAt }: Readonly<ScheduleRow>): readonly CoveredPeriod[] {
  return absences ?? (ended?.why === "undeclared" ? [{ from: modifiedAt, until: OPEN_END }] : []);
}

/** Sorts keys, and writes numbers as JavaScript does unless they are too large. Stored hashes depend on this form. */
function normalized(_key: string, value: unknown): unknown {
  if (isExactNumber(value)) return comparableNumber(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => byCodeUnit(a, b)));
}
