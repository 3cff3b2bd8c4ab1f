/** The idempotent steps that remove a preview. */

import { dispatchEnvironmentEvent } from "../database/environment-state.ts";
import { addProjectEvent } from "../database/event-log.ts";
import { releaseUnusedLinkPorts } from "../database/link-ports.ts";
import { findDbRow, updateEnvironmentRoute, deploymentsOf } from "../database/queries.ts";
import { moveDeployStatus } from "../database/status-transition.ts";
import { DEPLOYING_STATUSES } from "../model/deployment-status.ts";
import type { WorkflowDeps } from "./dependencies.ts";

/**
 * Deletes the preview's branch, removes its route, and stops its deployments. Returns those deployments and the workflow
 * invocations that are still working on them.
 */
export async function stopPreviewEnvironment(
  { database, desired, clock }: WorkflowDeps,
  environment: string,
  actor: string,
) {
  const at = clock.now();
  const ended = await database.change(async (change) => {
    const rows = await deploymentsOf(change, environment)
      .select(["id", "status", "liveAt", "invocationId"])
      .execute();
    await updateEnvironmentRoute(change, environment, {
      branch: null,
      liveId: null,
      replacingId: null,
      isHandingOver: 0,
    });
    await dispatchEnvironmentEvent(change, environment, "cancelRequests", undefined, at);
    const failure = {
      code: "cancelled_by_user",
      message: `The environment was removed by ${actor}.`,
    } as const;
    for (const { id: deployment, status, liveAt } of rows) {
      if (status === "ready" || (liveAt !== null && DEPLOYING_STATUSES.includes(status)))
        await moveDeployStatus(change, { deployment, from: [status], to: "stopped", at });
      else
        await moveDeployStatus(change, {
          deployment,
          from: DEPLOYING_STATUSES,
          to: "cancelled",
          at,
          failure,
        });
    }
    return {
      deployments: rows.map(({ id }) => id),
      calls: rows.flatMap(({ status, invocationId }) =>
        invocationId !== null && DEPLOYING_STATUSES.includes(status) ? [invocationId] : [],
      ),
    };
  });
  await desired.apply();
  return ended;
}

/** Returns true if a workflow is still working on any of these deployments. `MaintenanceLoop` records when a workflow completes. */
export async function hasActiveWorkflow(
  { database }: WorkflowDeps,
  deployments: readonly string[],
): Promise<boolean> {
  if (deployments.length === 0) return false;
  const row = await database.read
    .selectFrom("deployment")
    .select("id")
    .where("id", "in", deployments)
    .where("invocationId", "is not", null)
    .limit(1)
    .executeTakeFirst();
  return row !== undefined;
}

export async function purgePreviewDeployment(
  { regions, store, workspace }: WorkflowDeps,
  deployment: string,
): Promise<void> {
  await Promise.all(regions.map((region) => region.whenStopped(deployment)));
  await store.release(deployment);
  await workspace.remove(deployment);
}

/**
 * Deletes the preview's rows. If a new deployment was created for the preview during the removal, keeps the environment and
 * returns false.
 */
export async function deletePreviewEnvironment(
  { database, desired, clock }: WorkflowDeps,
  environment: string,
  deployments: readonly string[],
): Promise<boolean> {
  const isGone = await database.change(async (change) => {
    if (deployments.length > 0) {
      await change.deleteFrom("step").where("deploymentId", "in", deployments).execute();
      await change.deleteFrom("activation").where("environmentId", "=", environment).execute();
      await change.deleteFrom("deployment").where("id", "in", deployments).execute();
    }
    const other = await deploymentsOf(change, environment).select("id").limit(1).executeTakeFirst();
    if (other !== undefined) return false;
    const row = await findDbRow(change, "environment", environment, ["projectId", "name"]);
    // An earlier execution of this step has already deleted the environment.
    if (row === undefined) return true;
    for (const table of ["variable", "domain"] as const)
      await change.deleteFrom(table).where("environmentId", "=", environment).execute();
    await change.deleteFrom("environment").where("id", "=", environment).execute();
    await releaseUnusedLinkPorts(change);
    const { projectId, name } = row;
    const detail = { removed: true, name };
    await addProjectEvent(change, { at: clock.now(), projectId, kind: "environment", detail });
    return true;
  });
  await desired.apply();
  return isGone;
}
