/** Detects that the live version is down. A canary cannot be compared with it then, and must not be limited to its share. */

import type { Canary } from "../model/canary.ts";
import type { Dependencies } from "./dependencies.ts";
import { reportEvent, type RequestRef } from "./request-precedence.ts";

/**
 * Returns true if the deployment's last start has failed, or if none of its web instances is healthy and all of them keep
 * failing. One restart of an instance is not enough.
 */
export async function isFailing(
  { database, regions }: Dependencies,
  deployment: string | null | undefined,
): Promise<boolean> {
  // A failed start leaves no instances behind. The row keeps its failure until a later start succeeds.
  const failedStart = await database.read
    .selectFrom("deployment")
    .select("id")
    .where("id", "=", deployment ?? "")
    .where("status", "!=", "ready")
    .where("failureCode", "is not", null)
    .executeTakeFirst();
  if (failedStart !== undefined) return true;
  const instances = regions
    .flatMap((region) => region.list())
    .filter((each) => each.deployment === deployment && each.worker === undefined);
  return (
    instances.length > 0 &&
    instances.every(({ status, trouble }) => status !== "healthy" && trouble !== undefined)
  );
}

/** Ends a healthy canary's rollout in its favor if the live version is down. A user's pause takes precedence. */
export async function promoteIfLiveIsDown(
  deps: Dependencies,
  claim: RequestRef,
  canary: Canary,
): Promise<boolean> {
  if (canary.pausedBy !== undefined || !(await isFailing(deps, canary.baseline))) return false;
  const reason = "The remaining steps were skipped, because the live version is down.";
  return reportEvent(deps, claim, "promoteCanary", { deployment: claim.request.deployment, reason });
}
