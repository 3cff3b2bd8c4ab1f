import { parseCanaryState, canarySplit, type Canary } from "../model/canary.ts";
import type { EdgeCanary } from "../model/interfaces/edge.ts";
import type { DbTransaction, DbReader } from "./database.ts";
import { addProjectEvent } from "./event-log.ts";
import { deploymentsWithEnvironment, findDbRow, deploymentQuery, updateRow } from "./queries.ts";

export async function readCanary(reader: DbReader, deployment: string): Promise<Canary | undefined> {
  const row = await findDbRow(reader, "deployment", deployment, ["canary"]);
  return parseCanaryState(row?.canary ?? null);
}

/** Stores the state. If `at` is given, also appends an event, which makes dashboard pages reload the deployment. */
export async function writeCanary(
  change: DbTransaction,
  deployment: string,
  canary: Canary,
  at?: number,
): Promise<void> {
  await updateRow(change, "deployment", deployment, { canary: JSON.stringify(canary) });
  if (at === undefined) return;
  const owner = await deploymentQuery(change, deployment)
    .select(["deployment.environmentId", "environment.projectId"])
    .executeTakeFirstOrThrow();
  const detail = { state: canary.state, step: canary.current };
  await addProjectEvent(change, { at, ...owner, deploymentId: deployment, kind: "canary", detail });
}

/**
 * Returns the traffic split of each environment with a canary, by environment ID. A split ends with the transaction that
 * changes the deployment's status, ends its request or replaces its baseline. Of two canaries, the newer one gets the traffic.
 */
export async function canarySplits(reader: DbReader): Promise<ReadonlyMap<string, EdgeCanary>> {
  const rows = await reader
    .selectFrom("request")
    .innerJoin("deployment", "deployment.id", "request.id")
    .innerJoin("environment", "environment.id", "deployment.environmentId")
    .select(["deployment.id", "deployment.canary", "deployment.environmentId", "environment.liveId"])
    .where("request.endedAs", "is", null)
    .where("deployment.status", "=", "verifying")
    .where("deployment.canary", "is not", null)
    .orderBy("deployment.number")
    .execute();
  return new Map(
    rows.flatMap(({ id, environmentId, liveId, canary: text }) => {
      const canary = parseCanaryState(text);
      const split = canary?.baseline === liveId ? canarySplit(id, canary) : undefined;
      return split === undefined ? [] : [[environmentId, split] as const];
    }),
  );
}

export async function runningCanary(reader: DbReader, deployment: string): Promise<Canary | undefined> {
  const row = await reader
    .selectFrom("deployment")
    .select("canary")
    .where("id", "=", deployment)
    .where("status", "=", "verifying")
    .executeTakeFirst();
  const canary = parseCanaryState(row?.canary ?? null);
  return canary?.state === "running" ? canary : undefined;
}

/** Returns a canary of the live version that a command has interrupted permanently, unless a newer deployment has been live. */
export async function findHaltedCanary(reader: DbReader, environment: string): Promise<string | undefined> {
  const rows = await deploymentsWithEnvironment(reader)
    .select(["deployment.id", "deployment.canary", "deployment.liveAt", "deployment.supersededBy"])
    .select("environment.liveId")
    .where("environment.id", "=", environment)
    .where((where) =>
      where("deployment.liveAt", "is not", null).or(
        "deployment.number",
        "<=",
        where.ref("environment.overruledUpTo"),
      ),
    )
    .orderBy("deployment.number", "desc")
    .execute();
  for (const { id, canary: text, liveAt, supersededBy, liveId } of rows) {
    if (liveAt !== null) break;
    const canary = supersededBy === null ? parseCanaryState(text) : undefined;
    if (canary?.baseline === liveId && (canary.state === "interrupted" || canary.isWithdrawn === true))
      return id;
  }
  return undefined;
}
