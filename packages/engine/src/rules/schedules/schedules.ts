/**
 * Logic shared by the schedule records: settings, the timer, the history, pausing, and the completion of a run.
 *
 * The state machine has no calendar. When a schedule's timer is due, the server computes its occurrences, and a single
 * record both starts them and replaces the timer. That record is atomic across a crash, and a record for a timer that no
 * longer exists does nothing. Every occurrence therefore fires at most once and gets an outcome.
 */
import { truncateText, type StoredScheduleSettings } from "@holdfast/protocol";

import { COORDINATOR_ID } from "../../partition-placement.ts";
import type { Invocation } from "../../rows.ts";
import type {
  RunSkipReason,
  ScheduleRunOutcome,
  ScheduleRunReport,
  ScheduleHistoryRow,
  ScheduleRow,
  ScheduleRun,
  ScheduleTiming,
} from "../../schedule-rows.ts";
import { timerDueAt } from "../../tables/tables.ts";
import type { ApplyContext } from "../core/apply-context.ts";
import { wasTerminated } from "../core/endings.ts";
import { clearTimer, setTimer } from "../core/timers.ts";
import { sendToPartition } from "../partitions/partition-outbox.ts";
import { markOccurrenceAsRun } from "./occurrence-run-periods.ts";

const MESSAGE_LENGTH_MAX = 200;
/**
 * The reasons for which an occurrence counts as missed instead of skipped. They are unintended and need an operator's
 * attention.
 */
const MISSED: ReadonlySet<RunSkipReason> = new Set(["late", "backlog", "refused", "unreadable"]);
const TIMING_FIELDS: ReadonlySet<string> = new Set(["cron", "every", "zone", "start", "end", "jitter"]);

/** Returns the effective settings: the declared settings with the runtime overrides applied. */
export function scheduleSettings({
  declared,
  set,
}: Pick<ScheduleRow, "declared" | "set">): StoredScheduleSettings {
  if (declared === undefined) return set as StoredScheduleSettings;
  return { ...withoutReplacedFields(declared, set), ...set } as StoredScheduleSettings;
}

/** Returns `before` without the fields that `cron`, `every` or `input` in `set` replaces. */
export function withoutReplacedFields(
  before: Partial<StoredScheduleSettings>,
  set: Partial<StoredScheduleSettings>,
): Partial<StoredScheduleSettings> {
  const replaced = set.cron !== undefined ? ["every"] : set.every !== undefined ? ["cron", "zone"] : [];
  if (set.input !== undefined) replaced.push("encodedInput");
  return Object.fromEntries(Object.entries(before).filter(([name]) => !replaced.includes(name)));
}

/** Returns a key that is equal for two schedules with the same timing. */
function timingKey({ cron, every, zone, start, end, jitter }: ScheduleTiming): string {
  return JSON.stringify([cron, every, zone, start, end, jitter]);
}

export function pickScheduleTiming(settings: ScheduleTiming): ScheduleTiming {
  return Object.fromEntries(Object.entries(settings).filter(([name]) => TIMING_FIELDS.has(name)));
}

type ScheduleInput = Pick<ScheduleRow, "declared" | "set" | "paused">;

export function newScheduleRow(name: string, input: ScheduleInput, at: number): ScheduleRow {
  const counts = { ran: 0, skipped: 0, missed: 0, lastMissedAt: 0 };
  const times = { createdAt: at, modifiedAt: at, since: at };
  return { name, ...input, ...times, timer: "", running: [], waiting: [], entries: 0, counts };
}

export function insertSchedule(context: ApplyContext, name: string, input: ScheduleInput): void {
  const row = newScheduleRow(name, input, context.at);
  const deleted = context.tables.schedules.takeDeleted(name);
  if (deleted !== undefined) row.covered = [deleted];
  context.tables.schedules.insert(row);
  setScheduleTimer(context, row);
}

/** Changes the settings. A new timing applies from now on. */
export function changeScheduleSettings(
  context: ApplyContext,
  row: ScheduleRow,
  changed: Partial<Pick<ScheduleRow, "declared" | "set">>,
): void {
  const before = scheduleSettings(row);
  Object.assign(row, changed);
  row.modifiedAt = context.at;
  if (timingKey(scheduleSettings(row)) === timingKey(before) || row.ended?.why === "undeclared") return;
  archiveScheduleTiming(context, row, before);
  replanSchedule(context, row);
}

/**
 * Appends a superseded timing to `row.earlier`. After an outage, that timing may still have overdue occurrences without an
 * outcome. The state machine cannot compute occurrence times, so it keeps the timing until the server has listed them.
 */
export function archiveScheduleTiming(context: ApplyContext, row: ScheduleRow, timing: ScheduleTiming): void {
  if (!context.tables.hasBehavior("keepDueOccurrences") || row.ended !== undefined) return;
  if (row.next !== undefined && row.next.due > context.at) return;
  // Drop the remaining jitter, because waiting for it would delay the occurrences of the new timing.
  if (row.next !== undefined) row.next = { due: row.next.due, at: Math.min(row.next.at, context.at) };
  if (row.next === undefined && row.since === context.at) return;
  row.earlier = [
    ...(row.earlier ?? []),
    { timing: pickScheduleTiming(timing), after: row.since, until: context.at },
  ];
}

/** Makes the server recompute the next occurrence. An occurrence that is already due still gets an outcome. */
export function replanSchedule(context: ApplyContext, row: ScheduleRow): void {
  row.since = context.at;
  delete row.ended;
  if (row.next !== undefined && row.next.due > context.at) delete row.next;
  setScheduleTimer(context, row);
}

/** Sets the timer for the schedule's next action. Call after each change of `next`, `ended`, `running` or `waiting`. */
export function setScheduleTimer(context: ApplyContext, row: ScheduleRow): void {
  const canStartWaiting = row.waiting.length > 0 && row.running.length === 0;
  const isUnplanned = row.next === undefined && (row.ended === undefined || row.earlier !== undefined);
  const due = canStartWaiting || isUnplanned ? context.at : row.next?.at;
  if (row.timer !== "") {
    if (timerDueAt(row.timer) === due) return;
    clearTimer(context, row.timer);
  }
  row.timer = due === undefined ? "" : setTimer(context, due, "schedule", row.name);
}

export function addOccurrenceCount(
  context: ApplyContext,
  row: ScheduleRow,
  outcome: "ran" | "skipped" | "missed",
  count = 1,
): void {
  for (const counts of [row.counts, context.tables.schedules.editTotals()]) {
    counts[outcome] += count;
    if (outcome === "missed") counts.lastMissedAt = context.at;
  }
}

/**
 * Records occurrences that did not run. They are merged into the newest entry if it has the same reason, so that a long
 * pause does not evict the rest of the history.
 */
export function recordOccurrencesNotRun(
  context: ApplyContext,
  row: ScheduleRow,
  times: Pick<ScheduleHistoryRow, "due" | "by" | "several" | "detail"> & { readonly why: RunSkipReason },
): void {
  const { schedules } = context.tables;
  const outcome = MISSED.has(times.why) ? "missed" : "skipped";
  const { last, count, isMore } = times.several ?? { last: times.due, count: 1, isMore: false };
  addOccurrenceCount(context, row, outcome, count);
  const newest = schedules.editEntry(row, row.entries - 1);
  if (newest?.why !== times.why || newest.detail !== times.detail || (newest.by ?? times.by) !== undefined) {
    schedules.addEntry(row, { ...times, at: context.at, outcome });
    return;
  }
  newest.at = context.at;
  newest.several = {
    last,
    count: count + (newest.several?.count ?? 1),
    isMore: isMore || newest.several?.isMore === true,
  };
}

/** Marks the existing history entry `n` as not run. */
export function markOccurrenceNotRun(
  context: ApplyContext,
  row: ScheduleRow,
  n: number,
  why: RunSkipReason,
  detail?: string,
): void {
  const outcome = MISSED.has(why) ? "missed" : "skipped";
  addOccurrenceCount(context, row, outcome);
  const entry = context.tables.schedules.editEntry(row, n);
  if (entry !== undefined)
    Object.assign(entry, { at: context.at, outcome, why }, detail === undefined ? {} : { detail });
}

export function dropWaitingScheduleRuns(
  context: ApplyContext,
  row: ScheduleRow,
  why: RunSkipReason,
  isDropped: (run: ScheduleRun) => boolean = () => true,
  detail?: string,
): void {
  for (const { entry } of row.waiting.filter(isDropped))
    markOccurrenceNotRun(context, row, entry, why, detail);
  row.waiting = row.waiting.filter((run) => !isDropped(run));
}

/** Pauses a schedule. Its timer keeps running, so that occurrences during the pause also get an outcome. */
export function pauseSchedule(context: ApplyContext, row: ScheduleRow, reason: string): void {
  row.paused = reason;
  row.modifiedAt = context.at;
  dropWaitingScheduleRuns(context, row, "paused");
}

/**
 * Records the completion of a run that a schedule started. If another occurrence is waiting for the run, the schedule's
 * timer starts it in a separate record.
 */
export function endScheduledRun(context: ApplyContext, run: Readonly<Invocation>): void {
  const failure = run.result?.kind === "failure" ? run.result.failure : undefined;
  const result = failure === undefined ? "succeeded" : wasTerminated(run) ? "cancelled" : "failed";
  const report: ScheduleRunOutcome = {
    result,
    message: truncateText(failure?.message ?? "", MESSAGE_LENGTH_MAX),
  };
  const { id, source } = run;
  if (context.tables.partitions.isCoordinator) applyScheduleReport(context, source.id, id, report);
  else sendToPartition(context, COORDINATOR_ID, { kind: "run-report", schedule: source.id, id, report });
}

export function applyScheduleReport(
  context: ApplyContext,
  name: string,
  id: string,
  report: ScheduleRunReport,
): void {
  const { schedules } = context.tables;
  // The schedule may have been deleted or renamed, and its name may belong to a new one.
  const hasRun = ({ running }: Readonly<ScheduleRow>): boolean => running.some((run) => run.id === id);
  let owner = schedules.get(name);
  if ((owner === undefined || !hasRun(owner)) && name.includes("/"))
    owner = [...schedules.declared()].find(
      (each) => each.formerNames?.includes(name) === true && hasRun(each),
    );
  const known = owner?.running.find((run) => run.id === id);
  if (owner === undefined || known === undefined) return;
  const row = schedules.edit(owner.name);
  if ("startedAs" in report) {
    const { isSent: _isSent, ...run } = { ...known, id: report.startedAs };
    row.running = row.running.map((each) => (each.id === id ? run : each));
    return recordScheduledRun(context, row, run);
  }
  row.running = row.running.filter((run) => run.id !== id);
  if ("why" in report) markOccurrenceNotRun(context, row, known.entry, report.why, report.detail);
  else {
    const { result, message } = report;
    const entry = schedules.editEntry(row, known.entry);
    if (entry !== undefined) entry.result = result;
    if (result === "failed" && scheduleSettings(row).pauseOnFailure === true && row.paused === undefined)
      pauseSchedule(context, row, `${id} failed: ${message}`);
  }
  setScheduleTimer(context, row);
}

export function recordScheduledRun(context: ApplyContext, row: ScheduleRow, run: ScheduleRun): void {
  if (context.tables.hasBehavior("schedulePeriods")) markOccurrenceAsRun(row, run, context.at);
  addOccurrenceCount(context, row, "ran");
  const entry = context.tables.schedules.editEntry(row, run.entry);
  if (entry !== undefined) Object.assign(entry, { at: context.at, outcome: "ran", id: run.id });
}
