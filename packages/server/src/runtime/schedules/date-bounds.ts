/** Handles dates without a time that are used as the bounds of a schedule or a backfill. */

import { DAY, type ScheduleJson } from "@holdfast/protocol";

import { toIso } from "../../base/index.ts";
import { Timetable } from "./calendar.ts";
import { TimeZone } from "./time-zone.ts";

export function isIsoDate(value: unknown): value is string {
  return typeof value === "string" && /^\d{4}-\d\d-\d\d$/.test(value);
}

/** Returns the first and last millisecond of a day in a time zone. `midnight` is the start of that day in UTC. */
export function dayBounds(
  zoneName: string | undefined,
  midnight: number,
): { readonly start: number; readonly end: number } {
  const zone = new TimeZone(zoneName ?? "UTC");
  return { start: zone.firstReaching(midnight), end: zone.firstReaching(midnight + DAY) - 1 };
}

/**
 * A date in `start` or `end` means 00:00 UTC, and existing programs depend on that. Returns a warning if using the whole day
 * in the schedule's zone would give different occurrences. `input` contains the bounds as the user wrote them.
 */
export function scheduleStartEndWarnings(
  settings: ScheduleJson,
  input: { readonly start?: unknown; readonly end?: unknown },
): string[] {
  const { start, end: _end, ...timing } = settings;
  // Keep `start` for an interval schedule, because its occurrences are counted from that time.
  const unbounded = start === undefined || timing.every === undefined ? timing : { ...timing, start };
  return (["start", "end"] as const).flatMap((field) => {
    const date = input[field];
    if (!isIsoDate(date)) return [];
    const [actual, expected] = [Date.parse(date), dayBounds(settings.zone, Date.parse(date))[field]];
    // Both bounds are inclusive.
    const shift = field === "start" ? 1 : 0;
    const next = new Timetable(unbounded).next(Math.min(actual, expected) - shift);
    if (next === undefined || next > Math.max(actual, expected) - shift) return [];
    return (
      `The ${field} "${date}" means 00:00 UTC on that day. ` +
      `To ${field} with that whole day in ${settings.zone ?? "UTC"}, set ${field} to "${toIso(expected)}".`
    );
  });
}
