import { CancelledError, object, TerminalError, type Duration, type ObjectContext } from "@holdfast/sdk";

import { activate, foresee, type Activation, type ActivationRequest } from "../database/activate.ts";
import { nameOfEnvironment, recordDeed } from "../database/audit.ts";
import { transition } from "../database/transition.ts";
import type { Decision } from "../model/activation.ts";
import { RUNNING, type DeploymentStatus } from "../model/deployment-status.ts";
import { bringUp, unpack, UNPACK_RETRY } from "./bring-up.ts";
import { failureOf, giveUp } from "./give-up.ts";
import { storedPlan, windDown } from "./long-requests.ts";
import { shownStep, type Machine } from "./machine.ts";
import { deleteDeployment, deletePreview, endPreview, isWorkedOn } from "./preview.ts";
import { retirementStop } from "./references.ts";
import { hasToEndFirst, lacksCapacity } from "./regions.ts";

/** How long the last requests of a version may take while visitors wait for the next one. Long ones have had their time before. */
const DRAIN_WHILE_HELD = "2s";
/** The same when an environment is stopped. */
const DRAIN_BEFORE_STOP = "10s";
/** A version may stop by itself between a look at it and the switch to it. Then it is started again, this often. */
const STARTS_MAX = 3;

const LOOK_AGAIN = "2s";

const CUT_OFF = { code: "engine_killed", message: "Its start was cut off." } as const;

const UP: readonly DeploymentStatus[] = ["verifying", "ready"];

export type StoppedBy = "idle" | { readonly actor: string };

/** An environment before a switch. */
interface View {
  readonly decision: Decision;
  /** The deployment runs, has been visited, and has enough instances for the traffic. */
  readonly isUp: boolean;
  /** The version that is live and keeps files: it has to end before the next one starts. */
  readonly ending?: string;
  /**
   * With `ending`: earlier versions that still run. Files move only while no version runs, so these end as well. The journals of an
   * earlier Slipway have neither this nor the step that waits for long requests.
   */
  readonly lingering?: readonly string[];
}

/**
 * An environment of a project. Its handlers run one at a time, so no two switches of its visitors ever interleave, however many are
 * asked for at once.
 */
export function defineEnvironment(machine: Machine) {
  return object("environment", {
    /** Leads the environment's visitors to a deployment, which is started for that if it does not run. */
    activate: async (ctx, request: ActivationRequest): Promise<Activation> => {
      for (let starts = 0; ; starts++) {
        const view = await ctx.run("look", () => look(machine, ctx.key, request));
        if (view.decision === "unchanged" && request.kind !== "wake")
          return { outcome: "unchanged", to: request.deployment };
        const isStart = view.decision === "switch" || request.kind === "wake";
        if (isStart && (!view.isUp || view.ending !== undefined)) await replace(ctx, machine, request, view);
        const activation = await switchVisitors(ctx, machine, request);
        if (activation.outcome !== "not running") {
          await retire(ctx, machine, request, activation);
          return activation;
        }
        if (starts === STARTS_MAX) throw unstable(request.deployment);
      }
    },

    /**
     * Stops what is live. "idle": the next visitor starts it again. By a person: visitors are told that it was stopped, until somebody
     * starts it again.
     */
    stop: async (ctx, by: StoppedBy): Promise<void> => {
      const live = await ctx.run("close", () => closeEnvironment(machine, ctx.key, by));
      if (live === null) return;
      await lastRequests(ctx, machine, live, DRAIN_BEFORE_STOP);
      await ctx.run("stop", () => stopReady(machine, live));
    },

    /** Ends a preview, and deletes everything of it. What is deployed into it meanwhile stays. */
    remove: async (ctx, actor: string): Promise<void> => {
      const { deployments, calls } = await ctx.run("end", () => endPreview(machine, ctx.key, actor));
      for (const call of calls) ctx.cancel(call);
      // Workflows write about their deployments until they have ended.
      while (await ctx.run("look", () => isWorkedOn(machine, deployments))) await ctx.sleep(LOOK_AGAIN);
      for (const deployment of deployments)
        await ctx.run(`delete ${deployment}`, () => deleteDeployment(machine, deployment));
      const isGone = await ctx.run("delete rows", () => deletePreview(machine, ctx.key, deployments));
      if (isGone) await ctx.run("delete files", () => machine.workspace.removeFiles(ctx.key));
    },

    /** After a replacement that was cut off, for example by an operator: starts again what was live, and lets its visitors in. */
    settle: async (ctx): Promise<void> => {
      const { live, halfway } = await ctx.run("look", () => interruptedIn(machine, ctx.key));
      for (const deployment of halfway)
        await ctx.run(`give up ${deployment}`, () => giveUp(machine, deployment, CUT_OFF));
      if (live !== null) await revive(ctx, machine, live);
    },
  });
}

async function look(machine: Machine, environment: string, request: ActivationRequest): Promise<View> {
  const { database, regions } = machine;
  const decision = await foresee(database.read, environment, request);
  const rows = await database.read
    .selectFrom("deployment")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.id", "deployment.status", "environment.liveId"])
    .where("environment.id", "=", environment)
    .where("deployment.status", "in", RUNNING)
    .execute();
  const target = rows.find(({ id }) => id === request.deployment);
  const live = rows.find(({ id, liveId }) => id === liveId);
  const isUp = target !== undefined && UP.includes(target.status) && !lacksCapacity(regions, target.id);
  if (live === undefined || live.id === request.deployment) return { decision, isUp };
  const plan = await storedPlan(machine, request.deployment);
  if (!(await hasToEndFirst(regions, live.id, plan))) return { decision, isUp };
  const lingering = rows.filter(({ id, status }) => status === "ready" && id !== live.id).map(({ id }) => id);
  return { decision, isUp, ending: live.id, lingering };
}

function switchVisitors(
  ctx: ObjectContext,
  machine: Machine,
  request: ActivationRequest,
): Promise<Activation> {
  const { deployment } = request;
  return shownStep(ctx, machine, { deployment, name: "switch", describe: describeSwitch }, async () => {
    const activation = await machine.database.change((change) =>
      activate(change, ctx.key, request, machine.clock.now()),
    );
    await machine.desired.apply();
    return activation;
  });
}

function describeSwitch({ outcome, from, to }: Activation): string {
  if (outcome !== "switch") return outcome;
  return from === undefined || from === to ? "first deployment" : `from ${from}`;
}

/**
 * Starts the deployment. If the live one keeps files, it ends first, after its long requests. If the new one then fails, the live one
 * is started again with its files, before this fails.
 */
async function replace(
  ctx: ObjectContext,
  machine: Machine,
  { deployment }: ActivationRequest,
  { ending, lingering }: View,
): Promise<void> {
  try {
    if (ending !== undefined) {
      // While the live one still has its visitors.
      await shownStep(ctx, machine, { deployment, name: "unpack", retry: UNPACK_RETRY }, ({ attempt }) =>
        unpack(machine, deployment, attempt),
      );
      if (lingering !== undefined) {
        await shownStep(ctx, machine, { deployment, name: "long requests", describe: String }, (step) =>
          windDown(machine, { environment: ctx.key, next: deployment, live: ending, lingering }, step),
        );
      }
      await end(ctx, machine, deployment, ending, lingering ?? []);
    }
    await bringUp(ctx, machine, deployment);
  } catch (error) {
    await ctx.run(`give up ${deployment}`, async () => {
      await giveUp(machine, deployment, failureOf(error));
      if (ending !== undefined) await untilStopped(machine, deployment);
    });
    if (ending !== undefined) await revive(ctx, machine, ending);
    throw error;
  }
}

/** Ends the live version for the next one. From the first step on, the next one is not wanted before this one is gone. */
async function end(
  ctx: ObjectContext,
  machine: Machine,
  next: string,
  ending: string,
  lingering: readonly string[],
): Promise<void> {
  const { database, desired } = machine;
  await ctx.run("hold visitors", async () => {
    await database.change((change) =>
      change
        .updateTable("environment")
        .set((row) => ({ replacingId: next, routeVersion: row("routeVersion", "+", 1) }))
        .where("id", "=", ctx.key)
        .execute(),
    );
    await desired.apply();
  });
  await lastRequests(ctx, machine, ending, DRAIN_WHILE_HELD);
  await shownStep(
    ctx,
    machine,
    { deployment: next, name: "end", describe: () => `${ending}, whose visitors wait` },
    async () => {
      const all = [...lingering.filter((deployment) => deployment !== next), ending];
      for (const deployment of all) await stopReady(machine, deployment);
      for (const deployment of all) await untilStopped(machine, deployment);
    },
  );
}

async function lastRequests(
  ctx: ObjectContext,
  { edge }: Machine,
  deployment: string,
  timeout: Duration,
): Promise<void> {
  try {
    await ctx.run(`last requests of ${deployment}`, ({ signal }) => edge.whenDrained(deployment, signal), {
      timeout,
      retry: { attempts: 1 },
    });
  } catch (error) {
    if (error instanceof CancelledError) throw error; // Otherwise they have had their time.
  }
}

/** Returns what is live, if it has to be stopped. */
async function closeEnvironment(
  { database, desired, clock }: Machine,
  environment: string,
  by: StoppedBy,
): Promise<string | null> {
  const live = await database.change(async (change) => {
    if (by !== "idle") {
      const { numUpdatedRows } = await change
        .updateTable("environment")
        .set((row) => ({ isStopped: 1, routeVersion: row("routeVersion", "+", 1) }))
        .where("id", "=", environment)
        .where("isStopped", "=", 0)
        .executeTakeFirst();
      const target = await nameOfEnvironment(change, environment);
      if (numUpdatedRows > 0n)
        await recordDeed(change, { at: clock.now(), actor: by.actor, action: "stop", target });
    }
    return change
      .selectFrom("environment")
      .innerJoin("deployment", "deployment.id", "environment.liveId")
      .select(["deployment.id", "deployment.status"])
      .where("environment.id", "=", environment)
      .executeTakeFirst();
  });
  await desired.apply();
  return live?.status === "ready" ? live.id : null;
}

async function stopReady({ database, desired, clock }: Machine, deployment: string): Promise<void> {
  await database.change((change) =>
    transition(change, { deployment, from: ["ready"], to: "stopped", at: clock.now() }),
  );
  await desired.apply();
}

/** What is live has to run again. If it cannot, its visitors are told so, and the next one tries to start it once more. */
async function revive(ctx: ObjectContext, machine: Machine, live: string): Promise<void> {
  const { database, desired, clock } = machine;
  try {
    await bringUp(ctx, machine, live);
  } catch (error) {
    await ctx.run(`give up ${live}`, () => giveUp(machine, live, failureOf(error)));
  }
  await ctx.run("let visitors in", async () => {
    await database.change(async (change) => {
      await transition(change, { deployment: live, from: ["verifying"], to: "ready", at: clock.now() });
      await change
        .updateTable("environment")
        .set((row) => ({ replacingId: null, isHandingOver: 0, routeVersion: row("routeVersion", "+", 1) }))
        .where("id", "=", ctx.key)
        .execute();
    });
    await desired.apply();
  });
}

/** Runs alone in its environment: whatever is half-way now has nobody who works on it. */
async function interruptedIn({ database }: Machine, environment: string) {
  const row = await database.read
    .selectFrom("environment")
    .select(["liveId", "replacingId", "isHandingOver"])
    .where("id", "=", environment)
    .executeTakeFirst();
  const halfway = await database.read
    .selectFrom("deployment")
    .select("id")
    .where("environmentId", "=", environment)
    .where("liveAt", "is not", null)
    .where("status", "in", ["deploying", "verifying"])
    .execute();
  const isHeld = row !== undefined && (row.replacingId !== null || row.isHandingOver === 1);
  return { live: isHeld ? row.liveId : null, halfway: halfway.map(({ id }) => id) };
}

async function untilStopped({ regions }: Machine, deployment: string): Promise<void> {
  await Promise.all(regions.map((region) => region.whenStopped(deployment)));
}

/** Stops the replaced version after its last requests. */
async function retire(
  ctx: ObjectContext,
  machine: Machine,
  { id }: ActivationRequest,
  { outcome, from, to }: Activation,
): Promise<void> {
  const replaced = outcome === "held" ? to : outcome === "switch" ? from : undefined;
  if (replaced === undefined) return;
  const delay = await ctx.run("keep warm", () => keepWarmMs(machine, replaced));
  // The switch is its id, not the deployment: that may come back, and be replaced again.
  await ctx.send(retirementStop, { deployment: replaced, activation: id }, { delay: `${delay}ms`, id });
}

async function keepWarmMs(machine: Machine, deployment: string): Promise<number> {
  return (await storedPlan(machine, deployment))?.settings.keepWarmMs ?? 0;
}

function unstable(deployment: string): TerminalError {
  return new TerminalError(`${deployment} does not stay up, so nobody was sent there.`, {
    code: "switch_refused",
    status: 409,
  });
}
