import { readLiveSchedules, type LiveSchedule } from "../../database/schedules/live-schedules.ts";
import {
  openScheduledRuns,
  scheduleLogs,
  scheduleStates,
} from "../../database/schedules/schedule-records.ts";
import {
  additionalRunWarning,
  findSkippedOccurrence,
  firstUnhandledDueAt,
  scheduleId,
  type OpenScheduledRun,
  type ScheduleKey,
  type ScheduleState,
} from "../../model/schedules/schedule-state.ts";
import { isSameTiming, nextDueAt } from "../../model/schedules/schedule-timing.ts";
import type { ScheduledCommandView } from "../../model/schedules/schedule-view.ts";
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
    ...(run && { running: { dueAt: run.dueAt, startedAt: run.startedAt, deployment: run.deployment } }),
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
  const names = (await readLiveSchedules(database.read, key)).map(({ name }) => name);
  if (names.includes(key.name)) return [];
  const advice = names.length === 0 ? "" : ` Available schedules: ${names.join(", ")}.`;
  throw new RefusedError(
    "not_found",
    `The environment has no schedule ${JSON.stringify(key.name)}.${advice}`,
  );
}
