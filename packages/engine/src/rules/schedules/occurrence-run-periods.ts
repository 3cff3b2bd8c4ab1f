/**
 * Records which occurrences of a schedule have started a run, so that a backfill does not repeat them.
 *
 * An occurrence covers the period up to the next occurrence of its calendar. Adjacent periods merge, so a schedule that
 * never skips an occurrence needs only one period. Invariant: every occurrence that started a run lies in a period. If there
 * are too many periods, the oldest are merged into an imprecise period, which may also contain occurrences that did not run.
 */

import type { ScheduleRunPeriod, DueOccurrence, ScheduleRow } from "../../schedule-rows.ts";
import { SCHEDULE_PERIODS_MAX } from "../../settings.ts";

export function coveredSchedulePeriods(
  row: Readonly<ScheduleRow>,
  now: number,
): readonly ScheduleRunPeriod[] {
  return row.covered ?? (row.counts.ran === 0 ? [] : [{ from: 0, until: now + 1, isLegacy: true }]);
}

/** True if the occurrence is known to have started a run. */
export function hasOccurrenceRun(
  row: Readonly<ScheduleRow>,
  { due, covers }: Omit<DueOccurrence, "id">,
): boolean {
  if (covers === undefined) return false;
  return (row.covered ?? []).some(
    ({ from, until, calendar }) => calendar === covers.calendar && from <= due && due < until,
  );
}

/** Adds a run's occurrence to the covered periods. Call this for every run that starts, before the run is counted. */
export function markOccurrenceAsRun(row: ScheduleRow, { due, covers }: DueOccurrence, now: number): void {
  if (covers === undefined) row.covered = coveredSchedulePeriods(row, now);
  else addPeriod(row, { from: due, ...covers }, now);
}

function addPeriod(row: ScheduleRow, added: ScheduleRunPeriod, now: number): void {
  const periods: ScheduleRunPeriod[] = [];
  let merged = added;
  for (const period of coveredSchedulePeriods(row, now)) {
    const touches =
      period.calendar === added.calendar && period.from <= added.until && added.from <= period.until;
    if (touches) merged = { ...added, ...spanningPeriod([merged, period]) };
    else periods.push(period);
  }
  periods.push(merged);
  periods.sort((a, b) => a.from - b.from);
  if (periods.length > SCHEDULE_PERIODS_MAX) periods.unshift(spanningPeriod(periods.splice(0, 2)));
  row.covered = periods;
}

/** Returns one imprecise period that contains all runs of the schedule, or undefined if none ran. */
export function overallScheduleRunPeriod(
  row: Readonly<ScheduleRow>,
  now: number,
): ScheduleRunPeriod | undefined {
  const periods = coveredSchedulePeriods(row, now);
  if (periods.length === 0) return undefined;
  const { from, until } = spanningPeriod(periods);
  return { from, until: Math.min(until, now + 1) };
}

export function queuedOccurrencePeriods(row: Readonly<ScheduleRow>): ScheduleRunPeriod[] {
  return unstartedOccurrences(row).flatMap(({ due, covers }) =>
    covers === undefined ? [] : { from: due, ...covers },
  );
}

/** The occurrences that are waiting for a run to complete, or for the report of another partition. */
export function unstartedOccurrences({ running, waiting }: Readonly<ScheduleRow>): DueOccurrence[] {
  return [...running.filter(({ isSent }) => isSent), ...waiting];
}

/** Returns the shortest imprecise period that contains all of the given periods. */
export function spanningPeriod(periods: readonly ScheduleRunPeriod[]): ScheduleRunPeriod {
  return {
    from: periods.reduce((least, { from }) => Math.min(least, from), Number.POSITIVE_INFINITY),
    until: periods.reduce((most, { until }) => Math.max(most, until), 0),
  };
}
