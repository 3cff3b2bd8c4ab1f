import {
  DEPLOYMENT_STATUSES,
  DEPLOYING_STATUSES,
  type DeploymentStatus,
} from "../model/deployment-status.ts";
import type { OperationDeps } from "./dependencies.ts";

export interface SlipwayRowCounts {
  readonly projects: number;
  readonly environments: number;
  /** The number of retained deployments. Includes every status. */
  readonly deployments: readonly (readonly [status: DeploymentStatus, count: number])[];
  /** The age of the oldest deployment that is in flight, in milliseconds. Zero if there is none. */
  readonly oldestInFlightMs: number;
}

export async function readSlipwayEntityCounts({
  database: { read },
  clock,
}: OperationDeps): Promise<SlipwayRowCounts> {
  const count = async (table: "project" | "environment"): Promise<number> => {
    const query = read.selectFrom(table).select(({ fn }) => fn.countAll().as("count"));
    return Number((await query.executeTakeFirstOrThrow()).count);
  };
  const rows = await read
    .selectFrom("deployment")
    .select(({ fn }) => ["status", fn.countAll().as("count"), fn.min("createdAt").as("oldest")])
    .groupBy("status")
    .execute();
  const now = clock.now();
  const ages = rows
    .filter(({ status }) => DEPLOYING_STATUSES.includes(status))
    .map(({ oldest }) => now - oldest);
  return {
    projects: await count("project"),
    environments: await count("environment"),
    deployments: DEPLOYMENT_STATUSES.map((status) => [
      status,
      Number(rows.find((row) => row.status === status)?.count ?? 0),
    ]),
    oldestInFlightMs: Math.max(0, ...ages),
  };
}
