/** The stored facts about one scheduled command of an environment. All times are in epoch milliseconds. */

import { nextDueAt, type CronTiming } from "./schedule-timing.ts";
import type { EndedScheduledRunView, ScheduledRunView, SkippedOccurrenceView } from "./schedule-view.ts";

/** Names no deployment, so a schedule continues across deployments and rollbacks. */
export interface ScheduleKey {
  readonly environmentId: string;
  readonly name: string;
}

export interface ScheduleState extends ScheduleKey {
  /** The timing that the engine has been told to follow, and since when. Undefined while the schedule is paused. */
  readonly timing?: (CronTiming & { readonly since: number }) | undefined;
  /** No occurrence up to this time may begin. It never decreases, so no occurrence begins twice. */
  readonly handledUpTo: number;
  /** The occurrence after the latest run, according to that run's timing. */
  readonly coveredUntil?: number | undefined;
  readonly last?: EndedScheduledRunView;
  /** The runs before `last`, newest first. Release 0.6.0 preserves this field, and deletes it with the record. */
  readonly earlier?: readonly EndedScheduledRunView[];
  readonly skipped?: (SkippedOccurrenceView & { readonly recordedAt: number }) | undefined;
  /** The due time of the last run that caused an alert, and the number of failures since. A success resets neither. */
  readonly alerted?: { readonly dueAt: number; readonly laterFailures: number };
}

/** One invocation of a schedule's handler. */
export interface ScheduleOccurrence extends ScheduleKey {
  readonly dueAt: number;
  /**
   * Identifies the run's owner. A manual run is recorded before its invocation exists, so it has that invocation's
   * idempotency key here. A leader of release 0.6.0 therefore finds no invocation, and ends the run as lost.
   */
  readonly invocationId: string;
}

/** A run whose result is not recorded yet. A schedule has at most one. */
export interface OpenScheduledRun extends ScheduleOccurrence, ScheduledRunView {
  /** See `ScheduledRun.claimStart`. Without it, the command has not started. */
  readonly attempt?: string;
}

export const RUN_HISTORY_MAX = 20;
export const OVERLAP_REASON = "The previous run had not ended.";

export function scheduleId({ environmentId, name }: ScheduleKey): string {
  return `${environmentId}.${name}`;
}

export function scheduledRunId(run: OpenScheduledRun): string {
  return `${scheduleId(run)}.${run.manual?.id ?? run.dueAt}`;
}

export function toRunView({ dueAt, startedAt, deployment, manual }: ScheduledRunView): ScheduledRunView {
  return { dueAt, startedAt, deployment, ...(manual && { manual }) };
}

/** Returns the stored results, newest first. */
export function completedRuns(state: ScheduleState | undefined): readonly EndedScheduledRunView[] {
  return state?.last === undefined ? [] : [state.last, ...(state.earlier ?? [])];
}

/** Returns the first occurrence that has not reached the handler. */
export function firstUnhandledDueAt({ timing, handledUpTo }: ScheduleState): number | undefined {
  return timing && nextDueAt(timing, Math.max(timing.since, handledUpTo));
}

/**
 * Warns if a changed timing is due before the timing of the latest run would have been. Holdfast warns by the same rule, but
 * only after it has received the timing, and only in the server's log.
 */
export function additionalRunWarning(
  state: ScheduleState | undefined,
  nextAt: number | undefined,
): string | undefined {
  if (state?.coveredUntil === undefined || nextAt === undefined || nextAt >= state.coveredUntil)
    return undefined;
  const [next, until] = [nextAt, state.coveredUntil].map((time) => new Date(time).toISOString());
  return (
    `The scheduled command "${state.name}" runs next at ${next}, although its previous timing was not due again until ${until}. ` +
    "To avoid the additional run, restore the previous timing until that run's time has passed."
  );
}

/** The engine does not call the handler for an overlapping or missed occurrence, so these are found as gaps in the timing. */
export function findSkippedOccurrence(
  state: ScheduleState,
  before: number,
  isRunning: boolean,
): SkippedOccurrenceView | undefined {
  const dueAt = firstUnhandledDueAt(state);
  if (dueAt === undefined || dueAt >= before) return undefined;
  const isOverlap = isRunning || dueAt <= (state.last?.endedAt ?? 0);
  return {
    dueAt,
    reason: isOverlap ? OVERLAP_REASON : "Slipway was down, or could not start the run in time.",
  };
}
