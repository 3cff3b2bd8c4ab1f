/** An environment's revision lets a client make an action conditional on the state that its user saw. */

import { createHash } from "node:crypto";

import type { Selectable } from "kysely";

import { lockEnvironment } from "../database/activate.ts";
import type { Change } from "../database/database.ts";
import { isInFlight, requestsOf, type RequestRow } from "../database/requests.ts";
import type { EnvironmentTable } from "../database/tables.ts";
import { RefusedError } from "./core.ts";

const REVISION_CHARACTERS = 16;

export interface Guard {
  /** If set, the action is rejected unless the environment still has this revision. */
  readonly ifRevision?: string;
}

/**
 * Returns a digest of everything that an action can override: the live version, the stop, the hold, the newest deployment
 * and the requests in flight. The progress of a deployment, an idle stop and a restart by traffic do not change it.
 *
 * @param liveAt The time at which the live version went live. It distinguishes two periods in which one version was live.
 */
export function revisionOf(
  row: Selectable<EnvironmentTable>,
  liveAt: number | null,
  requests: readonly RequestRow[],
): string {
  const { id, liveId, isStopped, heldUpTo, heldAt, overruledUpTo, latestNumber } = row;
  const inFlight = requests
    .filter((each) => each.kind !== "deploy" && isInFlight(each))
    .map((each) => each.id);
  const state = [id, liveId, liveAt, isStopped, heldUpTo, heldAt, overruledUpTo, latestNumber, inFlight];
  return createHash("sha256").update(JSON.stringify(state)).digest("hex").slice(0, REVISION_CHARACTERS);
}

/**
 * Call this in the transaction that accepts the action. Acceptance fixes the action's position among the requests, so no
 * request that the user did not see can precede it.
 *
 * @throws RefusedError "environment_changed".
 */
export async function requireRevision(
  change: Change,
  environment: string,
  { ifRevision }: Guard,
): Promise<void> {
  if (ifRevision === undefined) return;
  await lockEnvironment(change, environment);
  const row = await change
    .selectFrom("environment")
    .leftJoin("deployment", "deployment.id", "environment.liveId")
    .selectAll("environment")
    .select("deployment.liveAt")
    .where("environment.id", "=", environment)
    .executeTakeFirst();
  const requests = await requestsOf(change, environment);
  if (row !== undefined && revisionOf(row, row.liveAt, requests) === ifRevision) return;
  throw new RefusedError(
    "environment_changed",
    "The environment has changed since you read its revision, so the request had no effect. Check its current state before you retry.",
  );
}
