/** The end of a preview, in steps that can be repeated. */

import { appendEvent } from "../database/event-log.ts";
import { endRequests, pendingRequests } from "../database/requests.ts";
import { transition } from "../database/transition.ts";
import { UNDER_WAY } from "../model/deployment-status.ts";
import type { Machine } from "./machine.ts";

/** Deletes its branch, leads nobody there any more, and ends what runs. Returns its deployments, and the workflows that still work on some. */
export async function endPreview({ database, desired, clock }: Machine, environment: string, actor: string) {
  const at = clock.now();
  const ended = await database.change(async (change) => {
    const rows = await change
      .selectFrom("deployment")
      .select(["id", "status", "liveAt", "invocationId"])
      .where("environmentId", "=", environment)
      .execute();
    await change
      .updateTable("environment")
      .set((row) => ({
        branch: null,
        liveId: null,
        replacingId: null,
        isHandingOver: 0,
        routeVersion: row("routeVersion", "+", 1),
      }))
      .where("id", "=", environment)
      .execute();
    await endRequests(change, await pendingRequests(change, environment), "cancelled");
    const failure = { code: "cancelled_by_user", message: `${actor} has removed its environment.` } as const;
    for (const { id: deployment, status, liveAt } of rows) {
      if (status === "ready" || (liveAt !== null && UNDER_WAY.includes(status)))
        await transition(change, { deployment, from: [status], to: "stopped", at });
      else await transition(change, { deployment, from: UNDER_WAY, to: "cancelled", at, failure });
    }
    return {
      deployments: rows.map(({ id }) => id),
      calls: rows.flatMap(({ status, invocationId }) =>
        invocationId !== null && UNDER_WAY.includes(status) ? [invocationId] : [],
      ),
    };
  });
  await desired.apply();
  return ended;
}

/** `Watch` notes the end of a workflow. */
export async function isWorkedOn({ database }: Machine, deployments: readonly string[]): Promise<boolean> {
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

export async function deleteDeployment(
  { regions, store, workspace }: Machine,
  deployment: string,
): Promise<void> {
  await Promise.all(regions.map((region) => region.whenStopped(deployment)));
  await store.release(deployment);
  await workspace.remove(deployment);
}

/** False: somebody has deployed into it meanwhile, so the environment stays. */
export async function deletePreview(
  { database, desired, clock }: Machine,
  environment: string,
  deployments: readonly string[],
): Promise<boolean> {
  const isGone = await database.change(async (change) => {
    if (deployments.length > 0) {
      await change.deleteFrom("step").where("deploymentId", "in", deployments).execute();
      await change.deleteFrom("activation").where("environmentId", "=", environment).execute();
      await change.deleteFrom("deployment").where("id", "in", deployments).execute();
    }
    const other = await change
      .selectFrom("deployment")
      .select("id")
      .where("environmentId", "=", environment)
      .limit(1)
      .executeTakeFirst();
    if (other !== undefined) return false;
    const row = await change
      .selectFrom("environment")
      .select(["projectId", "name"])
      .where("id", "=", environment)
      .executeTakeFirst();
    // It was deleted by an earlier execution of this step.
    if (row === undefined) return true;
    for (const table of ["variable", "domain"] as const)
      await change.deleteFrom(table).where("environmentId", "=", environment).execute();
    await change.deleteFrom("environment").where("id", "=", environment).execute();
    const { projectId, name } = row;
    const detail = { removed: true, name };
    await appendEvent(change, { at: clock.now(), projectId, kind: "environment", detail });
    return true;
  });
  await desired.apply();
  return isGone;
}
