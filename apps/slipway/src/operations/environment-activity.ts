/** The part of an environment's view that describes its work in flight and its failed starts. */

import type { Selectable } from "kysely";

import type { DbReader } from "../database/database.ts";
import { readState } from "../database/environment-state.ts";
import type { RequestRow } from "../database/requests.ts";
import type { DeploymentTable, EnvironmentTable } from "../database/tables.ts";
import { IN_FLIGHT_STATUSES } from "../model/deployment-status.ts";
import { competingSource, environmentPlan, type EnvironmentPlan } from "../model/environment-plan.ts";
import { switchViews, type RequestView } from "./request-views.ts";

export interface EnvironmentActivity {
  /** What is live, what will be live and what is abandoned. */
  readonly plan: EnvironmentPlan;
  /** The deployment that `plan` makes live, if a redeployment of the live version would replace it with another source. */
  readonly competingSource?: string;
  /** The reason, if the live deployment is not running because its last start failed. */
  readonly startFailure?: string;
  /** The other deployments that were live earlier and whose last start failed. */
  readonly failedSwitches?: readonly string[];
  /** Rollbacks, promotions and restarts in flight, oldest first. */
  readonly requests?: readonly RequestView[];
  /** True if a stop has been accepted but has not taken effect yet. */
  readonly isStopping?: true;
  /** The new deployments in flight, oldest first. `isOverruled` means that a later promotion, abort or stop holds the deployment. */
  readonly inFlight?: readonly {
    readonly id: string;
    readonly number: number;
    readonly isOverruled?: true;
  }[];
}

export async function readActivity(
  reader: DbReader,
  environment: Selectable<EnvironmentTable>,
  deployments: readonly Selectable<DeploymentTable>[],
  requests: readonly RequestRow[],
): Promise<EnvironmentActivity> {
  const { liveId, isStopped, overruledUpTo } = environment;
  const switches = switchViews(requests);
  // A version that a rollback, promotion or restart is starting has the same statuses as a new deployment.
  const inFlight = deployments
    .filter(({ status, liveAt }) => IN_FLIGHT_STATUSES.includes(status) && liveAt === null)
    .filter(({ id }) => switches.every(({ deployment }) => deployment !== id))
    .map(({ id, number }) => ({
      id,
      number,
      ...(number <= overruledUpTo && { isOverruled: true as const }),
    }));
  // A version that was live earlier keeps the failure of its last start until it starts successfully.
  const failed = deployments.filter(
    ({ status, failureCode }) => status === "stopped" && failureCode !== null,
  );
  const failedSwitches = failed.map(({ id }) => id).filter((id) => id !== liveId);
  const startFailure = failed.find(({ id }) => id === liveId)?.failureMessage ?? null;
  // Most environments are idle, so they need no further queries.
  const state = inFlight.length + requests.length === 0 ? undefined : await readState(reader, environment.id);
  const idle = {
    ...(liveId !== null && { live: liveId }),
    ...(isStopped === 1 && { isStopped: true as const }),
  };
  const competing = state && competingSource(state);
  return {
    plan: state === undefined ? { ...idle, replaced: [], abandoned: [] } : environmentPlan(state),
    ...(competing !== undefined && { competingSource: competing }),
    ...(switches.length > 0 && { requests: switches }),
    ...(isStopped === 0 && requests.some(({ kind }) => kind === "stop") && { isStopping: true }),
    ...(inFlight.length > 0 && { inFlight }),
    ...(failedSwitches.length > 0 && { failedSwitches }),
    ...(startFailure !== null && { startFailure }),
  };
}
