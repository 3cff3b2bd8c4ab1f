/** Requests in flight, as the API reports them. */

import type { DbReader } from "../database/database.ts";
import { readState } from "../database/environment-state.ts";
import type { RequestRow } from "../database/requests.ts";
import { isInFlight, type RequestState } from "../model/environment-state.ts";
import { findBlocker } from "../model/request-order.ts";
import type { OperationDeps } from "./dependencies.ts";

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
export async function requestsInFlight(
  reader: DbReader,
): Promise<ReadonlyMap<string, readonly RequestRow[]>> {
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
    .map((row) => ({ ...toView(row), afterNumber: row.afterNumber }));
}

/**
 * Returns the request that is blocking a deployment from starting. This is either a later request or a request whose release
 * command must finish first.
 */
export async function blockingRequest(
  { database, clock }: OperationDeps,
  environment: string,
  deployment: string,
): Promise<(RequestView & { readonly for: "result" | "release" }) | undefined> {
  const blocker = findBlocker(await readState(database.read, environment), deployment, clock.now());
  return blocker && { ...toView(blocker.request), for: blocker.for };
}

function toView({ kind, deploymentId, actor, acceptedAt }: RequestRow | RequestState): RequestView {
  return { kind, ...(deploymentId !== null && { deployment: deploymentId }), actor, acceptedAt };
}
