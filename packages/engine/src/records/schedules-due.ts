/** Runs the due occurrences of schedules, or records why they do not run. */
import {
  encodeMessage,
  MessageType,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_HEADER,
  type Header,
  type Overlap,
  type ScheduleSettings,
} from "@holdfast/protocol";

import { SCHEDULE_RUNS_MAX } from "../limits.ts";
import { placedId } from "../placement.ts";
import type { Target } from "../rows.ts";
import { placeOfCall } from "../rules/call-placement.ts";
import { hasReleasedKey } from "../rules/failure-retention.ts";
import type { Fold } from "../rules/fold.ts";
import { refuseFullOutbox, sendMessage } from "../rules/partition-outbox.ts";
import { runOf } from "../rules/promises.ts";
import { forwardSubmission } from "../rules/remote-starts.ts";
import {
  armSchedule,
  dropWaiting,
  giveUp,
  noteNotRun,
  noteStarted,
  settingsOfSchedule,
} from "../rules/schedules.ts";
import { isRefusal, resolveTarget, submit, type Submission } from "../rules/submit.ts";
import { hasBegun } from "../rules/unclaimed-promises.ts";
import type {
  DueTime,
  NotRun,
  ScheduleEntryRow,
  ScheduleRow,
  ScheduleRun,
  ScheduleTick,
} from "../schedule-rows.ts";
import { timerDue, type Tables } from "../tables/tables.ts";
import { cancelInvocation } from "./cancel.ts";
import { killInvocation } from "./kill.ts";

const utf8 = new TextEncoder();

export function fireSchedules(fold: Fold, ticks: readonly ScheduleTick[]): void {
  const { timers, schedules } = fold.tables;
  for (const tick of ticks) {
    const timer = timers.get(tick.timer);
    if (timer?.kind !== "schedule") continue;
    if (timerDue(tick.timer) > fold.at) {
      fold.effects.push({ kind: "set-timer", key: tick.timer, due: timerDue(tick.timer) });
      continue;
    }
    timers.delete(tick.timer);
    const row = schedules.edit(timer.id);
    row.timer = "";
    const owed = row.next?.due ?? fold.at;
    if (row.ended === undefined) plan(row, tick);
    else if (row.earlier !== undefined) delete row.next;
    forgetEarlier(row);
    startWaiting(fold, row);
    if (tick.problem !== undefined)
      noteNotRun(fold, row, { due: owed, why: "unreadable", detail: tick.problem });
    runTimes(fold, row, tick);
    armSchedule(fold, row);
  }
}

function plan(row: ScheduleRow, { next, problem }: ScheduleTick): void {
  if (next !== undefined) {
    row.next = next;
    return;
  }
  delete row.next;
  row.ended = problem === undefined ? { why: "over" } : { why: "unreadable", detail: problem };
}

/** Drops each earlier timing (a replaced cron expression or interval) once all of its occurrences have an outcome. */
function forgetEarlier(row: ScheduleRow): void {
  const next = row.next?.due ?? Number.POSITIVE_INFINITY;
  const remaining = row.earlier?.filter(({ until }) => until >= next) ?? [];
  if (remaining.length > 0) row.earlier = remaining;
  else delete row.earlier;
}

function runTimes(fold: Fold, row: ScheduleRow, { late, times, afterOutage }: ScheduleTick): void {
  if (late !== undefined) {
    const { first, ...several } = late;
    const why = whyNotActive(row, late.last) ?? "late";
    noteNotRun(fold, row, { due: first, why, ...(several.count > 1 ? { several } : {}) });
  }
  const isLate = fold.tables.hasBehavior("scheduleRunKinds") && afterOutage === true;
  // The outage also delayed the runs that are in flight.
  if (isLate) for (const run of row.running) run.kind ??= "delayed";
  for (const time of times) {
    const why = whyNotActive(row, time.due);
    if (why === undefined) admitRegular(fold, row, time, isLate);
    else noteNotRun(fold, row, { due: time.due, why });
  }
}

function whyNotActive({ ended, paused, resumedAt = 0 }: ScheduleRow, due: number): NotRun | undefined {
  if (ended?.why === "undeclared") return "undeclared";
  return paused !== undefined || due < resumedAt ? "paused" : undefined;
}

/** The options for admitting an occurrence. The overlap policy considers only the runs for which `isRival` returns true. */
type Admission = {
  readonly overlap: Overlap;
  readonly isRival: (run: ScheduleRun) => boolean;
  readonly kind: ScheduleRun["kind"];
  readonly by?: ScheduleEntryRow["by"];
};

const isBackfill = ({ kind }: ScheduleRun): boolean => kind === "backfill";
const isOnTime = ({ kind }: ScheduleRun): boolean => kind === undefined;

/**
 * Admits a regular occurrence. If it overlaps other runs only because of an outage or a backfill, it is marked as delayed
 * and waits instead of being skipped.
 */
function admitRegular(fold: Fold, row: ScheduleRow, time: DueTime, isLate: boolean): void {
  const { overlap = "skip", catchUp } = settingsOfSchedule(row);
  const catchingUp = isLate && catchUp !== undefined ? "catch-up" : undefined;
  if (overlap !== "skip" && overlap !== "queue-one")
    return admit(fold, row, time, { overlap, isRival: (run) => !isBackfill(run), kind: catchingUp });
  if (isLate) return admit(fold, row, time, { overlap, isRival: () => false, kind: catchingUp ?? "delayed" });
  if (overlap === "skip") return admitOrSkip(fold, row, time);
  const kind = row.running.some(isBackfill) ? "delayed" : undefined;
  admit(fold, row, time, { overlap, isRival: isOnTime, kind });
}

/**
 * Applies the `skip` overlap policy to an on-time occurrence. A delayed run does not count as an overlap for the first
 * on-time occurrence that finds it in flight. If that run is still in flight at the next occurrence, runs evidently take
 * longer than the interval. The waiting delayed occurrences are then skipped too, so a backlog always drains.
 *
 * The rule does not measure durations, because the state machine cannot distinguish run time from downtime.
 */
function admitOrSkip(fold: Fold, row: ScheduleRow, time: DueTime): void {
  const overlapping = row.running.find(isOnTime);
  if (overlapping !== undefined)
    dropWaiting(fold, row, "overlap", ({ kind }) => kind === "delayed", overlapping.id);
  const isHeldUp = ![...row.running, ...row.waiting].every(isOnTime);
  admit(fold, row, time, { overlap: "skip", isRival: isOnTime, kind: isHeldUp ? "delayed" : undefined });
  for (const run of row.running) if (!isBackfill(run)) delete run.kind;
}

/** Admits a manual run or an occurrence of a backfill. The caller sets the timer afterwards. */
export function admitRequested(
  fold: Fold,
  row: ScheduleRow,
  time: DueTime,
  overlap: Overlap,
  by: "run" | "backfill",
): void {
  const kind = by === "backfill" && fold.tables.hasBehavior("scheduleRunKinds") ? by : undefined;
  admit(fold, row, time, { overlap, isRival: () => true, kind, by });
}

/** Starts an occurrence, queues it or skips it. */
function admit(fold: Fold, row: ScheduleRow, time: DueTime, { overlap, isRival, kind, by }: Admission): void {
  const asked = { due: time.due, ...(by === undefined ? {} : { by }) };
  const ahead = row.running.find(isRival) ?? row.waiting.find(isRival);
  const isSkipped = overlap === "skip" || (overlap === "queue-one" && row.waiting.some(isRival));
  if (ahead !== undefined && isSkipped)
    return noteNotRun(fold, row, { ...asked, why: "overlap", detail: ahead.id });
  if (overlap === "cancel" || overlap === "kill") {
    dropWaiting(fold, row, "replaced", isRival);
    for (const run of row.running.filter(isRival)) stopRun(fold, run.id, overlap);
  }
  if (overlap !== "allow" && by === undefined) makeRoom(fold, row);
  const peers = (overlap === "allow" ? row.running : row.waiting).filter(
    (run) => isBackfill(run) === (kind === "backfill"),
  );
  if (peers.length >= SCHEDULE_RUNS_MAX) return noteNotRun(fold, row, { ...asked, why: "backlog" });
  const entry = fold.tables.schedules.addEntry(row, { ...asked, at: fold.at, outcome: "waiting" });
  const run = { ...time, entry, ...(kind === undefined ? {} : { kind }) };
  if (overlap === "allow") return start(fold, row, run);
  // Backfills are always at the end of the queue.
  row.waiting.splice(kind === "backfill" ? row.waiting.length : peers.length, 0, run);
  startWaiting(fold, row);
}

function stopRun(fold: Fold, id: string, how: "cancel" | "kill"): void {
  const to = fold.tables.partitions.remoteOwnerOf(id);
  if (to === undefined) (how === "cancel" ? cancelInvocation : killInvocation)(fold, id);
  else sendMessage(fold, to, { kind: "stop-run", id, how });
}

/**
 * Drops the oldest catch-up occurrence if the queue is full, so that a long outage loses the oldest occurrences, not the
 * newest.
 */
function makeRoom(fold: Fold, row: ScheduleRow): void {
  // Backfills are always at the end of the queue.
  const last = row.waiting[SCHEDULE_RUNS_MAX - 1];
  if (last === undefined || isBackfill(last)) return;
  const oldest = row.waiting.find(({ kind }) => kind === "catch-up");
  dropWaiting(fold, row, "backlog", (run) => run === oldest);
}

function startWaiting(fold: Fold, row: ScheduleRow): void {
  while (row.running.length === 0) {
    const run = row.waiting.shift();
    if (run === undefined) return;
    start(fold, row, run);
  }
}

function start(fold: Fold, row: ScheduleRow, due: ScheduleRun): void {
  const { tables } = fold;
  const settings = settingsOfSchedule(row);
  const key = keyOfRun(tables, row.name, settings, due.due);
  const target = resolveTarget(fold, settings.service, settings.handler, key, settings);
  if (isRefusal(target)) return giveUp(fold, row, due.entry, "refused", target.message);
  const earlier = earlierRunOf(tables, target);
  if (earlier !== undefined) return giveUp(fold, row, due.entry, "exists", earlier);
  // Place the run only now, because its key or scope may have changed while it was waiting.
  const { placement } = tables.partitions;
  const run = placement ? { ...due, id: placedId(placement, due.id, placeOfCall(tables, target)) } : due;
  const to = tables.partitions.remoteOwnerOf(run.id);
  const full = to === undefined ? undefined : refuseFullOutbox(tables, to);
  if (full !== undefined) return giveUp(fold, row, run.entry, "refused", full.message);
  const headers: Header[] = [
    [SCHEDULE_HEADER, row.name],
    [SCHEDULE_DUE_HEADER, new Date(run.due).toISOString()],
  ];
  const value = utf8.encode(settings.input === undefined ? "" : JSON.stringify(settings.input));
  // Add the run first, because an invocation can complete in the record that creates it.
  row.running.push(to === undefined ? run : { ...run, isSent: true });
  const submission: Submission = {
    id: run.id,
    target,
    input: encodeMessage({ type: MessageType.Input, headers, value }),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "schedule", id: row.name },
  };
  if (forwardSubmission(fold, submission)) return;
  const submitted = submit(fold, submission);
  if (submitted.kind !== "created") {
    row.running = row.running.filter((each) => each !== run);
    if (submitted.kind === "refused")
      return giveUp(fold, row, run.entry, "refused", submitted.refusal.message);
    return giveUp(fold, row, run.entry, "exists", submitted.row.id);
  }
  noteStarted(fold, row, run);
}

/** Returns the ID of the workflow run that prevents a new one, if any. */
export function earlierRunOf(tables: Tables, target: Target): string | undefined {
  const run = target.kind === "run" ? runOf(tables, target) : undefined;
  if (run === undefined || hasReleasedKey(tables, run)) return undefined;
  return run.status !== "completed" || hasBegun(tables, run) ? run.id : undefined;
}

/** Returns the key for a run. A workflow runs once per key, so each occurrence gets its own key. */
export function keyOfRun(
  tables: Tables,
  name: string,
  { service, handler, key }: ScheduleSettings,
  due: number,
): string {
  if (tables.service(service)?.handlers.get(handler)?.kind !== "run") return key ?? "";
  return `${key ?? name}@${new Date(due).toISOString().replace(".000Z", "Z")}`;
}
