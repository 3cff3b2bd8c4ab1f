/** Detects the additional run that a change of a schedule's timing can cause, such as a second run on the same day. */

import type { ScheduleRow, ScheduleTiming } from "@holdfast/engine";

import { toIso } from "../../base/index.ts";
import { Calendar } from "./calendar.ts";
import { calendarId } from "./schedule-plan.ts";

/** Returns a warning if `timing` fires before the timing of the schedule's last run would have fired again. */
export function earlyRunWarning(
  row: Readonly<ScheduleRow>,
  timing: ScheduleTiming,
  now: number,
): string | undefined {
  const last = row.covered?.at(-1);
  if (last?.calendar === undefined || last.calendar === calendarId(timing)) return undefined;
  if (row.paused !== undefined || row.ended !== undefined) return undefined;
  let next: number | undefined;
  try {
    next = new Calendar(timing).next(now);
  } catch {
    return undefined; // The schedule's status reports a timing that this machine cannot compute.
  }
  if (next === undefined || next >= last.until) return undefined;
  return (
    `The schedule ${row.name} runs next at ${toIso(next)}, although its previous timing has already run and was not due again until ${toIso(last.until)}. ` +
    "To avoid the additional run, pause the schedule until it has passed."
  );
}
