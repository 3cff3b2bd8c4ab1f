import { randomUUID } from "node:crypto";

import { stopIfUnrouted, type ActivationResult } from "../database/activate-deployment.ts";
import { environmentTitle, recordAudit } from "../database/audit.ts";
import { findHaltedCanary, runningCanary } from "../database/canaries.ts";
import type { DbTransaction, DbReader } from "../database/database.ts";
import {
  dispatchEnvironmentEvent,
  lockEnvironment,
  readEnvironmentPlan,
  readEnvironmentState,
} from "../database/environment-state.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { findDbRow, requireRowById, updateRow } from "../database/queries.ts";
import { whyActionBlocked, isActionDone } from "../model/allowed-actions.ts";
import type { EnvironmentCommandAck } from "../model/environment-command-transitions.ts";
import { PRODUCTION } from "../model/environment-names.ts";
import {
  environmentPlanAfterCommand,
  plannedCanary,
  plannedLiveVersion,
  type WithEnvironmentPlan,
} from "../model/environment-plan.ts";
import type { AutomaticDeploymentState } from "../model/git-pause.ts";
import {
  RefusedError,
  unknownDeploymentError,
  requireSameRevision,
  type OperationDeps,
  type RevisionPrecondition,
} from "./dependencies.ts";
import { readDeployActionInfo, findEnvironmentRollbackTarget } from "./deployment-history.ts";
import { startEnvironmentRequestWorkflow, wakeLiveDeployment } from "./environment-request-submission.ts";
import { pauseAutomaticDeployments, readAutomaticDeployments, requirePauseSupport } from "./git/pauses.ts";
import { acceptOnce, readOnce } from "./idempotent-request.ts";
import { reconcileAbandonedDeploys } from "./maintenance-loop.ts";
import { readOutdatedVariablesOf } from "./outdated-variables.ts";
import {
  readRollbackNotes,
  readRollbackPreview,
  rejectReusedArtifact,
  type RollbackNotes,
  type RollbackPreview,
} from "./rollback-preview.ts";

export interface EnvironmentActionRequest extends RevisionPrecondition {
  readonly actor: string;
  readonly reason?: string;
}

/** What the user saw when requesting a rollback. Both default to the current state. */
export interface EnvironmentRollbackRequest extends EnvironmentActionRequest {
  readonly seen?: string;
  /** Null if the user saw that there is no canary. */
  readonly seenCanary?: string | null;
  /** The version to leave. If it is neither live nor in flight, the rollback has no effect. */
  readonly from?: string;
  readonly to?: string;
  /** Pauses automatic deployments in the transaction that accepts the rollback. */
  readonly pauseDeployments?: boolean;
}

export type RollbackResult = ActivationResult &
  RollbackNotes & {
    /** Set for the production environment of a connected project. */
    readonly automaticDeployments?: AutomaticDeploymentState;
  };

/** Switches environments' traffic between deployments, and stops and restarts environments. */
export class EnvironmentOperations {
  readonly #deps: OperationDeps;

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  /** Like `withPlan`, for a command that names a deployment. */
  async withPlanOf<Result extends object>(
    deployment: string,
    command: () => Promise<Result>,
  ): Promise<WithEnvironmentPlan<Result>> {
    const row = await findDbRow(this.#deps.database.read, "deployment", deployment, ["environmentId"]);
    if (row === undefined) throw unknownDeploymentError(deployment);
    return this.withPlan(row.environmentId, command);
  }

  /** Runs a command, and adds the resulting plan to its result. */
  async withPlan<Result extends object>(
    environmentId: string,
    command: () => Promise<Result>,
  ): Promise<WithEnvironmentPlan<Result>> {
    const { read } = this.#deps.database;
    const before = await readOnce("plan", () => readEnvironmentPlan(read, environmentId));
    const result = await command();
    const plan = environmentPlanAfterCommand(before, await readEnvironmentPlan(read, environmentId));
    return {
      ...result,
      plan: { ...plan, ...(await readOutdatedVariablesOf(this.#deps, plannedLiveVersion(plan))) },
    };
  }

  /** Makes a deployment live in its environment. Starts the deployment first if it has stopped. */
  async promote(deployment: string, intent: EnvironmentActionRequest): Promise<ActivationResult> {
    const { read } = this.#deps.database;
    if (await readOnce("canary", async () => (await runningCanary(read, deployment)) !== undefined)) {
      const message = `${deployment} is in a canary rollout. To skip its remaining steps, run: slipway canary promote ${deployment}`;
      throw new RefusedError("conflict", message);
    }
    const { environmentId } = await this.#require("promote", deployment);
    return this.#activate(environmentId, "promote", deployment, intent);
  }

  previewRollback(environmentId: string): Promise<RollbackPreview> {
    return readRollbackPreview(this.#deps, environmentId);
  }

  /**
   * Rolls back to `to`. The default is the live version during a canary, and the previously live deployment otherwise. If the
   * same request is sent several times, only one takes effect. The others return the current live deployment.
   */
  async rollBack(environmentId: string, intent: EnvironmentRollbackRequest): Promise<RollbackResult> {
    if (intent.pauseDeployments === true) await requirePauseSupport(this.#deps);
    const result = await this.#rollBack(environmentId, intent);
    return { ...result, ...(await readAutomaticDeployments(this.#deps.database.read, environmentId)) };
  }

  async #rollBack(environmentId: string, intent: EnvironmentRollbackRequest): Promise<RollbackResult> {
    const { database } = this.#deps;
    const state = await readEnvironmentState(database.read, environmentId);
    const { live } = state;
    if (live === undefined) throw new RefusedError("conflict", "This environment has no live deployment.");
    const { from, to, actor, reason } = intent;
    const isPlain = from === undefined && to === undefined;
    const seen = intent.seen ?? (from === undefined ? live : undefined);
    const seenCanary = intent.seenCanary ?? plannedCanary(state);
    // `seen` promises that a repetition is harmless, but ending a canary does not change the live version.
    const reliesOnSeen = intent.seen !== undefined && intent.seenCanary === undefined && isPlain;
    await this.#requireRollbackVersions(environmentId, intent);
    const made = await this.#execute(environmentId, intent, async (change, id, at) => {
      await lockEnvironment(change, environmentId);
      if (intent.pauseDeployments === true)
        await pauseAutomaticDeployments(change, environmentId, intent, at);
      const previous = await findEnvironmentRollbackTarget(change, environmentId);
      const command = { id, actor, reason, seen, seenCanary, from, to, previous };
      const before = await readEnvironmentPlan(change, environmentId);
      const accepted = await dispatchEnvironmentEvent(change, environmentId, "rollback", command, at);
      if (accepted.target === undefined)
        throw new RefusedError("conflict", `There is no deployment before ${before.live} to roll back to.`);
      if (from !== undefined && to !== undefined && accepted.target !== to)
        throw new RefusedError(
          "conflict",
          `The live version is ${accepted.target}, not ${from}. Nothing was changed.`,
        );
      if (reliesOnSeen && accepted.request !== undefined)
        await rejectPossibleRepetition(change, environmentId, accepted.target);
      // A rollback that switches traffic is audited with the switch.
      if (accepted.request !== undefined) {
        const { isSameArtifact, ...attempt } = await readRollbackNotes(
          change,
          environmentId,
          before,
          accepted.target,
        );
        return {
          ...accepted,
          notes: { ...(isPlain && attempt), ...(to === undefined && isSameArtifact && { isSameArtifact }) },
        };
      }
      const { abandoned } = environmentPlanAfterCommand(
        before,
        await readEnvironmentPlan(change, environmentId),
      );
      const detail = {
        abandoned: abandoned.flatMap(({ deployment }) => deployment ?? []),
        ...(reason !== undefined && { reason }),
      };
      if (abandoned.length > 0)
        await recordAudit(change, { at, actor, action: "rollback", target: accepted.target, detail });
      else if (to === undefined) await rejectReusedArtifact(change, from, before.live);
      return accepted;
    });
    if (made !== undefined && made.outcome !== "unchanged") return made;
    return { outcome: "unchanged", to: (await findLiveId(database.read, environmentId)) ?? live };
  }

  /** Stops the live deployment. Requests then get an offline page. */
  async stop(environmentId: string, actor: string, guard: RevisionPrecondition = {}): Promise<void> {
    const invocationId = await this.#submit(environmentId, "stop", actor, guard);
    await this.#deps.engine.handle(invocationId).attach();
  }

  /** Stops a preview and deletes all of its data. The engine completes the removal even after a crash. */
  async removePreview(
    environmentId: string,
    actor: string,
    options: Pick<EnvironmentActionRequest, "reason"> = {},
  ): Promise<{ hasEnded(): Promise<boolean> }> {
    const { database, engine } = this.#deps;
    const row = await findDbRow(database.read, "environment", environmentId, ["name"]);
    if (row?.name === PRODUCTION)
      throw new RefusedError(
        "conflict",
        "The production environment cannot be removed. Stop it, or delete the project.",
      );
    // Record which workflows have completed. The removal waits for this information, and `MaintenanceLoop` would otherwise record it
    // only every ten seconds.
    await reconcileAbandonedDeploys(this.#deps);
    const invocationId = await this.#submit(environmentId, "remove", actor, options);
    return {
      hasEnded: async () => {
        await reconcileAbandonedDeploys(this.#deps);
        const call = engine.describe(invocationId);
        return call === undefined || call.result !== undefined;
      },
    };
  }

  /** Detaches the environment from its branch. The environment keeps running. */
  async releaseBranch(environmentId: string): Promise<void> {
    await this.#deps.database.change((change) =>
      updateRow(change, "environment", environmentId, { branch: null }),
    );
  }

  /**
   * Releases the hold after a rollback. The next deployment that becomes ready goes live, even if it started before the
   * rollback.
   */
  async unpin(environmentId: string, actor: string, guard: RevisionPrecondition = {}): Promise<void> {
    const { database, clock } = this.#deps;
    await acceptOnce(database, async (change) => {
      await requireSameRevision(change, environmentId, guard);
      const at = clock.now();
      if (!(await dispatchEnvironmentEvent(change, environmentId, "unpin", undefined, at))) return;
      const { projectId } = await requireRowById(change, "environment", environmentId, ["projectId"]);
      const detail = { held: false, actor };
      await addProjectEvent(change, { at, projectId, environmentId, kind: "environment", detail });
      const target = await environmentTitle(change, environmentId);
      await recordAudit(change, { at, actor, action: "unpin", target });
    });
  }

  /** Stops a deployment. If it is live, requests then get an offline page. */
  async stopDeployment(deployment: string, actor: string, guard: RevisionPrecondition = {}): Promise<void> {
    const { database, clock, desired } = this.#deps;
    const { environmentId, isLive, status } = await this.#require("stop", deployment);
    if (isLive) return this.stop(environmentId, actor, guard);
    await acceptOnce(database, async (change) => {
      await requireSameRevision(change, environmentId, guard);
      if (status === "stopped") return;
      const at = clock.now();
      const outcome = await stopIfUnrouted(change, environmentId, deployment, at);
      if (outcome === "visited")
        throw new RefusedError("conflict", `Cannot stop ${deployment} while it is going live.`);
      if (outcome === "stopped") await recordAudit(change, { at, actor, action: "stop", target: deployment });
    });
    await desired.apply();
  }

  /** Restarts a live deployment that has stopped. */
  async wakeDeployment(deployment: string, intent: EnvironmentActionRequest): Promise<ActivationResult> {
    const { environmentId } = await this.#require("wake", deployment);
    return this.wake(environmentId, intent);
  }

  /** Restarts the environment's live deployment. */
  async wake(environmentId: string, intent: EnvironmentActionRequest): Promise<ActivationResult> {
    const live = await readOnce("live", () => findLiveId(this.#deps.database.read, environmentId));
    if (live === undefined) throw new RefusedError("conflict", "This environment has no live deployment.");
    return this.#activate(environmentId, "wake", live, intent);
  }

  /** Wakes a stopped live deployment because a request has arrived. Concurrent requests start it only once. */
  wakeForRequest(deployment: string): Promise<void> {
    return wakeLiveDeployment(this.#deps, deployment, "visitor");
  }

  async #require(action: "promote" | "stop" | "wake", deployment: string) {
    const info = await readOnce("deployment", () =>
      readDeployActionInfo(this.#deps.database.read, deployment),
    );
    if (info === undefined) throw unknownDeploymentError(deployment);
    const why = whyActionBlocked(action, info);
    if (why !== undefined && !isActionDone(action, info))
      throw new RefusedError("conflict", `Cannot ${action} ${deployment}: ${why}.`);
    return info;
  }

  async #requireRollbackVersions(
    environmentId: string,
    { from, to }: EnvironmentRollbackRequest,
  ): Promise<void> {
    for (const id of [from, to].filter((each) => each !== undefined)) {
      const row = await findDbRow(this.#deps.database.read, "deployment", id, ["environmentId"]);
      if (row === undefined) throw unknownDeploymentError(id);
      if (row.environmentId !== environmentId)
        throw new RefusedError(
          "invalid",
          `${id} belongs to another environment, ${await environmentTitle(this.#deps.database.read, row.environmentId)}.`,
        );
    }
    if (to === undefined) return;
    if (from === to) throw new RefusedError("invalid", `Cannot roll back from ${from} to itself.`);
    await this.#require("promote", to);
  }

  async #submit(
    environmentId: string,
    kind: "stop" | "remove",
    actor: string,
    { reason, ...guard }: Omit<EnvironmentActionRequest, "actor">,
  ): Promise<string> {
    const { database, clock } = this.#deps;
    const { request } = await acceptOnce(database, async (change) => {
      await requireSameRevision(change, environmentId, guard);
      // A stop is audited when it takes effect.
      if (kind === "remove") {
        const target = await environmentTitle(change, environmentId);
        const detail = reason === undefined ? {} : { reason };
        await recordAudit(change, { at: clock.now(), actor, action: "delete preview", target, detail });
      }
      return dispatchEnvironmentEvent(change, environmentId, kind, { id: randomUUID(), actor }, clock.now());
    });
    return startEnvironmentRequestWorkflow(this.#deps, request);
  }

  async #activate(
    environmentId: string,
    kind: "promote" | "wake",
    deployment: string,
    intent: EnvironmentActionRequest,
  ): Promise<ActivationResult> {
    const { actor, reason } = intent;
    const made = await this.#execute(environmentId, intent, (change, id, at) =>
      dispatchEnvironmentEvent(change, environmentId, kind, { id, deployment, actor, reason }, at),
    );
    return made ?? { outcome: "unchanged", to: deployment };
  }

  /**
   * Passes a command to the state machine, which determines its order relative to other requests, and waits for its result.
   * Returns undefined if this command has not switched traffic.
   */
  async #execute(
    environmentId: string,
    guard: RevisionPrecondition,
    accept: (
      change: DbTransaction,
      id: string,
      at: number,
    ) => Promise<EnvironmentCommandAck & { readonly notes?: RollbackNotes }>,
  ): Promise<RollbackResult | undefined> {
    const { database, clock, engine, desired } = this.#deps;
    const { request, own, notes } = await acceptOnce(database, async (change) => {
      await requireSameRevision(change, environmentId, guard);
      const id = randomUUID();
      return { ...(await accept(change, id, clock.now())), own: id };
    });
    if (request === undefined) {
      await desired.apply(); // The command may have taken a canary's traffic.
      return undefined;
    }
    const made = await engine
      .handle<ActivationResult | null>(await startEnvironmentRequestWorkflow(this.#deps, request))
      .attach();
    // If identical requests run concurrently, only the first reports the switch.
    if (made === null || (request !== own && made.outcome !== "superseded")) return undefined;
    return made.outcome === "switch" ? { ...made, ...notes } : made;
  }
}

async function findLiveId(reader: DbReader, environmentId: string): Promise<string | undefined> {
  const row = await findDbRow(reader, "environment", environmentId, ["liveId"]);
  return row?.liveId ?? undefined;
}

/** @throws RefusedError "conflict" if an earlier copy of the rollback may have ended a canary. This undoes the transaction. */
async function rejectPossibleRepetition(
  change: DbTransaction,
  environmentId: string,
  target: string,
): Promise<void> {
  const canary = await findHaltedCanary(change, environmentId);
  if (canary === undefined) return;
  throw new RefusedError(
    "conflict",
    `The canary ${canary} has already ended, and this rollback may repeat the request that ended it. Nothing was changed. ` +
      `To go back to ${target}, pass it as "to" (--to in the CLI). To make repetitions harmless, pass "seenCanary".`,
  );
}
