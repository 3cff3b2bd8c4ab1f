import { handler, service } from "@holdfast/sdk/v1";

import { lockEnvironment } from "../database/environment-state.ts";
import { deploymentsWithProject } from "../database/queries.ts";
import { readLiveSchedules, readPendingSwitches } from "../database/schedules/live-schedules.ts";
import { claimRunStart, closeRun, findOwnRun, openRun } from "../database/schedules/scheduled-runs.ts";
import { errorSummary } from "../model/error-messages.ts";
import type { InstanceSpec, ScheduledRun, ScheduledRunResult } from "../model/interfaces/region.ts";
import { parseRunPlan, withEnvScript } from "../model/run-plan.ts";
import {
  scheduledRunId,
  type OpenScheduledRun,
  type ScheduleKey,
  type ScheduleOccurrence,
} from "../model/schedules/schedule-state.ts";
import { readAppIdentity } from "./app-identity.ts";
import type { WorkflowDeps } from "./dependencies.ts";
import { buildWebInstanceSpec } from "./desired-state.ts";
import { readStoredRunPlan } from "./drain-requests.ts";
import { mustStopLiveFirst } from "./regions.ts";
import { waitUntilDb } from "./request-precedence.ts";

/** How long an occurrence waits for a handover of files. A wait without a limit would suppress all later occurrences. */
const SWITCH_WAIT_MS = 3_600_000;

/** A paused invocation would suppress later occurrences too. `ScheduleReconciler` ends the run of a killed one. */
const OPTIONS = { retry: { whenExhausted: "kill" }, journalRetention: "1h" } as const;

interface RunInput extends ScheduleKey {
  /** Identifies a manual run, which its request has already recorded. */
  readonly recorded?: Pick<ScheduleOccurrence, "dueAt" | "invocationId">;
}

/**
 * Defines the handler for each occurrence of a scheduled command, and for each manual run.
 *
 * Crash safety: a step can execute twice, but a command must not. The first step therefore records the run, and the region
 * claims that record before it starts the command. A repeated second step reattaches, or reports an interruption.
 */
export function defineScheduledCommandService(deps: WorkflowDeps) {
  return service("scheduledCommand", {
    run: handler(OPTIONS, async (ctx, { recorded, ...key }: RunInput): Promise<void> => {
      const scheduled = ctx.schedule && { dueAt: ctx.schedule.due.getTime(), invocationId: ctx.invocationId };
      const identity = recorded ?? scheduled;
      if (identity === undefined) return;
      const occurrence = { ...key, ...identity };
      try {
        const isOpen =
          recorded !== undefined ||
          (await ctx.run("record the run", ({ signal }) => beginRun(deps, occurrence, signal)));
        if (!isOpen) return;
        // The step stores the result itself, so that the command's output stays out of the journal.
        await ctx.run("run the command", async ({ signal }) => {
          const run = await findOwnRun(deps.database.read, occurrence);
          if (run !== undefined) await endScheduledRun(deps, run, await runCommand(deps, run, signal));
        });
      } catch (error) {
        const result = interruptedRun(errorSummary(error));
        await ctx.cleanup((c) => c.run("stop the command", () => endScheduledRun(deps, occurrence, result)));
        throw error;
      }
    }),
  });
}

/** Waits for a handover of files to finish, and records a run of the version that is then live. Returns false if there is no run. */
async function beginRun(
  deps: WorkflowDeps,
  occurrence: ScheduleOccurrence,
  signal: AbortSignal,
): Promise<boolean> {
  const { database, clock, isAutomationPaused } = deps;
  const { environmentId, name } = occurrence;
  const recheckAt = clock.now() + SWITCH_WAIT_MS;
  for (;;) {
    // A handover waits for a recorded run, so a repeated step that has recorded its run must not wait for the handover.
    await waitUntilDb(deps, signal, async () => ({
      isMet:
        clock.now() >= recheckAt ||
        (await findOwnRun(database.read, occurrence)) !== undefined ||
        !(await isHandoverPending(deps, environmentId)),
      recheckAt,
    }));
    const outcome = await database.change(async (change) => {
      signal.throwIfAborted();
      await lockEnvironment(change, environmentId);
      if ((await findOwnRun(change, occurrence)) !== undefined) return true;
      const isHandingOver = (await readPendingSwitches(change, environmentId))?.isHandingOver === true;
      if (isHandingOver && clock.now() < recheckAt) return "wait";
      const schedules = await readLiveSchedules(change, { environmentId, isAutomationPaused });
      const live = schedules.find((each) => each.name === name);
      if (live === undefined || !(await openRun(change, occurrence, live, clock.now()))) return false;
      if (!isHandingOver) return true;
      const result = interruptedRun("the handover of the persistent files took over an hour");
      await closeRun(change, occurrence, result, clock.now());
      return false;
    });
    if (outcome !== "wait") return outcome;
  }
}

/** Returns whether a switch would interrupt a new run. It may read the disk, so it must not run in a transaction. */
export async function isHandoverPending(deps: WorkflowDeps, environment: string): Promise<boolean> {
  const pending = await readPendingSwitches(deps.database.read, environment);
  if (pending === undefined) return false;
  const { live, isHandingOver, successors } = pending;
  if (isHandingOver || successors.length === 0) return isHandingOver;
  // The successor's settings decide whether the switch stops the live version, and the run's own whether its region stops it.
  for (const deployment of [live, ...successors]) {
    const plan = await readStoredRunPlan(deps, deployment);
    if (await mustStopLiveFirst(deps.regions, { live, environment }, plan)) return true;
  }
  return false;
}

/** Uses only the version's first region. A region that does not respond may have started the command, so there is no fallback. */
async function runCommand(
  deps: WorkflowDeps,
  run: OpenScheduledRun,
  signal: AbortSignal,
): Promise<ScheduledRunResult> {
  const { database, desired, regions } = deps;
  if (deps.isAutomationPaused === true && run.attempt === undefined)
    return interruptedRun("automation is paused");
  const row = await deploymentsWithProject(database.read)
    .select(["deployment.id", "deployment.plan", "deployment.variables", "deployment.environmentId"])
    .select(["environment.label", "environment.name as environment", "project.name as project"])
    .where("deployment.id", "=", run.deployment)
    .executeTakeFirst();
  const plan = parseRunPlan(row?.plan ?? null);
  const entry = plan?.settings.schedules?.find(({ name }) => name === run.name);
  if (row === undefined || plan === undefined || entry === undefined)
    return interruptedRun("its version was deleted");
  const region = regions.find(({ name }) => name === plan.regions[0]);
  if (region === undefined) return interruptedRun(`the region "${plan.regions[0]}" is no longer configured`);
  let spec: InstanceSpec;
  try {
    spec = buildWebInstanceSpec(deps, row, plan);
  } catch (error) {
    return interruptedRun(errorSummary(error)); // The variables cannot be decrypted, and a retry would not help.
  }
  const request: ScheduledRun = {
    id: scheduledRunId(run),
    name: run.name,
    command: withEnvScript(plan, entry.command),
    variables: { SLIPWAY_SCHEDULE: run.name, SLIPWAY_SCHEDULE_DUE: new Date(run.dueAt).toISOString() },
    deadline: run.startedAt + entry.timeoutMs,
    keepsFiles: plan.settings.keepsFiles,
    claimStart: (attempt) => database.change((change) => claimRunStart(change, run, attempt)),
  };
  await desired.applyOrThrow();
  const identity = await readAppIdentity(deps, database.read, run.deployment);
  return region.runScheduled({ ...spec, identity }, request, signal);
}

/** Records the result. The run thereby leaves the desired state, so its region stops the command and deletes its objects. */
export async function endScheduledRun(
  { database, desired, clock }: WorkflowDeps,
  occurrence: ScheduleOccurrence,
  result: ScheduledRunResult,
): Promise<void> {
  await database.change((change) => closeRun(change, occurrence, result, clock.now()));
  await desired.apply();
}

export function interruptedRun(reason: string): ScheduledRunResult {
  return { outcome: "interrupted", reason: reason.replace(/\.$/, ""), lines: [] };
}
