/** The transactions that record what happens to each occurrence of a scheduled command. All are safe to repeat. */

import type { DesiredInstances, ScheduledRunResult } from "../../model/interfaces/region.ts";
import { decideScheduleAlert } from "../../model/schedules/schedule-alerts.ts";
import {
  completedRuns,
  findSkippedOccurrence,
  firstUnhandledDueAt,
  OVERLAP_REASON,
  RUN_HISTORY_MAX,
  scheduledRunId,
  toRunView,
  type OpenScheduledRun,
  type ScheduleKey,
  type ScheduleOccurrence,
  type ScheduleState,
} from "../../model/schedules/schedule-state.ts";
import { nextDueAt, type CronTiming } from "../../model/schedules/schedule-timing.ts";
import type {
  ScheduledRunOutcome,
  ScheduledRunView,
  SkippedOccurrenceView,
} from "../../model/schedules/schedule-view.ts";
import type { DbReader, DbTransaction } from "../database.ts";
import { addProjectEvent } from "../event-log.ts";
import { findDbRow } from "../queries.ts";
import { readOfflineReason, type LiveSchedule } from "./live-schedules.ts";
import { openScheduledRuns, scheduleLogs, scheduleStates } from "./schedule-records.ts";

/** A skipped occurrence is shown until the first run that begins at least this much later. */
const SKIP_NOTICE_MS = 86_400_000;

/** Returns the schedule's open run if it belongs to this invocation. */
export async function findOwnRun(
  read: DbReader,
  occurrence: ScheduleOccurrence,
): Promise<OpenScheduledRun | undefined> {
  const run = await openScheduledRuns.get(read, occurrence);
  return run?.invocationId === occurrence.invocationId ? run : undefined;
}

/** See `DesiredInstances.scheduled`. Omitting the runs of a stopped or deleted environment stops their commands. */
export async function readDesiredRuns(read: DbReader): Promise<NonNullable<DesiredInstances["scheduled"]>> {
  const desired: OpenScheduledRun[] = [];
  for (const run of (await openScheduledRuns.all(read)).values())
    if ((await readOfflineReason(read, run.environmentId)) === undefined) desired.push(run);
  return desired.map((run) => ({ id: scheduledRunId(run), deployment: run.deployment }));
}

/**
 * Records a run of the live version, which the caller has read in this transaction. Returns false if the occurrence is
 * stale, has been handled, or overlaps another run.
 */
export async function openRun(
  change: DbTransaction,
  occurrence: ScheduleOccurrence,
  live: LiveSchedule,
  at: number,
): Promise<boolean> {
  const { dueAt } = occurrence;
  const before = await scheduleStates.get(change, occurrence);
  if (before?.timing === undefined || dueAt <= before.handledUpTo) return false;
  if (live.pausedReason !== undefined || nextDueAt(live.entry, dueAt - 1) !== dueAt) return false;
  // The engine prevents overlaps too, but it forgets its runs if a schedule is removed and added again.
  const isRunning = (await openScheduledRuns.get(change, occurrence)) !== undefined;
  const { skipped } = before;
  const isShown =
    skipped !== undefined && skipped.dueAt !== dueAt && at < skipped.recordedAt + SKIP_NOTICE_MS;
  const coveredUntil = nextDueAt(live.entry, dueAt);
  const state = { ...before, handledUpTo: dueAt, coveredUntil, skipped: isShown ? skipped : undefined };
  const skip = isRunning ? { dueAt, reason: OVERLAP_REASON } : findSkippedOccurrence(before, dueAt, false);
  await saveState(change, state, skip, at);
  if (isRunning) return false;
  await recordRun(change, { ...occurrence, deployment: live.deployment, startedAt: at });
  return true;
}

/** The caller must have locked the environment, and found no open run of the schedule. */
export async function recordRun(change: DbTransaction, run: OpenScheduledRun): Promise<void> {
  await openScheduledRuns.put(change, run);
  await announce(change, run, { dueAt: run.dueAt, outcome: "running" }, run.startedAt);
}

/** See `ScheduledRun.claimStart`. */
export async function claimRunStart(
  change: DbTransaction,
  occurrence: ScheduleOccurrence,
  attempt: string,
): Promise<boolean> {
  const run = await findOwnRun(change, occurrence);
  if (run === undefined || run.attempt !== undefined) return run?.attempt === attempt;
  await openScheduledRuns.put(change, { ...run, attempt });
  return true;
}

/** Records the result of a run, unless it already has one. */
export async function closeRun(
  change: DbTransaction,
  occurrence: ScheduleOccurrence,
  result: ScheduledRunResult,
  at: number,
): Promise<void> {
  const run = await findOwnRun(change, occurrence);
  if (run === undefined) return;
  const { environmentId, name, dueAt } = run;
  const { lines, ...reported } = result;
  const outcome: ScheduledRunOutcome = run.attempt === undefined ? "not_started" : result.outcome;
  const isStopped =
    result.outcome === "interrupted" && (await readOfflineReason(change, environmentId)) !== undefined;
  const ended = {
    ...reported,
    dueAt,
    outcome,
    ...(isStopped && { reason: "the environment was stopped or deleted" }),
  };
  const state = (await scheduleStates.get(change, run)) ?? { environmentId, name, handledUpTo: dueAt };
  const last = { ...ended, ...toRunView(run), endedAt: at };
  const earlier = completedRuns(state).slice(0, RUN_HISTORY_MAX - 1);
  const alert = outcome === "succeeded" ? undefined : decideScheduleAlert(state, run);
  await scheduleStates.put(change, {
    ...state,
    last,
    earlier,
    ...(alert?.alerted && { alerted: alert.alerted }),
  });
  await scheduleLogs.put(change, { environmentId, name, lines });
  await openScheduledRuns.delete(change, run);
  await announce(change, run, { ...ended, ...alert?.detail }, at);
}

/** Records a new timing, or a pause if it is undefined. A schedule that begins or resumes runs no earlier occurrence. */
export async function changeTiming(
  change: DbTransaction,
  key: ScheduleKey,
  timing: CronTiming | undefined,
  at: number,
): Promise<void> {
  const { environmentId, name } = key;
  const before: ScheduleState = (await scheduleStates.get(change, key)) ?? {
    environmentId,
    name,
    handledUpTo: at,
  };
  const state = {
    ...before,
    timing: timing && { cron: timing.cron, zone: timing.zone, since: at },
    handledUpTo: before.timing === undefined ? Math.max(before.handledUpTo, at) : before.handledUpTo,
  };
  const isRunning = (await openScheduledRuns.get(change, key)) !== undefined;
  await saveState(change, state, findSkippedOccurrence(before, at, isRunning), at);
}

/** Prevents the start of every occurrence up to now, because the installation may have run it after the backup was made. */
export async function skipRestoredOccurrences(change: DbTransaction, at: number): Promise<void> {
  for (const run of (await openScheduledRuns.all(change)).values())
    await claimRunStart(change, run, "restored");
  for (const state of (await scheduleStates.all(change)).values()) {
    const dueAt = firstUnhandledDueAt(state);
    const reason = "A backup was restored, and the command may have run since that backup.";
    const skip = dueAt !== undefined && dueAt <= at ? { dueAt, reason } : undefined;
    await saveState(change, { ...state, handledUpTo: Math.max(state.handledUpTo, at) }, skip, at);
  }
}

async function saveState(
  change: DbTransaction,
  state: ScheduleState,
  skip: SkippedOccurrenceView | undefined,
  at: number,
): Promise<void> {
  await scheduleStates.put(change, { ...state, ...(skip && { skipped: { ...skip, recordedAt: at } }) });
  if (skip !== undefined) await announce(change, state, { ...skip, outcome: "skipped" }, at);
}

async function announce(
  change: DbTransaction,
  { environmentId, name, deployment, manual }: ScheduleKey & Partial<ScheduledRunView>,
  detail: { readonly dueAt: number; readonly outcome: ScheduledRunOutcome | "running" | "skipped" },
  at: number,
): Promise<void> {
  const row = await findDbRow(change, "environment", environmentId, ["projectId"]);
  if (row === undefined) return;
  const source = { ...row, environmentId, ...(deployment !== undefined && { deploymentId: deployment }) };
  await addProjectEvent(change, { at, ...source, kind: "schedule", detail: { name, manual, ...detail } });
}
