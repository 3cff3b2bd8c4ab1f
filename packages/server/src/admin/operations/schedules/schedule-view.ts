/** Converts schedules and their histories to their admin API representation. */

import {
  SCHEDULE_RUNS_MAX,
  scheduleSettings,
  type NotRunReason,
  type ScheduleHistoryRow,
  type ScheduleRow,
} from "@holdfast/engine";
import type { ScheduleFields, ScheduleInfo, ScheduleTime } from "@holdfast/protocol";

import { toIso } from "../../../base/index.ts";
import { describeSchedule, SchedulePlan, scheduleWarnings } from "../../../runtime/index.ts";

const UNDECLARED = "the latest code no longer declares the schedule";

const REASONS: Readonly<Record<NotRunReason, (detail: string) => string>> = {
  overlap: (id) => `run ${id} was still in flight`,
  replaced: () => "a later occurrence replaced it",
  paused: () => "the schedule was paused",
  undeclared: () => UNDECLARED,
  exists: (id) => `the workflow already has run ${id} for this occurrence`,
  late: () => "the engine was down or lagging for longer than the catch-up window",
  backlog: () => `${SCHEDULE_RUNS_MAX} occurrences were already running or waiting`,
  refused: (message) => `the call was rejected: ${message}`,
  unreadable: (message) => `this server cannot compute the schedule's occurrences: ${message}`,
};

export function scheduleStatus({ ended, paused }: Readonly<ScheduleRow>): ScheduleInfo["status"] {
  return ended !== undefined ? "ended" : paused !== undefined ? "paused" : "active";
}

export function scheduleInfo(
  row: Readonly<ScheduleRow>,
  history: ReadonlyArray<Readonly<ScheduleHistoryRow>>,
  nextCount: number,
): ScheduleInfo {
  const { lastMissedAt, ...counts } = row.counts;
  const reason = reasonOf(row);
  const settings = scheduleSettings(row);
  const [meaning, warnings] = [describeSchedule(settings), scheduleWarnings(settings)];
  return {
    name: row.name,
    ...settings,
    ...(meaning === undefined ? {} : { meaning }),
    ...(warnings.length === 0 ? {} : { warnings }),
    status: scheduleStatus(row),
    ...(reason === undefined || reason === "" ? {} : { reason }),
    declared: row.declared !== undefined,
    overridden: row.declared === undefined ? [] : (Object.keys(row.set) as Array<keyof ScheduleFields>),
    next: nextTimes(row, nextCount),
    running: row.running.map(({ id }) => id),
    waiting: row.waiting.length,
    counts,
    ...(lastMissedAt === 0 ? {} : { lastMissedAt: toIso(lastMissedAt) }),
    times: history.map(timeInfo),
    createdAt: toIso(row.createdAt),
    modifiedAt: toIso(row.modifiedAt),
  };
}

function reasonOf({ ended, paused }: Readonly<ScheduleRow>): string | undefined {
  if (ended === undefined) return paused;
  return ended.why === "over"
    ? "the schedule has no more occurrences"
    : REASONS[ended.why](ended.detail ?? "");
}

function nextTimes(row: Readonly<ScheduleRow>, count: number): string[] {
  if (row.ended !== undefined) return [];
  // The schedule list shows only the next occurrence. That time is stored in the row, so it does not have to be computed.
  if (row.next !== undefined && count === 1) return [toIso(row.next.due)];
  const times: string[] = [];
  try {
    const plan = new SchedulePlan(row);
    for (let time = plan.first(); time !== undefined && times.length < count; time = plan.after(time.due))
      times.push(toIso(time.due));
  } catch {
    // The time zone is not supported on this machine. When the schedule's timer fires, the schedule ends and reports this as
    // the reason.
  }
  return times;
}

function timeInfo(entry: Readonly<ScheduleHistoryRow>): ScheduleTime {
  const { due, at, outcome, why, detail, by, id, result, several } = entry;
  return {
    due: toIso(due),
    ...(several === undefined ? {} : { lastDue: toIso(several.last), count: several.count }),
    ...(several?.isMore === true ? { countIsMinimum: true } : {}),
    outcome,
    ...(why === undefined ? {} : { reason: REASONS[why](detail ?? "") }),
    at: toIso(at),
    ...(by === undefined ? {} : { by }),
    ...(id === undefined ? {} : { invocationId: id }),
    ...(result === undefined ? {} : { result }),
  };
}
