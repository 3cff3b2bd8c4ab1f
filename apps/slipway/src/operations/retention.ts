import { deploymentsWithEnvironment } from "../database/queries.ts";
import { releaseRuns } from "../database/release-order.ts";
import { deploymentsWithOpenRuns } from "../database/schedules/schedule-records.ts";
import { MUST_RUN_STATUSES, DEPLOYING_STATUSES } from "../model/deployment-status.ts";
import { StoreUnavailableError } from "../model/interfaces/blobs.ts";
import type { OperationDeps } from "./dependencies.ts";

const DAY_MS = 86_400_000;
/** Every deployment is kept for this long. */
const RETENTION_MS = 14 * DAY_MS;
/** After `RETENTION_MS`, each environment keeps this many previously live deployments as rollback targets. */
const RETAINED_LIVE = 10;
const EVENT_RETENTION_MS = 30 * DAY_MS;

/**
 * Deletes old deployments with their sources, artifacts and logs. Safe to interrupt and repeat, because the rows are deleted
 * last.
 */
export async function pruneDeployments(deps: OperationDeps): Promise<readonly string[]> {
  const { database, store, workspace, clock } = deps;
  const now = clock.now();
  const rows = await deploymentsWithEnvironment(database.read)
    .select(["deployment.id", "deployment.environmentId", "deployment.liveAt", "deployment.createdAt"])
    .select(["deployment.status", "deployment.endedAt", "deployment.removeAt", "environment.liveId"])
    .orderBy("deployment.number", "desc")
    .execute();
  const retained = new Map<string, number>();
  const old = rows.filter(({ id, environmentId, liveAt, createdAt, endedAt, removeAt, status, liveId }) => {
    if (id === liveId || MUST_RUN_STATUSES.includes(status) || DEPLOYING_STATUSES.includes(status))
      return false;
    const count = (retained.get(environmentId) ?? 0) + (liveAt === null ? 0 : 1);
    retained.set(environmentId, count);
    if (removeAt !== null) return removeAt <= now;
    const lastChangeAt = Math.max(createdAt, endedAt ?? 0, liveAt ?? 0);
    return lastChangeAt < now - RETENTION_MS && (liveAt === null || count > RETAINED_LIVE);
  });
  const inUse = await deploymentsWithOpenRuns(database.read);
  const deleted: string[] = [];
  for (const { id, environmentId, removeAt } of old) {
    if (inUse.has(id)) continue;
    // The latest release command is the only record of which source last migrated the application's data.
    const lastRun = await releaseRuns(database.read, environmentId).limit(1).executeTakeFirst();
    if (lastRun?.id === id && removeAt === null) continue;
    deleted.push(id);
    await store.release(id);
    await workspace.remove(id);
    await database.change(async (change) => {
      await change.deleteFrom("step").where("deploymentId", "=", id).execute();
      await change.deleteFrom("deployment").where("id", "=", id).execute();
    });
  }
  await database.change((change) =>
    change
      .deleteFrom("event")
      .where("at", "<", now - EVENT_RETENTION_MS)
      .execute(),
  );
  await deleteUploads(deps).catch((error: unknown) => {
    if (!(error instanceof StoreUnavailableError)) throw error; // If the store is unavailable, the rows remain for the next run.
  });
  return deleted;
}

/** Deletes expired uploads. Sources that arrived in time are already in the tree store. */
async function deleteUploads({ database, objects, clock }: OperationDeps): Promise<void> {
  const over = await database.read
    .selectFrom("upload")
    .select("id")
    .where("expiresAt", "<", clock.now())
    .execute();
  for (const { id } of over) {
    await objects.delete(id);
    await database.change((change) => change.deleteFrom("upload").where("id", "=", id).execute());
  }
}
