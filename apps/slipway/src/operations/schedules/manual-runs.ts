/** Starts a scheduled command outside its timing. */

import { randomUUID } from "node:crypto";

import { environmentTitle, recordAudit } from "../../database/audit.ts";
import { lockEnvironment } from "../../database/environment-state.ts";
import { readLiveSchedules, readPendingSwitches } from "../../database/schedules/live-schedules.ts";
import { openScheduledRuns } from "../../database/schedules/schedule-records.ts";
import { recordRun } from "../../database/schedules/scheduled-runs.ts";
import { toRunView, type OpenScheduledRun, type ScheduleKey } from "../../model/schedules/schedule-state.ts";
import type { ScheduledRunView } from "../../model/schedules/schedule-view.ts";
import { isHandoverPending } from "../../workflows/scheduled-command.ts";
import { RefusedError, type OperationDeps } from "../dependencies.ts";
import { acceptOnce } from "../idempotent-request.ts";
import { unknownScheduleError } from "./schedule-views.ts";

/**
 * Records a run of the live version, and starts it. The run takes the schedule's only open record, so it excludes other
 * runs exactly as a scheduled one does.
 *
 * Crash argument: the record is written first, and `ScheduleReconciler` submits every open manual run again.
 */
export async function startManualRun(
  deps: OperationDeps,
  key: ScheduleKey,
  actor: string,
): Promise<ScheduledRunView> {
  const { database, clock, isAutomationPaused } = deps;
  const { environmentId, name } = key;
  const isPending = await isHandoverPending(deps, environmentId);
  const reject = (reason: string): RefusedError =>
    new RefusedError("conflict", `The scheduled command "${name}" was not started. ${reason}`);
  const run = await acceptOnce(database, async (change): Promise<OpenScheduledRun> => {
    await lockEnvironment(change, environmentId);
    const schedules = await readLiveSchedules(change, { environmentId, isAutomationPaused });
    const live = schedules.find((each) => each.name === name);
    if (live === undefined) throw unknownScheduleError(name, schedules);
    if (live.pausedReason !== undefined) throw reject(live.pausedReason);
    if ((await openScheduledRuns.get(change, key)) !== undefined)
      throw reject("The previous run has not ended. Retry when it has.");
    if (isPending || (await readPendingSwitches(change, environmentId))?.isHandingOver === true)
      throw reject("Its files are being handed over to another version. Retry when that version is live.");
    const [at, id, { deployment }] = [clock.now(), `manual-${randomUUID()}`, live];
    const opened = { ...key, dueAt: at, startedAt: at, invocationId: id, deployment, manual: { id, actor } };
    await recordRun(change, opened);
    const target = await environmentTitle(change, environmentId);
    await recordAudit(change, { at, actor, action: "schedule run", target, detail: { name, deployment } });
    return opened;
  });
  await submitManualRun(deps, run);
  return toRunView(run);
}

/** Returns the ID of the engine's invocation for the run. Safe to repeat. */
export async function submitManualRun(
  { engine, services }: OperationDeps,
  { environmentId, name, dueAt, invocationId }: OpenScheduledRun,
): Promise<string> {
  const input = { environmentId, name, recorded: { dueAt, invocationId } };
  const sent = await engine.send(services.scheduledCommand.run, input, { idempotencyKey: invocationId });
  return sent.invocationId;
}
