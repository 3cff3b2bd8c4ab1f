/**
 * Tracks and orders the in-flight requests of an environment, such as deployments, promotions and rollbacks.
 *
 * A request's position is fixed by the transaction that accepts it. An earlier request yields to a later one by stopping
 * whatever it has started and waiting. If the later request succeeds, the earlier request ends. If the later request fails
 * or is cancelled, the earlier request resumes.
 */

import type { Selectable, Updateable } from "kysely";

import { RUNNING } from "../model/deployment-status.ts";
import type { Change, Reader } from "./database.ts";
import { appendEvent } from "./event-log.ts";
import type { RequestTable } from "./tables.ts";
import { transition } from "./transition.ts";

/**
 * How long a deployment can take to start before earlier requests yield to it. A deployment that takes longer might be
 * waiting for capacity that an earlier request is using, such as a cluster's quota.
 */
const CONCURRENT_START_MS = 30_000;

export type RequestRow = Selectable<RequestTable>;
type Position = Pick<RequestRow, "afterNumber" | "sequence">;

export type NewRequest = Pick<RequestRow, "id" | "environmentId" | "kind" | "deploymentId" | "actor"> & {
  readonly reason?: string;
};

export function isLater(one: Position, other: Position): boolean {
  return (one.afterNumber - other.afterNumber || one.sequence - other.sequence) > 0;
}

/** Returns an environment's requests, oldest first. Includes ended requests whose workflows are still cleaning up. */
export function requestsOf(reader: Reader, environment: string): Promise<readonly RequestRow[]> {
  return reader
    .selectFrom("request")
    .selectAll()
    .where("environmentId", "=", environment)
    .orderBy("afterNumber")
    .orderBy("sequence")
    .execute();
}

export async function pendingRequests(reader: Reader, environment: string): Promise<readonly RequestRow[]> {
  return (await requestsOf(reader, environment)).filter(({ endedAs }) => endedAs === null);
}

export function findRequest(reader: Reader, id: string): Promise<RequestRow | undefined> {
  return reader.selectFrom("request").selectAll().where("id", "=", id).executeTakeFirst();
}

/** The promotions, rollbacks and restarts in flight that would start the deployment. */
export async function requestsToStart(reader: Reader, deployment: string): Promise<readonly RequestRow[]> {
  const rows = await reader
    .selectFrom("request")
    .selectAll()
    .where("deploymentId", "=", deployment)
    .where("kind", "!=", "deploy")
    .execute();
  return rows.filter(isInFlight);
}

/** A request that has been superseded stays in flight until its release command has ended. */
export function isInFlight({ endedAs, releasingSince }: RequestRow): boolean {
  return endedAs === null || (endedAs === "superseded" && releasingSince !== null);
}

/**
 * Records an operator's request, ordered after all existing requests and deployments, and returns its ID. If the request
 * duplicates the newest pending request, records nothing and returns the ID of that request.
 */
export async function acceptRequest(change: Change, wanted: NewRequest, at: number): Promise<string> {
  const { environmentId, kind, deploymentId } = wanted;
  const { latestNumber: afterNumber } = await change
    .selectFrom("environment")
    .select("latestNumber")
    .where("id", "=", environmentId)
    .executeTakeFirstOrThrow();
  const requests = await requestsOf(change, environmentId);
  const newest = requests.findLast(({ endedAs }) => endedAs === null);
  if (newest?.kind === kind && newest.deploymentId === deploymentId && newest.afterNumber === afterNumber)
    return newest.id;
  await change
    .insertInto("request")
    .values({
      ...wanted,
      afterNumber,
      // Count ended requests too, because their release commands may still be running.
      sequence: (requests.at(-1)?.sequence ?? 0) + 1,
      acceptedAt: at,
      claimsAt: kind === "wake" ? null : at,
      isQueued: kind === "stop" || kind === "remove" ? 1 : 0,
    })
    .execute();
  await announce(change, environmentId, at);
  return wanted.id;
}

/**
 * Adds a request row for a deployment that is ready to start. The request is ordered by the deployment number, which was
 * assigned when the deployment was accepted.
 */
export async function enterDeployment(change: Change, id: string): Promise<void> {
  if ((await findRequest(change, id)) !== undefined) return;
  const row = await change
    .selectFrom("deployment")
    .select(["environmentId", "actor", "number as afterNumber", "createdAt as acceptedAt"])
    .where("id", "=", id)
    .executeTakeFirst();
  if (row === undefined) return;
  const request = { ...row, id, kind: "deploy", deploymentId: id, sequence: 0 } as const;
  await change.insertInto("request").values(request).execute();
}

export async function updateRequest(
  change: Change,
  id: string,
  values: Updateable<RequestTable>,
): Promise<void> {
  await change.updateTable("request").set(values).where("id", "=", id).execute();
}

/**
 * Records that a deployment is starting, and sets the time from which earlier requests yield to it. For other kinds of
 * request, that time is set on acceptance.
 */
export async function noteStart(change: Change, id: string, now: number, needsRoom = false): Promise<void> {
  const row = await findRequest(change, id);
  if (row?.kind !== "deploy") return;
  await updateRequest(change, id, {
    claimsAt: needsRoom ? now : (row.claimsAt ?? now + CONCURRENT_START_MS),
  });
}

/** Marks the requests as ended. Their workflows then clean up and delete the rows. */
export async function endRequests(
  change: Change,
  requests: readonly Pick<RequestRow, "id">[],
  endedAs: NonNullable<RequestRow["endedAs"]>,
): Promise<void> {
  const ids = requests.map(({ id }) => id);
  if (ids.length === 0) return;
  await change
    .updateTable("request")
    .set({ endedAs })
    .where("id", "in", ids)
    .where("endedAs", "is", null)
    .execute();
}

export async function deleteRequest(change: Change, id: string, at: number): Promise<void> {
  const row = await findRequest(change, id);
  if (row === undefined) return;
  await change.deleteFrom("request").where("id", "=", id).execute();
  if (row.kind !== "deploy") await announce(change, row.environmentId, at);
}

/**
 * Marks the operator requests that precede `position` as superseded. Earlier deployments need no update, because
 * `decideActivation` recognizes a superseded deployment by its number.
 */
export async function supersedeEarlier(
  change: Change,
  environment: string,
  position: Position,
  kinds: readonly RequestRow["kind"][] = ["promote", "rollback", "wake", "stop"],
): Promise<void> {
  const pending = await pendingRequests(change, environment);
  const earlier = pending.filter((row) => kinds.includes(row.kind) && isLater(position, row));
  await endRequests(change, earlier, "superseded");
}

/** Prevents anything accepted before `position` from going live automatically. Called after a promotion or a stop. */
export async function overruleEarlier(
  change: Change,
  environment: string,
  position: Position,
  kinds?: readonly RequestRow["kind"][],
): Promise<void> {
  await supersedeEarlier(change, environment, position, kinds);
  await change
    .updateTable("environment")
    .set({ overruledUpTo: position.afterNumber })
    .where("id", "=", environment)
    .where("overruledUpTo", "<", position.afterNumber)
    .execute();
}

/** Stops the instances that a request is starting, so that it can start them again later. */
export async function suspendStart(
  change: Change,
  { kind, deployment }: { readonly kind: RequestRow["kind"]; readonly deployment: string },
  at: number,
): Promise<void> {
  const to = kind === "deploy" ? "building" : "stopped";
  await transition(change, { deployment, from: ["deploying", "verifying"], to, at });
}

/** Returns the requests that precede request `id` and are currently starting a different deployment. */
export async function earlierStarts(reader: Reader, id: string) {
  const own = await findRequest(reader, id);
  if (own === undefined) return [];
  const rows = await reader
    .selectFrom("request")
    .innerJoin("deployment", "deployment.id", "request.deploymentId")
    .select(["request.kind", "request.afterNumber", "request.sequence", "deployment.id as deployment"])
    .where("request.environmentId", "=", own.environmentId)
    .where("request.kind", "!=", "wake")
    .where("deployment.status", "in", RUNNING)
    .where("deployment.status", "!=", "ready")
    .execute();
  return rows.filter((row) => isLater(own, row) && row.deployment !== own.deploymentId);
}

/** Appends an event that makes dashboard pages reload the environment. */
async function announce(change: Change, environmentId: string, at: number): Promise<void> {
  const row = await change
    .selectFrom("environment")
    .select("projectId")
    .where("id", "=", environmentId)
    .executeTakeFirst();
  if (row === undefined) return;
  await appendEvent(change, { at, ...row, environmentId, kind: "environment", detail: { requests: true } });
}
