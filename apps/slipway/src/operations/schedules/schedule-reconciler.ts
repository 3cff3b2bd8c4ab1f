import type { ScheduleInfo, Schedules } from "@holdfast/server";

import { readLiveSchedules, type LiveSchedule } from "../../database/schedules/live-schedules.ts";
import {
  openScheduledRuns,
  scheduleLogs,
  scheduleStates,
} from "../../database/schedules/schedule-records.ts";
import { changeTiming } from "../../database/schedules/scheduled-runs.ts";
import { scheduleId } from "../../model/schedules/schedule-state.ts";
import { isSameTiming, nextDueAt } from "../../model/schedules/schedule-timing.ts";
import { endScheduledRun, interruptedRun } from "../../workflows/scheduled-command.ts";
import type { OperationDeps } from "../dependencies.ts";
import { submitManualRun } from "./manual-runs.ts";

/** Distinguishes the engine schedules of commands from Slipway's other schedules. */
const PREFIX = "command.";
const INTERVAL_MS = 10_000;

/**
 * Derives the engine's schedules from the live versions: at startup, after each change of the desired state, and
 * periodically in case a pass has failed. A pass that finds no difference writes nothing.
 */
export class ScheduleReconciler {
  readonly #deps: OperationDeps;
  readonly #onWarning: (message: string) => void;
  readonly #timer: NodeJS.Timeout;
  readonly #unsubscribe: () => void;
  #passes: Promise<void> = Promise.resolve();
  #isQueued = false;
  #isClosed = false;

  constructor(deps: OperationDeps, onWarning: (message: string) => void) {
    this.#deps = deps;
    this.#onWarning = onWarning;
    this.#timer = setInterval(() => this.#queuePass(), INTERVAL_MS).unref();
    this.#unsubscribe = deps.desired.onApplied(() => this.#queuePass());
    this.#queuePass();
  }

  /** Does not wait for a pass, which may be waiting for the engine's log. The next start repeats it. */
  close(): void {
    this.#isClosed = true;
    clearInterval(this.#timer);
    this.#unsubscribe();
  }

  #queuePass(): void {
    if (this.#isQueued) return;
    this.#isQueued = true;
    this.#passes = this.#passes
      .then(() => this.#reconcile())
      .catch((error: unknown) => {
        if (!this.#isClosed) this.#onWarning(`Could not update the scheduled commands: ${String(error)}`);
      });
  }

  async #reconcile(): Promise<void> {
    this.#isQueued = false;
    if (this.#isClosed) return;
    const { database, isAutomationPaused } = this.#deps;
    await endAbandonedRuns(this.#deps);
    const live = await readLiveSchedules(database.read, { isAutomationPaused });
    await updateRecords(this.#deps, live);
    await updateEngineSchedules(this.#deps, live);
  }
}

/** A paused command has no engine schedule, so there is nothing to catch up on when it resumes. */
async function updateEngineSchedules(
  { engine, services, clock }: OperationDeps,
  live: readonly LiveSchedule[],
): Promise<void> {
  const surplus = await listEngineSchedules(engine.schedules);
  for (const { environmentId, name, entry, pausedReason } of live) {
    if (pausedReason !== undefined) continue;
    const input = { environmentId, name };
    const id = PREFIX + scheduleId(input);
    const existing = surplus.get(id);
    surplus.delete(id);
    if (isSameTiming(existing, entry) || nextDueAt(entry, clock.now()) === undefined) continue;
    const { cron, zone } = entry;
    await engine.schedules.create(id, services.scheduledCommand.run, { cron, zone, input, replace: true });
  }
  // Unlike `delete`, `purge` leaves no rows behind for each former preview.
  for (const id of surplus.keys()) await engine.schedules.purge(id);
}

async function listEngineSchedules(schedules: Schedules): Promise<Map<string, ScheduleInfo>> {
  const found = new Map<string, ScheduleInfo>();
  let page = await schedules.list({ prefix: PREFIX });
  for (;;) {
    for (const schedule of page.items) found.set(schedule.name, schedule);
    if (page.nextCursor === undefined) return found;
    page = await schedules.list({ prefix: PREFIX, cursor: page.nextCursor });
  }
}

/** Records each change of a timing. Deletes the records of removed entries and environments once their runs have ended. */
async function updateRecords(
  { database, clock }: OperationDeps,
  live: readonly LiveSchedule[],
): Promise<void> {
  const surplus = new Map(await scheduleStates.all(database.read));
  for (const schedule of live) {
    const timing = schedule.pausedReason === undefined ? schedule.entry : undefined;
    if (!isSameTiming(surplus.get(scheduleId(schedule))?.timing, timing))
      await database.change((change) => changeTiming(change, schedule, timing, clock.now()));
    surplus.delete(scheduleId(schedule));
  }
  for (const state of surplus.values()) {
    if ((await openScheduledRuns.get(database.read, state)) !== undefined) continue;
    await database.change(async (change) => {
      await scheduleStates.delete(change, state);
      await scheduleLogs.delete(change, state);
    });
  }
}

/** A killed invocation runs no cleanup, and a restored engine may not know a run's invocation at all. */
async function endAbandonedRuns(deps: OperationDeps): Promise<void> {
  for (const run of (await openScheduledRuns.all(deps.database.read)).values()) {
    const id = run.manual === undefined ? run.invocationId : await submitManualRun(deps, run);
    const invocation = deps.engine.describe(id);
    if (invocation === undefined || invocation.result !== undefined)
      await endScheduledRun(deps, run, interruptedRun("its invocation in the engine was killed or lost"));
  }
}
