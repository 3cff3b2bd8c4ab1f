/** Requests in flight, as the API reports them. */

import { standingOf } from "../database/activate.ts";
import type { Reader } from "../database/database.ts";
import { isInFlight, requestsOf, type RequestRow } from "../database/requests.ts";
import { exclusiveRelease, releaseAhead } from "../workflows/release-turn.ts";
import type { Core } from "./core.ts";

export interface RequestView {
  readonly kind: RequestRow["kind"];
  /** The deployment that the request starts. Cancelling this deployment cancels the request. Absent for a stop or a removal. */
  readonly deployment?: string;
  readonly actor: string;
  readonly acceptedAt: number;
  /** The number of the newest deployment when the request was accepted. Set only in an environment's `requests`. */
  readonly afterNumber?: number;
}

/** Returns the requests in flight other than deployments, by environment, oldest first. */
export async function requestsInFlight(reader: Reader): Promise<ReadonlyMap<string, readonly RequestRow[]>> {
  const rows = await reader
    .selectFrom("request")
    .selectAll()
    .where("kind", "!=", "deploy")
    .orderBy("afterNumber")
    .orderBy("sequence")
    .execute();
  return Map.groupBy(rows.filter(isInFlight), ({ environmentId }) => environmentId);
}

/** Returns the views of the rollbacks, promotions and restarts among the requests. */
export function switchViews(requests: readonly RequestRow[]): readonly RequestView[] {
  return requests
    .filter(({ kind }) => kind !== "stop" && kind !== "remove")
    .map((row) => ({ ...viewOf(row), afterNumber: row.afterNumber }));
}

/**
 * Returns the request that is blocking a deployment from starting. This is either a later request or a request whose release
 * command must finish first.
 */
export async function waitsFor(
  { database, clock }: Core,
  environment: string,
  deployment: string,
): Promise<(RequestView & { readonly for: "result" | "release" }) | undefined> {
  const requests = await requestsOf(database.read, environment);
  const own = requests.findLast((row) => row.deploymentId === deployment && row.endedAs === null);
  if (own === undefined || own.kind === "stop" || own.kind === "remove" || own.releasingSince !== null)
    return undefined;
  const request = { id: own.id, kind: own.kind, deployment, actor: own.actor, isRecorded: true };
  const { later } = await standingOf(database.read, environment, request, clock.now());
  if (later !== undefined) return { ...viewOf(later), for: "result" };
  const ahead =
    own.wantsRelease === 1
      ? releaseAhead(requests, own.id)
      : own.isQueued === 1
        ? exclusiveRelease(requests, own.id)
        : undefined;
  if (ahead === undefined) return undefined;
  const isReleasing = ahead.releasingSince !== null || ahead.wantsRelease === 1;
  return { ...viewOf(ahead), for: isReleasing ? "release" : "result" };
}

function viewOf({ kind, deploymentId, actor, acceptedAt }: RequestRow): RequestView {
  return { kind, ...(deploymentId !== null && { deployment: deploymentId }), actor, acceptedAt };
}
