import { RUNNING_STATUSES, IN_FLIGHT_STATUSES } from "../model/deployment-status.ts";
import { parsePlan } from "../model/run-plan.ts";
import type { DbReader } from "./database.ts";
import { deploymentsWithEnvironment } from "./queries.ts";

/**
 * The number of earlier versions per environment whose images are kept locally, so that a rollback to them does not need a
 * registry.
 */
const EARLIER_VERSIONS = 2;

/**
 * Returns the images that a container engine must keep. An image is kept if its deployment is running, in flight, live, or
 * among the most recent versions that were live.
 */
export async function imagesToKeep(reader: DbReader): Promise<ReadonlySet<string>> {
  const rows = await deploymentsWithEnvironment(reader)
    .select([
      "deployment.id",
      "deployment.status",
      "deployment.liveAt",
      "environmentId",
      "environment.liveId",
    ])
    .orderBy("deployment.liveAt", "desc")
    .execute();
  const earlier = new Map<string, number>();
  const ids = rows
    .filter(({ id, status, liveAt, environmentId, liveId }) => {
      if (id === liveId) return true;
      const rank = liveAt === null ? Number.POSITIVE_INFINITY : (earlier.get(environmentId) ?? 0) + 1;
      if (liveAt !== null) earlier.set(environmentId, rank);
      return (
        rank <= EARLIER_VERSIONS || RUNNING_STATUSES.includes(status) || IN_FLIGHT_STATUSES.includes(status)
      );
    })
    .map(({ id }) => id);
  if (ids.length === 0) return new Set();
  const plans = await reader.selectFrom("deployment").select("plan").where("id", "in", ids).execute();
  return new Set(plans.flatMap(({ plan }) => parsePlan(plan)?.image ?? []));
}
