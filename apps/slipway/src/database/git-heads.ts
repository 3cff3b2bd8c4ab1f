/**
 * Stores the heads that were last requested from connected repositories. The records belong to the project and outlive its
 * connection, so that reconnecting neither undoes a rollback nor abandons the previews.
 */

import { PRODUCTION } from "../model/environment-names.ts";
import type { GitHead } from "../model/git-head.ts";
import type { DbReader, DbTransaction } from "./database.ts";
import { listGitLinks, readGitConnection } from "./git-connections.ts";
import { deleteRecord, getRecord, listRecords, putRecord } from "./named-records.ts";

const PREFIX = "git-head/";

type HeadKey = Pick<GitHead, "projectId" | "environment">;

export function readGitHead(read: DbReader, key: HeadKey): Promise<GitHead | undefined> {
  return getRecord(read, recordName(key));
}

export async function listGitHeads(read: DbReader, projectId: string): Promise<readonly GitHead[]> {
  return (await listRecords<GitHead>(read, `${PREFIX}${projectId}/`)).map(({ value }) => value);
}

export async function listAllGitHeads(read: DbReader): Promise<readonly GitHead[]> {
  return (await listRecords<GitHead>(read, PREFIX)).map(({ value }) => value);
}

export function saveGitHead(change: DbTransaction, head: GitHead): Promise<void> {
  return putRecord(change, recordName(head), head);
}

export function deleteGitHead(change: DbTransaction, key: HeadKey): Promise<void> {
  return deleteRecord(change, recordName(key));
}

export async function deleteGitHeads(change: DbTransaction, projectId: string): Promise<void> {
  for (const head of await listGitHeads(change, projectId)) await deleteGitHead(change, head);
}

/** Makes the next sync of each connected project hold a production head that the restored data does not know. */
export async function markGitHeadsRestored(change: DbTransaction): Promise<void> {
  for (const { projectId, connection } of await listGitLinks(change)) {
    const url = (await readGitConnection(change, connection))?.url;
    if (url === undefined) continue;
    const key = { projectId, environment: PRODUCTION };
    const head = (await readGitHead(change, key)) ?? { ...key, url };
    // A commit that an earlier restore held was never deployed, so it must be held again.
    const handled = head.restore?.heldCommit === undefined ? head.handled : undefined;
    await saveGitHead(change, { ...head, handled, restore: {} });
  }
}

function recordName({ projectId, environment }: HeadKey): string {
  return `${PREFIX}${projectId}/${environment}`;
}
