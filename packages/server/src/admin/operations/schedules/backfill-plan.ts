/** Decides which occurrences a backfill runs. */

import {
  coveredSchedulePeriods,
  hasOccurrenceRun,
  SCHEDULE_HISTORY_MAX,
  SCHEDULE_ACTIVE_MAX,
  scheduleSettings,
  queuedOccurrencePeriods,
  type ScheduleRunPeriod,
  type DueOccurrence,
  type ScheduleHistoryRow,
  type ScheduleRow,
  type Tables,
} from "@holdfast/engine";
import { HoldfastError, OVERLAP_POLICIES, type OverlapPolicy } from "@holdfast/protocol";

import { asBoolean, type FieldParser, oneOf, required, toIso } from "../../../base/index.ts";
import {
  Timetable,
  periodCoveredByRun,
  dayBounds,
  isoTimestampField,
  isIsoDate,
} from "../../../runtime/index.ts";
import type { DuplicateSchedulePeriod } from "./duplicate-schedules.ts";

/** An instant or, for a date without a time, the wall-clock time at which that day starts. */
type Bound = { readonly time: number; readonly isDate: boolean };
type Occurrence = Omit<DueOccurrence, "id">;
type Request = {
  readonly from?: Bound;
  readonly to?: Bound;
  readonly overlap?: OverlapPolicy;
  readonly again?: boolean;
  readonly includeUnknown?: boolean;
};

const bound: FieldParser<Bound> = (value, path) => ({
  time: Date.parse(isoTimestampField(value, path)),
  isDate: isIsoDate(value),
});

export const BACKFILL_FIELD_PARSERS: {
  readonly from: FieldParser<Bound>;
  readonly to: FieldParser<Bound>;
  readonly overlap: FieldParser<OverlapPolicy>;
} & Readonly<Record<"again" | "includeUnknown" | "dryRun", FieldParser<boolean>>> = {
  from: bound,
  to: bound,
  overlap: oneOf(...OVERLAP_POLICIES),
  again: asBoolean,
  includeUnknown: asBoolean,
  dryRun: asBoolean,
};

/** Returns the occurrences to run, oldest first, and the `total` number of occurrences in the range. */
export function planBackfill(
  tables: Tables,
  row: Readonly<ScheduleRow>,
  request: Request,
  related: readonly DuplicateSchedulePeriod[],
  now: number,
): { readonly occurrences: readonly Occurrence[]; readonly total: number } {
  const all = occurrencesIn(row, request, now);
  let occurrences = all;
  if (request.again !== true) {
    const history = tables.schedules.history(row);
    const ran = history.filter(({ outcome }) => outcome === "ran");
    const done = new Set([...ran, ...row.running, ...row.waiting].map(({ due }) => due));
    occurrences = all.filter((each) => !done.has(each.due) && !hasOccurrenceRun(row, each));
    if (request.includeUnknown !== true) requireKnown(row, history, occurrences, related, now);
  }
  const list = request.overlap === "allow" ? "running" : "waiting";
  const earlier = row[list].filter(({ kind }) => kind === "backfill").length;
  if (earlier + occurrences.length > SCHEDULE_ACTIVE_MAX)
    throw backfillInvalid(
      `${earlier} occurrences of earlier backfills are ${list}, and ${occurrences.length} more would exceed the limit of ${SCHEDULE_ACTIVE_MAX}`,
      "Wait for the earlier backfills, or choose a shorter range.",
    );
  return { occurrences, total: all.length };
}

function occurrencesIn(row: Readonly<ScheduleRow>, request: Request, now: number): Occurrence[] {
  const settings = scheduleSettings(row);
  const [first, last] = [required(request.from, "from"), required(request.to, "to")];
  const from = first.isDate ? dayBounds(settings.zone, first.time).start : first.time;
  const to = last.isDate ? dayBounds(settings.zone, last.time).end : last.time;
  if (to < from) throw backfillInvalid('"to" is before "from"', "Specify the start of the range first.");
  const calendar = new Timetable(settings);
  const dues = calendar.between(from - 1, Math.min(to, now, firstPending(row) - 1), SCHEDULE_ACTIVE_MAX + 1);
  if (dues.length > SCHEDULE_ACTIVE_MAX)
    throw backfillInvalid(
      `the schedule fires more than ${SCHEDULE_ACTIVE_MAX} times in this range`,
      `Backfill the range in parts. The first part can end at ${toIso(dues.at(-2) ?? to)}.`,
    );
  return dues.map((due) => ({ due, covers: periodCoveredByRun(settings, calendar, due) }));
}

/** Returns the time from which the schedule's own timer handles occurrences. */
function firstPending({ next, earlier, ended, since }: Readonly<ScheduleRow>): number {
  if (ended !== undefined && earlier === undefined) return Number.POSITIVE_INFINITY;
  return next?.due ?? (earlier?.[0]?.after ?? since) + 1;
}

/**
 * Throws if an occurrence may already have run. That is the case if it falls in a period in which the schedule had runs, and
 * the history does not show whether this occurrence was one of them.
 */
function requireKnown(
  row: Readonly<ScheduleRow>,
  history: ReadonlyArray<Readonly<ScheduleHistoryRow>>,
  occurrences: readonly Occurrence[],
  related: readonly DuplicateSchedulePeriod[],
  now: number,
): void {
  const isComplete = row.entries <= SCHEDULE_HISTORY_MAX;
  // All entries that were trimmed from the history are older than the oldest remaining regular entry.
  const listedFrom = isComplete
    ? 0
    : (history.findLast(({ by }) => by === undefined)?.due ?? Number.POSITIVE_INFINITY);
  // A complete history lists every run. That rules out an occurrence in a legacy period only if the timing has never changed,
  // because earlier timings are no longer known.
  const isLegacyListed = isComplete && row.since === row.createdAt;
  const periods = [
    ...coveredSchedulePeriods(row, now).filter(({ isLegacy }) => !(isLegacy === true && isLegacyListed)),
    ...queuedOccurrencePeriods(row),
  ];
  const unknown = occurrences.flatMap(({ due }) => {
    const contains = ({ from, until }: ScheduleRunPeriod): boolean => from <= due && due < until;
    const period = due > row.since && due >= listedFrom ? undefined : periods.find(contains);
    const reason = period === undefined ? related.find(contains)?.reason : whyUnknown(period, isComplete);
    return reason === undefined ? [] : { due, reason };
  });
  const [first] = unknown;
  if (first === undefined) return;
  throw new HoldfastError("schedule-history-incomplete", {
    name: row.name,
    count: unknown.length,
    first: toIso(first.due),
    last: toIso((unknown.at(-1) ?? first).due),
    reason: first.reason,
  });
}

function whyUnknown({ calendar, isLegacy }: ScheduleRunPeriod, isHistoryComplete: boolean): string {
  if (calendar !== undefined) return "the schedule ran with different settings in that period";
  return isLegacy === true && isHistoryComplete
    ? "the schedule may have run with different settings in that period"
    : "the history no longer reaches back that far, or a deleted schedule with the same name ran in that period";
}

function backfillInvalid(reason: string, hint: string): HoldfastError {
  return new HoldfastError("request-invalid", { reason }, { hint });
}
