/** Works out what the fold cannot: which times of a schedule are due, which are too late, and which one comes next. */

import {
  hashText,
  keyOfRun,
  settingsOfSchedule,
  type DueTime,
  type PlannedTime,
  type RecordBody,
  type ScheduleRow,
  type ScheduleTick,
  type Tables,
} from "@holdfast/engine";
import { parseStoredDuration, type ScheduleSettings } from "@holdfast/protocol";

import type { InvocationAddress } from "../partition/invocation-ids.ts";
import { Calendar } from "./calendar.ts";

/** A time may be this late without `catchUp`: a restart or a change of the leader loses none. */
const CATCH_UP_DEFAULT_MS = 60_000;
/** Most times of one schedule in a record. Further ones follow in the next. */
const TIMES_MAX = 100;
/** Late times of expressions are counted in this many hours that have any, so that many schedules do not hold up the start. */
const LATE_HOURS_MAX = 200;

export type TickSource = {
  readonly tables: Tables;
  now(): number;
  invocationIdFor(address: InvocationAddress): string;
};

/** The records for timers that are due. They must be applied before anything else changes the tables. */
export function recordsOfTimers(source: TickSource, keys: readonly string[]): RecordBody[] {
  const { timers, schedules } = source.tables;
  const others: string[] = [];
  const ticks: ScheduleTick[] = [];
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

function tickOf(source: TickSource, row: Readonly<ScheduleRow>): ScheduleTick {
  const { timer } = row;
  if (row.ended !== undefined) return { timer, times: [] };
  let plan: SchedulePlan;
  try {
    plan = new SchedulePlan(row);
  } catch (error) {
    // The server that accepted it had other zones, or did not check it.
    return { timer, times: [], problem: error instanceof Error ? error.message : String(error) };
  }
  const now = source.now();
  let next = plan.first();
  const late = next === undefined ? undefined : plan.late(next, now);
  if (late !== undefined) next = plan.behind(late.last);
  const times: DueTime[] = [];
  while (next !== undefined && next.at <= now && times.length < TIMES_MAX) {
    times.push(dueTime(source, row, next.due));
    next = plan.behind(next.due);
  }
  return { timer, times, ...(late === undefined ? {} : { late }), ...(next === undefined ? {} : { next }) };
}

export function dueTime(source: TickSource, row: Readonly<ScheduleRow>, due: number): DueTime {
  const settings = settingsOfSchedule(row);
  const { service, handler, scope } = settings;
  const isRun = source.tables.service(service)?.handlers.get(handler)?.kind === "run";
  const key = keyOfRun(source.tables, row.name, settings, due);
  return { due, id: source.invocationIdFor({ service, handler, key, scope, isRun }) };
}

type PlannedRow = Pick<ScheduleRow, "name" | "declared" | "set" | "since" | "next">;

/** The times that a schedule still has. The first is the one in its row, whatever this machine knows about its zone. */
export class SchedulePlan {
  readonly #row: PlannedRow;
  readonly #settings: ScheduleSettings;
  readonly #calendar: Calendar;
  readonly #jitterMs: number;

  /** Throws what `Calendar` throws. */
  constructor(row: PlannedRow) {
    this.#row = row;
    this.#settings = settingsOfSchedule(row);
    this.#calendar = new Calendar(this.#settings);
    this.#jitterMs = parseStoredDuration(this.#settings.jitter ?? "") ?? 0;
  }

  first(): PlannedTime | undefined {
    return this.#row.next ?? this.behind(this.#row.since);
  }

  /** The jitter follows from name and time, and ends before the next time, so that times keep their order. */
  behind(after: number): PlannedTime | undefined {
    const due = this.#calendar.next(Math.max(after, this.#row.since));
    if (due === undefined) return undefined;
    if (this.#jitterMs === 0) return { due, at: due };
    const span = Math.min(this.#jitterMs, (this.#calendar.next(due) ?? Number.POSITIVE_INFINITY) - due);
    return { due, at: due + (hashText(`${this.#row.name} ${due}`) % span) };
  }

  /** The times from `first` on that are too late to run now. Its jitter does not make a time late. */
  late(first: PlannedTime, now: number): ScheduleTick["late"] {
    const windowMs = parseStoredDuration(this.#settings.catchUp ?? "");
    const oldest = now - (windowMs ?? CATCH_UP_DEFAULT_MS);
    if (first.at >= oldest) return undefined;
    const from = Math.max(first.due, this.#row.since);
    const newest = this.#calendar.last(from, now) ?? first.due;
    // Without `catchUp`, the newest time runs however late it is.
    const until = (windowMs === undefined ? Math.min(oldest, newest) : oldest) - 1;
    if (until < first.due) return undefined;
    let last = this.#calendar.last(from, until) ?? first.due;
    if (last > first.due && (this.behind(last - 1)?.at ?? 0) >= oldest)
      last = this.#calendar.last(from, last - 1) ?? first.due;
    const { count, isMore } = this.#calendar.count(from, last, LATE_HOURS_MAX);
    return { first: first.due, last, count: 1 + count, isMore };
  }
}
