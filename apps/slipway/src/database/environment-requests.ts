/** Reads the rows of an environment's requests in flight. Only `environment-state.ts` changes their state. */

import type { Selectable } from "kysely";

import { isInFlight } from "../model/environment-state.ts";
import type { DbReader } from "./database.ts";
import type { RequestTable } from "./tables.ts";

export type RequestRow = Selectable<RequestTable>;

/** Returns an environment's requests, oldest first. Includes ended requests whose workflows are still cleaning up. */
export function readRequests(reader: DbReader, environment: string): Promise<readonly RequestRow[]> {
  return reader
    .selectFrom("request")
    .selectAll()
    .where("environmentId", "=", environment)
    .orderBy("afterNumber")
    .orderBy("sequence")
    .execute();
}

export async function pendingRequests(reader: DbReader, environment: string): Promise<readonly RequestRow[]> {
  return (await readRequests(reader, environment)).filter(({ endedAs }) => endedAs === null);
}

export function findRequest(reader: DbReader, id: string): Promise<RequestRow | undefined> {
  return reader.selectFrom("request").selectAll().where("id", "=", id).executeTakeFirst();
}

/** The promotions, rollbacks and restarts in flight that would start the deployment. */
export async function requestsToStart(reader: DbReader, deployment: string): Promise<readonly RequestRow[]> {
  const rows = await reader
    .selectFrom("request")
    .selectAll()
    .where("deploymentId", "=", deployment)
    .where("kind", "!=", "deploy")
    .execute();
  return rows.filter(isInFlight);
}
