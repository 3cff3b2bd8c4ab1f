/**
 * Finds occurrences that a schedule missed. The incident stays open until the occurrences are backfilled or an operator
 * acknowledges it.
 */

import {
  SCHEDULE_ACTIVE_MAX,
  scheduleSettings,
  type ScheduleHistoryRow,
  type Tables,
} from "@holdfast/engine";
import { countNoun, formatIncidentTime } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";
import { formatHandler, consoleHref, type Finding, type HandlerName, type MissedRuns } from "./finding.ts";
import { RARE_SCHEDULE_MS, schedulePageAction, type ScheduleFacts } from "./schedule-problems.ts";

const RANGES_MAX = 50;
export const LISTED_SCHEDULES_MAX = 20;

export function missedRunsIncidentKey(handler: HandlerName): string {
  return `schedule missed ${formatHandler(handler)}`;
}

/**
 * Returns the missed ranges that were recorded after `after`. A short gap in a frequent schedule, such as after a restart,
 * is normal and is ignored.
 */
export function findMissedRuns({ row, history }: ScheduleFacts, after: number): MissedRuns[] {
  const { catchUp } = scheduleSettings(row);
  const matters = ({ why, due, at }: Readonly<ScheduleHistoryRow>, position: number): boolean => {
    const nextDue = history[position - 1]?.due ?? at;
    return (
      why === "backlog" ||
      (why === "late" && catchUp !== undefined) ||
      Math.max(at, nextDue) - due >= RARE_SCHEDULE_MS
    );
  };
  return history
    .filter(
      (entry, position) =>
        entry.outcome === "missed" && entry.by === undefined && entry.at > after && matters(entry, position),
    )
    .map(({ due, several }) => ({
      schedule: row.name,
      first: due,
      last: several?.last ?? due,
      count: several?.count ?? 1,
      isMore: several?.isMore ?? false,
    }));
}

/**
 * Builds the finding for missed ranges. Returns undefined if all ranges have been backfilled or their schedules deleted. A
 * later range replaces an earlier one with the same start.
 */
export function missedRunsFinding(
  tables: Tables,
  of: HandlerName,
  ranges: readonly MissedRuns[],
  now: number,
): Finding | undefined {
  const distinct = new Map(ranges.map((range) => [`${range.schedule} ${range.first}`, range]));
  const open = [...distinct.values()].filter((range) => isOpen(tables, range));
  const missed = open.slice(0, RANGES_MAX);
  const [range] = missed;
  if (range === undefined) return undefined;
  const { schedule, first, last } = range;
  const schedules = [...new Set(missed.map((one) => one.schedule))];
  const calls = missed.reduce((total, { count }) => total + count, 0);
  const atLeast = missed.length === RANGES_MAX ? "At least " : "";
  const subject =
    schedules.length === 1
      ? `Schedule ${schedule}`
      : `${atLeast}${schedules.length} schedules of ${formatHandler(of)}`;
  const isLowerBound = missed.length === RANGES_MAX || missed.some(({ isMore }) => isMore);
  // A backfill rejects a range with more than `SCHEDULE_ACTIVE_MAX` occurrences.
  const fitsBackfill = !range.isMore && range.count <= SCHEDULE_ACTIVE_MAX;
  const backfill = ["--from", toIso(first), "--to", toIso(last), "--dry-run"];
  const since = Math.min(now, ...missed.map((one) => one.first));
  return {
    identity: missedRunsIncidentKey(of),
    kind: "schedule",
    severity: "ticket",
    requiresAcknowledgement: true,
    ...of,
    since,
    title: `${subject} missed ${calls === 1 ? "an occurrence" : "occurrences"}, starting at ${formatIncidentTime(since)}`,
    impact: `${isLowerBound ? "At least " : ""}${countNoun(calls, "occurrence")} did not run`,
    cause:
      "The server was down, too many runs were waiting, or the call was rejected. See the schedule's history for the reason",
    outlook:
      "Missed occurrences never run automatically. Backfill them, or acknowledge this incident to accept the gap",
    calls,
    schedules: schedules.slice(0, LISTED_SCHEDULES_MAX),
    tags: [],
    page: consoleHref(["schedules", schedule]),
    actions: [
      schedulePageAction("Inspect the schedule", "describe", schedule),
      ...(fitsBackfill ? [schedulePageAction("Preview a backfill", "backfill", schedule, ...backfill)] : []),
    ],
    state: { missed },
  };
}

function isOpen({ schedules }: Tables, { schedule, first, last }: MissedRuns): boolean {
  const row = schedules.get(schedule);
  const isBackfilled = row?.covered?.some(
    ({ from, until, calendar }) => calendar !== undefined && from <= first && last < until,
  );
  return row !== undefined && isBackfilled !== true;
}
