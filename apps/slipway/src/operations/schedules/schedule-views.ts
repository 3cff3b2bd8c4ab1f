import type { DbReader } from "../../database/database.ts";
import { readLiveSchedules, type LiveSchedule } from "../../database/schedules/live-schedules.ts";
import {
  openScheduledRuns,
  scheduleLogs,
  scheduleStates,
} from "../../database/schedules/schedule-records.ts";
import {
  additionalRunWarning,
  completedRuns,
  findSkippedOccurrence,
  firstUnhandledDueAt,
  scheduleId,
  toRunView,
  type OpenScheduledRun,
  type ScheduleKey,
  type ScheduleState,
} from "../../model/schedules/schedule-state.ts";
import { isSameTiming, nextDueAt } from "../../model/schedules/schedule-timing.ts";
import type { ScheduledCommandView, ScheduledRunHistory } from "../../model/schedules/schedule-view.ts";
import { readStoredRunPlan } from "../../workflows/drain-requests.ts";
import { RefusedError, type OperationDeps } from "../dependencies.ts";

type ListedSchedule = Pick<LiveSchedule, "environmentId" | "name" | "entry" | "pausedReason">;

/** Returns the scheduled commands by environment ID. Reads only rows, so it also works while the engine's log is stalled. */
export async function readScheduleViews(
  deps: OperationDeps,
): Promise<ReadonlyMap<string, readonly ScheduledCommandView[]>> {
  const { database, clock, isAutomationPaused } = deps;
  const live = await readLiveSchedules(database.read, { isAutomationPaused });
  const listed = new Map<string, ListedSchedule>(live.map((each) => [scheduleId(each), each]));
  const runs = await openScheduledRuns.all(database.read);
  for (const [id, run] of runs) {
    const plan = listed.has(id) ? undefined : await readStoredRunPlan(deps, run.deployment);
    const entry = plan?.settings.schedules?.find(({ name }) => name === run.name);
    if (entry !== undefined)
      listed.set(id, { ...run, entry, pausedReason: "The live version does not have this schedule." });
  }
  const views = new Map<string, readonly ScheduledCommandView[]>();
  if (listed.size === 0) return views;
  const states = await scheduleStates.all(database.read);
  for (const [id, schedule] of listed) {
    const view = toView(schedule, states.get(id), runs.get(id), clock.now());
    views.set(schedule.environmentId, [...(views.get(schedule.environmentId) ?? []), view]);
  }
  return views;
}

function toView(
  { entry, pausedReason }: ListedSchedule,
  state: ScheduleState | undefined,
  run: OpenScheduledRun | undefined,
  now: number,
): ScheduledCommandView {
  const { name, cron, zone, command } = entry;
  const busyUntil = run === undefined ? (state?.last?.endedAt ?? 0) : now;
  const overlap = state && findSkippedOccurrence(state, busyUntil, true);
  const skipped = overlap ?? state?.skipped;
  // Count from the last handled occurrence instead of from now, so that a schedule that does not fire appears overdue.
  const nextAt =
    state === undefined || !isSameTiming(state.timing, entry)
      ? nextDueAt(entry, now)
      : overlap === undefined
        ? firstUnhandledDueAt(state)
        : nextDueAt(entry, busyUntil);
  const warning = pausedReason === undefined ? additionalRunWarning(state, nextAt) : undefined;
  return {
    name,
    cron,
    zone,
    command,
    ...(pausedReason === undefined && nextAt !== undefined
      ? { nextAt }
      : {
          nextAt: null,
          pausedReason: pausedReason ?? "The cron expression and zone have no further occurrence.",
        }),
    ...(warning !== undefined && { warning }),
    ...(run && { running: toRunView(run) }),
    ...(state?.last && { last: state.last }),
    ...(skipped && { skipped: { dueAt: skipped.dueAt, reason: skipped.reason } }),
  };
}

/** Returns the end of the last completed run's output. It is empty before the first run has ended. */
export async function readScheduleLog(
  { database }: OperationDeps,
  key: ScheduleKey,
): Promise<readonly string[]> {
  const log = await scheduleLogs.get(database.read, key);
  if (log !== undefined) return log.lines;
  await requireSchedule(database.read, key);
  return [];
}

export async function readScheduledRuns(
  { database }: OperationDeps,
  key: ScheduleKey,
): Promise<ScheduledRunHistory> {
  // In this order, a run that ends between the two reads appears twice instead of not at all.
  const run = await openScheduledRuns.get(database.read, key);
  const runs = completedRuns(await scheduleStates.get(database.read, key));
  if (run === undefined && runs.length === 0) await requireSchedule(database.read, key);
  const hasEnded = runs.some(({ dueAt, manual }) => dueAt === run?.dueAt && manual?.id === run.manual?.id);
  return { ...(run && !hasEnded && { running: toRunView(run) }), runs };
}

async function requireSchedule(read: DbReader, key: ScheduleKey): Promise<void> {
  const schedules = await readLiveSchedules(read, key);
  if (!schedules.some(({ name }) => name === key.name)) throw unknownScheduleError(key.name, schedules);
}

export function unknownScheduleError(name: string, schedules: readonly ScheduleKey[]): RefusedError {
  const names = schedules.map((each) => each.name);
  const advice = names.length === 0 ? "" : ` Available schedules: ${names.join(", ")}.`;
  return new RefusedError("not_found", `The environment has no schedule ${JSON.stringify(name)}.${advice}`);
}
