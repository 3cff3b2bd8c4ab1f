/** Computes the occurrences of a schedule that have no outcome yet, taking changes to its timing into account. */

import {
  hashText,
  scheduleSettings,
  type DueOccurrence,
  type PlannedOccurrence,
  type ScheduleRow,
  type DueOccurrences,
  type ScheduleTiming,
} from "@holdfast/engine";
import { parseLegacyDuration, parseInstant } from "@holdfast/protocol";

import { Timetable } from "./calendar.ts";

/** How late an occurrence may run if `catchUp` is not set. This prevents misses during a restart or leader change. */
const CATCH_UP_DEFAULT_MS = 60_000;
/**
 * The maximum number of non-empty hours to scan when counting late cron occurrences. The limit keeps startup fast when there
 * are many schedules.
 */
const LATE_HOURS_MAX = 200;
const FOREVER = Number.POSITIVE_INFINITY;

type PlannedRow = Pick<ScheduleRow, "name" | "declared" | "set" | "since" | "next" | "earlier" | "ended">;
type OccurrenceRange = NonNullable<DueOccurrences["late"]>;
type Covers = NonNullable<DueOccurrence["covers"]>;

/** A timing that applies from `after` (exclusive) to `until` (inclusive). */
type TimingPeriod = {
  readonly timing: ScheduleTiming;
  readonly calendar: Timetable;
  readonly after: number;
  readonly until: number;
};

/** Returns the period that an occurrence covers. */
export function periodCoveredByRun(timing: ScheduleTiming, calendar: Timetable, due: number): Covers {
  return { calendar: scheduleTimingHash(timing), until: calendar.next(due) ?? due + 1 };
}

/** Returns an id that is equal for timings that differ only in their bounds, their jitter or the spelling of their interval. */
export function scheduleTimingHash({ cron, every, zone = "UTC", start }: ScheduleTiming): number {
  const intervalMs = parseLegacyDuration(every ?? "");
  const identity =
    intervalMs === undefined
      ? [[cron].flat(), zone]
      : [intervalMs, (parseInstant(start ?? "") ?? 0) % intervalMs];
  return hashText(JSON.stringify(identity));
}

export class SchedulePlan {
  readonly #row: PlannedRow;
  readonly #catchUpMs: number | undefined;
  readonly #current: TimingPeriod;
  /** The timings, oldest first and without overlaps. A schedule that is no longer declared has only its earlier timings. */
  readonly #stretches: TimingPeriod[] = [];

  /** Throws if the current settings contain an invalid expression or an unknown time zone. */
  constructor(row: PlannedRow) {
    const settings = scheduleSettings(row);
    this.#row = row;
    this.#catchUpMs = parseLegacyDuration(settings.catchUp ?? "");
    this.#current = { timing: settings, calendar: new Timetable(settings), after: row.since, until: FOREVER };
    for (const earlier of row.earlier ?? []) {
      try {
        this.#stretches.push({ ...earlier, calendar: new Timetable(earlier.timing) });
      } catch {
        // Skip an earlier timing that this machine cannot parse. It must not block the settings that replaced it.
      }
    }
    if (row.ended === undefined) this.#stretches.push(this.#current);
  }

  /**
   * Returns the next occurrence. A stored occurrence is returned unchanged, even if this machine's time zone data would give
   * a different time.
   */
  first(): PlannedOccurrence | undefined {
    return this.#row.next ?? this.after(0);
  }

  /**
   * Returns the first occurrence after `time`. The jitter is derived from the schedule name and the due time. It never
   * delays a run past the next occurrence, so occurrences keep their order.
   */
  after(time: number): PlannedOccurrence | undefined {
    for (const { timing, calendar, after, until } of this.#stretches) {
      const due = calendar.next(Math.max(time, after));
      if (due === undefined || due > until) continue;
      const jitterMs = parseLegacyDuration(timing.jitter ?? "") ?? 0;
      if (jitterMs === 0) return { due, at: due };
      const span = Math.min(jitterMs, (calendar.next(due) ?? FOREVER) - due);
      return { due, at: Math.min(until, due + (hashText(`${this.#row.name} ${due}`) % span)) };
    }
    return undefined;
  }

  covers(due: number): Covers {
    const { timing, calendar } = this.#stretches.find(({ until }) => due <= until) ?? this.#current;
    return periodCoveredByRun(timing, calendar, due);
  }

  /** Returns the occurrences from `first` on that are too late to run now. Jitter does not make an occurrence late. */
  late(first: PlannedOccurrence, now: number): OccurrenceRange | undefined {
    const oldest = now - (this.#catchUpMs ?? CATCH_UP_DEFAULT_MS);
    if (first.at >= oldest) return undefined;
    // Without `catchUp`, the most recent occurrence runs however late it is.
    const until = (this.#catchUpMs === undefined ? Math.min(oldest, this.#last(first, now)) : oldest) - 1;
    if (until < first.due) return undefined;
    let last = this.#last(first, until);
    if (last > first.due && (this.after(last - 1)?.at ?? 0) >= oldest) last = this.#last(first, last - 1);
    return this.#occurrenceRange(first, last);
  }

  /** Returns all occurrences from `first` on, for a schedule that is no longer declared. */
  remaining(first: PlannedOccurrence): OccurrenceRange {
    return this.#occurrenceRange(first, this.#last(first, this.#stretches.at(-1)?.until ?? first.due));
  }

  /** Returns the last occurrence between `first` and `limit`, inclusive. */
  #last(first: PlannedOccurrence, limit: number): number {
    for (const { calendar, after, until } of this.#stretches.toReversed()) {
      const last = calendar.last(Math.max(first.due, after), Math.min(limit, until));
      if (last !== undefined) return last;
    }
    return first.due;
  }

  #occurrenceRange(first: PlannedOccurrence, last: number): OccurrenceRange {
    const several = { first: first.due, last, count: 1, isMore: false };
    for (const { calendar, after, until } of this.#stretches) {
      const { count, isMore } = calendar.count(
        Math.max(first.due, after),
        Math.min(last, until),
        LATE_HOURS_MAX,
      );
      several.count += count;
      several.isMore ||= isMore;
    }
    return several;
  }
}
