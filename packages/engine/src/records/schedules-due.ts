/** Runs the due occurrences of schedules, or records why they do not run. */
import {
  encodeMessage,
  MessageType,
  SCHEDULE_DUE_HEADER,
  SCHEDULE_NAME_HEADER,
  scheduleInputText,
  type HeaderPair,
  type OverlapPolicy,
  type ScheduleSettings,
} from "@holdfast/protocol";

import { routeNewId } from "../partition-placement.ts";
import type { HandlerTarget } from "../rows.ts";
import type { ApplyContext } from "../rules/core/apply-context.ts";
import { rootOrigin, withOrigin } from "../rules/core/origins.ts";
import { callGroupRoutingKey } from "../rules/dispatch/call-partitioning.ts";
import { latestWorkflowRun } from "../rules/journal/durable-promises.ts";
import { hasWorkflowStarted } from "../rules/journal/unclaimed-promises.ts";
import { forwardSubmission } from "../rules/lifecycle/new-invocation.ts";
import {
  isRejection,
  resolveTarget,
  submitInvocation,
  type NewInvocation,
} from "../rules/lifecycle/submit.ts";
import { rejectFullOutbox, sendToPartition } from "../rules/partitions/partition-outbox.ts";
import { canNewCallReplaceFailure } from "../rules/restarts/failure-retention.ts";
import {
  setScheduleTimer,
  dropWaitingScheduleRuns,
  markOccurrenceNotRun,
  recordOccurrencesNotRun,
  recordScheduledRun,
  scheduleSettings,
} from "../rules/schedules/schedules.ts";
import type {
  DueOccurrence,
  RunSkipReason,
  ScheduleHistoryRow,
  ScheduleRow,
  ScheduleRun,
  DueOccurrences,
} from "../schedule-rows.ts";
import { SCHEDULE_ACTIVE_MAX } from "../settings.ts";
import { timerDueAt, type Tables } from "../tables/tables.ts";
import { cancelInvocation, killInvocation } from "./cancel-kill.ts";

const utf8 = new TextEncoder();

export function fireSchedules(context: ApplyContext, ticks: readonly DueOccurrences[]): void {
  const { timers, schedules } = context.tables;
  for (const tick of ticks) {
    const timer = timers.get(tick.timer);
    if (timer?.kind !== "schedule") continue;
    if (timerDueAt(tick.timer) > context.at) {
      context.effects.push({ kind: "set-timer", key: tick.timer, due: timerDueAt(tick.timer) });
      continue;
    }
    timers.delete(tick.timer);
    const row = schedules.edit(timer.id);
    row.timer = "";
    const owed = row.next?.due ?? context.at;
    if (row.ended === undefined) plan(row, tick);
    else if (row.earlier !== undefined) delete row.next;
    forgetEarlier(row);
    startWaiting(context, row);
    if (tick.problem !== undefined)
      recordOccurrencesNotRun(context, row, { due: owed, why: "unreadable", detail: tick.problem });
    runOccurrences(context, row, tick);
    setScheduleTimer(context, row);
  }
}

function plan(row: ScheduleRow, { next, problem }: DueOccurrences): void {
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

function runOccurrences(
  context: ApplyContext,
  row: ScheduleRow,
  { late, times, afterOutage }: DueOccurrences,
): void {
  if (late !== undefined) {
    const { first, ...several } = late;
    const why = notRunReason(row, late.last) ?? "late";
    recordOccurrencesNotRun(context, row, { due: first, why, ...(several.count > 1 ? { several } : {}) });
  }
  const isLate = context.tables.hasBehavior("scheduleRunKinds") && afterOutage === true;
  // The outage also delayed the runs that are in flight.
  if (isLate) for (const run of row.running) run.kind ??= "delayed";
  for (const time of times) {
    const why = notRunReason(row, time.due);
    if (why === undefined) admitRegular(context, row, time, isLate);
    else recordOccurrencesNotRun(context, row, { due: time.due, why });
  }
}

function notRunReason({ ended, paused, resumedAt = 0 }: ScheduleRow, due: number): RunSkipReason | undefined {
  if (ended?.why === "undeclared") return "undeclared";
  return paused !== undefined || due < resumedAt ? "paused" : undefined;
}

/** The options for admitting an occurrence. The overlap policy considers only the runs for which `isRival` returns true. */
type Admission = {
  readonly overlap: OverlapPolicy;
  readonly isRival: (run: ScheduleRun) => boolean;
  readonly kind: ScheduleRun["kind"];
  readonly by?: ScheduleHistoryRow["by"];
};

const isBackfill = ({ kind }: ScheduleRun): boolean => kind === "backfill";
const isOnTime = ({ kind }: ScheduleRun): boolean => kind === undefined;

/**
 * Admits a regular occurrence. If it overlaps other runs only because of an outage or a backfill, it is marked as delayed
 * and waits instead of being skipped.
 */
function admitRegular(context: ApplyContext, row: ScheduleRow, time: DueOccurrence, isLate: boolean): void {
  const { overlap = "skip", catchUp } = scheduleSettings(row);
  const catchingUp = isLate && catchUp !== undefined ? "catch-up" : undefined;
  if (overlap !== "skip" && overlap !== "queue-one")
    return admit(context, row, time, { overlap, isRival: (run) => !isBackfill(run), kind: catchingUp });
  if (isLate)
    return admit(context, row, time, { overlap, isRival: () => false, kind: catchingUp ?? "delayed" });
  if (overlap === "skip") return admitOrSkip(context, row, time);
  const kind = row.running.some(isBackfill) ? "delayed" : undefined;
  admit(context, row, time, { overlap, isRival: isOnTime, kind });
}

/**
 * Applies the `skip` overlap policy to an on-time occurrence. A delayed run does not count as an overlap for the first
 * on-time occurrence that finds it in flight. If that run is still in flight at the next occurrence, runs evidently take
 * longer than the interval. The waiting delayed occurrences are then skipped too, so a backlog always drains.
 *
 * The rule does not measure durations, because the state machine cannot distinguish run time from downtime.
 */
function admitOrSkip(context: ApplyContext, row: ScheduleRow, time: DueOccurrence): void {
  const overlapping = row.running.find(isOnTime);
  if (overlapping !== undefined)
    dropWaitingScheduleRuns(context, row, "overlap", ({ kind }) => kind === "delayed", overlapping.id);
  const isHeldUp = ![...row.running, ...row.waiting].every(isOnTime);
  admit(context, row, time, { overlap: "skip", isRival: isOnTime, kind: isHeldUp ? "delayed" : undefined });
  for (const run of row.running) if (!isBackfill(run)) delete run.kind;
}

/** Admits a manual run or an occurrence of a backfill. The caller sets the timer afterwards. */
export function admitManualScheduleRun(
  context: ApplyContext,
  row: ScheduleRow,
  time: DueOccurrence,
  overlap: OverlapPolicy,
  by: "run" | "backfill",
): void {
  const kind = by === "backfill" && context.tables.hasBehavior("scheduleRunKinds") ? by : undefined;
  admit(context, row, time, { overlap, isRival: () => true, kind, by });
}

/** Starts an occurrence, queues it or skips it. */
function admit(
  context: ApplyContext,
  row: ScheduleRow,
  time: DueOccurrence,
  { overlap, isRival, kind, by }: Admission,
): void {
  const requested = { due: time.due, ...(by === undefined ? {} : { by }) };
  const ahead = row.running.find(isRival) ?? row.waiting.find(isRival);
  const isSkipped = overlap === "skip" || (overlap === "queue-one" && row.waiting.some(isRival));
  if (ahead !== undefined && isSkipped)
    return recordOccurrencesNotRun(context, row, { ...requested, why: "overlap", detail: ahead.id });
  if (overlap === "cancel" || overlap === "kill") {
    dropWaitingScheduleRuns(context, row, "replaced", isRival);
    for (const run of row.running.filter(isRival)) stopRun(context, run.id, overlap);
  }
  if (overlap !== "allow" && by === undefined) dropOldestIfFull(context, row);
  const peers = (overlap === "allow" ? row.running : row.waiting).filter(
    (run) => isBackfill(run) === (kind === "backfill"),
  );
  if (peers.length >= SCHEDULE_ACTIVE_MAX)
    return recordOccurrencesNotRun(context, row, { ...requested, why: "backlog" });
  const entry = context.tables.schedules.addEntry(row, { ...requested, at: context.at, outcome: "waiting" });
  const run = { ...time, entry, ...(kind === undefined ? {} : { kind }) };
  if (overlap === "allow") return start(context, row, run);
  // Backfills are always at the end of the queue.
  row.waiting.splice(kind === "backfill" ? row.waiting.length : peers.length, 0, run);
  startWaiting(context, row);
}

function stopRun(context: ApplyContext, id: string, how: "cancel" | "kill"): void {
  const to = context.tables.partitions.remoteOwnerOf(id);
  if (to === undefined) (how === "cancel" ? cancelInvocation : killInvocation)(context, id);
  else sendToPartition(context, to, { kind: "stop-run", id, how });
}

/**
 * Drops the oldest catch-up occurrence if the queue is full, so that a long outage loses the oldest occurrences, not the
 * newest.
 */
function dropOldestIfFull(context: ApplyContext, row: ScheduleRow): void {
  // Backfills are always at the end of the queue.
  const last = row.waiting[SCHEDULE_ACTIVE_MAX - 1];
  if (last === undefined || isBackfill(last)) return;
  const oldest = row.waiting.find(({ kind }) => kind === "catch-up");
  dropWaitingScheduleRuns(context, row, "backlog", (run) => run === oldest);
}

function startWaiting(context: ApplyContext, row: ScheduleRow): void {
  while (row.running.length === 0) {
    const run = row.waiting.shift();
    if (run === undefined) return;
    start(context, row, run);
  }
}

function start(context: ApplyContext, row: ScheduleRow, due: ScheduleRun): void {
  const { tables } = context;
  const settings = scheduleSettings(row);
  const key = scheduledTargetKey(tables, row.name, settings, due.due);
  const target = resolveTarget(context, settings.service, settings.handler, key, settings);
  if (isRejection(target)) return markOccurrenceNotRun(context, row, due.entry, "refused", target.message);
  const earlier = findConflictingRun(tables, target);
  if (earlier !== undefined) return markOccurrenceNotRun(context, row, due.entry, "exists", earlier);
  // Place the run only now, because its key or scope may have changed while it was waiting.
  const { placement } = tables.partitions;
  const run = placement
    ? { ...due, id: routeNewId(placement, due.id, callGroupRoutingKey(tables, target)) }
    : due;
  const to = tables.partitions.remoteOwnerOf(run.id);
  const full = to === undefined ? undefined : rejectFullOutbox(tables, to);
  if (full !== undefined) return markOccurrenceNotRun(context, row, run.entry, "refused", full.message);
  const headers: HeaderPair[] = [
    [SCHEDULE_NAME_HEADER, row.name],
    [SCHEDULE_DUE_HEADER, new Date(run.due).toISOString()],
  ];
  const value = utf8.encode(scheduleInputText(settings));
  // Add the run first, because an invocation can complete in the record that creates it.
  row.running.push(to === undefined ? run : { ...run, isSent: true });
  const submission: NewInvocation = {
    id: run.id,
    target,
    input: encodeMessage({ type: MessageType.Input, headers, value }),
    inputHash: 0,
    idempotencyKey: undefined,
    startAt: 0,
    source: { kind: "schedule", id: row.name },
    extras: withOrigin(tables, undefined, () => rootOrigin("schedule", row.name, run.due)),
  };
  if (forwardSubmission(context, submission)) return;
  const submitted = submitInvocation(context, submission);
  if (submitted.kind !== "created") {
    row.running = row.running.filter((each) => each !== run);
    if (submitted.kind === "refused")
      return markOccurrenceNotRun(context, row, run.entry, "refused", submitted.rejection.message);
    return markOccurrenceNotRun(context, row, run.entry, "exists", submitted.row.id);
  }
  recordScheduledRun(context, row, run);
}

/** Returns the ID of the workflow run that prevents a new one, if any. */
export function findConflictingRun(tables: Tables, target: HandlerTarget): string | undefined {
  const run = target.kind === "run" ? latestWorkflowRun(tables, target) : undefined;
  if (run === undefined || canNewCallReplaceFailure(tables, run)) return undefined;
  return run.status !== "completed" || hasWorkflowStarted(tables, run) ? run.id : undefined;
}

/** Returns the key for a run. A workflow runs once per key, so each occurrence gets its own key. */
export function scheduledTargetKey(
  tables: Tables,
  name: string,
  { service, handler, key }: ScheduleSettings,
  due: number,
): string {
  if (tables.service(service)?.handlers.get(handler)?.kind !== "run") return key ?? "";
  return `${key ?? name}@${new Date(due).toISOString().replace(".000Z", "Z")}`;
}
