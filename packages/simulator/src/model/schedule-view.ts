/** Converts schedules from the model and from the product's tables to comparable fields. */

import { scheduleSettings, type ScheduleRow, type Tables } from "@holdfast/engine";

import type { ModelSchedule } from "./model-state.ts";
import { outcomeOf, queueOf, settingsOf, timesInState } from "./schedule-state.ts";

type Parts = Readonly<Record<string, string | number | undefined>>;

export function modelScheduleParts(schedule: ModelSchedule): Parts {
  const count = (outcome: string): number =>
    schedule.times.filter((time) => outcomeOf(time) === outcome).length;
  const states = schedule.times.map(({ state, isSent }) => (isSent === true ? "waiting" : state));
  return {
    settings: sortedText(settingsOf(schedule)),
    since: schedule.since,
    next: schedule.next?.at,
    unsettled: schedule.unsettled.join(),
    ended: schedule.ended,
    paused: String(schedule.pause !== undefined),
    running: timesInState(schedule, "running")
      .map(({ id = "" }) => id)
      .toSorted()
      .join(),
    waiting: queueOf(schedule)
      .map(({ id }) => id)
      .join(),
    counts: `${count("ran")} ${count("skipped")} ${count("missed")}`,
    history: states.slice(-TIMES_COMPARED).join(),
  };
}

/** The product's history keeps at least this many occurrences. */
const TIMES_COMPARED = 100;

export function scheduleRowParts({ schedules }: Tables, row: Readonly<ScheduleRow>): Parts {
  const { ran, skipped, missed } = row.counts;
  const states = schedules
    .history(row)
    .toReversed()
    .flatMap(({ outcome, why, result, several }) =>
      Array.from(
        { length: several?.count ?? 1 },
        () => why ?? result ?? (outcome === "ran" ? "running" : outcome),
      ),
    );
  return {
    settings: sortedText(scheduleSettings(row)),
    since: row.since,
    next: row.next?.at,
    unsettled: (row.earlier ?? []).map(({ until }) => until).join(),
    ended: row.ended?.why,
    paused: String(row.paused !== undefined),
    running: row.running
      .map(({ id }) => id)
      .toSorted()
      .join(),
    waiting: row.waiting.map(({ id }) => id).join(),
    counts: `${ran} ${skipped} ${missed}`,
    history: states.slice(-TIMES_COMPARED).join(),
  };
}

function sortedText(settings: object): string {
  return Object.entries(settings)
    .map((pair) => JSON.stringify(pair))
    .toSorted()
    .join();
}
