/**
 * The canary steps of a deployment's workflow. They run outside the environment's exclusive handler, so they block no other
 * request. The deployment has the status "verifying" throughout the rollout.
 *
 * Crash safety: the deployment's row holds the whole state of the rollout, and routes follow from that row. Every step reads
 * the row first, so a step that reruns continues where the row left off.
 */

import { CancelledError, TerminalError, type Context } from "@holdfast/sdk";

import { interrupted } from "../database/activate.ts";
import { readCanary, runningCanary, writeCanary } from "../database/canaries.ts";
import type { Reader } from "../database/database.ts";
import { noteStart } from "../database/requests.ts";
import { transition, type DeploymentFailure } from "../database/transition.ts";
import { stepsText } from "../model/canary-settings.ts";
import { advanceCanary, dueAt, endCanary, evidenceOf, stepsOf, type Canary } from "../model/canary.ts";
import { UNDER_WAY } from "../model/deployment-status.ts";
import { missingRegionsOf } from "../model/missing-regions.ts";
import { parsePlan } from "../model/plan.ts";
import { PRODUCTION } from "../model/production.ts";
import { instanceProblem, RECHECK_MS } from "./canary-health.ts";
import { awaitRequests } from "./long-requests.ts";
import { shownStep, type Machine } from "./machine.ts";
import { requireFirst, standing, until, whileFirst, type Claim } from "./precedence.ts";

interface Decision {
  readonly isNeeded: boolean;
  readonly note: string;
}

/**
 * Decides whether a deployment with the "canary" setting needs a rollout. Runs before the release command.
 *
 * @throws TerminalError "canary_unavailable" if the versions cannot be compared.
 */
export async function planCanary(ctx: Context, machine: Machine, { request }: Claim): Promise<boolean> {
  const { deployment } = request;
  const describe = ({ note }: Decision): string => note;
  const step = { deployment, name: "canary", describe };
  return (await shownStep(ctx, machine, step, () => decide(machine, deployment))).isNeeded;
}

async function decide(machine: Machine, deployment: string): Promise<Decision> {
  const { database, clock } = machine;
  const row = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .leftJoin("deployment as live", "live.id", "environment.liveId")
    .select(["deployment.plan", "deployment.skipsCanary", "deployment.actor", "deployment.environmentId"])
    .select(["environment.name", "environment.isStopped", "environment.liveId", "environment.replacingId"])
    .select(["live.status as liveStatus", "live.plan as livePlan"])
    .where("deployment.id", "=", deployment)
    .executeTakeFirstOrThrow();
  const plan = parsePlan(row.plan);
  const settings = plan?.settings.canary;
  if (plan === undefined || settings === undefined) throw new Error(`${deployment} has no canary setting.`);
  const before = await readCanary(database.read, deployment);
  if (before?.state === "promoted" || (before?.state === "passed" && before.baseline === row.liveId))
    return { isNeeded: false, note: `already ${before.state}` };
  // The workflow was restarted during the rollout. `rollOut` continues from the stored state.
  if ((await runningCanary(database.read, deployment)) !== undefined || failureOf(before) !== undefined)
    return { isNeeded: true, note: "resumed" };

  const store = (canary: Pick<Canary, "state" | "steps" | "reason" | "baseline">): Promise<void> => {
    const common = {
      run: (before?.run ?? 0) + 1,
      pausedBy: before?.pausedBy,
      limits: settings.limits,
      current: 0,
    };
    return database.change((change) =>
      writeCanary(change, deployment, { ...canary, ...common }, clock.now()),
    );
  };
  const skip = async (why: string): Promise<Decision> => {
    await store({ state: "skipped", steps: [], reason: `The canary was skipped, because ${why}.` });
    return { isNeeded: false, note: `skipped, because ${why}` };
  };
  const { liveId: baseline, environmentId } = row;
  if (row.skipsCanary === 1) return skip(`${row.actor} requested it`);
  if (row.name !== PRODUCTION) return skip("the environment is a preview");
  if (baseline === null) return skip("no version is live");
  const isReplaced = row.replacingId !== null;
  if (row.isStopped === 1 || (row.liveStatus === "stopped" && !isReplaced))
    return skip("the live version is not running");
  const liveRegions = parsePlan(row.livePlan)?.regions ?? [];
  const isLiveOffline =
    liveRegions.length > 0 && missingRegionsOf(machine.regions, liveRegions).length === liveRegions.length;
  // If a region of the new version is missing too, the configuration may only be mistyped.
  if (isLiveOffline && missingRegionsOf(machine.regions, plan.regions).length === 0)
    return skip("none of the live version's regions is configured");
  if (isReplaced || (plan.settings.keepsFiles ?? (await keepsFiles(machine, baseline, environmentId))))
    throw unavailable(`${baseline} keeps persistent files, so two versions cannot run concurrently`);
  const regions = plan.regions.filter((region) => liveRegions.includes(region));
  if (regions.length === 0) throw unavailable(`${baseline} runs in none of the regions of the new version`);
  await store({ state: "pending", steps: stepsOf(settings, regions), baseline });
  const others = plan.regions.filter((region) => !regions.includes(region));
  const untested = others.length === 0 ? "" : `; not in ${others.join(", ")}, where ${baseline} does not run`;
  return { isNeeded: true, note: `${stepsText(settings)} in ${regions.join(", then ")}${untested}` };
}

/** Unlike `hasToEndFirst`, ignores running commands. If a command writes files, the switch stops the live version first. */
async function keepsFiles({ regions }: Machine, live: string, environment: string): Promise<boolean> {
  return (await Promise.all(regions.map((region) => region.keepsFiles(live, environment)))).includes(true);
}

function unavailable(why: string): TerminalError {
  return new TerminalError(`A canary is not possible: ${why}.`, { code: "canary_unavailable", status: 409 });
}

/**
 * Sends a growing share of traffic to a started deployment, and resolves when the deployment may go live. If this function
 * throws, or if the following switch is interrupted, the caller must call `withdrawCanary` and then `standDown`.
 */
export async function rollOut(ctx: Context, machine: Machine, claim: Claim): Promise<void> {
  const { deployment } = claim.request;
  for (const { name, index } of await ctx.run("begin canary", () => begin(machine, claim))) {
    const describe = ({ note }: Decision): string => note;
    const { isNeeded } = await shownStep(ctx, machine, { deployment, name, describe }, ({ signal }) =>
      observe(machine, claim, index, signal),
    );
    if (!isNeeded) return;
  }
}

/** Routes all traffic to the live version and drains the canary. Returns the error that ends the attempt to go live. */
export async function withdrawCanary(
  ctx: Context,
  machine: Machine,
  { request: { deployment } }: Claim,
  error: unknown,
): Promise<unknown> {
  // The row decides the outcome, because a rollback or an abort can be committed after the step was interrupted.
  const failure = await ctx.cleanup((c) => c.run("withdraw canary", () => withdraw(machine, deployment)));
  const drainStep = (c: Context): Promise<string> =>
    shownStep(c, machine, { deployment, name: "drain", describe: String }, ({ signal }) =>
      drain(machine, deployment, failure, signal),
    );
  // A cancellation that ends the rollout drains the canary. A cancellation after the rollout has ended skips the drain.
  await (error instanceof CancelledError ? ctx.cleanup(drainStep) : drainStep(ctx));
  return failure === null ? error : errorOf(failure);
}

/** Starts the first step, unless the rollout has already started. Returns the remaining steps. */
function begin(machine: Machine, claim: Claim): Promise<readonly { name: string; index: number }[]> {
  const { id, deployment } = claim.request;
  return machine.database.change(async (change) => {
    const now = machine.clock.now();
    const canary = await readCanary(change, deployment);
    const first = canary?.steps[0];
    if (canary === undefined || first === undefined) throw interrupted();
    if (canary.state === "pending") {
      await requireComparable(machine, claim, canary, change);
      canary.state = "running";
      first.startedAt = now;
      await writeCanary(change, deployment, canary, now);
      await noteStart(change, id, now, true); // An earlier canary yields now.
    }
    const hasRegions = canary.steps.some(({ region }) => region !== first.region);
    return canary.steps
      .map(({ region, percent }, index) => ({
        name: `canary ${percent}%${hasRegions ? ` ${region}` : ""}`,
        index,
      }))
      .slice(canary.current);
  });
}

/** @throws TerminalError "interrupted" if the request must yield, or if either version has been stopped or replaced. */
async function requireComparable(
  machine: Machine,
  claim: Claim,
  canary: Canary,
  reader: Reader,
): Promise<void> {
  requireFirst(await standing(machine, claim, reader));
  const { status, liveId, isStopped } = await reader
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.status", "environment.liveId", "environment.isStopped"])
    .where("deployment.id", "=", claim.request.deployment)
    .executeTakeFirstOrThrow();
  if (status !== "verifying" || liveId !== canary.baseline || isStopped === 1) throw interrupted();
}

/** Resolves when the step is complete. `isNeeded` is false if no further step must run. */
async function observe(
  machine: Machine,
  claim: Claim,
  index: number,
  cancelled: AbortSignal,
): Promise<Decision> {
  const { database, desired, clock } = machine;
  const { deployment } = claim.request;
  const isAtStep = (canary: Canary): boolean => canary.state === "running" && canary.current === index;
  const read = async (reader: Reader): Promise<Canary> => {
    const canary = await readCanary(reader, deployment);
    if (canary === undefined || canary.state === "interrupted") throw interrupted();
    const failure = failureOf(canary);
    if (failure !== undefined) throw errorOf(failure);
    if (isAtStep(canary)) await requireComparable(machine, claim, canary, reader);
    return canary;
  };
  await desired.apply();
  await whileFirst(machine, claim, cancelled, (signal) =>
    until(machine, signal, async () => {
      const canary = await read(database.read);
      const step = canary.steps[index];
      if (!isAtStep(canary) || step === undefined) return { isMet: true };
      const problem = await instanceProblem(machine, database.read, deployment);
      // Start a transaction only if there is a change to store, because every transaction triggers another check.
      if (advanceCanary(canary, clock.now(), problem)) {
        await database.change(async (change) => {
          const latest = await read(change);
          if (isAtStep(latest) && advanceCanary(latest, clock.now(), problem))
            await writeCanary(change, deployment, latest, clock.now());
        });
      }
      if (problem !== undefined) return { isMet: false, recheckAt: clock.now() + RECHECK_MS };
      return { isMet: false, recheckAt: step.isOverdue === true ? undefined : dueAt(step) };
    }),
  ).catch(async (error: unknown) => {
    await read(database.read); // An abort also interrupts the request. Report the abort in that case.
    throw error;
  });
  const { state, reason = "", steps, current } = await read(database.read);
  const step = steps[index];
  if (step === undefined || (state === "promoted" && current === index))
    return { isNeeded: false, note: reason };
  const { canary, live } = evidenceOf(step) ?? {};
  const note = `healthy: ${canary?.serverErrorPercent}% errors in ${canary?.requests} requests (live: ${live?.serverErrorPercent}%)`;
  return { isNeeded: current > index, note };
}

/** Routes all traffic to the live version. Returns the failure if the rollout has ended permanently. */
async function withdraw(
  { database, desired, clock }: Machine,
  deployment: string,
): Promise<DeploymentFailure | null> {
  const failure = await database.change(async (change) => {
    const canary = await readCanary(change, deployment);
    if (canary?.state === "running" || canary?.state === "pending") {
      endCanary(canary, "interrupted", "Another request interrupted the rollout.");
      await writeCanary(change, deployment, canary, clock.now());
    } else if (canary?.state === "passed" || canary?.state === "promoted")
      await writeCanary(change, deployment, { ...canary, isWithdrawn: true });
    return failureOf(canary) ?? null;
  });
  await desired.apply();
  return failure;
}

async function drain(
  machine: Machine,
  deployment: string,
  failure: DeploymentFailure | null,
  cancelled: AbortSignal,
): Promise<string> {
  const { database, edge, clock } = machine;
  const note = await awaitRequests(machine, deployment, cancelled, (signal) =>
    edge.whenDrained(deployment, signal),
  );
  // `standDown` sets the status for every other outcome.
  if (failure?.code === "cancelled_by_user") {
    await database.change((change) =>
      transition(change, { deployment, from: UNDER_WAY, to: "cancelled", at: clock.now(), failure }),
    );
  }
  return note;
}

function failureOf(canary: Canary | undefined): DeploymentFailure | undefined {
  const message = canary?.reason ?? "";
  if (canary?.state === "rolled-back") return { code: "canary_failed", message };
  return canary?.state === "aborted" ? { code: "cancelled_by_user", message } : undefined;
}

function errorOf({ code, message }: DeploymentFailure): TerminalError {
  return new TerminalError(message, { code, status: code === "canary_failed" ? 422 : 409 });
}
