import { PRODUCTION } from "../model/environment-names.ts";
import { shouldRun } from "../model/unexpected-stop.ts";
import type { OperationDeps } from "./dependencies.ts";
import { wakeLiveDeployment } from "./request-submission.ts";

const FIRST_DELAY_MS = 60_000;
const DELAY_MS_MAX = 3_600_000;

/**
 * Restarts live production deployments that are stopped although they should be running, such as after a failed restart. A
 * client's request also restarts them, but an application that only runs workers gets no requests. The delay doubles with
 * each attempt, because every attempt adds steps to the deployment. It is kept in memory and starts over with Slipway.
 */
export class ProductionRestarter {
  readonly #deps: OperationDeps;
  readonly #retries = new Map<string, { readonly dueAt: number; readonly delayMs: number }>();

  constructor(deps: OperationDeps) {
    this.#deps = deps;
  }

  async restart(): Promise<void> {
    const { database, clock } = this.#deps;
    const rows = await database.read
      .selectFrom("environment")
      .innerJoin("deployment", "deployment.id", "environment.liveId")
      .innerJoin("project", "project.id", "environment.projectId")
      .select(["deployment.id", "deployment.status", "environment.name as environment", "project.deletionId"])
      .select([
        "environment.liveId",
        "environment.replacingId",
        "environment.isStopped",
        "environment.isHandingOver",
      ])
      .where("environment.name", "=", PRODUCTION)
      // Include the deployments that are starting, so that an attempt in progress does not reset the delay.
      .where("deployment.status", "!=", "ready")
      .execute();
    const down = rows.filter(shouldRun);
    for (const id of this.#retries.keys()) if (down.every((row) => row.id !== id)) this.#retries.delete(id);
    for (const { id, status } of down) {
      const retry = this.#retries.get(id);
      if (status !== "stopped" || (retry !== undefined && clock.now() < retry.dueAt)) continue;
      const delayMs = retry === undefined ? FIRST_DELAY_MS : Math.min(2 * retry.delayMs, DELAY_MS_MAX);
      this.#retries.set(id, { dueAt: clock.now() + delayMs, delayMs });
      if (retry !== undefined) await wakeLiveDeployment(this.#deps, id, "slipway");
    }
  }
}
