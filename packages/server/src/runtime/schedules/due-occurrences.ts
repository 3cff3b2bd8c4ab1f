/**
 * Does the calendar calculations for the state machine: which occurrences of a schedule are due, which are too late, and
 * which is next.
 */

import {
  scheduledTargetKey,
  scheduleSettings,
  type DueOccurrence,
  type PlannedOccurrence,
  type RecordBody,
  type ScheduleRow,
  type DueOccurrences,
  type Tables,
} from "@holdfast/engine";
import { errorMessage, MINUTE } from "@holdfast/protocol";

import type { InvocationIdInputs } from "../processor/invocation-ids.ts";
import { SchedulePlan } from "./schedule-plan.ts";

/** The maximum number of occurrences of one schedule in a record. The rest go into the next record. */
const TIMES_MAX = 100;

export type DueTimerDeps = {
  readonly tables: Tables;
  now(): number;
  invocationIdFor(address: InvocationIdInputs): string;
};

/** Returns the records for timers that are due. The records must be applied before anything else changes the tables. */
export function dueTimerRecords(source: DueTimerDeps, keys: readonly string[]): RecordBody[] {
  const { timers, schedules } = source.tables;
  const others: string[] = [];
  const ticks: DueOccurrences[] = [];
  for (const key of keys) {
    const timer = timers.get(key);
    const row = timer?.kind === "schedule" ? schedules.get(timer.id) : undefined;
    if (row === undefined) others.push(key);
    else ticks.push(tickOf(source, row));
  }
  const records: RecordBody[] = others.length === 0 ? [] : [{ kind: "timers-fired", keys: others }];
  if (ticks.length > 0) records.push({ kind: "schedules-due", ticks });
  return records;
}

function tickOf(source: DueTimerDeps, row: Readonly<ScheduleRow>): DueOccurrences {
  const { timer } = row;
  if (row.ended !== undefined && row.earlier === undefined) return { timer, times: [] };
  let plan: SchedulePlan;
  try {
    plan = new SchedulePlan(row);
  } catch (error) {
    // The server that accepted the schedule either had different time zone data or did not validate schedules.
    return { timer, times: [], problem: errorMessage(error) };
  }
  const now = source.now();
  const first = plan.first();
  let next = first;
  if (row.ended !== undefined)
    return { timer, times: [], ...(next === undefined ? {} : { late: plan.remaining(next) }) };
  const late = next === undefined ? undefined : plan.late(next, now);
  if (late !== undefined) next = plan.after(late.last);
  const times: DueOccurrence[] = [];
  while (next !== undefined && next.at <= now && times.length < TIMES_MAX) {
    times.push({ ...dueOccurrence(source, row, next.due), covers: plan.covers(next.due) });
    next = plan.after(next.due);
  }
  const afterOutage = late !== undefined || (first !== undefined && isLate(first, times[1] ?? next, now));
  return {
    timer,
    times,
    ...(late === undefined ? {} : { late }),
    ...(afterOutage ? { afterOutage } : {}),
    ...(next === undefined ? {} : { next }),
  };
}

/**
 * Returns true if an occurrence is overdue by more than a minute, or by more than half the interval to the following
 * occurrence.
 */
function isLate(
  { due, at }: PlannedOccurrence,
  following: { readonly due: number } | undefined,
  now: number,
): boolean {
  const intervalMs = (following?.due ?? Number.POSITIVE_INFINITY) - due;
  return now - at > Math.min(MINUTE, intervalMs / 2);
}

export function dueOccurrence(source: DueTimerDeps, row: Readonly<ScheduleRow>, due: number): DueOccurrence {
  const settings = scheduleSettings(row);
  const { service, handler, scope } = settings;
  const isRun = source.tables.service(service)?.handlers.get(handler)?.kind === "run";
  const key = scheduledTargetKey(source.tables, row.name, settings, due);
  return { due, id: source.invocationIdFor({ service, handler, key, scope, isRun }) };
}
