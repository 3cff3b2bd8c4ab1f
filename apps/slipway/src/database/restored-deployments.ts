/** Records the deployments that were waiting for their source in the most recently restored backup. */

import type { DbReader, DbTransaction } from "./database.ts";
import { getRecord, putRecord } from "./named-records.ts";

/** Holds a list of deployment IDs. Each restore replaces it, so it does not grow. */
const RECORD = "backup/awaiting-source";

export async function markRestoredWithoutSource(change: DbTransaction): Promise<void> {
  const rows = await change
    .selectFrom("deployment")
    .select("id")
    .where("status", "=", "awaiting_upload")
    .execute();
  const ids = rows.map(({ id }) => id);
  await putRecord(change, RECORD, ids);
}

export async function isRestoredWithoutSource(read: DbReader, deployment: string): Promise<boolean> {
  return (await getRecord<readonly string[]>(read, RECORD))?.includes(deployment) === true;
}
