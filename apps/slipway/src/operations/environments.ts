import { randomUUID } from "node:crypto";

import { stopUnvisited, type Activation } from "../database/activate.ts";
import { nameOfEnvironment, recordDeed } from "../database/audit.ts";
import { runningCanary } from "../database/canaries.ts";
import type { Reader } from "../database/database.ts";
import { appendEvent } from "../database/event-log.ts";
import { acceptRequest, overruleEarlier, pendingRequests, type NewRequest } from "../database/requests.ts";
import { obstacle, type DeploymentAction } from "../model/gate.ts";
import { PRODUCTION } from "../model/production.ts";
import { RefusedError, type Core } from "./core.ts";
import { factsOf, previousOf } from "./deployment-facts.ts";
import { submitRequest } from "./requests.ts";
import { requireRevision, type Guard } from "./revision.ts";
import { endAbandoned } from "./watch.ts";

export interface Intent extends Guard {
  readonly actor: string;
  readonly reason?: string;
}

/** Switches environments' traffic between deployments, and stops and restarts environments. */
export class Environments {
  readonly #core: Core;

  constructor(core: Core) {
    this.#core = core;
  }

  /** Makes a deployment live in its environment. Starts the deployment first if it has stopped. */
  async promote(deployment: string, intent: Intent): Promise<Activation> {
    if ((await runningCanary(this.#core.database.read, deployment)) !== undefined) {
      const message = `${deployment} is in a canary rollout. To skip its remaining steps, run: slipway canary promote ${deployment}`;
      throw new RefusedError("conflict", message);
    }
    const { environmentId } = await this.#require("promote", deployment, ["it is already live"]);
    return this.#activate(environmentId, "promote", deployment, intent);
  }

  /**
   * Rolls back to `to`, or to the previously live deployment. `seen` is the deployment that the user saw as live. If the
   * same request is sent several times, only one switches traffic. The others return the current live deployment.
   */
  async rollBack(
    environmentId: string,
    intent: Intent & { readonly seen?: string; readonly to?: string },
  ): Promise<Activation> {
    const { database } = this.#core;
    const live = await liveOf(database.read, environmentId);
    if (live === undefined) throw new RefusedError("conflict", "This environment has no live deployment.");
    const seen = intent.seen ?? live;
    if (intent.to !== undefined) {
      const facts = await this.#require("promote", intent.to, ["it is already live"]);
      if (facts.environmentId !== environmentId)
        throw new RefusedError("invalid", `${intent.to} belongs to another environment.`);
    }
    const deployment = intent.to ?? (await previousOf(database.read, environmentId));
    const made =
      deployment === undefined
        ? undefined
        : await this.#activate(environmentId, "rollback", deployment, { ...intent, seen });
    if (made !== undefined && made.outcome !== "unchanged") return made;
    const now = (await liveOf(database.read, environmentId)) ?? live;
    if (made === undefined && now === seen)
      throw new RefusedError("conflict", `There is no deployment before ${seen} to roll back to.`);
    return { outcome: "unchanged", to: now };
  }

  /** Stops the live deployment. Requests then get an offline page. */
  async stop(environmentId: string, actor: string, guard: Guard = {}): Promise<void> {
    const invocationId = await this.#submit(
      { environmentId, kind: "stop", deploymentId: null, actor },
      guard,
    );
    await this.#core.engine.handle(invocationId).attach();
  }

  /** Stops a preview and deletes all of its data. The engine completes the removal even after a crash. */
  async removePreview(environmentId: string, actor: string): Promise<{ hasEnded(): Promise<boolean> }> {
    const { database, engine } = this.#core;
    const row = await database.read
      .selectFrom("environment")
      .select("name")
      .where("id", "=", environmentId)
      .executeTakeFirst();
    if (row?.name === PRODUCTION)
      throw new RefusedError(
        "conflict",
        "The production environment cannot be removed. Stop it, or delete the project.",
      );
    // Record which workflows have completed. The removal waits for this information, and `Watch` would otherwise record it
    // only every ten seconds.
    await endAbandoned(this.#core);
    const invocationId = await this.#submit({ environmentId, kind: "remove", deploymentId: null, actor });
    return {
      hasEnded: async () => {
        await endAbandoned(this.#core);
        const call = engine.describe(invocationId);
        return call === undefined || call.result !== undefined;
      },
    };
  }

  /** Detaches the environment from its branch. The environment keeps running. */
  async releaseBranch(environmentId: string): Promise<void> {
    await this.#core.database.change((change) =>
      change.updateTable("environment").set({ branch: null }).where("id", "=", environmentId).execute(),
    );
  }

  /**
   * Releases the hold after a rollback. The next deployment that becomes ready goes live, even if it started before the
   * rollback.
   */
  async unpin(environmentId: string, actor: string, guard: Guard = {}): Promise<void> {
    const { database, clock } = this.#core;
    await database.change(async (change) => {
      await requireRevision(change, environmentId, guard);
      const row = await change
        .selectFrom("environment")
        .select(["projectId", "heldUpTo"])
        .where("id", "=", environmentId)
        .executeTakeFirst();
      if (row === undefined || row.heldUpTo === null) return;
      await change
        .updateTable("environment")
        .set({ heldUpTo: null, heldBy: null, heldReason: null, heldAt: null })
        .where("id", "=", environmentId)
        .execute();
      const { projectId } = row;
      const detail = { held: false, actor };
      const at = clock.now();
      await appendEvent(change, { at, projectId, environmentId, kind: "environment", detail });
      const target = await nameOfEnvironment(change, environmentId);
      await recordDeed(change, { at, actor, action: "unpin", target });
    });
  }

  /** Stops a deployment. If it is live, requests then get an offline page. */
  async stopDeployment(deployment: string, actor: string, guard: Guard = {}): Promise<void> {
    const { database, clock, desired } = this.#core;
    const { environmentId, isLive, status } = await this.#require("stop", deployment, [
      "it is not running (status: stopped)",
    ]);
    if (isLive) return this.stop(environmentId, actor, guard);
    await database.change(async (change) => {
      await requireRevision(change, environmentId, guard);
      if (status === "stopped") return;
      const at = clock.now();
      const outcome = await stopUnvisited(change, environmentId, deployment, at);
      if (outcome === "visited")
        throw new RefusedError("conflict", `Cannot stop ${deployment} while it is going live.`);
      if (outcome === "stopped") await recordDeed(change, { at, actor, action: "stop", target: deployment });
    });
    await desired.apply();
  }

  /** Restarts a live deployment that has stopped. */
  async wakeDeployment(deployment: string, intent: Intent): Promise<Activation> {
    const { environmentId } = await this.#require("wake", deployment, ["it is already running"]);
    return this.wake(environmentId, intent);
  }

  /** Restarts the environment's live deployment. */
  async wake(environmentId: string, intent: Intent): Promise<Activation> {
    const live = await liveOf(this.#core.database.read, environmentId);
    if (live === undefined) throw new RefusedError("conflict", "This environment has no live deployment.");
    return this.#activate(environmentId, "wake", live, intent);
  }

  /** Wakes a stopped live deployment because a request has arrived. Concurrent requests start it only once. */
  async wakeForRequest(deployment: string): Promise<void> {
    const { database, engine, services } = this.#core;
    const row = await database.read
      .selectFrom("deployment")
      .innerJoin("environment", "environment.liveId", "deployment.id")
      .innerJoin("project", "project.id", "environment.projectId")
      .select(["environment.id", "deployment.statusVersion"])
      .where("deployment.id", "=", deployment)
      .where("deployment.status", "=", "stopped")
      .where("environment.isStopped", "=", 0)
      .where("project.deletionId", "is", null)
      .executeTakeFirst();
    if (row === undefined) return;
    const id = `visit:${deployment}:${row.statusVersion}`;
    const wanted = { id, kind: "wake", deployment, actor: "visitor" } as const;
    await engine.send(services.environment.activate, row.id, wanted, { idempotencyKey: id });
  }

  async #require(action: DeploymentAction, deployment: string, allowed: readonly string[]) {
    const facts = await factsOf(this.#core.database.read, deployment);
    if (facts === undefined) throw new RefusedError("not_found", `There is no deployment ${deployment}.`);
    const why = obstacle(action, facts);
    // The obstacles in `allowed` mean that the deployment is already in the requested state, which is not an error.
    if (why !== undefined && !allowed.includes(why)) {
      throw new RefusedError(
        "conflict",
        `Cannot ${action === "rollback" ? "roll back" : action} ${deployment}: ${why}.`,
      );
    }
    return facts;
  }

  async #submit(wanted: Omit<NewRequest, "id">, guard: Guard = {}): Promise<string> {
    const { database, clock } = this.#core;
    const id = await database.change(async (change) => {
      await requireRevision(change, wanted.environmentId, guard);
      return acceptRequest(change, { ...wanted, id: randomUUID() }, clock.now());
    });
    return submitRequest(this.#core, id);
  }

  /** Records the request, which determines its order relative to other requests, and waits for its result. */
  async #activate(
    environmentId: string,
    kind: "promote" | "rollback" | "wake",
    deployment: string,
    { actor, reason, seen, ...guard }: Intent & { readonly seen?: string },
  ): Promise<Activation> {
    const { database, clock, engine } = this.#core;
    const own = randomUUID();
    const id = await database.change(async (change) => {
      await requireRevision(change, environmentId, guard);
      const row = await change
        .selectFrom("environment")
        .leftJoin("deployment", "deployment.id", "environment.liveId")
        .select(["liveId", "heldUpTo", "latestNumber", "isStopped", "deployment.status"])
        .where("environment.id", "=", environmentId)
        .executeTakeFirstOrThrow();
      if (seen !== undefined && row.liveId !== seen) return undefined;
      const isLive = row.liveId === deployment;
      if (kind === "wake" && isLive && row.status === "ready" && row.isStopped === 0) {
        const pending = await pendingRequests(change, environmentId);
        if (!pending.some((request) => request.kind === "stop")) return undefined;
      }
      if (isLive && (kind === "rollback" || (kind === "promote" && row.heldUpTo === null))) {
        // The deployment is already live, so no switch is needed. Still supersede earlier promotions and rollbacks, so that
        // they cannot switch traffic away later. Stops and restarts are not affected.
        const position = { afterNumber: row.latestNumber, sequence: Infinity };
        await overruleEarlier(change, environmentId, position, ["promote", "rollback"]);
        return undefined;
      }
      const wanted = { id: own, environmentId, kind, deploymentId: deployment, actor };
      return acceptRequest(change, { ...wanted, ...(reason !== undefined && { reason }) }, clock.now());
    });
    const unchanged = { outcome: "unchanged", to: deployment } as const;
    if (id === undefined) return unchanged;
    const made = await engine.handle<Activation | null>(await submitRequest(this.#core, id)).attach();
    // If identical requests run concurrently, only the first reports the switch.
    return made === null || (id !== own && made.outcome !== "superseded") ? unchanged : made;
  }
}

async function liveOf(reader: Reader, environmentId: string): Promise<string | undefined> {
  const row = await reader
    .selectFrom("environment")
    .select("liveId")
    .where("id", "=", environmentId)
    .executeTakeFirst();
  return row?.liveId ?? undefined;
}
