/** Records when a schedule existed and what it called, so that a backfill can compare it with other schedules. */
import { normalizeJsonNumber, isRawJsonNumber } from "@holdfast/protocol";

import { hashText } from "../../hash.ts";
import type { ScheduleRunPeriod, BackfillProfile, ScheduleRow } from "../../schedule-rows.ts";
import { SCHEDULE_PERIODS_MAX } from "../../settings.ts";
import { compareCodeUnits } from "../../tables/key-order.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { clearTimer } from "../core/timers.ts";
import {
  coveredSchedulePeriods,
  overallScheduleRunPeriod,
  spanningPeriod,
  queuedOccurrencePeriods,
} from "./occurrence-run-periods.ts";
import { scheduleSettings, pickScheduleTiming } from "./schedules.ts";

/** The `until` of an absence that has not ended. Rows are stored as JSON, which has no infinity. */
const OPEN_END = Number.MAX_SAFE_INTEGER;

export function buildScheduleRunProfile(row: Readonly<ScheduleRow>, now: number): BackfillProfile {
  const settings = scheduleSettings(row);
  const { service, handler, key, scope, limitKey, input } = settings;
  // Earlier editions did not record run periods, so assume that their runs cover all occurrences up to `lastActive`.
  const lastActive = row.ended?.why === "undeclared" ? row.modifiedAt : now;
  return {
    name: row.name,
    isDeclared: row.declared !== undefined,
    settings: { service, handler, ...(key === undefined ? {} : { key }), ...pickScheduleTiming(settings) },
    argumentsHash: hashText(JSON.stringify({ key, scope, limitKey, input }, normalized)),
    createdAt: row.createdAt,
    absences: undeclaredPeriods(row),
    runs: [...coveredSchedulePeriods(row, lastActive), ...queuedOccurrencePeriods(row)],
  };
}

/** Deletes a schedule, and keeps what a later backfill needs to know about its runs. */
export function deleteSchedule(context: ApplyContext, row: Readonly<ScheduleRow>): void {
  const { schedules } = context.tables;
  if (row.timer !== "") clearTimer(context, row.timer);
  const period = context.tables.hasBehavior("schedulePeriods")
    ? overallScheduleRunPeriod(row, context.at)
    : undefined;
  if (period !== undefined) {
    schedules.rememberDeleted(row.name, period);
    schedules.keepProfile(deletedProfile(row, period, context.at));
  }
  schedules.delete(row);
}

/** Returns the profile to keep for a schedule that is deleted at `now`. All of its runs lie in `period`. */
function deletedProfile(row: Readonly<ScheduleRow>, period: ScheduleRunPeriod, now: number): BackfillProfile {
  const absences =
    row.ended?.why === "undeclared" ? undeclaredPeriods(row) : [{ from: now, until: OPEN_END }];
  return { ...buildScheduleRunProfile(row, now), absences, runs: [period] };
}

/** Starts a period in which the schedule is not declared. Call this before the schedule is marked as undeclared. */
export function beginScheduleAbsence(row: ScheduleRow, now: number): void {
  const absences = [...undeclaredPeriods(row), { from: now, until: OPEN_END }];
  if (absences.length > SCHEDULE_PERIODS_MAX) absences.unshift(spanningPeriod(absences.splice(0, 2)));
  row.absences = absences;
}

/** Ends the current absence. Call this before the schedule is marked as declared again. */
export function endScheduleAbsence(row: ScheduleRow, now: number): void {
  row.absences = undeclaredPeriods(row).map(({ from, until }) => ({ from, until: Math.min(until, now) }));
}

/**
 * Returns the periods in which the schedule was not declared. Earlier editions did not record these periods. If such an
 * edition undeclared the schedule, the absence is assumed to have started at the last modification.
 */
function undeclaredPeriods({
  absences,
  ended,
  modifiedAt,
}: Readonly<ScheduleRow>): readonly ScheduleRunPeriod[] {
  return absences ?? (ended?.why === "undeclared" ? [{ from: modifiedAt, until: OPEN_END }] : []);
}

/** Sorts keys, and writes numbers as JavaScript does unless they are too large. Stored hashes depend on this form. */
function normalized(_key: string, value: unknown): unknown {
  if (isRawJsonNumber(value)) return normalizeJsonNumber(value);
  if (typeof value !== "object" || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => compareCodeUnits(a, b)));
}
